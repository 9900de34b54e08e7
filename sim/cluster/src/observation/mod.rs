//! Observations: what clients and audits report to oracles. Values only.

// Showing and naming an observation takes every variant.
#![allow(deprecated)]

mod access;
mod admin;
mod companion;
mod coordinator;
mod group;
mod observer;
mod payload;
mod queue;
mod scrape;
mod stall;
mod tier;
mod transaction;
mod voter;
mod wire;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use milena_log::epochs::EpochStart;
use milena_types::{
    ErrorCode, LeaderEpoch, NodeId, Offset, PartitionEpoch, ProducerEpoch, ProducerId, Sequence,
    Timestamp, TopicId,
};
use milena_world::{digest_of, mix};

use crate::plan::PlanPartition;
use crate::plan::topics::COMPACTED;

pub use access::{
    AccessChange, Answer, Asked, Charge, EntityName, Form, Login, OfAccess, QuotaEntity, UserReply,
    Window,
};
pub use admin::OfAdmin;
pub use companion::{OfCompanion, QueryResult, SchemaVersion, StreamsOutput, Updates};
#[allow(deprecated)]
pub use coordinator::{OfCoordinator, OffsetUse, RemovedOffset};
pub use group::{
    DescribedMember, GroupState, MemberId, OfGroup, OfHeartbeats, OfMember, OfRegister,
};
pub use observer::Observer;
pub use payload::{Payload, RecordId};
pub use queue::{
    Job, JobContent, JobLog, OfQueue, PartitionAnswer, QueueEnd, ShareCall, ShareReply, Term,
    Verdict,
};
pub use scrape::Scrape;
pub use stall::{Awaited, Stall};
pub use tier::{
    LocalLog, LocalSegment, Recall, RecallStep, StoredSegment, TierLeader, TierMode, TierSettings,
    TieredPartition,
};
pub use transaction::{CommittedRead, OfTransaction};
pub use voter::{Ballot, OfVoter};
pub use wire::errors_in;
pub use wire::{Call, Reply};

/// A record as a consumer got it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ReadRecord {
    /// Its offset.
    pub offset: Offset,
    /// Its timestamp.
    pub timestamp: Timestamp,
    /// A digest of all its bytes.
    pub digest: u64,
    /// Its decoded value, or what is wrong with it.
    pub payload: Result<Payload, String>,
}

/// What a search by time looks for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Wanted {
    /// The first record that is not older.
    At(Timestamp),
    /// The newest record.
    Newest,
}

/// A record of the compacted topic as a consumer got it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct KeyedRecord {
    /// Its offset.
    pub offset: Offset,
    /// Its number, its key and whether it is a tombstone, or what is wrong with it.
    pub reported: Result<(u64, u16, bool), String>,
}

/// A batch in a file of the log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogBatch {
    /// Its first offset.
    pub base: Offset,
    /// The offset after its last.
    pub next: Offset,
    /// The epoch of the leader that appended it.
    pub leader_epoch: LeaderEpoch,
    /// What is wrong with its bytes.
    pub damage: Option<String>,
    /// Its producer; -1 for none.
    pub producer_id: ProducerId,
    /// Its producer's epoch.
    pub producer_epoch: ProducerEpoch,
    /// The sequence of its first record.
    pub base_sequence: Sequence,
    /// The producers of the plan that sent its records, each once.
    pub senders: Vec<u16>,
    /// Its size.
    pub bytes: u32,
}

/// Which data was corrupted.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Rot {
    /// Any bit of a file of batches, possibly above the recovery point.
    Anywhere,
    /// A bit among records below the durable recovery point.
    Vouched,
}

/// A topic in a reply of the cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Shown {
    /// The topic.
    pub topic: u16,
    /// Its id.
    pub id: TopicId,
    /// How many partitions it has.
    pub partitions: usize,
}

/// An event of one topic id, for topics that are deleted and created again.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum OfId {
    /// Its deletion is requested.
    DeleteAsked,
    /// Its deletion was acknowledged.
    Deleted,
    /// A record is sent to it with the next sequence.
    Sent(RecordId),
    /// The record was acknowledged at this offset.
    Acked(RecordId, Offset),
    /// The record was rejected.
    Refused(RecordId, ErrorCode),
    /// It was read from its beginning.
    Read {
        /// Each record, or what is wrong with it.
        records: Vec<(Offset, Result<RecordId, String>)>,
        /// The high watermark.
        end: Offset,
        /// Whether these are all records.
        is_all: bool,
    },
}

