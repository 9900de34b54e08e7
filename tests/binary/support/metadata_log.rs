//! Writes settings into the metadata log of a stopped node that today's controllers would reject,
//! as earlier releases have stored them.

use std::fs::{self, OpenOptions};
use std::io::Write;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use milena_batch::{Batch, BatchBuilder, Compression};
use milena_types::{LeaderEpoch, Offset, Timestamp};
use milena_wire::Str;
use milena_wire::messages::config_record::ConfigRecord;
use milena_wire::metadata_record::MetadataRecord;

use super::entries;

/// Kafka's number for topics as config resources.
const TOPIC: i8 = 2;

/// Appends settings of `topic` to the metadata log below `data`. The node must be the only voter;
/// it commits the records when it starts.
pub fn store(data: &Path, topic: &str, settings: &[(&str, &str)]) {
    let path = newest_segment(&data.join("__cluster_metadata-0"));
    let (end, epoch) = end(&path);
    let mut batch = BatchBuilder::new(Compression::None).leader_epoch(epoch);
    for (name, value) in settings {
        let record = MetadataRecord::Config(ConfigRecord {
            resource_type: TOPIC,
            resource_name: Str::copy_from(topic),
            name: Str::copy_from(name),
            value: Some(Str::copy_from(value)),
            ..Default::default()
        });
        let record = record.encode_at(0).expect("a record that can be written");
        batch.append(Timestamp(0), None, Some(&record), &[]);
    }

    let mut log = OpenOptions::new()
        .append(true)
        .open(path)
        .expect("the log can be written");
    log.write_all(&batch.build(end))
        .expect("the log can be written");
}

fn newest_segment(directory: &Path) -> PathBuf {
    let files = entries(directory).into_iter();
    let segments =
        files.filter(|path| path.extension().is_some_and(|extension| extension == "log"));
    segments.max().expect("a log has a segment")
}

/// The end offset of the segment, and the epoch of its last batch.
fn end(segment: &Path) -> (Offset, LeaderEpoch) {
    let mut bytes = Bytes::from(fs::read(segment).expect("the log can be read"));
    let mut last = None;
    while let Some(batch) = Batch::split_first(&mut bytes).expect("the log is whole") {
        last = Some((
            batch.header.next_offset(),
            batch.header.partition_leader_epoch,
        ));
    }
    last.expect("the log has at least one batch")
}
