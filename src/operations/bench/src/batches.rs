//! The batches that a run writes, and how it recognises them. Pure.
//!
//! All batches are copies of one template with random values. They differ in their timestamp, and
//! in a stamp at the start of the first record's value. The bytes after the stamp are sent by
//! reference, so a batch costs a small buffer and a checksum.

use bytes::{Buf, BufMut, Bytes};
use crc_fast::{CrcAlgorithm, Digest};
use milena_batch::{Batch, BatchBuilder, BatchHeader, Codecs, Compression, HEADER_LEN, Limits};
use milena_machine::{Choose, SplitMix64};
use milena_types::{Instant, Offset, Timestamp};

use crate::Problem;

/// The id of the run, and the fields of a [`Stamp`].
const STAMP_LEN: usize = 24;
const BATCH_BYTES_MAX: usize = 64 << 20;
/// The checksum of a batch covers everything from its attributes on.
const ATTRIBUTES_AT: usize = 21;

/// How full a batch is.
#[derive(Clone, Copy)]
pub enum BatchLimit {
    /// Exactly this many records.
    Records(usize),
    /// As many records as fit, and at least one.
    Bytes(usize),
}

/// Names a batch among those of its run.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BatchId {
    /// Each connection of a run has its own number, also one that replaces another.
    pub connection: u32,
    /// Rises with each batch on the connection.
    pub number: u64,
}

impl BatchId {
    /// The id of the batch that comes `batches` later on the same connection.
    pub fn plus(self, batches: usize) -> BatchId {
        BatchId {
            number: self.number + batches as u64,
            ..self
        }
    }
}

/// What tells a batch from the others of its run.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Stamp {
    pub id: BatchId,
    /// The time from which the latency of its records counts.
    pub due: Instant,
}

/// What a fetched batch is.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Content {
    /// A batch of this run, with the right bytes.
    Written(Stamp),
    /// An intact batch without a stamp of this run.
    Foreign,
    Damaged,
}

/// The batch from which all others are made.
pub struct Template {
    run_id: u32,
    header: BatchHeader,
    /// The fields of the first record before its value.
    before_stamp: Bytes,
    after_stamp: Bytes,
}

impl Template {
    pub fn new(run_id: u32, record_size: usize, limit: BatchLimit) -> Result<Template, Problem> {
        if !(STAMP_LEN..=BATCH_BYTES_MAX).contains(&record_size) {
            return Err(format!(
                "--record-size must be between {STAMP_LEN} and {BATCH_BYTES_MAX}"
            ));
        }

        let least_bytes = match limit {
            BatchLimit::Records(records) => records.saturating_mul(record_size),
            BatchLimit::Bytes(bytes) => bytes,
        };
        if least_bytes > BATCH_BYTES_MAX {
            return Err(format!("a batch can have {BATCH_BYTES_MAX} bytes at most"));
        }

        let records = match limit {
            BatchLimit::Records(records) => records,
            BatchLimit::Bytes(bytes) => records_within(bytes, record_size),
        };

        let mut random = SplitMix64::new(run_id.into());
        let mut builder = BatchBuilder::new(Compression::None);
        let mut value = vec![0; record_size];
        let mut stamp_at = 0;
        for index in 0..records {
            value.fill_with(|| random.below(256) as u8);
            builder.append(Timestamp(0), None, Some(&value), &[]);

            // A record ends with its value, and one byte for the number of its headers.
            if index == 0 {
                stamp_at = builder.len() - 1 - record_size;
            }
        }

        let bytes = builder.build(Offset::ZERO);
        Ok(Template {
            run_id,
            header: BatchHeader::parse(&bytes).expect("the builder writes a valid header"),
            before_stamp: bytes.slice(HEADER_LEN..stamp_at),
            after_stamp: bytes.slice(stamp_at + STAMP_LEN..),
        })
    }

    /// The number of records in a batch.
    pub fn records(&self) -> u64 {
        self.header.records_count.unsigned_abs().into()
    }

    pub fn batch_bytes(&self) -> usize {
        self.header.total_len()
    }

