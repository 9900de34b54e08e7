//! What a transaction needs of the consumer whose records it processes.

use std::sync::Arc;

use milena_types::{Isolation, LeaderEpoch, TopicPartition};

use super::partition::Start;
use super::protocol::NO_GENERATION;
use super::{Consumer, ConsumerConfig, ConsumerError, GroupMetadata, Inner, OffsetReset};

impl ConsumerConfig {
    /// The settings for a member of `group` whose records are read by
    /// [`Transaction::consume`](crate::Transaction::consume): `read_committed`, no automatic
    /// commits, and a start at the first record.
    pub fn transactional(group: &str) -> ConsumerConfig {
        ConsumerConfig {
            isolation: Isolation::ReadCommitted,
            auto_commit: None,
            offset_reset: OffsetReset::Earliest,
            ..ConsumerConfig::new(group)
        }
    }
}

/// A consumer whose offsets only transactions commit.
pub(crate) struct Source(Arc<Inner>);

impl Source {
    /// Fails if the settings of `consumer` would lose the records of an aborted transaction.
    pub(crate) fn new(consumer: &Consumer) -> Result<Source, ConsumerError> {
        let config = &consumer.inner.config;
        config.check_group()?;

        let may_skip = !matches!(
            config.offset_reset,
            OffsetReset::Earliest | OffsetReset::None
        );
        if config.auto_commit.is_some() || may_skip {
            return Err(ConsumerError::InvalidConfig(
                "with `auto_commit`, or an `offset_reset` that skips records, the records of an \
                 aborted transaction are not read again: use `ConsumerConfig::transactional`"
                    .to_owned(),
            ));
        }

        Ok(Source(consumer.inner.clone()))
    }

    /// Whether this is `consumer`.
    pub(crate) fn is(&self, consumer: &Consumer) -> bool {
        Arc::ptr_eq(&self.0, &consumer.inner)
    }

    /// Continues these partitions at their committed offsets. The coordinator reports those only
    /// after the transaction has ended, so this is right for both outcomes.
    pub(crate) fn rewind<'p>(&self, partitions: impl IntoIterator<Item = &'p TopicPartition>) {
        for partition in partitions {
            // This fails only for a partition that has gone to another member, which starts there
            // too.
            let _ = self
                .0
                .change(|inbox| inbox.seek(partition, Start::Committed));
        }
    }
}

impl Consumer {
    /// The leader epoch of the record before its position in `partition`; -1: unknown.
    pub(crate) fn epoch_at_position(&self, partition: &TopicPartition) -> LeaderEpoch {
        match self.inner.inbox.with_now(|inbox| inbox.position(partition)) {
            Ok(Some(position)) => position.epoch,
            _ => LeaderEpoch(-1),
        }
    }

    /// The membership under which its offsets are committed now. `None` if it was lost.
    pub(crate) fn committing_member(&self) -> Option<GroupMetadata> {
        if self.inner.is_subscribed() {
            return self.group_metadata();
        }

        let group = self.inner.config.group.clone()?;
        Some(GroupMetadata {
            group,
            member_id: String::new(),
            generation: NO_GENERATION,
            instance: None,
        })
    }
}
