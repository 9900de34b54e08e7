//! Checks that tombstones have reached the partitions of their keys.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use milena_admin::keys;
use milena_client::{Client, ProducerRecord, partition_of_key};
use milena_terminal::output;
use milena_types::TopicName;

/// The first keys stand for the others.
const KEYS_MAX: usize = 100;
const SEARCH_TIME: Duration = Duration::from_secs(1);

/// The keys of the tombstones whose partition the producer has chosen.
#[derive(Default)]
pub struct Tombstones(BTreeSet<Bytes>);

impl Tombstones {
    pub fn note(&mut self, record: &ProducerRecord) {
        if record.value.is_none() && record.partition.is_none() && self.0.len() < KEYS_MAX {
            self.0.extend(record.key.clone());
        }
    }

    /// Warns of each key that has a value in another partition.
    pub async fn check(self, client: &Client, topic: &TopicName, partitions: i32) {
        if self.0.is_empty()
            || partitions < 2
            || keys::is_compacted(client, topic).await != Some(true)
        {
            return;
        }

        let located = keys::locate(client, topic, partitions, &self.0, SEARCH_TIME).await;
        for (key, mut holders) in located.holders {
            holders.remove(&partition_of_key(&key, partitions));
            for partition in holders {
                output::problem(format_args!(
                    "warning: the key {:.200} keeps its value in partition {partition}; delete it \
                     there with --partition {partition}",
                    String::from_utf8_lossy(&key)
                ));
            }
        }
        if self.0.len() == KEYS_MAX {
            output::problem(format_args!(
                "only the first {KEYS_MAX} deleted keys were looked for in other partitions"
            ));
        }
        if !located.is_complete {
            output::problem(
                "warning: not all of the topic could be searched for the deleted keys; producers \
                 hash keys in different ways, and a value in another partition stays",
            );
        }
    }
}