    /// A batch with this stamp and timestamp, in two pieces.
    pub fn stamped(&self, stamp: Stamp, now: Timestamp) -> [Bytes; 2] {
        let mut header = BatchHeader {
            base_timestamp: now,
            max_timestamp: now,
            ..self.header
        };

        let mut head = Vec::with_capacity(HEADER_LEN + self.before_stamp.len() + STAMP_LEN);
        head.put_slice(&header.encode());
        head.put_slice(&self.before_stamp);
        head.put_u32(self.run_id);
        head.put_u32(stamp.id.connection);
        head.put_u64(stamp.id.number);
        head.put_u64(stamp.due.0);

        let mut checksum = Digest::new(CrcAlgorithm::Crc32Iscsi);
        checksum.update(&head[ATTRIBUTES_AT..]);
        checksum.update(&self.after_stamp);
        header.crc = checksum.finalize() as u32;
        head[..HEADER_LEN].copy_from_slice(&header.encode());

        [Bytes::from(head), self.after_stamp.clone()]
    }

    /// Compares `batch` with the template. The topic's settings may have made the broker compress
    /// it, or change its timestamp.
    pub fn recognise(&self, batch: &Batch, codecs: &mut Codecs) -> Content {
        let Some(records) = checked_records(batch, codecs) else {
            return Content::Damaged;
        };

        let stamp_at = self.before_stamp.len();
        let Some(mut stamp) = records.get(stamp_at..stamp_at + STAMP_LEN) else {
            return Content::Foreign;
        };
        if stamp.get_u32() != self.run_id {
            return Content::Foreign;
        }

        let is_intact = batch.header.records_count == self.header.records_count
            && batch.header.last_offset_delta == self.header.last_offset_delta
            && records[..stamp_at] == self.before_stamp[..]
            && records[stamp_at + STAMP_LEN..] == self.after_stamp[..];
        if !is_intact {
            return Content::Damaged;
        }

        let id = BatchId {
            connection: stamp.get_u32(),
            number: stamp.get_u64(),
        };
        let due = Instant(stamp.get_u64());
        Content::Written(Stamp { id, due })
    }
}

/// How many records fit into a batch of `bytes`; at least one.
fn records_within(bytes: usize, record_size: usize) -> usize {
    let value = vec![0; record_size];
    let mut builder = BatchBuilder::new(Compression::None);
    let mut records = 0;
    while builder.append(Timestamp(0), None, Some(&value), &[]).len() <= bytes {
        records += 1;
    }
    records.max(1)
}

/// The uncompressed records of a batch whose checksum is right.
fn checked_records(batch: &Batch, codecs: &mut Codecs) -> Option<Bytes> {
    batch.check_crc().ok()?;
    match batch.header.attributes.compression().ok()? {
        Compression::None => Some(batch.payload()),
        codec => codecs
            .decompress(codec, batch.payload(), &Limits::default())
            .ok(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STAMP: Stamp = Stamp {
        id: BatchId {
            connection: 3,
            number: 1 << 40,
        },
        due: Instant(77),
    };

    fn batch_of(template: &Template) -> Batch {
        let pieces = template.stamped(STAMP, Timestamp(5));
        Batch::parse(pieces.concat().into()).unwrap()
    }

    #[test]
    fn a_stamped_batch_is_valid_and_full() {
        for (record_size, limit, expected) in [
            (100, BatchLimit::Bytes(16384), 148),
            (24, BatchLimit::Records(1), 1),
            (20_000, BatchLimit::Bytes(16384), 1),
        ] {
            let template = Template::new(1, record_size, limit).unwrap();
            let batch = batch_of(&template);

            let records = batch.records(&Limits::default()).unwrap();
            let sizes: Vec<usize> = records
                .map(|record| record.unwrap().value.unwrap().len())
                .collect();
            assert_eq!(sizes, vec![record_size; expected]);

            let content = template.recognise(&batch, &mut Codecs::new());
            assert_eq!(content, Content::Written(STAMP));
        }
    }

    #[test]
    fn other_bytes_are_noticed() {
        let new = |run_id| Template::new(run_id, 100, BatchLimit::Records(3)).unwrap();
        let recognise = |batch: &Batch| new(1).recognise(batch, &mut Codecs::new());

        assert_eq!(recognise(&batch_of(&new(2))), Content::Foreign);

        let mut flipped = batch_of(&new(1)).bytes.to_vec();
        flipped[HEADER_LEN + 15] ^= 1;
        let flipped = Batch::parse(flipped.into()).unwrap();
        assert_eq!(recognise(&flipped), Content::Damaged);

        // The checksum of this one is right.
        let other_values = Template {
            run_id: 1,
            ..new(2)
        };
        assert_eq!(recognise(&batch_of(&other_values)), Content::Damaged);
    }
}
