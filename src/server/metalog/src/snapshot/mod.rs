//! The bootstrap checkpoint `0-0` (KIP-630, KIP-853): a snapshot that holds only the voter set, in
//! the layout of Kafka's `RecordsSnapshotWriter`: one control batch with the header,
//! `kraft.version` and the voters, and one with the footer. A snapshot without a footer is
//! incomplete. Pure.

use bytes::{Bytes, BytesMut};
use milena_batch::{Batch, BatchBuilder, Compression, ControlRecordType, Limits, read_control};
use milena_quorum::{VoterSet, Voters, VotersOrigin};
use milena_types::{LeaderEpoch, Offset, Timestamp};
use milena_wire::messages::k_raft_version_record::KRaftVersionRecord;
use milena_wire::messages::snapshot_footer_record::SnapshotFooterRecord;
use milena_wire::messages::snapshot_header_record::SnapshotHeaderRecord;

use crate::batches;
use contents::{VoterRecords, next_batch, reason};

pub(crate) mod contents;
pub(crate) mod files;
pub(crate) mod policy;

/// The epoch of the batches in a bootstrap checkpoint, before any leader's epoch.
const EPOCH: LeaderEpoch = LeaderEpoch(0);

/// The bootstrap checkpoint of a cluster that starts with `voters` under `kraft.version` 1.
pub fn bootstrap(voters: &VoterSet, now: Timestamp) -> Bytes {
    let mut first = BatchBuilder::new(Compression::None).leader_epoch(EPOCH);
    let header = SnapshotHeaderRecord {
        version: 0,
        // The snapshot covers no records. Kafka's formatter uses the current time here.
        last_contained_log_timestamp: now.get(),
        ..SnapshotHeaderRecord::default()
    };
    let version = KRaftVersionRecord {
        version: 0,
        k_raft_version: 1,
        ..KRaftVersionRecord::default()
    };
    let set = voters.to_wire();
    batches::put(&mut first, now, ControlRecordType::SnapshotHeader, &header);
    batches::put(&mut first, now, ControlRecordType::KRaftVersion, &version);
    batches::put(&mut first, now, ControlRecordType::KRaftVoters, &set);

    let mut last = BatchBuilder::new(Compression::None).leader_epoch(EPOCH);
    let footer = SnapshotFooterRecord {
        version: 0,
        ..SnapshotFooterRecord::default()
    };
    batches::put(&mut last, now, ControlRecordType::SnapshotFooter, &footer);

    let footer_at = Offset(i64::from(first.count()));
    let mut bytes = BytesMut::from(&first.build(Offset::ZERO)[..]);
    bytes.extend_from_slice(&last.build(footer_at));
    bytes.freeze()
}

/// Reads the voter set from a bootstrap checkpoint. `None` if it has none (`kraft.version` 0). The
/// error says what is wrong with the bytes.
pub fn read_bootstrap(mut bytes: Bytes) -> Result<Option<Voters>, String> {
    let mut voters = VoterRecords::default();
    let mut has_footer = false;
    while !bytes.is_empty() {
        let batch = next_batch(&mut bytes)?;
        // Other batches hold records for the first controller: see `bootstrap_records.rs`.
        if batch.header.attributes.is_control() {
            voters.read(&batch)?;
            has_footer = ends_with_footer(&batch)?;
        }
    }

    if !has_footer {
        return Err("its footer is missing, so it is incomplete".to_owned());
    }

    Ok(voters.into_voters(VotersOrigin::Bootstrap))
}

fn ends_with_footer(batch: &Batch) -> Result<bool, String> {
    let mut is_footer = false;
    for record in batch.records(&Limits::default()).map_err(reason)? {
        let control = read_control(&record.map_err(reason)?).map_err(reason)?;
        is_footer = control.kind == ControlRecordType::SnapshotFooter;
    }

    Ok(is_footer)
}

#[cfg(test)]
mod tests {
    use milena_quorum::{Endpoint, ReplicaKey, Voter};
    use milena_types::{NodeId, Uuid};

    use super::*;

    fn voters() -> VoterSet {
        let directory: Uuid = "Bj8YwmNERjqOdQ7QWs713w".parse().unwrap();
        VoterSet::new(vec![Voter {
            key: ReplicaKey {
                id: NodeId(1),
                directory,
            },
            endpoints: vec![Endpoint {
                name: "CONTROLLER".into(),
                host: "127.0.0.1".into(),
                port: 29093,
            }],
            kraft_versions: (0, 1),
        }])
        .unwrap()
    }

    #[test]
    fn the_checkpoint_equals_kafkas_except_for_timestamps() {
        // written by `kafka-storage format --standalone` of Apache Kafka 4.3.1
        let kafkas = include_bytes!(
            "../../tests/golden/kafka-4.3.1/00000000000000000000-0000000000.checkpoint"
        );
        let read = read_bootstrap(Bytes::from_static(kafkas)).unwrap().unwrap();
        let expected = Voters {
            set: voters(),
            kraft_version: 1,
            origin: VotersOrigin::Bootstrap,
        };
        assert_eq!(read, expected);

        let ours = bootstrap(&voters(), Timestamp(0x01a1_fd2c_3762));
        let mut same = kafkas.to_vec();
        let timestamp = 0x01a1_fd2c_3762_i64.to_be_bytes();
        for at in [27, 35, 73, 166 + 27, 166 + 35] {
            same[at..at + 8].copy_from_slice(&timestamp);
        }
        let crcs = |bytes: &[u8]| {
            [17, 166 + 17].iter().fold(bytes.to_vec(), |mut bytes, at| {
                bytes[*at..at + 4].fill(0);
                bytes
            })
        };
        assert_eq!(crcs(&ours), crcs(&same));
        assert_eq!(read_bootstrap(ours), Ok(Some(expected)));
    }

    #[test]
    fn an_incomplete_or_corrupted_checkpoint_is_rejected() {
        let whole = bootstrap(&voters(), Timestamp(5));
        for len in 0..whole.len() {
            assert!(read_bootstrap(whole.slice(..len)).is_err(), "{len} bytes");
        }

        let mut corrupted = whole.to_vec();
        corrupted[100] ^= 1;
        assert!(read_bootstrap(corrupted.into()).is_err());
    }
}
