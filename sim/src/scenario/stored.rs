//! Reads the batches of a partition straight from the simulated disk of a node.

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
    pub values: Vec<String>,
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

            batches.push(StoredBatch {
                header,
                values: values(bytes.slice(position..end)),
                durable: durable.get(position..end) == Some(complete),
            });
            position = end;
        }
    }

    batches
}

/// Where the first segment of an uncompacted log on `node` starts, and its values by offset.
pub(super) fn stored_values(
    node: &Cluster,
    tp: &TopicPartition,
) -> (Offset, Vec<(Offset, String)>) {
    let prefix = format!("{tp}/");
    let files = node.disks().flat_map(|disk| disk.files());
    let bases = files.filter_map(|path| base_of(path.strip_prefix(&prefix)?, SegmentFile::Log));

    let mut values = Vec::new();
    for batch in batches(node, tp) {
        let offsets = (batch.header.base_offset.get()..).map(Offset);
        values.extend(offsets.zip(batch.values));
    }
    (bases.min().unwrap_or(Offset::ZERO), values)
}

fn values(bytes: Bytes) -> Vec<String> {
    let is_control = BatchHeader::parse(&bytes).is_ok_and(|header| header.attributes.is_control());
    let Ok(batch) = Batch::parse(bytes) else {
        return Vec::new();
    };
    let Ok(records) = batch.records(&Limits::default()) else {
        return Vec::new();
    };

    let mut values = Vec::new();
    for record in records.flatten() {
        if is_control && let Ok(Some(marker)) = read_end_marker(&record) {
            let text = if marker.committed {
                "(commit marker)"
            } else {
                "(abort marker)"
            };
            values.push(text.to_owned());
            continue;
        }

        values.push(match record.value {
            Some(value) => String::from_utf8_lossy(&value).into_owned(),
            None => "(null)".to_owned(),
        });
    }
    values
}
