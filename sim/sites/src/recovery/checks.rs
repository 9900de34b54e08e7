//! What clients have seen, and what the recovered cluster owes them.

use futures_util::future::join_all;
use milena_client::{Producer, ProducerConfig};
use milena_sim_cluster::cluster::Cluster;
use milena_types::{NodeId, ProducerId, TopicPartition};

use crate::Check;
use crate::context::Context;
use crate::ledger::Ledger;
use crate::site::{DATA, Site, files_of, partition};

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

/// Writes `count` records to each partition, as a new producer.
pub async fn write(ledger: &Ledger, context: &Context, site: &Site, count: usize) {
    let producer = &Producer::new(&site.client, ProducerConfig::default());
    let writers = partitions().map(|at| async move {
        for _ in 0..count {
            ledger.write(site, producer, &at, 0).await;
            context.pause(600).await;
        }
    });
    join_all(writers).await;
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
pub fn holders_of_late_record(machines: &[Cluster]) -> Vec<NodeId> {
    let has_record = |(path, bytes): &(String, Vec<u8>)| {
        path.starts_with(LATE)
            && !path.contains("-delete")
            && bytes
                .windows(LATE.len())
                .any(|part| part == LATE.as_bytes())
    };
    let holders = machines
        .iter()
        .filter(|machine| files_of(&machine.node.disk(DATA)).iter().any(has_record));
    holders.map(Cluster::node_id).collect()
}
