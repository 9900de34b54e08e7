//! Follows partitions without a group, and gives their records in the order of time.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use milena_batch::{Batch, Codecs};
use milena_client::{
    Client, ClientError, FetchOptions, Isolation, Offset, OffsetSpec, PartitionIndex, Record,
    TopicName, TopicPartition,
};
use milena_types::ErrorCode;

use super::read::offsets;
use crate::error::Result;
use crate::plan::{InputOrder, Rank};

/// Leaders are asked in turn, so this is the delay that each adds.
const WAIT: Duration = Duration::from_millis(100);

struct Position {
    /// What is fetched next.
    next: Offset,
    /// The end at the last fetch.
    end: Offset,
    /// The first offset that has not been given out.
    from: Offset,
    batches: VecDeque<Batch>,
    records: VecDeque<(Rank, Record)>,
    /// Records below this offset go before those of other topics.
    preloaded: Offset,
}

pub struct Tail {
    client: Client,
    positions: BTreeMap<TopicPartition, Position>,
    codecs: Codecs,
    pub order: InputOrder,
}

/// Where a topic is read from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Start {
    Earliest,
    Latest,
    /// From the earliest record, and up to the present end before any other topic.
    Preloaded,
}

impl Tail {
    /// It has its own connections, since a fetch that waits holds up other requests.
    pub fn new(client: &Client) -> Tail {
        Tail {
            client: client.with_own_connections(),
            positions: BTreeMap::new(),
            codecs: Codecs::default(),
            order: InputOrder::default(),
        }
    }

    /// Returns the number of partitions.
    pub async fn add(&mut self, topic: &TopicName, start: Start) -> Result<usize> {
        let ends = offsets(&self.client, topic, OffsetSpec::Latest).await?;
        let starts = if start == Start::Latest {
            ends.clone()
        } else {
            offsets(&self.client, topic, OffsetSpec::Earliest).await?
        };

        for (partition, (next, end)) in (0..).zip(starts.iter().zip(&ends)) {
            let (next, end, preloaded) = (
                Offset(*next),
                Offset(*end),
                Offset(if start == Start::Preloaded { *end } else { 0 }),
            );

            let position = Position {
                next,
                end,
                from: next,
                batches: VecDeque::new(),
                records: VecDeque::new(),
                preloaded,
            };

            self.positions.insert(
                TopicPartition {
                    topic: topic.clone(),
                    partition: PartitionIndex(partition),
                },
                position,
            );
        }

        Ok(ends.len())
    }

    /// The next record, if it is known without a fetch that no other partition has an earlier one.
    pub fn next(&mut self) -> Result<Option<(TopicPartition, Record)>> {
        for (at, position) in &mut self.positions {
            while position.records.is_empty()
                && let Some(batch) = position.batches.pop_front()
            {
                let now_ms = self.client.runtime().clock.wall().get();
                for record in self
                    .codecs
                    .records(&batch, &Default::default())
                    .map_err(ClientError::from)?
                {
                    let record = record.map_err(ClientError::from)?;
                    if record.offset >= position.from {
                        position
                            .records
                            .push_back((self.order.rank(&at.topic, &record, now_ms), record));
                    }
                }
            }

            if position.records.is_empty() && position.next < position.end {
                return Ok(None);
            }
        }

        let heads = self
            .positions
            .iter_mut()
            .filter(|(_, position)| !position.records.is_empty());
        let first = heads.min_by_key(|(_, it)| {
            it.records
                .front()
                .map(|(rank, head)| (head.offset >= it.preloaded, *rank))
        });
        Ok(first.and_then(|(at, position)| Some((at.clone(), position.records.pop_front()?.1))))
    }

    /// Fetches for the partitions that have nothing left. It waits briefly if no partition has
    /// records.
    pub async fn fetch(&mut self) -> Result<()> {
        let empty = self
            .positions
            .iter()
            .filter(|(_, it)| it.records.is_empty() && it.batches.is_empty());
        let wanted = Vec::from_iter(empty.map(|(at, _)| at.clone()));
        let is_behind = self
            .positions
            .values()
            .any(|position| position.next < position.end);
        let max_wait = if is_behind { Duration::ZERO } else { WAIT };
        let options = FetchOptions {
            max_wait,
            max_bytes: 256 << 10,
            isolation: Isolation::ReadCommitted,
            min_bytes: 1,
        };
        let (leaders, mut is_stale) = self.client.leaders(&wanted).await;
        let mut by_leader = BTreeMap::<_, Vec<_>>::new();
        leaders.into_iter().for_each(|(at, node)| {
            by_leader
                .entry(node)
                .or_default()
                .push((at.clone(), self.positions[&at].next))
        });
        let mut errors = Vec::new();
        is_stale |= by_leader.is_empty();

        for (node, wanted) in by_leader {
            let fetched = self.client.fetch_batches(node, &wanted, &options).await;
            for (at, fetched) in fetched
                .map_err(|error| errors.push(error))
                .unwrap_or_default()
            {
                if let (Ok(fetched), Some(it)) = (
                    fetched.map_err(|error| errors.push(error)),
                    self.positions.get_mut(&at),
                ) {
                    it.from = it.next;
                    it.next = fetched.next_offset;
                    it.end = fetched.end_offset;
                    it.batches = fetched.batches.into();
                }
            }
        }

        if let Some(error) = errors
            .iter()
            .find(|it| it.code() == Some(ErrorCode::OffsetOutOfRange))
        {
            return Err(error.clone().into());
        } else if is_stale || !errors.is_empty() {
            self.client.runtime().sleep(WAIT).await;
            // it fails if a topic is gone, or if no broker answers in time
            let topics =
                std::collections::BTreeSet::from_iter(wanted.into_iter().map(|at| at.topic));
            self.client.describe_topics(&Vec::from_iter(topics)).await?;
        }

        Ok(errors
            .into_iter()
            .find(|it| it.code().is_some() && !it.is_retriable())
            .map_or(Ok(()), Err)?)
    }
}
