//! Finds the next matching records of several partitions, within limits.
//!
//! A step reads the partitions one after the other, and keeps only the records that come first by
//! their timestamps. The others are put back, so over all steps each record is returned once, and
//! those of a partition in order.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use milena_client::Client;
use milena_search::Condition;
use milena_types::{Instant, Isolation, Offset, PartitionIndex, Timestamp, TopicPartition};

use super::cursor::Cursor;
use super::decode::Decoder;
use super::log_reader::{Direction, LogReader};
use super::view::{self, Filter, Form};
use crate::position::Located;

/// How long a condition may test the records of one chunk. A costly condition would otherwise go
/// on long after its user has cancelled the search.
const CHUNK_TIME_MAX: Duration = Duration::from_secs(1);

/// A step ends at the first of these. It may pass `bytes` by one record.
#[derive(Clone, Copy)]
pub struct Limits {
    pub records: usize,
    pub bytes: usize,
    pub time: Duration,
}

impl Limits {
    fn are_reached(&self, records: usize, bytes: usize) -> bool {
        records >= self.records || bytes >= self.bytes
    }
}

pub struct Found {
    /// The index of its reader.
    reader: usize,
    offset: Offset,
    timestamp: Timestamp,
    pub text: String,
}

pub struct Scan {
    client: Client,
    direction: Direction,
    /// Where the scan started.
    cursor: Cursor,
    decoder: Decoder,
    filter: Filter,
    form: Form,
    readers: Vec<LogReader>,
    /// The partitions that cannot be read, with the reason.
    left_out: BTreeMap<PartitionIndex, String>,
    /// How many records it has looked at.
    pub scanned: usize,
}

impl Scan {
    pub fn new(
        client: Client,
        direction: Direction,
        cursor: Cursor,
        decoder: Decoder,
        filter: Filter,
        form: Form,
    ) -> Scan {
        Scan {
            client,
            direction,
            cursor,
            decoder,
            filter,
            form,
            readers: Vec::new(),
            left_out: BTreeMap::new(),
            scanned: 0,
        }
    }

    /// Reads `partition` from its place in the cursor, or else from that in `log`.
    pub fn add(&mut self, partition: TopicPartition, log: Located) {
        let position = match self.cursor.0.get(&partition.partition) {
            Some(&offset) => offset.clamp(log.start, log.end),
            None => log.offset,
        };
        let goal = match self.direction {
            Direction::Forward => log.end,
            Direction::Backward => log.start,
        };

        // Records that can be produced again must not bring aborted ones back.
        let isolation = match self.form {
            Form::Page(_) => Isolation::ReadUncommitted,
            Form::Record | Form::Csv => Isolation::ReadCommitted,
        };
        let reader = LogReader::new(partition, self.direction, position, goal, isolation);
        self.readers.push(reader);
    }

    pub fn leave_out(&mut self, partition: PartitionIndex, reason: &str) {
        self.left_out.insert(partition, reason.to_owned());
    }

    pub fn is_done(&self) -> bool {
        !self.readers.iter().any(|reader| self.has_more(reader))
    }

    fn has_more(&self, reader: &LogReader) -> bool {
        !reader.is_done() && !self.left_out.contains_key(&reader.partition.partition)
    }

    /// Where the next scan goes on. A partition that was left out keeps its place.
    pub fn cursor(&self) -> Cursor {
        let mut cursor = self.cursor.clone();
        for reader in &self.readers {
            cursor.0.insert(reader.partition.partition, reader.position);
        }
        cursor
    }

    /// What the records lack.
    pub fn warning(&self) -> Option<String> {
        let mut warnings = Vec::new();
        if let Some((partition, reason)) = self.left_out.first_key_value() {
            warnings.push(match self.left_out.len() - 1 {
                0 => format!("Partition {partition} is left out: {reason}."),
                more => format!("Partition {partition} and {more} more are left out: {reason}."),
            });
        }
        if self
            .readers
            .iter()
            .any(|reader| reader.has_met_open_transaction)
        {
            warnings.push(
                "The records from the start of an open transaction on are left out.".to_owned(),
            );
        }

        warnings.extend_from_slice(&self.decoder.warnings);
        warnings.extend(self.filter.condition.as_ref().and_then(Condition::failures));
        (!warnings.is_empty()).then(|| warnings.join(" "))
    }

