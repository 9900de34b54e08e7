//! Follows partitions without a group, and gives their records in the order of time.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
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
    /// Where the last fetch started. Its first batch may have earlier records, which are skipped.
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

        for (index, (&next, &end)) in (0..).zip(starts.iter().zip(&ends)) {
            let partition = TopicPartition {
                topic: topic.clone(),
                partition: PartitionIndex(index),
            };
            let position = Position {
                next: Offset(next),
                end: Offset(end),
                from: Offset(next),
                batches: VecDeque::new(),
                records: VecDeque::new(),
                preloaded: Offset(if start == Start::Preloaded { end } else { 0 }),
            };
            self.positions.insert(partition, position);
        }

        Ok(ends.len())
    }

    /// The next record, if it is known without a fetch that no other partition has an earlier one.
    pub fn next(&mut self) -> Result<Option<(TopicPartition, Record)>> {
        for (partition, position) in &mut self.positions {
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
                        let rank = self.order.rank(&partition.topic, &record, now_ms);
                        position.records.push_back((rank, record));
                    }
                }
            }

            // This partition has records that are not fetched yet, and one of them may be the
            // earliest.
            if position.records.is_empty() && position.next < position.end {
                return Ok(None);
            }
        }

        let heads = self
            .positions
            .iter_mut()
            .filter(|(_, position)| !position.records.is_empty());
        let first = heads.min_by_key(|(_, position)| {
            let (rank, head) = position.records.front()?;
            let is_preloaded = head.offset < position.preloaded;
            Some((!is_preloaded, *rank))
        });
        let Some((partition, position)) = first else {
            return Ok(None);
        };
        let head = position.records.pop_front();
        Ok(head.map(|(_, record)| (partition.clone(), record)))
    }

    /// Fetches for the partitions that have nothing left. It waits briefly if no partition has
    /// records.
    pub async fn fetch(&mut self) -> Result<()> {
        let mut wanted = Vec::new();
        for (partition, position) in &self.positions {
            if position.records.is_empty() && position.batches.is_empty() {
                wanted.push(partition.clone());
            }
        }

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
        for (partition, node) in leaders {
            let next = self.positions[&partition].next;
            by_leader.entry(node).or_default().push((partition, next));
        }
        is_stale |= by_leader.is_empty();

        let mut errors = Vec::new();
        for (node, wanted) in by_leader {
            let response = match self.client.fetch_batches(node, &wanted, &options).await {
                Ok(response) => response,
                Err(error) => {
                    errors.push(error);
                    continue;
                }
            };

            for (partition, fetched) in response {
                match (fetched, self.positions.get_mut(&partition)) {
                    (Ok(fetched), Some(position)) => {
                        position.from = position.next;
                        position.next = fetched.next_offset;
                        position.end = fetched.end_offset;
                        position.batches = fetched.batches.into();
                    }
                    (Ok(_), None) => {}
                    (Err(error), _) => errors.push(error),
                }
            }
        }

        let out_of_range = errors
            .iter()
            .find(|error| error.code() == Some(ErrorCode::OffsetOutOfRange));
        if let Some(error) = out_of_range {
            return Err(error.clone().into());
        }

        if is_stale || !errors.is_empty() {
            milena_probe::reachable!("a push query looks for the leaders again");
            self.client.runtime().sleep(WAIT).await;
            // This fails if a topic is gone, or if no broker answers in time.
            let topics = BTreeSet::from_iter(wanted.into_iter().map(|partition| partition.topic));
            self.client.describe_topics(&Vec::from_iter(topics)).await?;
        }

        for error in errors {
            if error.code().is_some() && !error.is_retriable() {
                return Err(error.into());
            }
        }
        Ok(())
    }
}
