//! What a plan says about consumer groups: whether it has some, and what their coordinators need.

use super::act::{CLASSIC_MEMBER, COMMIT_OFFSETS, GROUP_MEMBER, HEARTBEATS};
use super::topics::{GROUPS, PlanPartition};
use super::typed::words;
use super::{Args, Plan};

/// How far wall clocks jump in a seed whose offsets expire. It is more than
/// `offsets.retention.minutes=1`.
pub const EXPIRY_JUMP_MS: i64 = 90_000;
/// The properties that plans with groups need, unless their knobs have them. Kafka's shortest
/// session lasts as long as a whole run.
const DEFAULTS: [(&str, &str); 2] = [
    ("group.min.session.timeout.ms", "100"),
    ("group.initial.rebalance.delay.ms", "0"),
];
/// The number of partitions of the topic of group coordinators.
pub const PARTITIONS: &str = "offsets.topic.num.partitions";
/// Its default. Kafka's is 50, which takes long to simulate.
const PARTITIONS_DEFAULT: u16 = 2;
/// How long offsets are kept without members. Nothing expires with Kafka's default of a week.
pub const RETENTION: &str = "offsets.retention.minutes";
/// The replication factor of the topic of group coordinators.
pub const REPLICAS: &str = "offsets.topic.replication.factor";

words! {
    /// The assignor of a member, which also decides its protocol.
    MemberAssignor {
        /// Ranges of each topic.
        Range = "range",
        /// One partition after the other.
        Roundrobin = "roundrobin",
        /// Partitions stay where they are if possible.
        CooperativeSticky = "cooperative-sticky",
        /// The default assignors of a consumer.
        Any = "any",
        /// The coordinator's `uniform`.
        ServerUniform = "server-uniform",
        /// The coordinator's `range`.
        ServerRange = "server-range",
    }
}

impl MemberAssignor {
    /// Its name at the coordinator, if the member uses the consumer protocol (KIP-848).
    pub fn on_server(self) -> Option<&'static str> {
        self.word().strip_prefix("server-")
    }
}

impl Plan {
    /// Whether clients use group coordinators.
    pub fn has_groups(&self) -> bool {
        let kinds = [CLASSIC_MEMBER, COMMIT_OFFSETS, GROUP_MEMBER, HEARTBEATS];
        self.acts
            .iter()
            .any(|act| kinds.contains(&act.kind.as_str()))
    }

    /// Whether any of its usual clients, users or services needs a coordinator.
    pub fn uses_coordinators(&self) -> bool {
        self.has_groups()
            || self.has_transactions()
            || self.has_share_groups()
            || self.has_steps()
            || self.is_secured()
            || !self.services.is_empty()
    }

    /// Whether the offsets of groups without members expire during the run.
    pub fn offsets_expire(&self) -> bool {
        self.knobs
            .iter()
            .any(|knobs| matches!(knobs.find::<u64>(RETENTION), Ok(Some(_))))
    }

    /// The number of partitions of the topic of group coordinators; 0 without groups.
    pub(crate) fn group_partition_count(&self) -> u16 {
        if !self.has_groups() {
            return 0;
        }

        let first = self.knobs.first();
        let configured = first.and_then(|knobs| knobs.find(PARTITIONS).ok().flatten());
        configured.unwrap_or(PARTITIONS_DEFAULT)
    }

    /// The properties for group coordinators that `knobs` leaves open.
    pub(super) fn group_properties(&self, knobs: Option<&Args>) -> String {
        if !self.has_groups() {
            return String::new();
        }

        let replicas = self.replicas().to_string();
        let partitions = PARTITIONS_DEFAULT.to_string();
        let of_topic = [
            (REPLICAS, replicas.as_str()),
            (PARTITIONS, partitions.as_str()),
        ];

        let mut text = String::new();
        for (key, value) in DEFAULTS.into_iter().chain(of_topic) {
            let is_set = knobs.is_some_and(|knobs| knobs.iter().any(|(known, _)| known == key));
            if !is_set {
                text.push_str(&format!("{key}={value}\n"));
            }
        }
        text
    }

    /// The partitions of the topic of group coordinators.
    pub fn group_partitions(&self) -> impl Iterator<Item = PlanPartition> + use<> {
        let count = self.group_partition_count();
        (0..count).map(|partition| PlanPartition {
            topic: GROUPS,
            partition,
        })
    }

    /// Whether it has members of both protocols.
    pub fn mixes_protocols(&self) -> bool {
        let mut has_classic = false;
        let mut has_consumer = false;
        for member in self.acts.iter().filter(|act| act.kind == GROUP_MEMBER) {
            let assignor: MemberAssignor = member.argument("assignor");
            if assignor.on_server().is_some() {
                has_consumer = true;
            } else {
                has_classic = true;
            }
        }
        has_classic && has_consumer
    }

    /// The name of group `index`.
    pub fn group_id(index: u16) -> String {
        format!("g{index}")
    }
}
