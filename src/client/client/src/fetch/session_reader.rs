//! Reads many partitions with one request per broker, in incremental fetch sessions (KIP-227). The
//! position of a partition must advance exactly past the returned records.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Unbounded};

use milena_types::{ErrorCode, NodeId, Offset, PartitionIndex, TopicId, TopicName, TopicPartition};
use milena_wire::messages::fetch_response::FetchResponse;

use super::partition_reader::read;
use super::session_fetch::{self, FetchPosition, Key, Session};
use crate::error::forbidden_topic;
use crate::{Client, ClientError, FetchOptions, Fetched};

/// Reads many partitions and keeps the position of each.
pub struct SessionReader {
    client: Client,
    positions: BTreeMap<TopicPartition, Offset>,
    sessions: BTreeMap<NodeId, Session>,
    /// The broker of the last fetch.
    last: NodeId,
}

/// The result of a fetch for one partition.
#[derive(Debug)]
pub struct FetchedPart {
    /// The partition.
    pub partition: TopicPartition,
    /// The fetch offset.
    pub from: Offset,
    /// The records, or the error. After `OFFSET_OUT_OF_RANGE`, call [`SessionReader::seek`].
    pub fetched: Result<Fetched, ClientError>,
}

impl Client {
    /// A reader of the given partitions, each starting at its offset.
    pub fn session_reader(&self, positions: BTreeMap<TopicPartition, Offset>) -> SessionReader {
        SessionReader {
            client: self.clone(),
            positions,
            sessions: BTreeMap::new(),
            last: NodeId::NONE,
        }
    }
}

impl SessionReader {
    /// Continues from `offset` in `partition`.
    pub fn seek(&mut self, partition: &TopicPartition, offset: Offset) {
        self.positions.insert(partition.clone(), offset);
    }

    /// Fetches from the next broker all partitions that it leads, and returns those with news,
    /// possibly none. Positions advance past the returned records. An error concerns the whole
    /// request: call this again after a pause.
    pub async fn next(&mut self, options: &FetchOptions) -> Result<Vec<FetchedPart>, ClientError> {
        let mut by_broker = self.by_broker().await?;
        let later = by_broker.range((Excluded(self.last), Unbounded)).next();
        let Some(node) = later
            .or_else(|| by_broker.first_key_value())
            .map(|(node, _)| *node)
        else {
            return Err(ClientError::api(
                "fetching partitions",
                ErrorCode::LeaderNotAvailable.code(),
            ));
        };

        self.last = node;
        let asked = by_broker
            .remove(&node)
            .expect("the broker was found in the map");
        let connection = self.client.connection(node).await;
        let session = self.sessions.entry(node).or_default();
        let fetched = match connection {
            Ok(connection) => {
                session_fetch::fetch(&connection, session, &asked, &options.into()).await
            }
            Err(error) => Err(error),
        };

        match fetched {
            Ok(reply) => Ok(self.take(&asked, reply, options).await),
            Err(error) => {
                // the broker may no longer be the leader
                if error.is_stale_metadata() {
                    for (_, at) in asked.keys() {
                        self.client.mark_stale(&at.topic).await;
                    }
                }
                Err(error)
            }
        }
    }

    /// Decodes the response and advances the positions.
    async fn take(
        &mut self,
        asked: &BTreeMap<Key, FetchPosition>,
        reply: FetchResponse,
        options: &FetchOptions,
    ) -> Vec<FetchedPart> {
        let names: BTreeMap<TopicId, &TopicName> =
            asked.keys().map(|(id, at)| (*id, &at.topic)).collect();

        let mut parts = Vec::new();
        for topic in reply.responses {
            let named = if topic.topic_id.is_zero() {
                TopicName::new(&topic.topic).ok()
            } else {
                names.get(&topic.topic_id).map(|name| (*name).clone())
            };
            let Some(name) = named else { continue };

            for data in topic.partitions {
                let partition = PartitionIndex(data.partition_index);
                let at = TopicPartition {
                    topic: name.clone(),
                    partition,
                };

                // ignore partitions that were not requested
                let Some(from) = self.positions.get(&at).copied() else {
                    continue;
                };

                let fetched = match data.error_code {
                    0 => read(data, from, options.isolation),
                    code => Err(ClientError::api(
                        format!("fetching {at} from offset {from}"),
                        code,
                    )),
                };

                match &fetched {
                    Ok(fetched) => drop(self.positions.insert(at.clone(), fetched.next_offset)),
                    Err(error) if error.is_stale_metadata() => {
                        self.client.mark_stale(&at.topic).await
                    }
                    Err(_) => {}
                }

                parts.push(FetchedPart {
                    partition: at,
                    from,
                    fetched,
                });
            }
        }

        parts
    }

    /// The partitions to fetch, grouped by leader.
    async fn by_broker(
        &self,
    ) -> Result<BTreeMap<NodeId, BTreeMap<Key, FetchPosition>>, ClientError> {
        let all: Vec<TopicPartition> = self.positions.keys().cloned().collect();
        let (mut leaders, ask) = self.client.known_leaders(&all).await;
        if !ask.is_empty() {
            let ask: Vec<_> = ask.into_iter().collect();
            forbidden_topic(&self.client.ask_metadata(Some(&ask), false).await?.1)?;
            leaders = self.client.known_leaders(&all).await.0;
        }

        let mut by_broker: BTreeMap<NodeId, BTreeMap<Key, FetchPosition>> = BTreeMap::new();
        for (at, leader) in leaders {
            let wanted = FetchPosition {
                from: self.positions[&at],
                leader_epoch: leader.epoch,
            };
            by_broker
                .entry(leader.node)
                .or_default()
                .insert((leader.topic_id, at), wanted);
        }

        Ok(by_broker)
    }
}
