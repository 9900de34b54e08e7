//! Gives the records of batches the names under which readers of a run know them.

use bytes::Bytes;
use milena_batch::{Batch, Limits, read_end_marker};
use milena_wire::group_record::GroupRecord;
use milena_wire::share_record::ShareRecord;
use milena_wire::transaction_record::TransactionRecord;
use milena_world::{digest, mix};
use serde::{Deserialize, Serialize};

use super::subject::Subject;
use crate::observation::Payload;

/// The most characters of a key or a value in a name.
const TEXT_CHARS_MAX: usize = 24;

/// A record in a log or a request.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct Record {
    pub offset: i64,
    /// The leader epoch of its batch.
    pub epoch: i32,
    /// `“two”`, `p0#3`, or what a coordinator means by it. It is empty if the bytes say nothing.
    pub name: String,
    /// A digest of its key and its value.
    pub content: u64,
    /// A digest of its key.
    pub key: Option<u64>,
    pub producer: i64,
    pub producer_epoch: i16,
    pub kind: RecordKind,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) enum RecordKind {
    Plain,
    Tombstone,
    Transactional,
    /// It ends a transaction, and commits or aborts it.
    Marker {
        commits: bool,
    },
}

/// The records of the whole batches in `bytes`, which are of the partition `partition`.
pub(crate) fn records_in(partition: &str, mut bytes: Bytes) -> Vec<Record> {
    let owner = Subject::stored_in(partition);
    let mut found = Vec::new();
    while let Ok(Some(batch)) = Batch::split_first(&mut bytes) {
        let Ok(records) = batch.records(&Limits::default()) else {
            continue;
        };
        for record in records.map_while(Result::ok) {
            found.push(describe(&batch, &record, owner.as_ref()));
        }
    }
    found
}

fn describe(batch: &Batch, record: &milena_batch::Record, owner: Option<&Subject>) -> Record {
    let header = &batch.header;
    let is_control = header.attributes.is_control();
    let marker = is_control
        .then(|| read_end_marker(record).ok().flatten())
        .flatten();

    let kind = match marker {
        Some(marker) => RecordKind::Marker {
            commits: marker.committed,
        },
        None if header.attributes.is_transactional() => RecordKind::Transactional,
        None if record.value.is_none() => RecordKind::Tombstone,
        None => RecordKind::Plain,
    };
    let name = match (kind, owner) {
        (RecordKind::Marker { commits: true }, _) => Some("a commit marker".to_owned()),
        (RecordKind::Marker { commits: false }, _) => Some("an abort marker".to_owned()),
        (_, Some(owner)) => name_of_state(owner, record),
        (_, None) => name_of_data(record),
    };

    let key = record.key.as_deref().map(digest);
    let value = record.value.as_deref().map(digest);
    Record {
        offset: record.offset.get(),
        epoch: header.partition_leader_epoch.get(),
        name: name.unwrap_or_default(),
        content: mix(mix(1, key.unwrap_or(0)), value.unwrap_or(0)),
        key,
        producer: header.producer_id.get(),
        producer_epoch: header.producer_epoch.get(),
        kind,
    }
}

fn name_of_data(record: &milena_batch::Record) -> Option<String> {
    let key = record.key.as_deref().and_then(as_text);
    let Some(value) = &record.value else {
        return Some(format!("a tombstone for the key “{}”", key?));
    };
    if let Ok(payload) = Payload::decode(value) {
        return Some(payload.record.to_string());
    }

    match (key, as_text(value)) {
        (Some(key), Some(value)) => Some(format!("“{key}={value}”")),
        (None, Some(value)) => Some(format!("“{value}”")),
        (Some(key), None) => Some(format!("a value for the key “{key}”")),
        (None, None) => None,
    }
}

/// The beginning of `bytes`, if they are a text that can be printed.
fn as_text(bytes: &[u8]) -> Option<String> {
    let text = str::from_utf8(bytes).ok()?.trim();
    if text.is_empty() || text.contains(char::is_control) {
        return None;
    }

    let mut beginning: String = text.chars().take(TEXT_CHARS_MAX).collect();
    if beginning.len() < text.len() {
        beginning.push('…');
    }
    Some(beginning)
}

/// What the record of a coordinator says.
fn name_of_state(owner: &Subject, record: &milena_batch::Record) -> Option<String> {
    let key = record.key.as_ref()?;
    let value = record.value.as_ref();
    match owner {
        Subject::Groups => name_of_group_record(GroupRecord::decode(key, value).ok()?),
        Subject::Transactions => {
            let TransactionRecord::TransactionLog(key, value) =
                TransactionRecord::decode(key, value).ok()?;
            let value = value?;
            let state = TRANSACTION_STATES.get(usize::try_from(value.transaction_status).ok()?)?;
            Some(format!(
                "the state {state} of “{}” in producer epoch {}",
                key.transactional_id, value.producer_epoch
            ))
        }
        Subject::Queues => name_of_share_record(ShareRecord::decode(key, value).ok()?),
        _ => None,
    }
}

/// Kafka's names of the states of a transaction, in the order of their numbers.
const TRANSACTION_STATES: [&str; 8] = [
    "Empty",
    "Ongoing",
    "PrepareCommit",
    "PrepareAbort",
    "CompleteCommit",
    "CompleteAbort",
    "Dead",
    "PrepareEpochFence",
];

fn name_of_group_record(record: GroupRecord) -> Option<String> {
    Some(match record {
        GroupRecord::OffsetCommit(key, value) => {
            let place = format!("group {} for {}-{}", key.group, key.topic, key.partition);
            match value {
                Some(value) => format!("the offset {} of {place}", value.offset),
                None => format!("the removal of the offset of {place}"),
            }
        }
        GroupRecord::GroupMetadata(key, Some(value)) => format!(
            "generation {} of group {} with {} members",
            value.generation,
            key.group,
            value.members.len()
        ),
        GroupRecord::ConsumerGroupCurrentMemberAssignment(key, Some(value)) => {
            let topics = value.assigned_partitions.iter();
            let partitions: usize = topics.map(|topic| topic.partitions.len()).sum();
            format!(
                "epoch {} and {partitions} partitions for a member of group {}",
                value.member_epoch, key.group_id
            )
        }
        _ => return None,
    })
}

fn name_of_share_record(record: ShareRecord) -> Option<String> {
    // The two records have the same fields, but no common type.
    macro_rules! name {
        ($key:expr, $value:expr) => {{
            let mut name = format!(
                "the state of share group {} (start offset {}",
                $key.group_id, $value.start_offset
            );
            for batch in $value.state_batches.iter().take(2) {
                let state = match batch.delivery_state {
                    0 => "available",
                    2 => "acknowledged",
                    _ => "archived",
                };
                name += &format!(", {} to {} {state}", batch.first_offset, batch.last_offset);
            }
            Some(name + ")")
        }};
    }

    match record {
        ShareRecord::ShareSnapshot(key, Some(value)) => name!(key, value),
        ShareRecord::ShareUpdate(key, Some(value)) => name!(key, value),
        _ => None,
    }
}