    /// The fields of the filter that no record has had.
    pub fn unseen_fields(&self) -> Vec<&str> {
        self.filter
            .condition
            .as_ref()
            .map(Condition::unseen_fields)
            .unwrap_or_default()
    }

    pub async fn step(&mut self, limits: Limits) -> Vec<Found> {
        let clock = self.client.runtime().clock.clone();
        let deadline = clock.now().after(limits.time);

        let mut unread = Vec::from_iter(0..self.readers.len());
        unread.retain(|&index| self.has_more(&self.readers[index]));

        let mut kept = VecDeque::new();
        for (turn, &index) in unread.iter().enumerate() {
            // Each partition gets an equal share of the time that is left. The first is always
            // read, so that a search ends however slow the brokers are.
            let now = clock.now();
            if now >= deadline && turn > 0 {
                break;
            }
            let share = deadline.since(now) / (unread.len() - turn) as u32;

            let found = self.read(index, limits, now.after(share)).await;
            kept = merge(self.direction, kept, found);

            // Backwards, so that the earliest record of a partition decides its position.
            let surplus = kept.split_off(count_within(&kept, limits));
            for record in surplus.iter().rev() {
                self.readers[record.reader].position = self.direction.before(record.offset);
            }
        }
        kept.into()
    }

    /// The next matching records of one partition. It reads at least one record.
    async fn read(&mut self, index: usize, limits: Limits, until: Instant) -> VecDeque<Found> {
        let reader = &mut self.readers[index];
        let partition = reader.partition.partition;

        let mut found = VecDeque::new();
        let mut bytes = 0;
        loop {
            let chunk = match reader.next(&self.client).await {
                Ok(chunk) => chunk,
                Err(error) => {
                    self.left_out.insert(partition, error.to_string());
                    return found;
                }
            };

            let clock = &self.client.runtime().clock;
            let chunk_deadline = clock.now().after(CHUNK_TIME_MAX);
            let now = clock.wall();
            for (tested, (record, outcome)) in chunk.iter().enumerate() {
                let is_late =
                    self.filter.condition.is_some() && tested > 0 && clock.now() >= chunk_deadline;
                if is_late || limits.are_reached(found.len(), bytes) {
                    reader.position = self.direction.before(record.offset);
                    return found;
                }

                self.scanned += 1;
                let decoded = self.decoder.decode(&reader.partition, record).await;
                if self.filter.matches(partition, &decoded, now) {
                    let text = view::text(&reader.partition, &decoded, *outcome, self.form);
                    bytes += text.len();
                    found.push_back(Found {
                        reader: index,
                        offset: record.offset,
                        timestamp: record.timestamp,
                        text,
                    });
                }
            }

            let is_late = clock.now() >= until;
            if reader.is_done() || is_late || limits.are_reached(found.len(), bytes) {
                return found;
            }
        }
    }
}

/// Merges by timestamp. Each list keeps its order, even where its timestamps are out of order.
fn merge(
    direction: Direction,
    mut left: VecDeque<Found>,
    mut right: VecDeque<Found>,
) -> VecDeque<Found> {
    let mut merged = VecDeque::with_capacity(left.len() + right.len());
    while let (Some(of_left), Some(of_right)) = (left.front(), right.front()) {
        let is_left_first = match direction {
            Direction::Forward => of_left.timestamp <= of_right.timestamp,
            Direction::Backward => of_left.timestamp >= of_right.timestamp,
        };
        let first = if is_left_first { &mut left } else { &mut right };
        merged.extend(first.pop_front());
    }

    merged.append(&mut left);
    merged.append(&mut right);
    merged
}

fn count_within(records: &VecDeque<Found>, limits: Limits) -> usize {
    let mut bytes = 0;
    for (count, record) in records.iter().enumerate() {
        if limits.are_reached(count, bytes) {
            return count;
        }
        bytes += record.text.len();
    }
    records.len()
}
