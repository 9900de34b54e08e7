//! Counts what is written to and read from each topic on this broker. Each partition has counts of
//! its own, so that the cores that serve one topic share nothing. A scrape adds them up.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use milena_batch::{BatchError, RecordReason};
use milena_types::{ErrorCode, TopicId};

use crate::partition::refused::Refused;

/// What is counted, with the meanings of Kafka's `BrokerTopicMetrics`.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Count {
    RecordsIn,
    BytesIn,
    BytesOut,
    BytesRejected,
    Produces,
    FailedProduces,
    Fetches,
    FailedFetches,
    ReplicationBytesIn,
    ReplicationBytesOut,
    InvalidCrc,
    InvalidMagic,
    InvalidOffset,
    MissingKey,
}

const COUNTS: usize = Count::MissingKey as usize + 1;

/// The counts of one partition, or a sum of them.
#[derive(Default, Debug)]
pub(crate) struct Traffic([AtomicU64; COUNTS]);

impl Traffic {
    pub(crate) fn add(&self, count: Count, amount: u64) {
        self.0[count as usize].fetch_add(amount, Ordering::Relaxed);
    }

    pub(crate) fn get(&self, count: Count) -> u64 {
        self.0[count as usize].load(Ordering::Relaxed)
    }

    /// Counts a batch of `bytes` that was refused. As in Kafka, a request has not failed if the
    /// client only has to find the new leader, or if another metric shows the error.
    pub(crate) fn produce_refused(&self, refused: &Refused, bytes: usize) {
        match refused.code {
            ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge => {
                self.add(Count::BytesRejected, bytes as u64);
            }
            ErrorCode::NotLeaderOrFollower
            | ErrorCode::CorruptMessage
            | ErrorCode::KafkaStorageError => {}
            _ => self.add(Count::FailedProduces, 1),
        }

        match refused.batch_error() {
            Some(BatchError::Crc { .. }) => self.add(Count::InvalidCrc, 1),
            Some(BatchError::OldMagic(_) | BatchError::UnknownMagic(_)) => {
                self.add(Count::InvalidMagic, 1);
            }
            Some(
                BatchError::OffsetRange { .. }
                | BatchError::BaseOffset(_)
                | BatchError::Count { .. }
                | BatchError::Producer { .. },
            ) => self.add(Count::InvalidOffset, 1),
            Some(BatchError::Records(records)) => {
                let faults = records.faults.iter();
                let keyless = faults.filter(|fault| matches!(fault.reason, RecordReason::NoKey));
                self.add(Count::MissingKey, keyless.count() as u64);
            }
            _ => {}
        }
    }

    /// Counts a read that ended with `code`, by the same rule.
    pub(crate) fn fetch_refused(&self, code: ErrorCode) {
        let is_expected = matches!(
            code,
            ErrorCode::NotLeaderOrFollower
                | ErrorCode::UnknownLeaderEpoch
                | ErrorCode::FencedLeaderEpoch
                | ErrorCode::OffsetOutOfRange
                | ErrorCode::KafkaStorageError
        );
        if !is_expected {
            self.add(Count::FailedFetches, 1);
        }
    }

    fn add_all(&self, other: &Traffic) {
        for (sum, count) in self.0.iter().zip(&other.0) {
            sum.fetch_add(count.load(Ordering::Relaxed), Ordering::Relaxed);
        }
    }
}

/// The counts of all topics that have a partition on this broker.
#[derive(Default)]
pub(crate) struct TopicTraffic {
    by_topic: BTreeMap<TopicId, Vec<Arc<Traffic>>>,
    /// The sum of the topics that are gone, so that the broker's total never falls.
    retired: Traffic,
    /// The number of topics at which those that are gone are looked for next.
    retire_at: usize,
}

impl TopicTraffic {
    /// The counts for a new partition of `topic`.
    pub(crate) fn of(&mut self, topic: TopicId) -> Arc<Traffic> {
        // A broker that nobody scrapes must forget deleted topics too.
        if self.by_topic.len() >= self.retire_at {
            self.retire_unused();
        }

        let traffic = Arc::<Traffic>::default();
        self.by_topic
            .entry(topic)
            .or_default()
            .push(traffic.clone());
        traffic
    }

    /// The counts of each topic, and the sum of all topics that the broker ever had.
    pub(crate) fn all(&mut self) -> (Vec<(TopicId, Traffic)>, Traffic) {
        self.retire_unused();

        let total = Traffic::default();
        total.add_all(&self.retired);

        let mut topics = Vec::with_capacity(self.by_topic.len());
        for (topic, partitions) in &self.by_topic {
            let sum = Traffic::default();
            for traffic in partitions {
                sum.add_all(traffic);
            }
            total.add_all(&sum);
            topics.push((*topic, sum));
        }

        (topics, total)
    }

    /// Removes the counts that no partition holds any more.
    pub(crate) fn retire_unused(&mut self) {
        self.by_topic.retain(|_, partitions| {
            let unused = Vec::from_iter(
                partitions.extract_if(.., |traffic| Arc::get_mut(traffic).is_some()),
            );
            // The counts of a topic must not fall when one of its partitions leaves.
            let heir = partitions.first().map_or(&self.retired, Arc::as_ref);
            for traffic in unused {
                heir.add_all(&traffic);
            }
            !partitions.is_empty()
        });
        self.retire_at = 2 * self.by_topic.len() + 1;
    }
}

#[cfg(test)]
mod tests {
    use milena_types::Uuid;

    use super::*;

    #[test]
    fn deleted_topics_are_forgotten_and_stay_in_the_total() {
        let id = |number: u128| Uuid(number.to_be_bytes());
        let mut topics = TopicTraffic::default();
        let kept = topics.of(id(0));
        kept.add(Count::BytesIn, 3);
        topics.of(id(0)).add(Count::BytesIn, 2);

        for number in 1..=1_000 {
            topics.of(id(number)).add(Count::BytesIn, 1);
            assert!(topics.by_topic.len() <= 4);
        }

        let (live, total) = topics.all();
        assert_eq!(live.len(), 1);
        assert_eq!(live[0].1.get(Count::BytesIn), 5);
        assert_eq!(total.get(Count::BytesIn), 1_005);
    }

    #[test]
    fn a_refused_batch_is_counted_by_its_cause() {
        let traffic = Traffic::default();
        let corrupt = BatchError::Crc {
            stored: 1,
            computed: 2,
        };
        let too_large = BatchError::TooLarge { size: 70, max: 10 };
        for error in [corrupt, too_large, BatchError::BaseOffset(7)] {
            traffic.produce_refused(&Refused::from(error), 70);
        }
        traffic.produce_refused(&ErrorCode::NotLeaderOrFollower.into(), 70);

        assert_eq!(traffic.get(Count::InvalidCrc), 1);
        assert_eq!(traffic.get(Count::BytesRejected), 70);
        assert_eq!(traffic.get(Count::InvalidOffset), 1);
        assert_eq!(traffic.get(Count::FailedProduces), 1);
    }
}
