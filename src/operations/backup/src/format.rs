//! The objects of a backup: their keys, their frame, and their JSON. Pure. The manual describes them
//! in `docs/reference/backup-format.md`.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::str::FromStr;

use milena_batch::{Batch, Compression, Limits, compress, crc32c, decompress};
use milena_client::Bytes;
use milena_mirror_rules::backup::ScramLogin;
use milena_text::date::iso;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::error::{Error, Result, refuse};

/// The version of the format.
pub const VERSION: u32 = 1;

const MAGIC: u32 = u32::from_be_bytes(*b"MLBK");
/// The magic, the version, the length of the document, and its checksum.
const PREFIX_BYTES: usize = 16;

pub(crate) const IDENTITY: &str = "identity";
pub(crate) const HEAD: &str = "head";
pub(crate) const SERIES: &str = "series";
pub(crate) const WRITERS: &str = "writers";
pub(crate) const CLAIMS: &str = "claims";

/// A listing is held in memory, so no directory grows with the age of the backup.
const OBJECTS_PER_DIRECTORY: u64 = 1_000;
const HOUR_MS: i64 = 3_600_000;

/// Settings by their keys.
pub type Settings = BTreeMap<String, String>;

/// The offsets of a group, by topic and partition.
pub type GroupOffsets = BTreeMap<String, BTreeMap<i32, SavedOffset>>;

/// Whose backup a prefix is.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct Identity {
    /// Random. It tells this backup from another one of the same cluster.
    pub backup_id: String,
    pub cluster_id: String,
    /// The id of `__consumer_offsets`. A cluster that is set up again may get its old id, but not this.
    pub offsets_topic_id: Option<String>,
    /// When the backup began, or was first written by a release that notes this.
    pub since_ms: Option<i64>,
}

/// Both ends of the chain of checkpoints. Without it, nobody would miss the first or the last one.
#[derive(Clone, Copy, Default, Debug, Serialize, Deserialize)]
pub(crate) struct Head {
    /// Older series have expired.
    pub first_series: u32,
    pub last: Option<CheckpointId>,
    /// The time of the last checkpoint without a stuck topic.
    pub complete_ms: Option<i64>,
    /// The retention that was last asked for. A run that names none must not delete the history.
    pub retention_ms: Option<u64>,
}

/// Names a checkpoint. Ids sort as they were written: times go back only with a new series.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct CheckpointId {
    /// The series that it belongs to: a full copy, and all that was added to it.
    pub series: u32,
    /// In milliseconds since 1970. The checkpoint has nothing that happened later.
    pub time_ms: i64,
}

/// A cluster at one moment.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Checkpoint {
    /// The checkpoint before it.
    pub previous: Option<CheckpointId>,
    /// The records.
    pub contents: Contents,
    /// All else.
    pub state: State,
    /// What topics have lost since the checkpoints that have not expired, oldest first.
    #[serde(default)]
    pub history: Vec<Change>,
}

/// What a topic has lost from one checkpoint to the next.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Change {
    /// Its name.
    pub topic: String,
    /// What has happened.
    pub kind: ChangeKind,
    /// The last checkpoint before that.
    pub before: CheckpointId,
    /// The number of offsets that are gone.
    pub offsets: i64,
}

/// The kinds of [`Change`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ChangeKind {
    /// The cluster no longer has the topic.
    Deleted,
    /// The cluster has another topic of the same name.
    Recreated,
    /// The patterns of the backup no longer select it.
    Excluded,
    /// A partition has lost its end, or has other records than were saved.
    Truncated,
    /// A tenth or more of its offsets were deleted.
    Shrank,
    /// Its `retention.ms` or `retention.bytes` was lowered.
    RetentionLowered,
    /// Its `cleanup.policy` has gained `compact`.
    Compacted,
}

/// A part of a cluster beside its topics, which needs a permission of its own.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Part {
    /// The offsets of groups.
    Groups,
    /// The ACLs.
    Acls,
    /// The quotas.
    Quotas,
    /// The dynamic settings of all brokers.
    ClusterSettings,
    /// The settings of groups.
    GroupSettings,
    /// The names of the SCRAM users.
    Users,
    /// The hashes of their passwords.
    Logins,
}

