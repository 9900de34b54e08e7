//! The bytes of a snapshot (KIP-630), in the layout of Kafka's `RecordsSnapshotWriter`: a control
//! batch with the header and the current voters, the records of the state, and a control batch with
//! the footer. Offsets start at 0, and every batch has the epoch of the last covered record. Only a
//! complete snapshot is accepted: header first, footer last, and intact batches in order. Pure.

use bytes::Bytes;
use milena_batch::{Batch, BatchBuilder, Compression, ControlRecordType, Limits, read_control};
use milena_quorum::{ControlRecord, SnapshotId, VoterSet, Voters, VotersOrigin};
use milena_types::{Offset, Timestamp};
use milena_wire::messages::k_raft_version_record::KRaftVersionRecord;
use milena_wire::messages::snapshot_footer_record::SnapshotFooterRecord;
use milena_wire::messages::snapshot_header_record::SnapshotHeaderRecord;
use milena_wire::metadata_record::MetadataRecord;

use crate::batches;

/// A batch is closed when it reaches this size. Kafka's batches have at most 8 MiB.
const BATCH_BYTES: usize = 1 << 20;

/// The contents of a snapshot.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Contents {
    /// When the last covered record was appended.
    pub(crate) newest: Timestamp,
    /// The current voter set. `None` under `kraft.version` 0.
    pub(crate) voters: Option<Voters>,
    /// The state.
    pub(crate) records: Vec<MetadataRecord>,
}

/// Encodes the snapshot `id`, batch by batch. Fails if a record cannot be encoded.
pub(crate) fn encode(
    id: SnapshotId,
    contents: &Contents,
) -> impl Iterator<Item = Result<Bytes, String>> + '_ {
    let now = contents.newest;
    let mut records = contents.records.iter();
    let mut next_offset = Offset::ZERO;
    let mut has_header = false;
    let mut has_ended = false;

    std::iter::from_fn(move || {
        if has_ended {
            return None;
        }

        let mut batch = BatchBuilder::new(Compression::None).leader_epoch(id.epoch);
        if !has_header {
            has_header = true;
            add_header(&mut batch, contents);
        } else {
            while batch.len() < BATCH_BYTES
                && let Some(record) = records.next()
            {
                match batches::encode(record) {
                    Ok(value) => drop(batch.append(now, None, Some(&value), &[])),
                    Err(error) => {
                        has_ended = true;
                        return Some(Err(format!("{} cannot be written: {error}", record.name())));
                    }
                }
            }

            // When no records are left, this batch is the footer.
            if batch.is_empty() {
                has_ended = true;
                let footer = SnapshotFooterRecord {
                    version: 0,
                    ..SnapshotFooterRecord::default()
                };
                batches::put(&mut batch, now, ControlRecordType::SnapshotFooter, &footer);
            }
        }

        let base = next_offset;
        next_offset = base.plus(i64::from(batch.count()));
        Some(Ok(batch.build(base)))
    })
}

fn add_header(batch: &mut BatchBuilder, contents: &Contents) {
    let now = contents.newest;
    let header = SnapshotHeaderRecord {
        version: 0,
        last_contained_log_timestamp: now.get(),
        ..SnapshotHeaderRecord::default()
    };
    batches::put(batch, now, ControlRecordType::SnapshotHeader, &header);

    if let Some(voters) = &contents.voters {
        let version = KRaftVersionRecord {
            version: 0,
            k_raft_version: voters.kraft_version,
            ..KRaftVersionRecord::default()
        };
        batches::put(batch, now, ControlRecordType::KRaftVersion, &version);
        let set = voters.set.to_wire();
        batches::put(batch, now, ControlRecordType::KRaftVoters, &set);
    }
}

/// Decodes the snapshot `id`. The error says what is wrong with the bytes.
pub(crate) fn decode(id: SnapshotId, mut bytes: Bytes) -> Result<Contents, String> {
    let mut newest = None;
    let mut has_footer = false;
    let mut next = Offset::ZERO;
    let mut voters = VoterRecords::default();
    let mut records = Vec::new();

    while !bytes.is_empty() {
        let batch = next_batch(&mut bytes)?;
        if has_footer || batch.header.base_offset != next {
            return Err(format!(
                "the batch at {} is out of order",
                batch.header.base_offset
            ));
        }

        if batch.header.partition_leader_epoch != id.epoch {
            return Err(format!(
                "the batch at {next} has epoch {}",
                batch.header.partition_leader_epoch
            ));
        }

        next = batch.header.next_offset();
        if !batch.header.attributes.is_control() {
            if newest.is_none() {
                return Err("it does not start with a header".to_owned());
            }
            records.extend(batches::read_data(&batch).map_err(reason)?);
            continue;
        }

        voters.read(&batch)?;
        has_footer = read_frame(&batch, &mut newest)?;
    }

    let newest = match newest {
        Some(newest) if has_footer => newest,
        _ => {
            return Err("its header or footer is missing, so it is incomplete".to_owned());
        }
    };

    // The voter set was committed and in force at the end of the snapshot.
    let origin = VotersOrigin::Log(id.end.plus(-1));
    Ok(Contents {
        newest,
        voters: voters.into_voters(origin),
        records,
    })
}

/// [`Contents::newest`] of the snapshot that begins with `bytes`, if they hold an intact header.
pub(super) fn decode_time(mut bytes: Bytes) -> Option<Timestamp> {
    let mut newest = None;
    read_frame(&next_batch(&mut bytes).ok()?, &mut newest).ok()?;
    newest
}