/// Keys of a topic's configuration with their new values; `None` removes the key from the topic.
pub type Keys = BTreeMap<String, Option<String>>;

/// An event of a topic's configuration.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum OfConfig {
    /// An alteration is sent, once.
    Asked {
        /// Its number, unique in the run.
        number: u64,
        /// What it sets.
        keys: Keys,
    },
    /// It was acknowledged.
    Acked {
        /// Its number.
        number: u64,
    },
    /// It was rejected, so that it has no effect.
    Refused {
        /// Its number.
        number: u64,
    },
    /// The topic's own configuration was returned.
    Shown {
        /// When it was requested.
        asked: u64,
        /// The configuration.
        own: BTreeMap<String, String>,
    },
}

/// What a process reads or reports about the metadata log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum OfMetadata {
    /// It leads the quorum.
    Leads {
        /// The epoch.
        epoch: LeaderEpoch,
    },
    /// A committed batch.
    Batch {
        /// Its first offset.
        base: Offset,
        /// Its last offset.
        last: Offset,
        /// The epoch of the leader that wrote it.
        epoch: LeaderEpoch,
        /// A digest of its records.
        digest: u64,
    },
    /// A snapshot of everything below `end`, if all those batches were read before.
    Snapshot {
        /// The end of the snapshot.
        end: Offset,
        /// Whether it equals the batches.
        is_true: bool,
    },
    /// The metadata after the record before `end`, when it is read for the first time.
    State {
        /// The offset after the record.
        end: Offset,
        /// What is wrong with the metadata.
        problem: Option<String>,
    },
    /// The controller accepted an AlterPartition request that arrived late.
    LateChange {
        /// The partition epoch in the request.
        asked_on: PartitionEpoch,
        /// The committed partition epoch before the request arrived.
        committed: PartitionEpoch,
    },
}

/// A running replica in the ISR or ELR.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Counted {
    /// The id of its node.
    pub node: i32,
    /// The end of its log.
    pub log_end: Offset,
}

/// A source of leader epochs beside the batches.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum EpochsKnown {
    /// The epoch of the first record of each batch, according to the serving partition.
    Cache(Vec<(Offset, Option<LeaderEpoch>)>),
    /// The checkpoint file of a running node.
    Checkpoint(Vec<EpochStart>),
    /// The checkpoint file after a clean stop.
    CheckpointStopped(Vec<EpochStart>),
}