/// The records that a series has.
#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub struct Contents {
    /// The time of the first checkpoint of the series.
    pub(crate) first_checkpoint_ms: Option<i64>,
    /// The time of the checkpoint before that one.
    pub(crate) predecessor_ms: Option<i64>,
    /// The part of its age that may be a jump of the clock between two runs.
    #[serde(default)]
    pub(crate) doubtful_ms: i64,
    /// What the series before has lost, if this one began for that reason.
    pub damage: Option<String>,
    /// The packs, oldest first.
    pub(crate) runs: Vec<Run>,
    /// The size of their batches.
    pub bytes: u64,
    pub(crate) next_log_id: u64,
    /// By partition, the offsets that the cluster has deleted unsaved since the last checkpoint.
    pub(crate) missed: BTreeMap<String, Range<i64>>,
    /// The topics by name.
    pub topics: BTreeMap<String, SavedTopic>,
}

/// The packs that one writer has added without a break. They are numbered from 0.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Run {
    /// Random, so that a late write of a dead process cannot replace a pack.
    pub id: String,
    pub packs: u64,
}

/// A topic.
#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub struct SavedTopic {
    /// Its topic id.
    pub id: String,
    /// The number of its replicas.
    pub replication_factor: i16,
    /// Its settings.
    pub settings: TopicSettings,
    /// Its partitions in order.
    pub logs: Vec<SavedLog>,
}

/// The records of a partition.
#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub struct SavedLog {
    /// What extents call it. A partition that is copied anew gets a new id.
    pub(crate) id: u64,
    /// The log start offset.
    pub start: i64,
    /// The offset after the last batch.
    pub end: i64,
    pub(crate) last: Option<Fingerprint>,
    /// When the copy began, or last had all records of its partition.
    pub(crate) current_ms: i64,
    /// Whether it ever had all of them.
    pub(crate) was_complete: bool,
    pub(crate) may_lack_tombstones: bool,
    /// Whether it replaces a copy that the partition did not continue.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_diverged: bool,
}

/// What shows that the cluster still has a batch.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct Fingerprint {
    pub base_offset: i64,
    pub leader_epoch: i32,
    pub records: i32,
    pub crc: u32,
}

/// What a checkpoint has beside records.
#[derive(Clone, Default, Debug, Serialize, Deserialize)]
#[serde(default)]
pub struct State {
    /// The id of the cluster.
    pub cluster_id: String,
    /// The topics that could not be read, and why. They are as in the checkpoint before.
    pub stuck: BTreeMap<String, String>,
    /// The other parts that can no longer be read, and why. They too are as before.
    pub stale: BTreeMap<Part, String>,
    /// The topics that the patterns leave out.
    pub excluded: BTreeSet<String>,
    /// The topics that are left out because a restore is still filling them.
    pub restoring: BTreeSet<String>,
    /// The topics of registries. Earlier releases did not note them.
    pub schema_topics: Option<BTreeSet<String>>,
    /// An offset of the metadata log, which tells the quorum that the cluster had.
    pub metadata_offset: i64,
    /// The offsets of each group.
    pub groups: BTreeMap<String, GroupOffsets>,
    /// Those that are share groups. Their offsets are where their unfinished records begin.
    pub share_groups: BTreeSet<String>,
    /// Whether the cluster has refused to tell its ACLs.
    pub lacks_acls: bool,
    /// The ACLs.
    pub acls: Vec<SavedAcl>,
    /// The quotas.
    pub quotas: Vec<SavedQuota>,
    /// The dynamic settings of all brokers. A secret has no value.
    pub cluster_settings: BTreeMap<String, Option<String>>,
    /// The settings of each group that has some.
    pub group_settings: BTreeMap<String, Settings>,
    /// The SCRAM users.
    pub users: BTreeSet<String>,
    /// The hashes of their passwords, if the cluster gives them out.
    pub logins: Vec<ScramLogin>,
    /// Whether no transaction was half committed.
    pub has_whole_transactions: bool,
    /// What is not saved, as phrases.
    pub left_out: Vec<String>,
}

/// The settings of a topic.
#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub struct TopicSettings {
    /// Those that were set on the topic.
    pub own: Settings,
    /// The defaults of its cluster that decide which records it takes and keeps.
    pub inherited: Settings,
}

