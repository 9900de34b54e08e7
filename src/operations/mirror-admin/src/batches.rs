//! Reads a partition on two clusters, and compares the batches.

use std::collections::VecDeque;
use std::ops::Range;
use std::time::Duration;

use milena_client::{Batch, Client, ClientError, Configured, OffsetSpec};
use milena_mirror_requests::source::{self, Route, Wanted};
use milena_mirror_requests::topics::values;
use milena_mirror_requests::{Error, Result};
use milena_mirror_rules::compare::{Likeness, likeness};
use milena_mirror_rules::{FetchSize, settings};
use milena_types::{ErrorCode, Isolation, NodeId, Offset, TopicName, TopicPartition};

use crate::pair::{Retry, refuse};

/// How long a partition may give no records.
const READ_TIMEOUT: Duration = Duration::from_secs(30);
const FETCH_WAIT: Duration = Duration::from_millis(500);

/// The first offset in `range` at which the two clusters differ. `advance` gets the number of bytes
/// of each compared batch.
pub(crate) async fn first_difference(
    clusters: [&Client; 2],
    partition: &TopicPartition,
    range: Range<Offset>,
    is_compacted: bool,
    advance: &(dyn Fn(usize) + Sync),
) -> Result<Option<Offset>> {
    let mut left = Reader::new(clusters[0], partition, range.clone());
    let mut right = Reader::new(clusters[1], partition, range);
    let mut one = left.next().await?;
    let mut other = right.next().await?;

    loop {
        let Some(at) = [&one, &other]
            .into_iter()
            .flatten()
            .map(|batch| batch.header.base_offset)
            .min()
        else {
            return Ok(None);
        };

        let found = match (&one, &other) {
            (Some(first), Some(second)) if !precedes(first, &other) && !precedes(second, &one) => {
                advance(first.bytes.len());
                let found = likeness(first, second).map_err(ClientError::from)?;
                one = left.next().await?;
                other = right.next().await?;
                found
            }
            // Only one side has a batch here.
            (Some(first), _) if precedes(first, &other) => {
                one = left.next().await?;
                Likeness::Compacted
            }
            _ => {
                other = right.next().await?;
                Likeness::Compacted
            }
        };
        if found == Likeness::Different || (found == Likeness::Compacted && !is_compacted) {
            return Ok(Some(at));
        }
    }
}

/// Whether compaction has left a batch in `range`.
pub(crate) async fn has_batches(
    client: &Client,
    partition: &TopicPartition,
    range: Range<Offset>,
) -> Result<bool> {
    Ok(Reader::new(client, partition, range)
        .next()
        .await?
        .is_some())
}

fn precedes(batch: &Batch, other: &Option<Batch>) -> bool {
    other
        .as_ref()
        .is_none_or(|other| batch.header.next_offset() <= other.header.base_offset)
}

/// The offsets of a partition that a consumer with `isolation` can read.
pub(crate) async fn readable(
    client: &Client,
    at: &TopicPartition,
    isolation: Isolation,
) -> Result<Range<Offset>> {
    let start = client
        .list_offsets(&at.topic, at.partition, OffsetSpec::Earliest, isolation)
        .await?;
    let end = client
        .list_offsets(&at.topic, at.partition, OffsetSpec::Latest, isolation)
        .await?;
    Ok(start.offset..end.offset)
}

/// Whether one of the clusters compacts the topic.
pub(crate) async fn is_compacted(clusters: [&Client; 2], topic: &TopicName) -> Result<bool> {
    for client in clusters {
        let found = client.settings(Configured::Topic(topic.as_str())).await?;
        if settings::is_compacted(&values(found)) {
            return Ok(true);
        }
    }
    Ok(false)
}

struct Reader<'a> {
    client: &'a Client,
    partition: &'a TopicPartition,
    unread: Range<Offset>,
    leader: Option<(NodeId, Route)>,
    fetched: VecDeque<Batch>,
    size: FetchSize,
}

impl<'a> Reader<'a> {
    fn new(client: &'a Client, partition: &'a TopicPartition, unread: Range<Offset>) -> Reader<'a> {
        Reader {
            client,
            partition,
            unread,
            leader: None,
            fetched: VecDeque::new(),
            size: FetchSize::default(),
        }
    }

    async fn next(&mut self) -> Result<Option<Batch>> {
        let client = self.client;
        let mut retry = Retry::new(client.runtime(), READ_TIMEOUT, &|_| {});
        while self.fetched.is_empty() && !self.unread.is_empty() {
            match self.fetch().await {
                Ok(()) => {}
                Err(error) if error.code() == Some(ErrorCode::OffsetOutOfRange) => {
                    return Err(error);
                }
                Err(error) => {
                    self.size.shrink();
                    retry.after(error).await?;
                }
            }
        }
        Ok(self
            .fetched
            .pop_front()
            .filter(|batch| batch.header.base_offset < self.unread.end))
    }

    /// After an error, the leader is looked up again.
    async fn fetch(&mut self) -> Result<()> {
        let (node, route) = match self.leader.take() {
            Some(known) => known,
            None => self.find_leader().await?,
        };
        let connection = self.client.connection(node).await?;
        let wanted = [Wanted {
            partition: self.partition,
            route: &route,
            offset: self.unread.start,
        }];
        let clock = &self.client.runtime().clock;
        let asked_at = clock.now();
        for answer in source::fetch(&connection, &wanted, FETCH_WAIT, self.size.get()).await? {
            let answer = answer?;
            self.size
                .answered(answer.records.len(), clock.now().since(asked_at));
            let batches = answer
                .batches()
                .map_err(|error| Error::Refused(error.to_string()))?;
            self.fetched.extend(batches);
        }

        let Some(last) = self.fetched.back() else {
            return refuse(format!(
                "{} has no records at offset {}",
                self.partition, self.unread.start
            ));
        };
        self.unread.start = last.header.next_offset();

        // Whether a consumer gets an empty batch depends on the server, and on what follows it.
        self.fetched.retain(|batch| batch.header.records_count > 0);
        self.leader = Some((node, route));
        Ok(())
    }

    async fn find_leader(&self) -> Result<(NodeId, Route)> {
        let TopicPartition { topic, partition } = self.partition;
        let cluster = self
            .client
            .describe_topics(std::slice::from_ref(topic))
            .await?;
        if let Some(topic) = cluster.topics.get(topic)
            && let Some(found) = topic.partitions.get(partition)
            && let Some(address) = cluster.brokers.get(&found.leader)
        {
            let route = Route {
                address: address.clone(),
                epoch: found.leader_epoch,
                topic_id: topic.id,
            };
            return Ok((found.leader, route));
        }
        refuse(format!("{} has no leader", self.partition))
    }
}