/// An observation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Observation {
    /// The cluster reported that it created topic `topic`, or shows it.
    TopicMade {
        /// The topic.
        topic: u16,
        /// Its id.
        id: TopicId,
    },
    /// A client got the list of topics.
    Topics {
        /// When it was requested.
        asked: u64,
        /// The plan's topics in it.
        topics: Vec<Shown>,
    },
    /// A record is given to a producer.
    Sent {
        /// The record and its partition.
        payload: Payload,
    },
    /// A producer reports that a record was acknowledged.
    Acked {
        /// The record.
        record: RecordId,
        /// The partition.
        tp: PlanPartition,
        /// The offset, if known.
        offset: Option<Offset>,
        /// Whether it is durable at this moment, and what is missing if not.
        durable: Result<(), String>,
    },
    /// A producer reports that a record failed.
    Failed {
        /// The record.
        record: RecordId,
        /// Why.
        reason: String,
    },
    /// A fetch returned records, or none.
    Fetched {
        /// The partition.
        tp: PlanPartition,
        /// The consumer of the plan that fetched, if it follows the log.
        reader: Option<u16>,
        /// The requested offset.
        from: Offset,
        /// When it was requested.
        asked: u64,
        /// The returned records.
        records: Vec<ReadRecord>,
        /// The offset of the next fetch.
        next: Offset,
        /// The high watermark in the reply.
        high_watermark: Offset,
        /// The broker's own high watermark at this moment, if it leads.
        broker: Option<Offset>,
    },
    /// A record with a key is given to the producer of the compacted topic.
    #[deprecated = "nothing reports this; the model sees the decision itself"]
    KeyedSent {
        /// Its number, which rises in the order of sending.
        number: u64,
        /// Its key.
        key: u16,
        /// Whether it deletes the key.
        is_tombstone: bool,
        /// The virtual time.
        at: Duration,
    },
    /// It was acknowledged.
    #[deprecated = "nothing reports this; the model sees the decision itself"]
    KeyedAcked {
        /// Its number.
        number: u64,
        /// Its offset.
        offset: Offset,
    },
    /// A consumer of the compacted topic got records.
    #[deprecated = "nothing reports this; the model sees the decision itself"]
    KeyedFollowed {
        /// The requested offset.
        from: Offset,
        /// The offset of the next fetch.
        to: Offset,
        /// The records.
        records: Vec<KeyedRecord>,
    },
    /// The compacted topic was read completely.
    #[deprecated = "nothing reports this; the model sees the decision itself"]
    KeyedRead {
        /// When the read began, in ticks.
        asked: u64,
        /// When it ended, in virtual time.
        at: Duration,
        /// The end of the log at that time.
        end: Offset,
        /// All its records.
        records: Vec<KeyedRecord>,
    },
    /// Something happened to a member of a consumer group.
    Member {
        /// The process.
        id: MemberId,
        /// What happened.
        what: OfMember,
    },
    /// An event of a companion.
    Companion(OfCompanion),
    /// An event of a coordinator of groups or transactions.
    Coordinator {
        /// The name of its partition.
        partition: String,
        /// The event.
        what: OfCoordinator,
    },
    /// An event of a consumer group.
    Group {
        /// Its name.
        group: String,
        /// The event.
        what: OfGroup,
    },
    /// An event of the committed offset of a group without members.
    #[deprecated = "nothing reports this; the model sees the decision itself"]
    Register {
        /// The number of the group.
        group: u16,
        /// The event.
        what: OfRegister,
    },
    /// An event of security.
    Access(OfAccess),
    /// An event of transactions.
    Transaction(OfTransaction),
    /// An event of a queue.
    Queue(OfQueue),
    /// Where the records of a tiered partition are.
    Tier(TieredPartition),
    /// Records that only the store has are read back.
    Recall(Recall),
    /// What brokers have read from the store so far.
    Downloaded {
        /// The most bytes that were on their way to one of them at the same time.
        peak_bytes: u64,
    },
    /// A client sends a request that may change something.
    Asked(Arc<Call>),
    /// A broker answers such a request, or any other one with a final error.
    Answered(Reply),
    /// A fetch was rejected because its offset is out of range.
    #[deprecated = "nothing reports this; the model sees the decision itself"]
    OutOfRange {
        /// The partition.
        tp: PlanPartition,
        /// The requested offset.
        from: Offset,
    },
    /// A fetch returned bytes that are not valid batches.
    Damaged {
        /// The partition.
        tp: PlanPartition,
        /// The requested offset.
        from: Offset,
        /// What is wrong with them.
        reason: String,
    },
    /// ListOffsets returned the latest offset.
    Latest {
        /// The partition.
        tp: PlanPartition,
        /// When it was requested.
        asked: u64,
        /// The offset.
        offset: Offset,
    },
    /// ListOffsets searched by time.
    #[deprecated = "nothing reports this; the model sees the decision itself"]
    ByTime {
        /// The partition.
        tp: PlanPartition,
        /// When it was requested.
        asked: u64,
        /// What was searched for.
        wanted: Wanted,
        /// The timestamp and offset of the result, if there is one.
        found: Option<(Timestamp, Offset)>,
    },
    /// A client requests to delete records.
    DeleteAsked {
        /// The partition.
        tp: PlanPartition,
        /// Records below this offset.
        to: Offset,
    },
    /// A client learned the log start, or a lower bound of it.
    #[deprecated = "nothing reports this; the model sees the decision itself"]
    LogStart {
        /// The partition.
        tp: PlanPartition,
        /// When it was requested.
        asked: u64,
        /// The offset.
        offset: Offset,
        /// The virtual time.
        at: Duration,
    },
    /// An event of a topic that is deleted and created again.
    Reborn {
        /// The topic id.
        id: TopicId,
        /// When it was requested.
        asked: u64,
        /// The event.
        what: OfId,
    },
    /// An event of a client that keeps the controller busy.
    Admin(OfAdmin),
    /// An event of a topic's configuration.
    Config {
        /// The topic's name.
        topic: String,
        /// The event.
        what: OfConfig,
    },
    /// The state of the metadata quorum according to a node.
    Quorum {
        /// Its name.
        node: String,
        /// Its epoch.
        epoch: LeaderEpoch,
        /// Its high watermark.
        high_watermark: Option<Offset>,
    },
    /// A process read or reported something about the metadata log.
    Metadata {
        /// The process: its host and how many times it was started.
        process: String,
        /// What it read or reported.
        what: OfMetadata,
    },
    /// An event of a replica of the metadata log.
    Voter {
        /// Its node.
        node: NodeId,
        /// The event.
        what: OfVoter,
    },
    /// A client has read the metrics of a node.
    Scraped(Scrape),
    /// A client has waited for the cluster.
    Waited(Stall),
    /// The state of a partition at one moment, if the leader according to the metadata leads.
    Standing {
        /// The partition.
        tp: PlanPartition,
        /// The leader's high watermark.
        high_watermark: Offset,
        /// The running replicas in the ISR and ELR.
        counted: Vec<Counted>,
        /// The nodes in the ISR for which the leader does not wait.
        passed_over: Vec<i32>,
    },
    /// The batches of a partition on each node, as first offset and digest.
    Replicas {
        /// The partition.
        tp: PlanPartition,
        /// The batches by node.
        logs: Vec<(String, Vec<(Offset, u64)>)>,
    },
    /// All batches in the files of a log, after the repair.
    Log {
        /// The partition.
        tp: PlanPartition,
        /// The batches in the order of the files.
        batches: Vec<LogBatch>,
    },
    /// A bit flipped. `None`: not in a file of the plan's partitions.
    Rotted {
        /// The partition.
        tp: Option<PlanPartition>,
        /// Which data.
        rot: Rot,
    },
    /// From now on a write may go to another file on the disk.
    Misdirected,
    /// A log directory has a durable mark of a clean stop.
    CleanStop {
        /// The directory of a log in it.
        dir: String,
        /// Where the next start will assume that the log ends.
        claims: Offset,
        /// The end of its durable batches.
        durable: Offset,
    },
    /// The journal of a log directory with such a mark.
    JournalStopped {
        /// The markers of its logs, and the journal itself unless it is empty.
        left: Vec<String>,
    },
    /// The entries that a replay would write were compared with the segments of a running node.
    JournalCompared {
        /// The first place at which they differ.
        stale: Option<String>,
    },
    /// The durable recovery point of a log and the end of its durable batches.
    Witness {
        /// The log's directory.
        dir: String,
        /// The recovery point.
        claims: Offset,
        /// The end of its batches.
        durable: Offset,
    },
    /// Leader epochs of a log from another source than its files.
    Epochs {
        /// The partition.
        tp: PlanPartition,
        /// The source and its epochs.
        known: EpochsKnown,
        /// The epoch of each batch in the files, by first offset. The last entry is the end of the
        /// log.
        batches: Vec<(Offset, LeaderEpoch)>,
        /// The end of the log.
        end: Offset,
    },
    /// ListOffsets returned the leader epoch of a record.
    EpochTold {
        /// The partition.
        tp: PlanPartition,
        /// The offset of the record.
        offset: Offset,
        /// The epoch; -1 if unknown.
        epoch: LeaderEpoch,
    },
    /// All records of a partition were read, after the repair.
    ReadAll {
        /// The partition.
        tp: PlanPartition,
        /// When it was requested.
        asked: u64,
        /// The last known log start.
        start: Offset,
        /// All its records.
        records: Vec<ReadRecord>,
    },
    /// A client did something, or saw its effect.
    Did {
        /// What it did.
        what: &'static str,
    },
    /// A reply on a connection with several requests in flight.
    Replied {
        /// The correlation id of the oldest request without a reply.
        asked: i32,
        /// The correlation id of the reply.
        got: i32,
    },
    /// The reply to an invalid batch.
    Refused {
        /// What is wrong with the batch.
        fault: &'static str,
        /// Kafka's error code.
        due: ErrorCode,
        /// The returned error code.
        got: ErrorCode,
    },
    /// Disk operations were cancelled while their process ran.
    EffectsDropped {
        /// How many.
        count: u64,
    },
    /// Something did not happen in time after the repair.
    Stuck {
        /// What.
        what: String,
    },
    /// A node does not serve, although only records of topics are corrupted.
    Unserved {
        /// What happened instead.
        what: String,
    },
    /// All faults are repaired, sessions from before have expired, and every node knows the
    /// leaders.
    Settled,
}

