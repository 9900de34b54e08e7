//! Finds the offsets between which `milena consume` reads a partition.

use std::collections::VecDeque;
use std::time::Duration;

use milena_client::{Client, FetchOptions, Isolation};
use milena_terminal::Problem;
use milena_terminal::input::position::Position;
use milena_types::{Offset, TopicPartition};

use super::Consume;
use crate::command::partitions::offset_of;

/// What to read of a partition.
pub struct Range {
    pub first: Offset,
    /// The first offset that is not printed. Without one, new records are waited for.
    pub end: Option<Offset>,
}

/// The range of `partition` that the options select.
pub async fn find(
    client: &Client,
    partition: &TopicPartition,
    consume: &Consume,
) -> Result<Range, Problem> {
    let isolation = consume.isolation();
    let offset = async |position| offset_of(client, partition, position, isolation).await;

    let latest = offset(Position::End).await?;
    let end = match consume.until {
        Some(until) => offset(until).await?.min(latest),
        None => latest,
    };

    let first = match (consume.last, consume.start()) {
        (Some(count), _) => {
            let earliest = offset(Position::Beginning).await?;
            start_of_last(client, partition, count, earliest..end, isolation).await?
        }
        (None, Position::End) => latest,
        (None, Position::At(first)) => {
            let earliest = offset(Position::Beginning).await?;
            if first < earliest {
                return Err(format!(
                    "{partition} starts at offset {earliest}: offset {first} was deleted; \
                     --from beginning reads what is left"
                ));
            }

            // with read_committed, an offset may exist behind an open transaction
            if first > latest && !consume.read_committed {
                return Err(format!(
                    "{partition} ends at offset {latest}: offset {first} does not exist yet; \
                     milena topic offsets shows each partition's, and --partition chooses one"
                ));
            }

            first
        }
        (None, from) => offset(from).await?,
    };

    Ok(Range {
        first,
        end: consume.exits().then_some(end),
    })
}

/// The offset of the first of the last `count` records `within` a range.
///
/// A subtraction is not enough: transaction markers and aborted records take offsets, and
/// compaction leaves gaps. So this counts the records in ever longer stretches, from the end back.
async fn start_of_last(
    client: &Client,
    partition: &TopicPartition,
    count: u32,
    within: std::ops::Range<Offset>,
    isolation: Isolation,
) -> Result<Offset, Problem> {
    let options = FetchOptions {
        max_wait: Duration::from_millis(100),
        isolation,
        ..FetchOptions::default()
    };

    let mut missing = count as usize;
    let mut length = i64::from(count);
    let mut end = within.end;
    while end.get() - within.start.get() > missing as i64 {
        let start = Offset(end.get().saturating_sub(length)).max(within.start);

        let mut last = VecDeque::new();
        let mut reader = client.reader(&partition.topic, partition.partition, start);
        while reader.position() < end {
            let fetched = reader.next(&options).await;
            for record in fetched.map_err(|error| error.to_string())?.records {
                if record.offset < end {
                    last.push_back(record.offset);
                }
                if last.len() > missing {
                    last.pop_front();
                }
            }
        }

        missing -= last.len();
        if missing == 0 {
            return Ok(last.front().copied().unwrap_or(end));
        }
        end = start;
        length = length.saturating_mul(2);
    }

    // All that is left is wanted.
    Ok(within.start)
}
