//! Prints the batches of a segment or of a snapshot, and their records.

use std::path::Path;

use bytes::Bytes;
use clap::Args;
use milena_batch::{
    BatchError, BatchHeader, DECOMPRESSED_MAX, Limits, MAGIC, Record, StoredBatch, TimestampType,
};
use milena_terminal::output;

use super::content::{Content, ContentOptions};
use super::file::{Segment, optional, print};
use crate::command::kafka::failure::{Failure, Outcome};
use crate::command::kafka::java::join;

const LIMITS: Limits = Limits {
    max_decompressed_bytes: DECOMPRESSED_MAX,
};

type Records = Box<dyn Iterator<Item = Result<Record, BatchError>>>;

#[derive(Args)]
pub struct BatchOptions {
    /// Print a line for each record too
    #[arg(long)]
    deep_iteration: bool,
    /// Print only the keys and values of records
    #[arg(long)]
    skip_record_metadata: bool,
    /// Read only this much of each segment
    #[arg(long, value_name = "BYTES")]
    max_bytes: Option<u64>,
    #[command(flatten)]
    content: ContentOptions,
}

pub fn dump(path: &Path, options: &BatchOptions) -> Outcome {
    let content = Content::new(&options.content);
    let mut segment = Segment::open(path)?;
    segment.size = segment.size.min(options.max_bytes.unwrap_or(u64::MAX));

    let mut position = 0;
    let mut damaged = 0;
    while let Some(header) = segment.header_at(position)? {
        let batch = segment.batch_at(position, &header)?;
        print(batch_line(&header, position, batch.check_crc().is_ok()))?;

        if options.deep_iteration || content.is_shown() {
            for record in records(&batch) {
                let record = record.map_err(Failure::from);
                match record.and_then(|record| record_line(&header, &record, &content, options)) {
                    Ok(line) => print(line)?,
                    Err(failure) => {
                        output::progress(format_args!(
                            "the batch at position {position}: {failure}"
                        ));
                        damaged += 1;
                        break;
                    }
                }
            }
        }
        position += header.total_len() as u64;
    }

    if options.max_bytes.is_none() && !segment.is_blank_from(position)? {
        let rest = segment.size - position;
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        print(format_args!(
            "Found {rest} invalid bytes at the end of {name}"
        ))?;
    }
    match damaged {
        0 => Ok(()),
        count => Err(format!("batches whose records cannot be read: {count}").into()),
    }
}

fn records(batch: &StoredBatch) -> Records {
    let opened = match batch {
        StoredBatch::V2(batch) => batch.records(&LIMITS).map(|all| Box::new(all) as Records),
        StoredBatch::Legacy(batch) => batch.records(&LIMITS).map(|all| Box::new(all) as Records),
    };
    opened.unwrap_or_else(|error| Box::new(std::iter::once(Err(error))))
}

fn batch_line(header: &BatchHeader, position: u64, is_valid: bool) -> String {
    let start = if header.magic < MAGIC {
        format!("offset: {}", header.last_offset())
    } else {
        format!(
            "baseOffset: {} lastOffset: {} count: {} baseSequence: {} lastSequence: {} \
             producerId: {} producerEpoch: {} partitionLeaderEpoch: {} isTransactional: {} \
             isControl: {} deleteHorizonMs: {}",
            header.base_offset,
            header.last_offset(),
            header.records_count,
            header.base_sequence.get(),
            header.last_sequence().get(),
            header.producer_id.get(),
            header.producer_epoch.get(),
            header.partition_leader_epoch.get(),
            header.attributes.is_transactional(),
            header.attributes.is_control(),
            optional(header.delete_horizon().map(|time| time.get())),
        )
    };

    format!(
        "{start} position: {position} {}: {} size: {} magic: {} compresscodec: {} crc: {} \
         isvalid: {is_valid}",
        timestamp_type(header),
        header.max_timestamp.get(),
        header.total_len(),
        header.magic,
        header
            .attributes
            .compression()
            .map_or("unknown", |codec| codec.name()),
        header.crc,
    )
}

fn record_line(
    header: &BatchHeader,
    record: &Record,
    content: &Content,
    options: &BatchOptions,
) -> Outcome<String> {
    let line = match (options.skip_record_metadata, header.attributes.is_control()) {
        (false, false) => record_metadata(header, record) + &content.of_data(record),
        (false, true) => record_metadata(header, record) + &content.of_control(record)?,
        (true, false) => content.of_data(record),
        (true, true) => String::new(),
    };
    let margin = if line.is_empty() { "" } else { "|" };
    Ok(format!("{margin}{line}"))
}

fn record_metadata(header: &BatchHeader, record: &Record) -> String {
    let size = |part: Option<&Bytes>| part.map_or(-1, |bytes| bytes.len() as i64);
    let line = format!(
        " offset: {} {}: {} keySize: {} valueSize: {}",
        record.offset,
        timestamp_type(header),
        record.timestamp.get(),
        size(record.key.as_ref()),
        size(record.value.as_ref()),
    );
    if header.magic < MAGIC {
        return line;
    }

    // After the largest `i32`, sequences start again at 0.
    let delta = record.offset.get() - header.base_offset.get();
    let sequence = match header.base_sequence.get() {
        ..0 => -1,
        base => (i64::from(base) + delta) & i64::from(i32::MAX),
    };
    let keys = record
        .headers
        .iter()
        .map(|header| String::from_utf8_lossy(&header.key));
    format!(
        "{line} sequence: {sequence} headerKeys: [{}]",
        join(keys, ",")
    )
}

fn timestamp_type(header: &BatchHeader) -> &'static str {
    match header.attributes.timestamp_type() {
        _ if header.magic == 0 => "NoTimestampType",
        TimestampType::CreateTime => "CreateTime",
        TimestampType::LogAppendTime => "LogAppendTime",
    }
}
