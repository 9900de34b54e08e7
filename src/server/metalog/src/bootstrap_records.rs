//! The records with which the first controller of a cluster starts the log, as chosen at formatting
//! (KIP-778). They are in `bootstrap.checkpoint` in the root of the log directory, as
//! `kafka-storage format` writes it, or, with newer Kafka versions, in the bootstrap checkpoint of
//! the voters. They must never be used once the log holds records.

use std::sync::Arc;

use milena_log::checkpoint;
use milena_quorum::SnapshotId;
use milena_runtime::{Disk, Open, io};
use milena_types::{LeaderEpoch, Offset, Timestamp};
use milena_wire::metadata_record::MetadataRecord;

use crate::snapshot::contents::{self, Contents};
use crate::{MetaLogError, names};

/// The maximum size of a file, which holds a few feature levels, configurations and credentials.
const BYTES_MAX: u64 = 1 << 20;
/// The id of a snapshot that covers no records of the log.
const EMPTY: SnapshotId = SnapshotId {
    end: Offset::ZERO,
    epoch: LeaderEpoch(0),
};

/// Stores `records` for the first controller. Without records, removes the file of an interrupted
/// formatting.
pub(crate) async fn store(
    disk: &Arc<dyn Disk>,
    records: &[MetadataRecord],
    now: Timestamp,
) -> io::Result<()> {
    if records.is_empty() {
        // Formatting syncs this directory later.
        return match disk.remove(names::BOOTSTRAP_RECORDS).await {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => Ok(()),
        };
    }

    let contents = Contents {
        newest: now,
        voters: None,
        records: records.to_vec(),
    };
    let bytes: Result<Vec<_>, String> = contents::encode(EMPTY, &contents).collect();
    let bytes = bytes.expect("records of formatting can be encoded");
    checkpoint::replace(disk, names::BOOTSTRAP_RECORDS, bytes.concat()).await
}

/// Reads the records that formatting stored for the first controller. Empty if there are none.
pub async fn bootstrap_records(disk: &Arc<dyn Disk>) -> Result<Vec<MetadataRecord>, MetaLogError> {
    let mut records = Vec::new();
    let paths = [
        names::BOOTSTRAP_RECORDS.to_owned(),
        names::bootstrap_checkpoint(),
    ];
    for path in paths {
        let failed =
            |error: io::Error| MetaLogError::io(disk.path(), format!("reading `{path}`"), &error);
        let invalid = |reason| MetaLogError::BootstrapRecords {
            path: format!("{}/{path}", disk.path()),
            reason,
        };

        let file = match disk.open(&path, Open::Read).await {
            Ok(file) => file,
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            Err(error) => return Err(failed(error)),
        };
        let len = file.len().await.map_err(failed)?;
        if len > BYTES_MAX {
            return Err(invalid(format!("it has {len} bytes")));
        }

        let mut bytes = vec![0; len as usize];
        file.read_exact_at(0, &mut bytes).await.map_err(failed)?;
        let contents = contents::decode(EMPTY, bytes.into()).map_err(invalid)?;
        records.extend(contents.records);
    }

    Ok(records)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_of_kafkas_formatter_is_read() {
        // written by `kafka-storage format --release-version 4.2 --feature share.version=0` of
        // Apache Kafka 4.3.1
        let kafkas = include_bytes!("../tests/golden/kafka-4.3.1/bootstrap.checkpoint");
        let read = contents::decode(EMPTY, kafkas.as_slice().to_vec().into()).unwrap();
        let levels: Vec<(&str, i16)> = read
            .records
            .iter()
            .map(|record| match record {
                MetadataRecord::FeatureLevel(level) => (level.name.as_str(), level.feature_level),
                other => panic!("{other:?}"),
            })
            .collect();

        let expected = [
            ("metadata.version", 29),
            ("eligible.leader.replicas.version", 1),
            ("group.version", 1),
            ("streams.version", 1),
            ("transaction.version", 2),
        ];
        assert_eq!(levels, expected);

        let again: Result<Vec<_>, String> = contents::encode(EMPTY, &read).collect();
        let again = again.unwrap().concat();
        assert_eq!(
            again.len(),
            kafkas.len(),
            "only the timestamps may differ from Kafka's file"
        );
        assert_eq!(contents::decode(EMPTY, again.into()), Ok(read));
    }
}
