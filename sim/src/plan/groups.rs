//! What a plan says about consumer groups: whether it has some, and what their coordinators need.

use super::act::{COMMIT_OFFSETS, GROUP_MEMBER, HEARTBEATS};
use super::topics::{GROUPS, PlanPartition};
use super::{Args, Plan};

/// A member whose `assignor` starts with this uses the consumer protocol (KIP-848). The rest names
/// the assignor.
pub(crate) const SERVER_ASSIGNOR: &str = "server-";
/// How far wall clocks jump in a seed whose offsets expire. It is more than
/// `offsets.retention.minutes=1`.
pub(crate) const EXPIRY_JUMP_MS: i64 = 90_000;
/// The properties that plans with groups need, unless their knobs have them. Kafka's shortest
/// session lasts as long as a whole run.
const DEFAULTS: [(&str, &str); 2] = [
    ("group.min.session.timeout.ms", "100"),
    ("group.initial.rebalance.delay.ms", "0"),
];
/// The number of partitions of the topic of group coordinators.
pub(crate) const PARTITIONS: &str = "offsets.topic.num.partitions";
/// Its default. Kafka's is 50, which takes long to simulate.
const PARTITIONS_DEFAULT: u16 = 2;
/// How long offsets are kept without members. Nothing expires with Kafka's default of a week.
pub(crate) const RETENTION: &str = "offsets.retention.minutes";
/// The replication factor of the topic of group coordinators.
pub(crate) const REPLICAS: &str = "offsets.topic.replication.factor";

impl Plan {
    /// Whether clients use group coordinators.
    pub(crate) fn has_groups(&self) -> bool {
        self.acts.iter().any(|act| {
            act.kind == GROUP_MEMBER || act.kind == COMMIT_OFFSETS || act.kind == HEARTBEATS
        })
    }

    /// Whether the offsets of groups without members expire during the run.
    pub(crate) fn offsets_expire(&self) -> bool {
        self.knobs.iter().any(|knobs| {
            knobs
                .find::<u64>(RETENTION)
                .is_ok_and(|found| found.is_some())
        })
    }

    /// The number of partitions of the topic of group coordinators; 0 without groups.
    pub(crate) fn group_partition_count(&self) -> u16 {
        let of_first = self
            .knobs
            .first()
            .and_then(|knobs| knobs.find(PARTITIONS).ok().flatten());

        if self.has_groups() {
            of_first.unwrap_or(PARTITIONS_DEFAULT)
        } else {
            0
        }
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
        let all = DEFAULTS.into_iter().chain(of_topic);
        let is_open =
            |key: &str| knobs.is_none_or(|knobs| knobs.iter().all(|(known, _)| known != key));
        all.filter(|(key, _)| is_open(key))
            .map(|(key, value)| format!("{key}={value}\n"))
            .collect()
    }

    /// The partitions of the topic of group coordinators.
    pub(crate) fn group_partitions(&self) -> impl Iterator<Item = PlanPartition> + use<> {
        let count = self.group_partition_count();
        (0..count).map(|partition| PlanPartition {
            topic: GROUPS,
            partition,
        })
    }

    /// Whether it has members of both protocols.
    pub(crate) fn mixes_protocols(&self) -> bool {
        let members = || {
            self.acts
                .iter()
                .filter(|act| act.kind == GROUP_MEMBER)
                .map(|act| &act.args)
        };
        let is_classic = |args: &Args| {
            !args
                .get::<String>("assignor")
                .is_ok_and(|name| name.starts_with(SERVER_ASSIGNOR))
        };
        members().any(is_classic) && !members().all(is_classic)
    }

    /// The name of group `index`.
    pub(crate) fn group_id(index: u16) -> String {
        format!("g{index}")
    }
}