/// A committed offset.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SavedOffset {
    /// The offset of the next record.
    pub offset: i64,
    /// The text that the consumer has stored with it.
    pub metadata: String,
}

/// An ACL, with the codes of Kafka's protocol.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SavedAcl {
    pub(crate) resource_type: i8,
    pub(crate) name: String,
    pub(crate) pattern_type: i8,
    pub(crate) principal: String,
    pub(crate) host: String,
    pub(crate) operation: i8,
    pub(crate) permission: i8,
}

/// One limit of one entity.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SavedQuota {
    /// Names by entity type. `None` is the default.
    pub(crate) entity: BTreeMap<String, Option<String>>,
    pub(crate) key: String,
    pub(crate) value: f64,
}

/// Batches of one partition in a pack. A pack is a frame with a list of these, and then their bytes.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Extent {
    /// The id of the [`SavedLog`].
    pub log: u64,
    /// The end of that log before these batches, and after them.
    pub from: i64,
    pub to: i64,
    pub bytes: u32,
    pub crc: u32,
    /// The lowest and the highest `retention_time` of the batches. Earlier releases did not note them.
    pub times_ms: Option<(i64, i64)>,
}

impl State {
    /// Why the checkpoint covers less than it should.
    pub fn problem(&self) -> Option<&String> {
        self.stuck.values().chain(self.stale.values()).next()
    }

    /// The users whose passwords are not saved.
    pub fn users_without_login(&self) -> Vec<&str> {
        let saved = BTreeSet::from_iter(self.logins.iter().map(|login| &login.user));
        let others = self.users.iter().filter(|user| !saved.contains(user));
        others.map(String::as_str).collect()
    }
}

impl Part {
    /// The name on the command line.
    pub(crate) fn word(self) -> String {
        serde_json::json!(self)
            .as_str()
            .expect("it has no fields")
            .to_owned()
    }
}

impl FromStr for Part {
    type Err = String;

    fn from_str(word: &str) -> std::result::Result<Part, String> {
        serde_json::from_value(word.trim().into()).map_err(|error| error.to_string())
    }
}

impl SavedTopic {
    /// The number of offsets in all its partitions.
    pub fn offsets(&self) -> i64 {
        let spans = self
            .logs
            .iter()
            .map(|log| log.end.saturating_sub(log.start));
        spans.fold(0, i64::saturating_add)
    }
}

impl Contents {
    /// A phrase for each range of missed offsets.
    pub(crate) fn gaps(&self) -> Vec<String> {
        let phrases = self.missed.iter().map(|(partition, offsets)| {
            let first = offsets.start;
            let last = offsets.end - 1;
            format!("offsets {first} to {last} of {partition}, which were deleted too soon")
        });
        phrases.collect()
    }
}

impl TopicSettings {
    /// Whether `cleanup.policy` has `policy`.
    pub(crate) fn has_policy(&self, policy: &str) -> bool {
        self.get("cleanup.policy")
            .is_some_and(|all| all.contains(policy))
    }

    /// The value of `retention.ms` or `retention.bytes`, if it deletes records.
    pub(crate) fn retention(&self, key: &str) -> Option<i64> {
        self.number(key)
            .filter(|limit| *limit >= 0 && self.has_policy("delete"))
    }

    /// The value in effect for `key`.
    pub(crate) fn get(&self, key: &str) -> Option<&String> {
        self.own.get(key).or(self.inherited.get(key))
    }

    pub(crate) fn number(&self, key: &str) -> Option<i64> {
        self.get(key)?.parse().ok()
    }
}

impl CheckpointId {
    /// Its time, as `--at` takes it.
    pub fn time(self) -> String {
        format!("{}Z", iso::format_timestamp(self.time_ms))
    }

    /// The key of the checkpoint.
    pub fn key(self) -> String {
        let directory = checkpoints_directory(self.series);
        format!("{directory}/{}/{:013}", hour_of(self.time_ms), self.time_ms)
    }

    pub(crate) fn from_key(key: &str) -> Option<CheckpointId> {
        let id = CheckpointId {
            time_ms: key.rsplit('/').next()?.parse().ok()?,
            series: key.split('/').nth(1)?.parse().ok()?,
        };
        (id.key() == key).then_some(id)
    }
}

