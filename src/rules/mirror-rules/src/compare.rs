//! Compares a batch of a copy with the batch of its source.

use milena_batch::{Batch, BatchError, BatchHeader, Limits};

/// How two batches relate.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Likeness {
    /// They have the same bytes, apart from the leader epoch.
    Equal,
    /// Compaction can have made them from the same batch.
    Compacted,
    /// They were different when they were written.
    Different,
}

/// Compares two batches. Damage is an error, and never a difference.
pub fn likeness(one: &Batch, other: &Batch) -> Result<Likeness, BatchError> {
    one.check_crc()?;
    other.check_crc()?;

    let restamped = BatchHeader {
        partition_leader_epoch: other.header.partition_leader_epoch,
        ..one.header
    };
    if restamped == other.header && one.payload() == other.payload() {
        return Ok(Likeness::Equal);
    }

    // Compaction keeps these fields, and each record that it does not remove.
    let identity = |header: BatchHeader| {
        let producer = (
            header.producer_id,
            header.producer_epoch,
            header.base_sequence,
        );
        (header.base_offset, header.last_offset_delta, producer)
    };
    if identity(one.header) != identity(other.header) {
        return Ok(Likeness::Different);
    }

    let limits = Limits::default();
    let mut others = other.records(&limits)?;
    let mut candidate = others.next().transpose()?;
    for record in one.records(&limits)? {
        let record = record?;
        while candidate
            .as_ref()
            .is_some_and(|next| next.offset < record.offset)
        {
            candidate = others.next().transpose()?;
        }
        if candidate
            .as_ref()
            .is_some_and(|next| next.offset == record.offset && *next != record)
        {
            return Ok(Likeness::Different);
        }
    }
    Ok(Likeness::Compacted)
}

/// Whether two batches have the same keys, values and headers, whenever they were written.
pub fn has_same_content(one: &Batch, other: &Batch) -> Result<bool, BatchError> {
    let limits = Limits::default();
    for (one, other) in one.records(&limits)?.zip(other.records(&limits)?) {
        let one = one?;
        let other = other?;
        if one.key != other.key || one.value != other.value || one.headers != other.headers {
            return Ok(false);
        }
    }
    Ok(one.header.records_count == other.header.records_count)
}