impl fmt::Display for Observation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TopicMade { topic, id } => write!(f, "topic t{topic} is {id}"),
            Self::Topics { topics, .. } => write!(f, "topics are there:{}", shown(topics)),
            Self::Sent { payload } => write!(f, "send {} to {}", payload.record, payload.tp),
            Self::Acked {
                record,
                tp,
                offset,
                durable,
            } => {
                let offset = offset.map_or(-1, Offset::get);
                let durable = if durable.is_ok() { "" } else { ", not durable" };
                write!(f, "acknowledged {record} at {tp}@{offset}{durable}")
            }
            Self::Failed { record, reason } => write!(f, "failed {record}: {reason}"),
            Self::KeyedSent { .. } | Self::KeyedAcked { .. } | Self::KeyedFollowed { .. } => {
                write!(f, "{self:?}")
            }
            Self::KeyedRead { end, records, .. } => {
                write!(
                    f,
                    "read {COMPACTED} to {end}, {} records:{}",
                    records.len(),
                    keyed(records)
                )
            }
            Self::Fetched {
                tp,
                from,
                records,
                next,
                high_watermark,
                ..
            } => {
                write!(
                    f,
                    "fetched {tp}@{from}: {} to {next}, hw {high_watermark}",
                    records.len()
                )
            }
            Self::Member { what, .. } => write!(f, "{what}"),
            Self::Companion(what) => what.fmt(f),
            Self::Coordinator { partition, what } => {
                write!(f, "the coordinator of {partition} {what}")
            }
            Self::Group { group, what } => write!(f, "{what} of group {group}"),
            Self::Register { group, what } => write!(f, "{what} of group r{group}"),
            Self::Access(what) => write!(f, "{what}"),
            Self::Transaction(what) => write!(f, "{what}"),
            Self::Queue(what) => write!(f, "{what}"),
            Self::Tier(partition) => write!(f, "{partition}"),
            Self::Recall(Recall { source, step }) => write!(f, "recall of {source}: {step:?}"),
            Self::Downloaded { peak_bytes } => write!(f, "downloaded {peak_bytes} bytes at once"),
            Self::Asked(call) => write!(f, "asked {call}"),
            Self::Answered(reply) => write!(f, "{reply}"),
            Self::OutOfRange { tp, from } => write!(f, "out of range {tp}@{from}"),
            Self::Damaged { tp, from, reason } => write!(f, "damaged {tp}@{from}: {reason}"),
            Self::EffectsDropped { count } => write!(f, "{count} effects under way were dropped"),
            Self::Latest { tp, offset, .. } => write!(f, "latest of {tp} is {offset}"),
            Self::ByTime {
                tp, wanted, found, ..
            } => write!(f, "{wanted:?} of {tp}{}", sought(*found)),
            Self::DeleteAsked { tp, to } => write!(f, "delete {tp} below {to}"),
            Self::LogStart { tp, offset, .. } => write!(f, "{tp} starts at {offset}"),
            Self::Reborn { id, what, .. } => write!(f, "topic {id}: {what:?}"),
            Self::Admin(what) => write!(f, "admin: {what:?}"),
            Self::Config { topic, what } => write!(f, "configuration of {topic}: {what:?}"),
            Self::Quorum {
                epoch,
                high_watermark,
                ..
            } => {
                write!(
                    f,
                    "quorum epoch {epoch}, hw {}",
                    high_watermark.map_or(-1, Offset::get)
                )
            }
            Self::Metadata { process, what } => write!(f, "{process}: {what:?}"),
            Self::Standing {
                tp,
                high_watermark,
                counted,
                ..
            } => {
                write!(
                    f,
                    "{tp} is committed below {high_watermark};{}",
                    ends(counted)
                )
            }
            Self::Replicas { tp, logs } => write!(f, "batches of {tp}:{}", held(logs)),
            Self::Log { tp, batches } => write!(f, "log {tp}: {} batches", batches.len()),
            Self::Rotted { tp, rot } => write!(f, "rot in {}: {rot:?}", log_of(*tp)),
            Self::Voter { node, what } => write!(f, "voter {node}: {what:?}"),
            Self::Scraped(scrape) => write!(f, "{scrape}"),
            Self::Waited(stall) => write!(f, "stall {stall}"),
            Self::Misdirected => f.write_str("writes go astray"),
            Self::CleanStop {
                dir,
                claims,
                durable,
            } => {
                write!(
                    f,
                    "stopped clean: {dir} ends at {claims}, its batches at {durable}"
                )
            }
            Self::JournalStopped { left } => write!(f, "the journal has left {left:?}"),
            Self::JournalCompared { stale } => match stale {
                Some(place) => write!(f, "the journal differs from {place}"),
                None => f.write_str("the journal agrees with the segments"),
            },
            Self::Witness {
                dir,
                claims,
                durable,
            } => write!(f, "{dir}: recovery {claims}, synced {durable}"),
            Self::Epochs {
                tp,
                known,
                batches,
                end,
            } => {
                write!(
                    f,
                    "epochs of {tp}, {} batches to {end}: {known:?}",
                    batches.len()
                )
            }
            Self::EpochTold { tp, offset, epoch } => write!(f, "epoch of {tp}@{offset} is {epoch}"),
            Self::ReadAll { tp, records, .. } => {
                write!(f, "read all of {tp}: {} records", records.len())
            }
            Self::Did { what } => write!(f, "did {what}"),
            Self::Replied { asked, got } => write!(f, "a reply to {got} where {asked} was due"),
            Self::Refused { fault, due, got } => {
                write!(f, "{got} for a request with {fault}: {due} was due")
            }
            Self::Stuck { what } => write!(f, "stuck: {what}"),
            Self::Unserved { what } => write!(f, "not served: {what}"),
            Self::Settled => f.write_str("all nodes know the leaders"),
        }
    }
}

