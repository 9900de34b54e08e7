//! A place in the partitions of a topic, as a user names it.

use std::collections::{BTreeMap, BTreeSet};

use milena_admin::offsets::{LogOffsets, Target, look_up, new_offset};
use milena_client::Client;
use milena_types::{Offset, Timestamp, TopicPartition};

use crate::error::{Error, Result};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Position {
    Oldest,
    End,
    Offset(Offset),
    /// The first record with at least this timestamp.
    Time(Timestamp),
}

/// A position in one log.
#[derive(Clone, Copy)]
pub struct Located {
    pub start: Offset,
    pub end: Offset,
    /// From `start` to `end`.
    pub offset: Offset,
}

impl Position {
    pub fn parse(text: &str) -> Result<Position> {
        let number = |prefix| {
            let number: i64 = text.strip_prefix(prefix)?.parse().ok()?;
            (number >= 0).then_some(number)
        };

        match text {
            "oldest" => Ok(Position::Oldest),
            "end" => Ok(Position::End),
            _ if let Some(offset) = number("offset:") => Ok(Position::Offset(Offset(offset))),
            _ if let Some(time) = number("time:") => Ok(Position::Time(Timestamp(time))),
            _ => Err(Error::invalid(
                "A position is oldest, end, offset:NUMBER or time:MILLISECONDS.",
            )),
        }
    }

    /// The nearest offset in each of `partitions`.
    pub async fn locate(
        self,
        client: &Client,
        partitions: &BTreeSet<TopicPartition>,
    ) -> Result<BTreeMap<TopicPartition, Result<Located>>> {
        let target = match self {
            Position::Oldest => Target::Earliest,
            Position::End => Target::Latest,
            Position::Offset(offset) => Target::Offset(offset),
            Position::Time(time) => Target::Time(time),
        };

        let locate = |log: LogOffsets| {
            let new = new_offset(target, None, log).expect("a position is no shift");
            Located {
                start: log.start,
                end: log.end,
                offset: new.offset.clamp(log.start, log.end),
            }
        };

        let mut located = BTreeMap::new();
        for (partition, log) in look_up(client, partitions, target.time()).await? {
            located.insert(partition, log.map(locate).map_err(Error::from));
        }
        Ok(located)
    }
}
