//! Converts records to and from batches of the metadata log: one batch per decision, and the
//! quorum's control batches. Pure.

use bytes::Bytes;
use milena_batch::{
    Batch, BatchBuilder, BatchError, Compression, ControlRecordType, HEADER_LEN, Limits,
    read_control,
};
use milena_quorum::ControlRecord;
use milena_types::{LeaderEpoch, Offset, Timestamp};
use milena_wire::messages::k_raft_version_record::KRaftVersionRecord;
use milena_wire::messages::leader_change_message::LeaderChangeMessage;
use milena_wire::messages::voters_record::VotersRecord;
use milena_wire::metadata_record::MetadataRecord;
use milena_wire::{DecodeError, EncodeError, Message};

/// The version of control record values. Kafka writes 0 under any `kraft.version`.
const CONTROL_VERSION: i16 = 0;

/// The maximum size of a record in a batch without its value: record length, attributes, deltas, no
/// key, value length, no headers.
const RECORD_OVERHEAD_MAX: usize = 5 + 1 + 10 + 5 + 1 + 5 + 1;

/// A batch is not valid in the metadata log.
#[derive(Debug, thiserror::Error)]
pub(crate) enum BadBatch {
    #[error(transparent)]
    Batch(#[from] BatchError),
    #[error(transparent)]
    Record(#[from] DecodeError),
    #[error("a record has no value")]
    NoValue,
}

/// Encodes a record. Unless it uses newer fields, the version is one that every Kafka 4 can read,
/// because a cluster may have nodes of several releases (KIP-1066).
pub(crate) fn encode(record: &MetadataRecord) -> Result<Bytes, EncodeError> {
    let version = match record {
        MetadataRecord::RegisterBroker(record) if record.cordoned_log_dirs.is_none() => 3,
        MetadataRecord::BrokerRegistrationChange(record) if record.cordoned_log_dirs.is_none() => 2,
        _ => record.version_newest(),
    };
    record.encode_at(version)
}

/// The maximum size of a batch of `values`.
pub(crate) fn size_max(values: &[Bytes]) -> usize {
    let records = values.iter().map(|value| value.len() + RECORD_OVERHEAD_MAX);
    HEADER_LEN + records.sum::<usize>()
}

/// Builds a batch with the records of one decision, starting at `base`.
pub(crate) fn data(values: &[Bytes], base: Offset, epoch: LeaderEpoch, now: Timestamp) -> Bytes {
    let mut batch = BatchBuilder::new(Compression::None).leader_epoch(epoch);
    for value in values {
        batch.append(now, None, Some(value), &[]);
    }
    batch.build(base)
}

/// Builds a control batch of the quorum, starting at `base`.
pub(crate) fn control(
    records: &[ControlRecord],
    base: Offset,
    epoch: LeaderEpoch,
    now: Timestamp,
) -> Bytes {
    let mut batch = BatchBuilder::new(Compression::None).leader_epoch(epoch);
    for record in records {
        match record {
            ControlRecord::LeaderChange(record) => {
                put(&mut batch, now, ControlRecordType::LeaderChange, record)
            }
            ControlRecord::KRaftVersion(record) => {
                put(&mut batch, now, ControlRecordType::KRaftVersion, record)
            }
            ControlRecord::Voters(record) => {
                put(&mut batch, now, ControlRecordType::KRaftVoters, record)
            }
        }
    }

    batch.build(base)
}

/// Adds one control record.
pub(crate) fn put<M: Message>(
    batch: &mut BatchBuilder,
    now: Timestamp,
    kind: ControlRecordType,
    record: &M,
) {
    let value = milena_wire::encode(record, CONTROL_VERSION)
        .expect("the quorum's control records can be encoded");
    batch.append_control(now, kind, &value);
}

/// Decodes the metadata records of a data batch.
pub(crate) fn read_data(batch: &Batch) -> Result<Vec<MetadataRecord>, BadBatch> {
    let mut records = Vec::new();
    for record in batch.records(&Limits::default())? {
        let value = record?.value.ok_or(BadBatch::NoValue)?;
        records.push(MetadataRecord::decode(value)?);
    }
    Ok(records)
}

/// Decodes the quorum's records of a control batch, with their offsets. Other control records are
/// skipped: the header and footer of a snapshot, and types of newer versions.
pub(crate) fn read_control_batch(batch: &Batch) -> Result<Vec<(Offset, ControlRecord)>, BadBatch> {
    let mut records = Vec::new();
    for record in batch.records(&Limits::default())? {
        let record = record?;
        let kind = read_control(&record)?.kind;
        let value = record.value.ok_or(BadBatch::NoValue)?;
        let control = match kind {
            ControlRecordType::LeaderChange => {
                ControlRecord::LeaderChange(read::<LeaderChangeMessage>(value)?)
            }
            ControlRecordType::KRaftVersion => {
                ControlRecord::KRaftVersion(read::<KRaftVersionRecord>(value)?)
            }
            ControlRecordType::KRaftVoters => ControlRecord::Voters(read::<VotersRecord>(value)?),
            _ => continue,
        };
        records.push((record.offset, control));
    }

    Ok(records)
}

/// Decodes the value of a control record. Its first field is its version (KIP-595).
fn read<M: Message>(value: Bytes) -> Result<M, DecodeError> {
    let version = value
        .first_chunk::<2>()
        .map_or(0, |bytes| i16::from_be_bytes(*bytes));
    let version = version.clamp(*M::VERSIONS.start(), *M::VERSIONS.end());
    milena_wire::decode(value, version)
}
