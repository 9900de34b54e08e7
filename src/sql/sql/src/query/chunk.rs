//! Consecutive records of one partition, which one thread decodes and evaluates. Pure.

use std::collections::VecDeque;
use std::ops::Range;

use milena_batch::{Batch, Codecs, Limits, Record, Records};
use milena_client::ClientError;
use milena_schema::SchemaId;
use milena_sql_formats::schema_id;

use super::Bounds;
use super::evaluator::Evaluator;
use super::part::Part;
use crate::error::Result;
use crate::plan::Raw;

/// A chunk ends with the batch that gives it this many records. That is a few milliseconds of work,
/// beside which it costs little to hand it to another thread.
const RECORDS_MAX: usize = if cfg!(test) { 40 } else { 8192 };

#[derive(Default)]
pub struct Chunk {
    partition: i32,
    /// Records that are decoded already. They come first.
    records: VecDeque<Record>,
    /// The rest of the current batch.
    decoding: Option<Records>,
    batches: VecDeque<Batch>,
    /// The offsets that it covers. The first and the last batch can have further records.
    range: Range<i64>,
    codecs: Codecs,
    /// Its size as it was fetched.
    pub bytes: usize,
    /// Whether the scan of its partition ends with it.
    pub is_last: bool,
}

/// Why the evaluation of a chunk has stopped.
pub enum Stopped {
    AtEnd,
    /// It can go on when the part is taken.
    Paused,
    /// It can go on when the schema is known.
    NeedsSchema(MissingSchema),
}

pub struct MissingSchema {
    pub id: SchemaId,
    /// Whether the value of the record has it, and not only its key.
    pub is_of_value: bool,
}

impl Chunk {
    /// Divides the batches of a fetch from the start of `wanted`, which has ended at offset `next`.
    pub fn of_batches(
        partition: i32,
        wanted: &Range<i64>,
        batches: Vec<Batch>,
        next: i64,
    ) -> Vec<Chunk> {
        let end = next.min(wanted.end);
        let starting_at = |start| Chunk {
            partition,
            range: start..end,
            ..Chunk::default()
        };

        let mut chunks = Vec::new();
        let mut chunk = starting_at(wanted.start);
        let mut count = 0;
        for batch in batches {
            let base = batch.header.base_offset.get();
            if base >= end {
                break;
            }

            if count >= RECORDS_MAX {
                chunk.range.end = base;
                chunks.push(std::mem::replace(&mut chunk, starting_at(base)));
                count = 0;
            }

            count += batch.header.records_count.unsigned_abs() as usize;
            chunk.bytes += batch.bytes.len();
            chunk.batches.push_back(batch);
        }

        chunk.is_last = end == wanted.end;
        chunks.push(chunk);
        chunks
    }

    /// Divides the records that stand for all of `wanted`.
    pub fn of_records(partition: i32, wanted: &Range<i64>, records: Vec<Record>) -> Vec<Chunk> {
        let empty = || Chunk {
            partition,
            ..Chunk::default()
        };

        let mut chunks = Vec::new();
        let mut chunk = empty();
        for record in records {
            if chunk.records.len() == RECORDS_MAX {
                chunks.push(std::mem::replace(&mut chunk, empty()));
            }
            chunk.bytes += record.value.as_ref().map_or(0, |value| value.len());
            chunk.records.push_back(record);
        }

        chunk.range = wanted.clone();
        chunk.is_last = true;
        chunks.push(chunk);
        chunks
    }

    /// How many offsets it covers.
    pub fn offsets(&self) -> u64 {
        self.range.end.abs_diff(self.range.start)
    }

    /// Adds to `part` the next records that are within `bounds`. It looks at no more than
    /// `records_max`. If a batch is damaged, `part` has the records before the damage.
    pub fn evaluate(
        &mut self,
        bounds: &Bounds,
        mut evaluator: Evaluator,
        part: &mut Part,
        records_max: usize,
    ) -> Result<Stopped> {
        let mut count = 0;
        while count < records_max && !evaluator.has_filled(part) {
            count += 1;

            if let Some(record) = self.records.front() {
                let raw = Raw::of(self.partition, record);
                if let Some(missing) = evaluate_one(raw, bounds, &mut evaluator, part) {
                    return Ok(Stopped::NeedsSchema(missing));
                }
                self.records.pop_front();
            } else if let Some(record) = self.decoding.as_mut().and_then(Records::next_borrowed) {
                let record = record.map_err(ClientError::from)?;
                let raw = Raw::of_borrowed(self.partition, &record);
                if self.range.contains(&raw.offset)
                    && let Some(missing) = evaluate_one(raw, bounds, &mut evaluator, part)
                {
                    self.records.push_back(record.into_owned());
                    return Ok(Stopped::NeedsSchema(missing));
                }
            } else if let Some(batch) = self.batches.pop_front() {
                let records = self.codecs.records(&batch, &Limits::default());
                self.decoding = Some(records.map_err(ClientError::from)?);
            } else {
                // A chunk may wait for the scanner, and should not keep its buffers meanwhile.
                self.decoding = None;
                self.codecs = Codecs::default();
                return Ok(Stopped::AtEnd);
            }
        }

        Ok(Stopped::Paused)
    }
}

#[inline]
fn evaluate_one(
    record: Raw<'_>,
    bounds: &Bounds,
    evaluator: &mut Evaluator,
    part: &mut Part,
) -> Option<MissingSchema> {
    if !bounds.admits(&record) {
        return None;
    }

    let id = evaluator.evaluate(record, part)?;
    let value_schema = record
        .value
        .and_then(|value| schema_id(value, record.headers));
    Some(MissingSchema {
        id,
        is_of_value: value_schema.is_some_and(|(value_id, _)| value_id == id),
    })
}