/// The directory of the checkpoints of one hour. The names sort like the times.
pub(crate) fn hour_of(time_ms: i64) -> String {
    format!("{:07}", (time_ms / HOUR_MS).clamp(0, 9_999_999))
}

pub(crate) fn series_directory(series: u32) -> String {
    format!("{SERIES}/{series:06}")
}

pub(crate) fn checkpoints_directory(series: u32) -> String {
    format!("{}/checkpoints", series_directory(series))
}

/// The key of the [`Contents`] that a long copy has reached.
pub(crate) fn progress_key(series: u32) -> String {
    format!("{}/progress", series_directory(series))
}

pub(crate) fn pack_key(series: u32, run: &str, number: u64) -> String {
    let group = number / OBJECTS_PER_DIRECTORY;
    format!(
        "{}/packs/{run}-{group:06}/{number:09}",
        series_directory(series)
    )
}

/// The keys of the packs of `runs`, in order.
pub(crate) fn pack_keys(series: u32, runs: &[Run]) -> Vec<String> {
    let mut keys = Vec::new();
    for run in runs {
        keys.extend((0..run.packs).map(|number| pack_key(series, &run.id, number)));
    }
    keys
}

/// Where the later contents of the object `key` are, in a store that overwrites nothing.
pub(crate) fn revisions_directory(key: &str) -> String {
    format!("{key}.revisions")
}

pub(crate) fn revision_key(key: &str, number: u64) -> String {
    let group = number / OBJECTS_PER_DIRECTORY;
    format!("{}/{group:06}/{number:09}", revisions_directory(key))
}

/// The time from which retention counts the age of the records in `batch`, if it has any.
pub(crate) fn retention_time(batch: &Batch) -> Option<i64> {
    match batch.header.max_timestamp.get() {
        _ if batch.header.attributes.is_control() || batch.header.records_count == 0 => None,
        // The time of the segment file counts then.
        ..0 => Some(i64::MAX),
        time_ms => Some(time_ms),
    }
}

/// The frame with `document` for the object `key`.
pub(crate) fn seal(key: &str, document: &impl Serialize) -> Vec<u8> {
    let json = serde_json::to_vec(document).expect("all keys are strings or numbers");
    let mut compressed = Vec::new();
    compress(Compression::Zstd, &json, &mut compressed);

    let length = u32::try_from(compressed.len()).expect("a document is smaller than 4 GiB");
    let prefix = [MAGIC, VERSION, length, checksum(key, VERSION, &compressed)];
    let mut frame = prefix.map(u32::to_be_bytes).concat();
    frame.extend(compressed);
    frame
}

/// The length of the frame with which `object` begins.
pub(crate) fn frame_bytes(object: &[u8]) -> Option<usize> {
    let [magic, _, length, _] = prefix_of(object)?;
    (magic == MAGIC).then_some(PREFIX_BYTES + length as usize)
}

/// The document in `frame`, which was read from the object `key`.
pub(crate) fn unseal<T: DeserializeOwned>(key: &str, frame: &Bytes) -> Result<T> {
    let damaged = || Error::Damaged(key.to_owned());
    let [_, version, _, crc] = prefix_of(frame).ok_or_else(damaged)?;
    let compressed = frame.slice(PREFIX_BYTES..);
    if frame_bytes(frame) != Some(frame.len()) || crc != checksum(key, version, &compressed) {
        return Err(damaged());
    }
    if version != VERSION {
        return refuse(format!(
            "the object {key} has format {version}, which needs a newer Milena"
        ));
    }

    let json =
        decompress(Compression::Zstd, compressed, &Limits::default()).map_err(|_| damaged())?;
    serde_json::from_slice(&json).map_err(|_| damaged())
}

fn prefix_of(object: &[u8]) -> Option<[u32; 4]> {
    let (words, _) = object.as_chunks::<4>();
    Some(words.first_chunk::<4>()?.map(u32::from_be_bytes))
}

/// It covers the key, so that one sound object cannot stand in for another.
fn checksum(key: &str, version: u32, compressed: &[u8]) -> u32 {
    crc32c(&[key.as_bytes(), &version.to_be_bytes(), compressed].concat())
}
