//! Reads the batches of a partition straight from the simulated disk of a node.

use std::collections::BTreeMap;

use bytes::Bytes;
use milena_batch::{Batch, BatchHeader, Limits, read_end_marker};
use milena_log::names::{SegmentFile, base_of};
use milena_types::{Offset, TopicPartition};
use milena_world::DiskControl;

use crate::cluster::Cluster;
use crate::cluster::journal::{entries_of_segment, with_entries, with_tail};

/// A batch of a log, and whether it is durable.
pub(super) struct StoredBatch {
    pub header: BatchHeader,
    /// The offset of each value.
    pub offsets: Vec<Offset>,
    pub values: Vec<String>,
    /// How it ends a transaction, if it is a marker.
    pub ending: Option<Fate>,
    pub durable: bool,
}

/// The disk of `node` with the log of `tp`.
pub(super) fn disk_of(node: &Cluster, tp: &TopicPartition) -> Option<DiskControl> {
    let prefix = format!("{tp}/");
    let has_log = |disk: &DiskControl| disk.files().iter().any(|path| path.starts_with(&prefix));
    node.disks().find(has_log)
}

pub(super) fn batches(node: &Cluster, tp: &TopicPartition) -> Vec<StoredBatch> {
    let Some(disk) = disk_of(node, tp) else {
        return Vec::new();
    };
    let mut batches = Vec::new();
    let prefix = format!("{tp}/");

    for path in disk.files() {
        let Some(name) = path.strip_prefix(&prefix) else {
            continue;
        };
        if base_of(name, SegmentFile::Log).is_none() {
            continue;
        }

        let synced = disk.durable(&path).unwrap_or_default();
        let durable = with_entries(&synced, &entries_of_segment(&disk, &path));
        let bytes = Bytes::from(with_tail(&disk, &path).unwrap_or_default());
        let mut position = 0;
        while let Ok(header) = BatchHeader::parse(&bytes[position..]) {
            let end = position + header.total_len();
            let Some(complete) = bytes.get(position..end) else {
                break;
            };

            let is_durable = durable.get(position..end) == Some(complete);
            batches.push(decode(header, bytes.slice(position..end), is_durable));
            position = end;
        }
    }

    batches
}

/// Where the first segment of a log on `node` starts, and its values by offset.
pub(super) fn stored_values(
    node: &Cluster,
    tp: &TopicPartition,
) -> (Offset, Vec<(Offset, String)>) {
    let prefix = format!("{tp}/");
    let files = node.disks().flat_map(|disk| disk.files());
    let bases = files.filter_map(|path| base_of(path.strip_prefix(&prefix)?, SegmentFile::Log));

    let mut values = Vec::new();
    for batch in batches(node, tp) {
        values.extend(batch.offsets.into_iter().zip(batch.values));
    }
    (bases.min().unwrap_or(Offset::ZERO), values)
}

/// A record of an application in a log.
pub(super) struct LoggedRecord {
    pub offset: Offset,
    pub value: String,
    pub fate: Fate,
}

/// How the transaction of a record has ended. A record without one counts as committed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Fate {
    Committed,
    Aborted,
    Open,
}

/// The records of a log on `node`, without its markers.
pub(super) fn logged_records(node: &Cluster, tp: &TopicPartition) -> Vec<LoggedRecord> {
    // The log is read backwards, so that each marker comes before the records that it decides.
    let mut endings = BTreeMap::new();
    let mut records = Vec::new();
    for batch in batches(node, tp).into_iter().rev() {
        let producer = batch.header.producer_id.get();
        if let Some(ending) = batch.ending {
            endings.insert(producer, ending);
            continue;
        }

        let fate = if batch.header.attributes.is_transactional() {
            endings.get(&producer).copied().unwrap_or(Fate::Open)
        } else {
            Fate::Committed
        };
        for (offset, value) in batch.offsets.into_iter().zip(batch.values).rev() {
            records.push(LoggedRecord {
                offset,
                value,
                fate,
            });
        }
    }

    records.reverse();
    records
}

/// The batch in `bytes`. It has no records if they are damaged.
fn decode(header: BatchHeader, bytes: Bytes, durable: bool) -> StoredBatch {
    let mut stored = StoredBatch {
        header,
        offsets: Vec::new(),
        values: Vec::new(),
        ending: None,
        durable,
    };
    let Ok(batch) = Batch::parse(bytes) else {
        return stored;
    };
    let Ok(records) = batch.records(&Limits::default()) else {
        return stored;
    };

    for record in records.flatten() {
        stored.offsets.push(record.offset);
        if stored.header.attributes.is_control()
            && let Ok(Some(marker)) = read_end_marker(&record)
        {
            let (ending, text) = if marker.committed {
                (Fate::Committed, "(commit marker)")
            } else {
                (Fate::Aborted, "(abort marker)")
            };
            stored.ending = Some(ending);
            stored.values.push(text.to_owned());
            continue;
        }

        stored.values.push(match record.value {
            Some(value) => String::from_utf8_lossy(&value).into_owned(),
            None => "(null)".to_owned(),
        });
    }
    stored
}
