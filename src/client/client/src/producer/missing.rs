//! Decides when the producer gives up on a partition that the brokers do not know. No I/O.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_types::{Instant, TopicPartition};

/// For how long all answers must lack a partition. A single answer proves nothing: the broker may
/// not yet have heard of a new topic or of added partitions.
const GRACE: Duration = Duration::from_secs(5);

/// The partitions that the last answer to Metadata lacked, each with the time of the first such
/// answer.
#[derive(Default)]
pub(super) struct MissingPartitions(BTreeMap<TopicPartition, Instant>);

impl MissingPartitions {
    /// Takes the partitions that the newest answer lacks. Returns those that count as not existing.
    pub(super) fn observe(
        &mut self,
        missing: Vec<TopicPartition>,
        now: Instant,
    ) -> Vec<TopicPartition> {
        let earlier = std::mem::take(&mut self.0);

        let mut given_up = Vec::new();
        for partition in missing {
            let since = earlier.get(&partition).copied().unwrap_or(now);
            if now.since(since) >= GRACE {
                given_up.push(partition);
            } else {
                self.0.insert(partition, since);
            }
        }
        given_up
    }
}
