//! What heartbeats and their answers say about sickness. It travels as JSON in a tagged field, which
//! Apache Kafka ignores.

use std::collections::BTreeSet;

use milena_types::{PartitionIndex, TopicIdPartition, Uuid};
use milena_wire::UnknownTags;
use milena_wire::messages::broker_heartbeat_request::BrokerHeartbeatRequest;
use milena_wire::messages::broker_heartbeat_response::BrokerHeartbeatResponse;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::heartbeat_tags::{self, SICKNESS};

/// A disk with a shorter delay is never slow.
const STRAINED_MS: u64 = 200;

/// What a broker has observed.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Symptoms {
    /// Its working directories for partitions.
    pub disks: Vec<DiskSymptoms>,
    /// The active brokers that have not answered its fetches for a while.
    pub unreachable: BTreeSet<i32>,
    /// Whether the disk of its metadata log hangs or is full. It may not learn of a new controller.
    pub is_metadata_disk_sick: bool,
    /// Whether, on such a disk, its metadata stands still while the controller has more.
    pub misses_metadata: bool,
    /// Whether its threads for clients and replication have started no task for a while.
    pub is_blocked: bool,
    /// The `min.insync.replicas` of its own settings, which the metadata may not show.
    pub min_insync_replicas: usize,
    /// Only for a controller of an earlier release, which knows no handovers. It keeps a leader that
    /// says yes, and would replace any other without asking.
    pub acknowledges_alone: Option<bool>,
    /// The handovers that it was asked for, until it knows of a later leader epoch.
    pub handovers: BTreeSet<Handover>,
}

/// How a directory has lately got on with its reads, writes and syncs.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct DiskSymptoms {
    /// The directory's id.
    pub directory: [u8; 16],
    /// Whether it has no room for records.
    pub is_full: bool,
    /// Whether no write or no sync has ended lately, although some are running.
    pub is_hung: bool,
    /// The same for reads.
    pub is_unreadable: bool,
    /// How long its calls keep taking, in milliseconds. A single long call does not raise this.
    #[serde(rename = "fastest_ms")]
    pub delay_ms: u64,
    /// The milliseconds in about the last half minute for which it made no progress.
    #[serde(rename = "slowest_ms")]
    pub waited_ms: u64,
    /// The longest of those waits that has ended. Earlier releases do not report it.
    pub longest_wait_ms: Option<u64>,
    /// The most bytes per second that it was given in that time, and a block for each recent sync.
    pub load: u64,
}

/// A broker's belief that it leads a partition.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct LeaderClaim {
    /// The topic's id.
    pub topic: [u8; 16],
    /// The partition's index.
    pub partition: i32,
    /// The leader epoch.
    pub epoch: i32,
}

/// The controller's request to a sick leader to give up a partition, and that leader's answer.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct Handover {
    /// The leadership that is to end.
    pub claim: LeaderClaim,
    /// Tells this request from a withdrawn one, whose answer may still arrive.
    pub request: u64,
    /// Whether any successor has all that the leader has acknowledged, and it acknowledges nothing else.
    pub is_ready: bool,
}

/// The controller's answer to [`Symptoms`].
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Verdict {
    /// What is sidelined in the whole cluster.
    pub sidelined: Vec<Sidelined>,
    /// The same for crash loops. In `sidelined`, earlier releases would keep them out of their ISRs.
    pub restarting: Vec<Sidelined>,
    /// The handovers that this broker is asked for. All others are withdrawn, or their claims are over.
    pub handovers: BTreeSet<Handover>,
    /// The handovers that are over. A broker with a sick disk may be unable to apply that metadata.
    pub deposed: Vec<LeaderClaim>,
    /// The offset of the controller's last metadata record.
    pub metadata_offset: i64,
}

