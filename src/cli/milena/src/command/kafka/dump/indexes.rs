//! Prints the files beside a segment. As in Kafka's tool, an entry that contradicts the segment is
//! reported on standard error, and does not change the exit code.

use std::path::Path;

use bytes::Bytes;
use clap::Args;
use milena_batch::crc32c;
use milena_log::index::{Entry, OffsetEntry, TimeEntry};
use milena_log::txn_index::{ABORTED_TXN_LEN, AbortedTxn};
use milena_terminal::output;
use milena_wire::messages::producer_snapshot::ProducerSnapshot;

use super::file::{Segment, is_zero, optional, print};
use crate::command::kafka::failure::Outcome;
use crate::command::kafka::stored::prefix;
use crate::command::produce::input::read_file;

const FILE_BYTES_MAX: usize = 1 << 30;
/// A snapshot of producers starts with its version, and the CRC of the rest.
const SNAPSHOT_HEAD: usize = 6;

#[derive(Args)]
pub struct IndexOptions {
    /// Compare an index with its segment, and print only the differences
    #[arg(long)]
    verify_index_only: bool,
    /// Only check the size of an index, and the order of its entries
    #[arg(long)]
    index_sanity_check: bool,
    /// Not needed: batches of any size are read
    #[arg(long = "max-message-size", value_name = "BYTES")]
    _max_message_size: Option<u32>,
}

pub fn offsets(path: &str, base: i64, options: &IndexOptions) -> Outcome {
    let segment = Segment::open(&Path::new(path).with_extension("log"))?;
    let entries = read_entries::<OffsetEntry>(path, options)?;
    if entries.is_empty() {
        return print(format_args!("{path} is empty."));
    }
    if options.index_sanity_check {
        return report_sanity(
            path,
            entries.is_sorted_by_key(|entry| entry.relative_offset),
        );
    }

    for OffsetEntry {
        relative_offset,
        position,
    } in entries
    {
        let offset = base.saturating_add(relative_offset.into());
        let header = segment.header_at(position.into())?;
        let header =
            header.ok_or_else(|| format!("the segment has no batch at position {position}"))?;

        let found = header.last_offset().get();
        if found != offset {
            output::progress(format_args!(
                "Mismatches in :{path}  Index offset: {offset}, log offset: {found}"
            ));
        }
        if !options.verify_index_only {
            print(format_args!("offset: {offset} position: {position}"))?;
        }
    }
    Ok(())
}

pub fn times(path: &str, base: i64, options: &IndexOptions) -> Outcome {
    let segment = Segment::open(&Path::new(path).with_extension("log"))?;
    let entries = read_entries::<TimeEntry>(path, options)?;
    let is_ordered = entries.is_sorted_by_key(|entry| entry.timestamp);
    if options.index_sanity_check {
        return report_sanity(path, is_ordered);
    }
    if !is_ordered {
        output::progress(format_args!("Found out of order timestamp in :{path}"));
    }

    let mut position = 0;
    for entry in entries {
        let offset = base.saturating_add(entry.relative_offset.into());
        let timestamp = entry.timestamp.get();
        while let Some(header) = segment.header_at(position)?
            && header.last_offset().get() < offset
        {
            position += header.total_len() as u64;
        }

        let header = segment
            .header_at(position)?
            .filter(|header| header.last_offset().get() == offset);
        match header.map(|header| header.max_timestamp.get()) {
            Some(found) if found == timestamp => {}
            Some(found) => output::progress(format_args!(
                "Found timestamp mismatch in :{path}  Index timestamp: {timestamp}, log timestamp: \
                 {found}"
            )),
            None => output::progress(format_args!(
                "The indexed offset {offset} is not found in :{path}"
            )),
        }
        if !options.verify_index_only {
            print(format_args!("timestamp: {timestamp} offset: {offset}"))?;
        }
    }
    Ok(())
}

pub fn aborted_transactions(path: &str) -> Outcome {
    let bytes = read_file(path, FILE_BYTES_MAX)?;
    let (entries, _) = bytes.as_chunks::<ABORTED_TXN_LEN>();
    for entry in entries {
        let aborted = AbortedTxn::decode(entry).ok_or("an entry is damaged")?;
        print(format_args!(
            "version: 0 producerId: {} firstOffset: {} lastOffset: {} lastStableOffset: {}",
            aborted.producer_id,
            aborted.first_offset,
            aborted.last_offset,
            aborted.last_stable_offset,
        ))?;
    }
    Ok(())
}

pub fn producers(path: &str) -> Outcome {
    let bytes = Bytes::from(read_file(path, FILE_BYTES_MAX)?);
    let version = prefix(&bytes)?;
    let snapshot: ProducerSnapshot = milena_wire::decode_stored(&bytes.slice(2..), version)?;
    if snapshot.crc != crc32c(&bytes[SNAPSHOT_HEAD..]) {
        return Err("its CRC does not match its content".into());
    }

    for entry in snapshot.producer_entries {
        let mut line = format!(
            "producerId: {} producerEpoch: {} coordinatorEpoch: {} currentTxnFirstOffset: {} \
             lastTimestamp: {}",
            entry.producer_id,
            entry.epoch,
            entry.coordinator_epoch,
            optional(Some(entry.current_txn_first_offset).filter(|offset| *offset >= 0)),
            entry.timestamp,
        );
        if entry.last_offset >= 0 {
            line += &format!(
                " firstSequence: {} lastSequence: {} lastOffset: {} offsetDelta: {} timestamp: {}",
                entry.last_sequence.wrapping_sub(entry.offset_delta) & i32::MAX,
                entry.last_sequence,
                entry.last_offset,
                entry.offset_delta,
                entry.timestamp,
            );
        }
        print(line)?;
    }
    Ok(())
}

fn read_entries<T: Entry>(path: &str, options: &IndexOptions) -> Outcome<Vec<T>> {
    let bytes = read_file(path, FILE_BYTES_MAX)?;
    if options.index_sanity_check && !bytes.len().is_multiple_of(T::LEN) {
        return Err("it ends within an entry".into());
    }

    // Kafka fills the index of an active segment with zeros. A first entry of zeros can be real.
    let entries = bytes.chunks_exact(T::LEN);
    let count = entries
        .clone()
        .rposition(|entry| !is_zero(entry))
        .map_or(1, |last| last + 1);
    Ok(entries.take(count).map(T::decode).collect())
}

fn report_sanity(path: &str, is_ordered: bool) -> Outcome {
    if !is_ordered {
        return Err("its entries are out of order".into());
    }
    print(format_args!("{path} passed sanity check."))
}
