//! The objects of a backup: their keys, their frame, and their JSON. Pure. The manual describes them
//! in `docs/reference/backup-format.md`.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use milena_batch::{Compression, Limits, compress, crc32c, decompress};
use milena_client::Bytes;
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

/// A listing is held in memory, so no directory grows with the age of the backup.
const PACKS_PER_DIRECTORY: u64 = 1_000;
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

/// Names a checkpoint. Ids sort by their time.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct CheckpointId {
    /// In milliseconds since 1970. The checkpoint has nothing that happened later.
    pub time_ms: i64,
    /// The series that it belongs to: a full copy, and all that was added to it.
    pub series: u32,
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
}

/// The records that a series has.
#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub struct Contents {
    /// The time of the first checkpoint of the series.
    pub(crate) first_checkpoint_ms: Option<i64>,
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
pub struct State {
    /// The id of the cluster.
    pub cluster_id: String,
    /// The topics that could not be read, and why. They are as in the checkpoint before.
    pub stuck: BTreeMap<String, String>,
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
    /// The value in effect for `key`.
    pub(crate) fn get(&self, key: &str) -> Option<&String> {
        self.own.get(key).or(self.inherited.get(key))
    }

    pub(crate) fn number(&self, key: &str) -> Option<i64> {
        self.get(key)?.parse().ok()
    }
}

impl CheckpointId {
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
    let group = number / PACKS_PER_DIRECTORY;
    format!(
        "{}/packs/{run}-{group:06}/{number:09}",
        series_directory(series)
    )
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