/// Replicas that are kept out of their ISRs.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Sidelined {
    /// Their broker.
    pub broker: i32,
    /// Their directory; `None` for all of the broker.
    pub directory: Option<[u8; 16]>,
    /// The reason.
    pub sickness: Sickness,
    /// Whether the cause is a call to a disk that may yet turn out to be only slow.
    #[serde(default)]
    pub may_be_slow: bool,
}

/// What tools are told about a broker.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct BrokerCondition {
    /// Its id.
    pub broker: i32,
    /// Whether an operator keeps new partitions away from it.
    pub is_cordoned: bool,
    /// Why some or all of its replicas are sidelined.
    pub sickness: Option<Sickness>,
}

/// Why replicas cannot do their work.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Sickness {
    /// The disk is full.
    Full,
    /// The disk hangs, and those of other brokers do not.
    Hung,
    /// The disk is far slower than those of other brokers.
    Slow,
    /// Reads of the disk hang, and it takes writes.
    Unreadable,
    /// Replication between the broker and at least two others fails, in either direction.
    /// A leader is also told this of a follower behind a single severed link (`Sidelines::seen_by`).
    Unreachable,
    /// The broker cannot store new metadata.
    MissesMetadata,
    /// The threads that serve clients and replication are blocked.
    Blocked,
    /// The broker starts again and again, and never catches up.
    Restarting,
    /// The sickness is over, but its probation is not.
    Recovering,
    /// A reason of a later release.
    #[serde(other)]
    Other,
}

impl Symptoms {
    /// `None` if the broker reports none.
    pub fn of(heartbeat: &BrokerHeartbeatRequest) -> Option<Symptoms> {
        read(&heartbeat.unknown_tagged_fields)
    }

    /// The tagged fields of a heartbeat.
    pub fn to_tags(&self) -> UnknownTags {
        write(self)
    }
}

impl LeaderClaim {
    /// The partition that is claimed.
    pub fn id(self) -> TopicIdPartition {
        TopicIdPartition {
            topic_id: Uuid(self.topic),
            partition: PartitionIndex(self.partition),
        }
    }
}

impl DiskSymptoms {
    /// Whether it keeps its callers waiting, be it sick or only busy.
    pub fn is_strained(&self) -> bool {
        self.delay_ms >= STRAINED_MS
    }
}

impl Verdict {
    /// `None` if the controller gives none.
    pub fn of(answer: &BrokerHeartbeatResponse) -> Option<Verdict> {
        read(&answer.unknown_tagged_fields)
    }

    pub(crate) fn to_tags(&self) -> UnknownTags {
        write(self)
    }
}

impl Sickness {
    /// The reason in words. `disk` names the directory, if the sickness is one of a disk.
    pub fn describe(self, disk: &str) -> String {
        match self {
            Sickness::Full => format!("the disk of {disk} is full"),
            Sickness::Hung => format!("the disk of {disk} hangs"),
            Sickness::Slow => format!("the disk of {disk} is far slower than those of its peers"),
            Sickness::Unreadable => format!("the disk of {disk} hangs in reads"),
            Sickness::Unreachable => "connections between it and other brokers fail".to_owned(),
            Sickness::MissesMetadata => "the disk of its metadata log takes no writes".to_owned(),
            Sickness::Blocked => "its threads for clients and replication are blocked".to_owned(),
            Sickness::Restarting => {
                "it keeps restarting or losing its session before it has caught up".to_owned()
            }
            Sickness::Recovering => "it has recovered only a short time ago".to_owned(),
            Sickness::Other => "the controller finds it sick".to_owned(),
        }
    }
}

fn read<T: DeserializeOwned>(tags: &UnknownTags) -> Option<T> {
    serde_json::from_slice(heartbeat_tags::find(tags, SICKNESS)?).ok()
}

fn write(value: &impl Serialize) -> UnknownTags {
    let json = serde_json::to_vec(value).expect("numbers and lists are valid JSON");
    let mut tags = UnknownTags::default();
    heartbeat_tags::add(&mut tags, SICKNESS, json.into());
    tags
}
