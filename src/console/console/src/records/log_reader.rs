//! Reads one partition in chunks, forwards or backwards.

use std::time::Duration;

use bytes::Bytes;
use milena_client::{Client, ClientError, FetchOptions, Fetched, Record};
use milena_types::{Isolation, Offset, TopicPartition};

use crate::secrets;

const FETCH_BYTES: i32 = 256 << 10;
/// How many offsets the first chunk of a backward read covers.
const SPAN_FIRST: i64 = 64;
const SPAN_FACTOR: i64 = 4;
/// A backward chunk of more bytes is given up for a shorter one.
const CHUNK_BYTES_MAX: usize = 4 << 20;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Direction {
    Forward,
    Backward,
}

impl Direction {
    /// The position from which the record at `offset` is read next.
    pub fn before(self, offset: Offset) -> Offset {
        match self {
            Direction::Forward => offset,
            Direction::Backward => offset.next(),
        }
    }
}

/// What a consumer with `read_committed` makes of a record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Outcome {
    Committed,
    Aborted,
    /// It is in an open transaction, or after the start of one.
    Undecided,
}

pub type Marked = (Record, Outcome);

pub struct LogReader {
    pub partition: TopicPartition,
    /// Forwards, the records from this offset on are unread; backwards, those below it.
    pub position: Offset,
    /// The position at which everything is read.
    pub goal: Offset,
    /// Whether `read_committed` has hidden records that are not aborted.
    pub has_met_open_transaction: bool,
    isolation: Isolation,
    direction: Direction,
    span: i64,
}

impl LogReader {
    pub fn new(
        partition: TopicPartition,
        direction: Direction,
        position: Offset,
        goal: Offset,
        isolation: Isolation,
    ) -> LogReader {
        LogReader {
            partition,
            position,
            goal,
            has_met_open_transaction: false,
            isolation,
            direction,
            span: SPAN_FIRST,
        }
    }

    pub fn is_done(&self) -> bool {
        self.position == self.goal
    }

    /// The next records in the order of reading; perhaps none.
    pub async fn next(&mut self, client: &Client) -> Result<Vec<Marked>, ClientError> {
        match self.direction {
            Direction::Forward => {
                let (records, next) = self.read(client, self.position, self.goal).await?;
                self.position = next;
                Ok(records)
            }
            Direction::Backward => self.previous(client).await,
        }
    }

    /// Kafka reads only forwards, so this reads a span of offsets that ends at the position. The
    /// span adapts: records can be huge, and a compacted log can lack most offsets.
    async fn previous(&mut self, client: &Client) -> Result<Vec<Marked>, ClientError> {
        'shorter: loop {
            let span = self.span.min(self.position.since(self.goal));
            let start = Offset(self.position.get() - span);

            let mut chunk = Vec::new();
            let mut bytes = 0;
            let mut offset = start;
            while offset < self.position {
                if bytes > CHUNK_BYTES_MAX {
                    self.span = (span / SPAN_FACTOR).max(1);
                    continue 'shorter;
                }

                let (records, next) = self.read(client, offset, self.position).await?;
                bytes += records
                    .iter()
                    .map(|(record, _)| memory_of(record))
                    .sum::<usize>();
                chunk.extend(records);
                offset = next;
            }

            if bytes < CHUNK_BYTES_MAX / SPAN_FACTOR as usize {
                self.span = span.saturating_mul(SPAN_FACTOR);
            }
            self.position = start;
            chunk.reverse();
            return Ok(chunk);
        }
    }

    /// The records of one fetch at `from` that are below `until`, and the offset after them.
    async fn read(
        &mut self,
        client: &Client,
        from: Offset,
        until: Offset,
    ) -> Result<(Vec<Marked>, Offset), ClientError> {
        let (mut records, fetched) =
            fetch_marked(client, &self.partition, from, self.isolation).await?;
        records.retain(|(record, _)| record.offset < until);

        // Below the high watermark, a fetch is empty only if compaction has left nothing after it,
        // or if an open transaction hides the rest.
        if fetched.next_offset <= from {
            if fetched.high_watermark.offset() < until {
                let what = format!("fetching {}", self.partition);
                return Err(ClientError::Incomplete(what));
            }
            self.has_met_open_transaction |=
                self.isolation == Isolation::ReadCommitted && fetched.last_stable_offset.0 < until;
            return Ok((Vec::new(), until));
        }
        Ok((records, fetched.next_offset.min(until)))
    }
}

/// The records of a fetch with their outcomes, and the rest of its answer.
///
/// Brokers name aborted transactions only to `read_committed`. So that fetch comes first, and a
/// second one follows only if it has left out offsets. In this order, a record that compaction
/// removes in between is not taken for an aborted one.
pub async fn fetch_marked(
    client: &Client,
    partition: &TopicPartition,
    from: Offset,
    isolation: Isolation,
) -> Result<(Vec<Marked>, Fetched), ClientError> {
    let mut stable = fetch(client, partition, from, Isolation::ReadCommitted).await?;
    let committed = std::mem::take(&mut stable.records);
    let decided = stable.next_offset.since(from);

    let is_whole = decided > 0 && decided == committed.len() as i64;
    if is_whole || isolation == Isolation::ReadCommitted {
        let marked = committed
            .into_iter()
            .map(|record| (record, Outcome::Committed));
        return Ok((marked.collect(), stable));
    }

    let mut all = fetch(client, partition, from, isolation).await?;
    if decided > 0 {
        all.next_offset = all.next_offset.min(stable.next_offset);
        all.records
            .retain(|record| record.offset < stable.next_offset);
    }

    let mut marked = Vec::new();
    for record in std::mem::take(&mut all.records) {
        let outcome = match committed.binary_search_by_key(&record.offset, |other| other.offset) {
            Ok(_) => Outcome::Committed,
            Err(_) if decided > 0 => Outcome::Aborted,
            Err(_) => Outcome::Undecided,
        };
        marked.push((record, outcome));
    }
    Ok((marked, all))
}

/// Fetches without waiting for new records. The passwords of connectors are removed here, so that
/// neither a download nor a search can reveal them.
async fn fetch(
    client: &Client,
    partition: &TopicPartition,
    offset: Offset,
    isolation: Isolation,
) -> Result<Fetched, ClientError> {
    let options = FetchOptions {
        max_wait: Duration::ZERO,
        max_bytes: FETCH_BYTES,
        isolation,
        ..FetchOptions::default()
    };
    let TopicPartition { topic, partition } = partition;
    let mut fetched = client.fetch(topic, *partition, offset, &options).await?;

    for record in &mut fetched.records {
        if let (Some(key), Some(value)) = (&record.key, &mut record.value)
            && secrets::is_connect_record(key, value)
        {
            *value = Bytes::from(secrets::WITHHELD);
        }
    }
    Ok(fetched)
}

fn memory_of(record: &Record) -> usize {
    let length = |data: &Option<Bytes>| data.as_ref().map_or(0, |data| data.len());

    let mut bytes = size_of::<Record>() + length(&record.key) + length(&record.value);
    for header in &record.headers {
        bytes += size_of_val(header) + header.key.len() + length(&header.value);
    }
    bytes
}
