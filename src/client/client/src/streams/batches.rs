//! Fetches whole batches, for readers that limit their memory and decode records only when they
//! need them.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use milena_batch::Batch;
use milena_rpc::SessionRequest;
use milena_types::{
    ErrorCode, Isolation, NodeId, Offset, PartitionIndex, TopicName, TopicPartition,
};
use milena_wire::TOPIC_IDS_SINCE;
use milena_wire::messages::fetch_request::FetchRequest;
use milena_wire::messages::fetch_response::PartitionData;

use crate::connection::pool::Purpose;
use crate::fetch::partition_reader::{BatchFacts, visit_batches};
use crate::fetch::session_fetch::{self, FetchLimits, FetchPosition};
use crate::{Client, ClientError, FetchOptions, PerPartition};

/// The batches of one partition.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct FetchedBatches {
    /// Their checksums are verified. Markers and, with `read_committed`, aborted batches are left
    /// out. The first batch may start before the requested offset.
    pub batches: Vec<Batch>,
    /// The offset to fetch next.
    pub next_offset: Offset,
    /// The end of what can be read: the high watermark or, with `read_committed`, the last stable
    /// offset.
    pub end_offset: Offset,
}

impl Client {
    /// The leaders of those of `partitions` that have one according to the current metadata. The
    /// flag says whether [`Client::refresh_metadata`] is due for them.
    pub async fn leaders(
        &self,
        partitions: &[TopicPartition],
    ) -> (BTreeMap<TopicPartition, NodeId>, bool) {
        let (leaders, outdated) = self.known_leaders(partitions).await;
        let nodes = leaders
            .into_iter()
            .map(|(partition, leader)| (partition, leader.node));
        (nodes.collect(), !outdated.is_empty())
    }

    /// Asks a broker once for the metadata of `partitions`.
    pub async fn refresh_metadata(&self, partitions: &[TopicPartition]) -> Result<(), ClientError> {
        let topics: BTreeSet<_> = partitions
            .iter()
            .map(|partition| partition.topic.clone())
            .collect();
        self.ask_metadata(Some(&Vec::from_iter(topics)), false)
            .await?;
        Ok(())
    }

    /// Like [`Client::fetch`], but leaves it to the caller to decompress and decode the batches.
    pub async fn fetch_undecoded(
        &self,
        topic: &TopicName,
        partition: PartitionIndex,
        offset: Offset,
        options: &FetchOptions,
    ) -> Result<FetchedBatches, ClientError> {
        let read_in_place = |data, from, isolation| read(data, from, isolation, false);
        self.fetch_with(topic, partition, offset, options, read_in_place)
            .await
    }

    /// Sends one fetch to broker `node`, for each partition from its offset on. `options.max_bytes`
    /// holds for each partition; only the first one with records may get a larger batch. Partitions
    /// without a known leader are left out. The batches of a partition do not keep those of another
    /// one in memory.
    pub async fn fetch_batches(
        &self,
        node: NodeId,
        wanted: &[(TopicPartition, Offset)],
        options: &FetchOptions,
    ) -> Result<PerPartition<FetchedBatches>, ClientError> {
        let fetched = self.fetch_batches_once(node, wanted, options).await;
        for (partition, _) in wanted {
            let error = match &fetched {
                Ok(results) => results
                    .get(partition)
                    .and_then(|result| result.as_ref().err()),
                Err(error) => Some(error),
            };
            if error.is_some_and(ClientError::is_stale_metadata) {
                self.mark_stale(&partition.topic).await;
            }
        }

        fetched
    }

    async fn fetch_batches_once(
        &self,
        node: NodeId,
        wanted: &[(TopicPartition, Offset)],
        options: &FetchOptions,
    ) -> Result<PerPartition<FetchedBatches>, ClientError> {
        let connection = self.connection_for(node, Purpose::Fetch).await?;
        let mut full = SessionRequest::without_session(Vec::new());
        for (partition, from) in wanted {
            let Ok(leader) = self.known_leader(partition).await else {
                continue;
            };

            let position = FetchPosition {
                from: *from,
                leader_epoch: leader.epoch,
            };
            full.wanted
                .push(((leader.topic_id, partition.clone()), position));
        }

        let by_name = full.wanted.iter().any(|((id, _), _)| id.is_zero());
        let newest = if by_name {
            TOPIC_IDS_SINCE - 1
        } else {
            i16::MAX
        };
        let version = connection.versions().pick_up_to::<FetchRequest>(newest)?;

        let partition_count = i32::try_from(wanted.len()).unwrap_or(i32::MAX);
        let limits = FetchLimits {
            max_bytes: options.max_bytes.saturating_mul(partition_count),
            ..options.into()
        };
        let request = session_fetch::request(&full, &limits);
        let reply = connection.call_at(version, &request).await?;
        if reply.error_code != ErrorCode::None.code() {
            return Err(ClientError::api("fetching partitions", reply.error_code));
        }

        let is_response_shared = wanted.len() > 1;
        let mut found = PerPartition::new();
        for topic in reply.responses {
            let mut requested = BTreeMap::new();
            for ((id, partition), position) in &full.wanted {
                let is_of_topic = if topic.topic_id.is_zero() {
                    *partition.topic.as_str() == *topic.topic
                } else {
                    *id == topic.topic_id
                };
                if is_of_topic {
                    requested.insert(partition.partition.get(), (partition, position.from));
                }
            }

            for data in topic.partitions {
                let Some(&(partition, from)) = requested.get(&data.partition_index) else {
                    continue;
                };

                let read = match data.error_code {
                    0 => read(data, from, options.isolation, is_response_shared),
                    code => Err(ClientError::api(
                        format!("fetching {partition} from offset {from}"),
                        code,
                    )),
                };
                found.insert(partition.clone(), read);
            }
        }

        Ok(found)
    }
}

/// If the response is shared with other partitions, each batch gets its own memory, so that it does
/// not keep the whole response alive.
fn read(
    data: PartitionData,
    from: Offset,
    isolation: Isolation,
    is_response_shared: bool,
) -> Result<FetchedBatches, ClientError> {
    let bytes = data
        .records
        .and_then(|records| records.into_bytes())
        .unwrap_or_default();

    let (aborted, end) = match isolation {
        Isolation::ReadUncommitted => (Vec::new(), data.high_watermark),
        Isolation::ReadCommitted => (
            data.aborted_transactions.unwrap_or_default(),
            data.last_stable_offset,
        ),
    };

    let mut batches = Vec::new();
    let mut facts = BatchFacts::default();
    let next_offset = visit_batches(bytes, from, aborted, &mut facts, |mut batch| {
        if is_response_shared {
            batch.bytes = Bytes::copy_from_slice(&batch.bytes);
        }
        batches.push(batch);
        Ok(())
    })?;

    Ok(FetchedBatches {
        batches,
        next_offset,
        end_offset: Offset(end),
    })
}