/// The name of a log.
fn log_of(tp: Option<PlanPartition>) -> String {
    match tp {
        Some(tp) => tp.to_string(),
        None => "a log of the node's own".to_owned(),
    }
}

/// The result of a search by time.
fn sought(found: Option<(Timestamp, Offset)>) -> String {
    match found {
        Some((timestamp, offset)) => format!(" is {offset}, of {timestamp:?}"),
        None => " is nowhere".to_owned(),
    }
}

/// The log end of each replica.
fn ends(counted: &[Counted]) -> String {
    counted
        .iter()
        .map(|replica| format!(" {}: {}", replica.node, replica.log_end))
        .collect()
}

/// A short text for each topic.
fn shown(topics: &[Shown]) -> String {
    topics
        .iter()
        .map(|shown| format!(" t{} {} {}", shown.topic, shown.id, shown.partitions))
        .collect()
}

/// The number of batches of each node.
fn held(logs: &[(String, Vec<(Offset, u64)>)]) -> String {
    logs.iter()
        .map(|(node, log)| format!(" {node} {}", log.len()))
        .collect()
}

/// A short text for each record.
fn keyed(records: &[KeyedRecord]) -> String {
    records
        .iter()
        .map(|record| match &record.reported {
            Ok((number, key, _)) => format!(" #{number}@{} k{key}", record.offset),
            Err(what) => format!(" @{}: {what}", record.offset),
        })
        .collect()
}