/// The voter set and the `kraft.version` in the control batches of a snapshot.
#[derive(Default)]
pub(super) struct VoterRecords {
    kraft_version: i16,
    set: Option<VoterSet>,
}

impl VoterRecords {
    /// Takes what the control batch `batch` holds of them.
    pub(super) fn read(&mut self, batch: &Batch) -> Result<(), String> {
        for (_, record) in batches::read_control_batch(batch).map_err(reason)? {
            match record {
                ControlRecord::KRaftVersion(record) => self.kraft_version = record.k_raft_version,
                ControlRecord::Voters(record) => {
                    self.set = Some(VoterSet::from_wire(&record).map_err(reason)?);
                }
                ControlRecord::LeaderChange(_) => {}
            }
        }

        Ok(())
    }

    /// `None` if no batch held a voter set.
    pub(super) fn into_voters(self, origin: VotersOrigin) -> Option<Voters> {
        Some(Voters {
            set: self.set?,
            kraft_version: self.kraft_version,
            origin,
        })
    }
}

/// Splits off the first batch of `bytes`, which must be complete and intact.
pub(super) fn next_batch(bytes: &mut Bytes) -> Result<Batch, String> {
    let batch = Batch::split_first(bytes).map_err(reason)?;
    let batch = batch.ok_or("it ends within a batch")?;
    batch.check_crc().map_err(reason)?;
    Ok(batch)
}

/// The text of `error`, as the reason why a snapshot is invalid.
pub(super) fn reason(error: impl ToString) -> String {
    error.to_string()
}

/// Stores the timestamp of the header in `newest`, if the batch has a header. Returns whether it
/// has the footer.
fn read_frame(batch: &Batch, newest: &mut Option<Timestamp>) -> Result<bool, String> {
    let mut has_footer = false;
    for record in batch.records(&Limits::default()).map_err(reason)? {
        let record = record.map_err(reason)?;
        match read_control(&record).map_err(reason)?.kind {
            ControlRecordType::SnapshotHeader if newest.is_none() => {
                let value = record.value.ok_or("its header has no value")?;
                let header: SnapshotHeaderRecord = milena_wire::decode(value, 0).map_err(reason)?;
                *newest = Some(Timestamp(header.last_contained_log_timestamp));
            }
            ControlRecordType::SnapshotHeader => return Err("it has two headers".to_owned()),
            ControlRecordType::SnapshotFooter => has_footer = true,
            _ if newest.is_none() => return Err("it does not start with a header".to_owned()),
            _ => {}
        }
    }

    Ok(has_footer)
}

/// All batches of `encode` in one buffer.
#[cfg(test)]
pub(crate) fn encode_whole(id: SnapshotId, contents: &Contents) -> Bytes {
    let mut whole = bytes::BytesMut::new();
    for batch in encode(id, contents) {
        whole.extend_from_slice(&batch.expect("the records can be encoded"));
    }
    whole.freeze()
}

#[cfg(test)]
mod tests {
    use milena_quorum::{Endpoint, ReplicaKey, Voter};
    use milena_types::{LeaderEpoch, NodeId, Uuid};
    use milena_wire::Str;
    use milena_wire::messages::topic_record::TopicRecord;

    use super::*;

    const ID: SnapshotId = SnapshotId {
        end: Offset(90_000),
        epoch: LeaderEpoch(7),
    };

    fn contents(records: usize, has_voters: bool) -> Contents {
        let key = ReplicaKey {
            id: NodeId(1),
            directory: Uuid::from_entropy(1, 2),
        };
        let endpoints = vec![Endpoint {
            name: "C".into(),
            host: "h".into(),
            port: 9,
        }];
        let set = VoterSet::new(vec![Voter {
            key,
            endpoints,
            kraft_versions: (0, 1),
        }])
        .unwrap();
        let voters = Voters {
            set,
            kraft_version: 1,
            origin: VotersOrigin::Log(Offset(89_999)),
        };

        let record = |number: usize| {
            let name = Str::copy_from(&format!("topic-{number}-{}", "x".repeat(40)));
            let topic_id = Uuid::from_entropy(3, number as u64);
            MetadataRecord::Topic(TopicRecord {
                name,
                topic_id,
                ..Default::default()
            })
        };

        Contents {
            newest: Timestamp(77),
            voters: has_voters.then_some(voters),
            records: (0..records).map(record).collect(),
        }
    }

    #[test]
    fn a_written_snapshot_can_be_read() {
        for (records, has_voters) in [(0, true), (1, false), (40_000, true)] {
            let contents = contents(records, has_voters);
            assert_eq!(
                decode(ID, encode_whole(ID, &contents)).as_ref(),
                Ok(&contents),
                "{records}"
            );
        }

        assert!(
            encode(ID, &contents(40_000, true)).count() > 4,
            "a large state takes several batches"
        );
    }

    #[test]
    fn an_incomplete_or_corrupted_snapshot_is_rejected() {
        let whole = encode_whole(ID, &contents(3, true));
        for len in 0..whole.len() {
            assert!(decode(ID, whole.slice(..len)).is_err(), "{len} bytes");
        }

        for at in 0..whole.len() {
            let mut corrupted = whole.to_vec();
            corrupted[at] ^= 1;
            // this includes the offsets, which no checksum covers
            assert!(decode(ID, corrupted.into()).is_err(), "byte {at}");
        }

        let twice = [&whole[..], &whole[..]].concat();
        assert!(decode(ID, twice.into()).is_err());
        let other = SnapshotId {
            epoch: LeaderEpoch(8),
            ..ID
        };
        assert!(decode(other, whole).is_err(), "it has another epoch");
    }
}
