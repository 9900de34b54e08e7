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

        // The brokers take turns, in the order of their ids.
        let later = by_broker.range((Excluded(self.last), Unbounded)).next();
        let Some((&node, _)) = later.or(by_broker.first_key_value()) else {
            return Err(ClientError::api(
                "fetching partitions",
                ErrorCode::LeaderNotAvailable.code(),
            ));
        };

        self.last = node;
        let positions = by_broker
            .remove(&node)
            .expect("the broker was found in the map");

        let connection = self.client.connection(node).await;
        let session = self.sessions.entry(node).or_default();
        let fetched = match connection {
            Ok(connection) => {
                session_fetch::fetch(&connection, session, &positions, &options.into()).await
            }
            Err(error) => Err(error),
        };

        match fetched {
            Ok(reply) => Ok(self.read_response(&positions, reply, options).await),
            Err(error) => {
                // The broker may no longer be the leader.
                if error.is_stale_metadata() {
                    for (_, partition) in positions.keys() {
                        self.client.mark_stale(&partition.topic).await;
                    }
                }
                Err(error)
            }
        }
    }

    /// Decodes the response and advances the positions.
    async fn read_response(
        &mut self,
        requested: &BTreeMap<Key, FetchPosition>,
        reply: FetchResponse,
        options: &FetchOptions,
    ) -> Vec<FetchedPart> {
        let names: BTreeMap<TopicId, &TopicName> = requested
            .keys()
            .map(|(id, partition)| (*id, &partition.topic))
            .collect();

        let mut parts = Vec::new();
        for topic in reply.responses {
            let name = if topic.topic_id.is_zero() {
                TopicName::new(&topic.topic).ok()
            } else {
                names.get(&topic.topic_id).map(|name| (*name).clone())
            };
            let Some(name) = name else { continue };

            for data in topic.partitions {
                let partition = TopicPartition {
                    topic: name.clone(),
                    partition: PartitionIndex(data.partition_index),
                };

                // Partitions that were not requested are ignored.
                let Some(from) = self.positions.get(&partition).copied() else {
                    continue;
                };

                let fetched = match data.error_code {
                    0 => read(data, from, options.isolation),
                    code => Err(ClientError::api(
                        format!("fetching {partition} from offset {from}"),
                        code,
                    )),
                };

                match &fetched {
                    Ok(fetched) => {
                        self.positions
                            .insert(partition.clone(), fetched.next_offset);
                    }
                    Err(error) if error.is_stale_metadata() => {
                        self.client.mark_stale(&partition.topic).await
                    }
                    Err(_) => {}
                }

                parts.push(FetchedPart {
                    partition,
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
        let partitions: Vec<TopicPartition> = self.positions.keys().cloned().collect();
        let (mut leaders, outdated) = self.client.known_leaders(&partitions).await;
        if !outdated.is_empty() {
            let topics: Vec<_> = outdated.into_iter().collect();
            let (_, errors) = self.client.ask_metadata(Some(&topics), false).await?;
            forbidden_topic(&errors)?;
            (leaders, _) = self.client.known_leaders(&partitions).await;
        }

        let mut by_broker: BTreeMap<NodeId, BTreeMap<Key, FetchPosition>> = BTreeMap::new();
        for (partition, leader) in leaders {
            let wanted = FetchPosition {
                from: self.positions[&partition],
                leader_epoch: leader.epoch,
            };
            by_broker
                .entry(leader.node)
                .or_default()
                .insert((leader.topic_id, partition), wanted);
        }

        Ok(by_broker)
    }
}