impl Observation {
    /// The name of the variant. Rules list these names.
    pub fn kind(&self) -> &'static str {
        match self {
            Observation::TopicMade { .. } => "TopicMade",
            Observation::Topics { .. } => "Topics",
            Observation::Sent { .. } => "Sent",
            Observation::Acked { .. } => "Acked",
            Observation::Failed { .. } => "Failed",
            Observation::Fetched { .. } => "Fetched",
            Observation::KeyedSent { .. } => "KeyedSent",
            Observation::KeyedAcked { .. } => "KeyedAcked",
            Observation::KeyedFollowed { .. } => "KeyedFollowed",
            Observation::KeyedRead { .. } => "KeyedRead",
            Observation::Member { .. } => "Member",
            Observation::Companion(what) => what.kind(),
            Observation::Coordinator { .. } => "Coordinator",
            Observation::Group { .. } => "Group",
            Observation::Register { .. } => "Register",
            Observation::Access(what) => what.kind(),
            Observation::Transaction(_) => "Transaction",
            Observation::Queue(_) => "Queue",
            Observation::Tier(_) => "Tier",
            Observation::Recall(_) => "Recall",
            Observation::Downloaded { .. } => "Downloaded",
            Observation::Asked(_) => "Asked",
            Observation::Answered(_) => "Answered",
            Observation::OutOfRange { .. } => "OutOfRange",
            Observation::Damaged { .. } => "Damaged",
            Observation::Latest { .. } => "Latest",
            Observation::ByTime { .. } => "ByTime",
            Observation::DeleteAsked { .. } => "DeleteAsked",
            Observation::LogStart { .. } => "LogStart",
            Observation::Reborn { .. } => "Reborn",
            Observation::Admin(_) => "Admin",
            Observation::Config { .. } => "Config",
            Observation::Quorum { .. } => "Quorum",
            Observation::Metadata { .. } => "Metadata",
            Observation::Voter { .. } => "Voter",
            Observation::Scraped(_) => "Scraped",
            Observation::Waited(_) => "Waited",
            Observation::Standing { .. } => "Standing",
            Observation::Replicas { .. } => "Replicas",
            Observation::Log { .. } => "Log",
            Observation::Rotted { .. } => "Rotted",
            Observation::Misdirected => "Misdirected",
            Observation::CleanStop { .. } => "CleanStop",
            Observation::JournalStopped { .. } => "JournalStopped",
            Observation::JournalCompared { .. } => "JournalCompared",
            Observation::Witness { .. } => "Witness",
            Observation::Epochs { .. } => "Epochs",
            Observation::EpochTold { .. } => "EpochTold",
            Observation::ReadAll { .. } => "ReadAll",
            Observation::Did { .. } => "Did",
            Observation::Replied { .. } => "Replied",
            Observation::Refused { .. } => "Refused",
            Observation::EffectsDropped { .. } => "EffectsDropped",
            Observation::Stuck { .. } => "Stuck",
            Observation::Unserved { .. } => "Unserved",
            Observation::Settled => "Settled",
        }
    }

    /// Whether the trace shows it. Its requests and responses are there anyway, so only those with
    /// a final error are repeated.
    pub fn is_traced(&self) -> bool {
        match self {
            Observation::Asked(_) => false,
            Observation::Answered(reply) => reply.final_errors().next().is_some(),
            _ => true,
        }
    }

    /// The partition that it is about, if any.
    pub fn tp(&self) -> Option<PlanPartition> {
        match self {
            Observation::Sent { payload } => Some(payload.tp),
            Observation::Acked { tp, .. }
            | Observation::Fetched { tp, .. }
            | Observation::OutOfRange { tp, .. }
            | Observation::Damaged { tp, .. }
            | Observation::Latest { tp, .. }
            | Observation::ByTime { tp, .. }
            | Observation::DeleteAsked { tp, .. }
            | Observation::LogStart { tp, .. }
            | Observation::Log { tp, .. }
            | Observation::Replicas { tp, .. }
            | Observation::Standing { tp, .. }
            | Observation::Epochs { tp, .. }
            | Observation::EpochTold { tp, .. }
            | Observation::ReadAll { tp, .. }
            | Observation::Member {
                what: OfMember::Got { tp, .. } | OfMember::Processed { tp },
                ..
            } => Some(*tp),
            Observation::Tier(partition) => Some(partition.tp),
            Observation::Rotted { tp, .. } => *tp,
            _ => None,
        }
    }

    /// A digest for the trace.
    pub fn digest(&self) -> u64 {
        let digest_of_partition =
            |tp: &PlanPartition| u64::from(tp.topic) << 16 | u64::from(tp.partition);

        match self {
            Observation::Sent { payload } => {
                mix(digest_of_partition(&payload.tp), payload.record.number)
            }
            Observation::Acked {
                record, tp, offset, ..
            } => {
                let sent = mix(digest_of_partition(tp), record.number);
                mix(sent, offset.map_or(-1, Offset::get) as u64)
            }
            Observation::Fetched {
                tp,
                from,
                records,
                high_watermark,
                ..
            } => {
                let mut sum = mix(digest_of_partition(tp), from.get() as u64);
                for record in records {
                    sum = mix(sum, record.digest);
                }
                sum.wrapping_add(high_watermark.get() as u64)
            }
            other => digest_of(other),
        }
    }
}
