//! What clients have seen, and what the recovered cluster owes them.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use milena_client::{Producer, ProducerConfig, ProducerRecord};
use milena_types::Isolation::ReadUncommitted;
use milena_types::{Offset, ProducerId, TopicPartition};

use super::machine::{DATA, Machine};
use crate::Check;
use crate::context::Context;
use crate::site::{Site, partition};

pub const RECORDS: Check = Check {
    id: "recovery-records",
    promise: "An acknowledged record keeps its offset, unless two brokers are lost and the plan warns of its partition",
};
pub const KEPT: Check = Check {
    id: "recovery-kept",
    promise: "No broker deletes a log that the recovered metadata does not know",
};
pub const COUNTERS: Check = Check {
    id: "recovery-counters",
    promise: "Leader epochs and producer ids are above all that clients have seen before",
};
pub const FENCE: Check = Check {
    id: "recovery-fence",
    promise: "When the old quorum returns, the new nodes go on, and old ones that reach a new controller stop",
};

/// The topic that is older than every copy of the metadata.
pub const TOPIC: &str = "orders";
pub const PARTITIONS: i32 = 3;
/// The name, and the only value, of a topic that may be newer.
pub const LATE: &str = "late";

fn partitions() -> impl Iterator<Item = TopicPartition> {
    (0..PARTITIONS).map(|index| partition(TOPIC, index))
}

/// The records that were acknowledged.
#[derive(Default)]
pub struct Ledger(RefCell<Vec<(TopicPartition, Offset, String)>>);

impl Ledger {
    /// Writes `count` records to each partition, as a new producer.
    pub async fn write(&self, context: &Context, site: &Site, count: usize) {
        let producer = &Producer::new(&site.client, ProducerConfig::default());
        let writers = partitions().map(|at| async move {
            for _ in 0..count {
                let value = context.world.serial().to_string();
                let send = async || {
                    let record = ProducerRecord::new(at.topic.clone(), value.clone());
                    producer.send(record.partition(at.partition)).await?.await
                };
                if let Some(offset) = site.eventually("writing", send).await.offset {
                    self.0.borrow_mut().push((at.clone(), offset, value));
                }
                context.pause(600).await;
            }
        });
        join_all(writers).await;
    }

    pub fn take_over(&self, other: &Ledger) {
        self.0.borrow_mut().extend(other.0.take());
    }

    /// Checks all partitions but the `excused` ones.
    pub async fn check(&self, context: &Context, site: &Site, excused: &BTreeSet<String>) {
        for at in partitions().filter(|at| !excused.contains(&at.to_string())) {
            let records = site.read(&at, ReadUncommitted).await;
            let found = BTreeMap::from_iter(
                records
                    .iter()
                    .map(|record| (record.offset, record.value.as_deref())),
            );

            for (_, offset, value) in self.0.borrow().iter().filter(|(of, ..)| *of == at) {
                let is_there = found.get(offset) == Some(&Some(value.as_bytes()));
                context.require(
                    RECORDS,
                    is_there,
                    format!("{at} lacks {value} at offset {offset}"),
                );
            }
        }
    }
}

/// The leader epoch and the highest producer id of each partition.
pub struct Counters(Vec<(i32, Option<ProducerId>)>);

impl Counters {
    pub async fn of(site: &Site) -> Counters {
        let mut counters = Vec::new();
        for at in partitions() {
            let producers = site.producers(&at).await;
            let cluster = site
                .eventually("describing", async || site.client.list_topics().await)
                .await;
            let epoch = cluster.topics[TOPIC].partitions[&at.partition].leader_epoch;
            counters.push((
                epoch.get(),
                producers.iter().map(|producer| producer.id).max(),
            ));
        }
        Counters(counters)
    }

    pub fn check_above(&self, context: &Context, earlier: &Counters) {
        for (now, before) in self.0.iter().zip(&earlier.0) {
            let message = format!("epoch and producer id are {now:?} after {before:?}");
            context.require(COUNTERS, now.0 > before.0 && now.1 > before.1, message);
        }
    }
}

/// The ids of the machines that have the record of the late topic, served or set aside.
pub fn holders_of_late_record(machines: &[Machine]) -> Vec<u8> {
    let has_record = |(path, bytes): &(String, Vec<u8>)| {
        path.starts_with(LATE)
            && !path.contains("-delete")
            && bytes
                .windows(LATE.len())
                .any(|part| part == LATE.as_bytes())
    };
    let holders = machines
        .iter()
        .filter(|machine| machine.files(DATA).iter().any(has_record));
    holders.map(|machine| machine.id).collect()
}
