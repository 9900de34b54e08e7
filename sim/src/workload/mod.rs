//! The workload: real clients over simulated connections. The value of every record says which producer sent it and
//! where to, and every result is reported to the judge. Oracles decide what is right.

mod group_state;
mod member;
mod operation;
mod partitions;
mod payload;
mod produce;
mod read;
mod topics;
pub(crate) mod transaction;

use std::fmt;
use std::time::Duration;

use milena_client::{Client, ClientConfig, HostPort};
use milena_rpc::RpcClient;
use milena_runtime::{Lane, Runtime};
use milena_types::{NodeId, PartitionIndex, TopicName, internal_topics};

pub(crate) use group_state::{replayed, told};
pub(crate) use member::{MemberPlan, live};
pub(crate) use operation::{
    ALTERED, COMMIT_OFFSETS, COMPACT_GROUPS, COMPACTED, DISTURB_MEMBER, GROUP_MEMBER, HEARTBEATS, REASSIGN,
    RECREATED_TOPICS, Register, UNUSED_TOPICS, VOTERS, VoterOperator, is_cleaned_and_deleted, read_back,
    read_lives, reborn, register_groups, retention_ms, show_configs,
};
pub use operation::{Act, OPERATIONS, Operation, Work};
pub(crate) use partitions::{
    have_equal_ends, log_end, probe, read_all, replicas, report_epochs, report_files, report_stopped_epochs,
};
pub use payload::{Payload, RecordId};
pub(crate) use produce::produce;
pub(crate) use read::{PAUSE_AFTER_REPAIR, epoch_of_first, read};
pub(crate) use topics::{create_topics, show_topics};

use crate::campaign::RunContext;
use crate::plan::{PORT, Plan};

/// The replication factor of a topic that uses the brokers' default (`default.replication.factor`).
pub(crate) const BROKERS_CHOICE: i16 = -1;

/// The topic of group coordinators.
pub(crate) const GROUPS_TOPIC: &str = internal_topics::CONSUMER_OFFSETS;
/// Its number in a [`PlanPartition`], after all others.
pub(crate) const GROUPS: u16 = 10_000;

/// A partition of a plan's topic.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct PlanPartition {
    /// The number of the topic.
    pub topic: u16,
    /// The partition.
    pub partition: u16,
}

impl fmt::Display for PlanPartition {
    /// The name of its directory.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.topic_name(), self.partition)
    }
}

impl PlanPartition {
    /// The topic's name.
    pub fn topic_name(self) -> String {
        Plan::topic_name(self.topic)
    }

    pub(crate) fn topic(self) -> TopicName {
        TopicName::new(&self.topic_name()).expect("a plan's topics have legal names")
    }

    pub(crate) fn index(self) -> PartitionIndex {
        PartitionIndex(i32::from(self.partition))
    }
}

impl Plan {
    /// All partitions of the plan's topics.
    pub fn partitions(&self) -> impl Iterator<Item = PlanPartition> {
        (0..).zip(&self.topics).flat_map(|(topic, plan)| {
            (0..plan.partitions).map(move |partition| PlanPartition { topic, partition })
        })
    }
}

/// A connection to the leader of `tp` according to a broker, or to any broker if it is unknown.
pub(crate) async fn leader(context: &RunContext, client: &Client, tp: PlanPartition) -> Option<RpcClient> {
    let topic = tp.topic();
    let shown = match context.cluster.plan().nodes {
        1 => None,
        _ => client.describe_topics(std::slice::from_ref(&topic)).await.ok(),
    };
    let partition = shown.and_then(|mut shown| shown.topics.remove(&topic)?.partitions.remove(&tp.index()));
    let connection =
        match partition.map(|partition| partition.leader).filter(|leader| *leader != NodeId::NONE) {
            Some(leader) => client.connection(leader).await,
            None => client.any_connection().await,
        };
    connection.ok()
}

/// A client on the machine of `runtime` that knows all nodes.
pub(crate) fn client(context: &RunContext, runtime: &Runtime, id: &str, request: Duration) -> Client {
    let config = ClientConfig {
        client_id: id.to_owned(),
        request_timeout: request,
        connect_timeout: Duration::from_secs(2),
        api_timeout: Duration::from_secs(20),
        retry_backoff: Duration::from_millis(20),
        retry_backoff_max: Duration::from_millis(500),
        reconnect_backoff: Duration::from_millis(10),
        reconnect_backoff_max: Duration::from_millis(200),
        lane: Lane::Data,
        // the plan says which topics are created automatically, and with how many partitions
        allow_auto_create_topics: false,
        rack: (context.cluster.plan().nodes > 1).then(|| Plan::rack(context.client as u16)),
        ..ClientConfig::default()
    };
    let nodes = 0..context.cluster.plan().nodes;
    let known = nodes.map(|index| HostPort { host: Plan::node_name(index), port: PORT });
    Client::new(runtime, known.collect(), config)
}
