//! Reads the batches of a cluster as they are stored, with the rights of an ordinary consumer.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use milena_batch::{Batch, StoredBatch};
use milena_client::{
    Bytes, Client, ClientConfig, ErrorCode, HostPort, LeaderEpoch, Offset, RpcClient, Runtime,
    Security, SecuritySettings, TopicId, TopicName, TopicPartition,
};
use milena_mirror_rules::{CopyError, Login, Source};
use milena_runtime::BoxFuture;
use milena_wire::Str;
use milena_wire::messages::fetch_request::{FetchPartition, FetchRequest, FetchTopic};
use milena_wire::messages::fetch_response::{FetchResponse, PartitionData};
use milena_wire::messages::list_offsets_request::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use milena_wire::messages::metadata_request::{MetadataRequest, MetadataRequestTopic};
use milena_wire::messages::metadata_response::{MetadataResponse, MetadataResponseTopic};

use crate::error::{Error, Result, check, incomplete};

/// The client id at the source, for its quotas and logs.
pub const CLIENT_ID: &str = "milena-mirror";

/// The last version of Fetch that names topics.
const LAST_FETCH_BY_NAME: i16 = 12;
const PARTITION_BYTES_MAX: i32 = 2 << 20;

/// The timestamp of ListOffsets that stands for the start.
pub const EARLIEST: i64 = -2;
/// The one that stands for the end.
pub const LATEST: i64 = -1;

/// The settings of a mirror's clients.
pub fn client_config(client_id: &str) -> ClientConfig {
    ClientConfig {
        client_id: client_id.to_owned(),
        connect_timeout: Duration::from_secs(5),
        request_timeout: Duration::from_secs(10),
        api_timeout: Duration::from_secs(15),
        allow_auto_create_topics: false,
        ..ClientConfig::default()
    }
}

/// A client of the source at `servers`.
pub fn connect<'a>(
    runtime: &'a Runtime,
    servers: &'a [String],
    login: &'a Login,
) -> BoxFuture<'a, Result<Client>> {
    Box::pin(async move {
        let settings = SecuritySettings::from_iter(&login.0);
        let security = settings
            .load(runtime)
            .await
            .map_err(|error| Error::Refused(error.to_string()))?;
        connect_with(runtime, servers, security)
    })
}

/// Like [`connect`], with a login that is loaded already.
pub fn connect_with(runtime: &Runtime, servers: &[String], security: Security) -> Result<Client> {
    let mut bootstrap = Vec::new();
    for server in servers {
        let address = server.parse::<HostPort>();
        bootstrap.push(address.map_err(|error| Error::Refused(error.to_string()))?);
    }

    Ok(Client::with_security(
        runtime,
        bootstrap,
        client_config(CLIENT_ID),
        security,
    ))
}

/// Where a partition is read.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Route {
    /// The address of its leader.
    pub address: HostPort,
    /// The epoch of that leader. Requests fail in any other.
    pub epoch: LeaderEpoch,
    /// The id of its topic.
    pub topic_id: TopicId,
}

/// What one broker knows about some topics.
#[derive(Debug)]
pub struct Routes {
    cluster: MetadataResponse,
    topics: BTreeMap<String, MetadataResponseTopic>,
}

impl Routes {
    /// Asks the broker of `connection`.
    pub async fn ask(connection: &RpcClient, topics: &BTreeSet<TopicName>) -> Result<Routes> {
        let mut named = Vec::new();
        for topic in topics {
            named.push(MetadataRequestTopic {
                name: Some(Str::from(topic)),
                ..Default::default()
            });
        }
        let request = MetadataRequest {
            topics: Some(named),
            allow_auto_topic_creation: false,
            ..Default::default()
        };
        let mut cluster = connection.call(&request).await?;
        check("asking for metadata", cluster.error_code, None)?;

        let mut topics = BTreeMap::new();
        for mut topic in std::mem::take(&mut cluster.topics) {
            topic
                .partitions
                .sort_by_key(|partition| partition.partition_index);
            topics.insert(topic.name.as_deref().unwrap_or_default().to_owned(), topic);
        }
        Ok(Routes { cluster, topics })
    }

    /// Fails unless the broker belongs to `source`.
    pub fn check_cluster(&self, source: &Source) -> std::result::Result<(), CopyError> {
        match self.cluster.cluster_id.as_deref().unwrap_or_default() {
            id if id == source.cluster_id => Ok(()),
            other => Err(CopyError::OtherCluster(other.to_owned())),
        }
    }

    /// The number of live brokers.
    pub fn broker_count(&self) -> usize {
        self.cluster.brokers.len()
    }

    /// The route to `partition`.
    pub fn to(&self, partition: &TopicPartition) -> std::result::Result<Route, CopyError> {
        let topic = self.topics.get(partition.topic.as_str());
        let topic = topic
            .filter(|topic| topic.error_code != ErrorCode::UnknownTopicOrPartition.code())
            .ok_or(CopyError::Deleted)?;
        check("finding the topic", topic.error_code, None).map_err(unavailable)?;

        let position = topic
            .partitions
            .binary_search_by_key(&partition.partition.get(), |found| found.partition_index);
        let found = &topic.partitions[position.map_err(|_| CopyError::Deleted)?];
        let leader = self
            .cluster
            .brokers
            .iter()
            .find(|broker| broker.node_id == found.leader_id);
        let leader = leader.ok_or_else(|| unavailable("the partition has no leader"))?;

        Ok(Route {
            address: HostPort {
                host: leader.host.to_string(),
                port: u16::try_from(leader.port).map_err(unavailable)?,
            },
            epoch: LeaderEpoch(found.leader_epoch),
            topic_id: topic.topic_id,
        })
    }
}

/// The copy waits, because its source has failed with `error`.
pub fn unavailable(error: impl std::fmt::Display) -> CopyError {
    CopyError::Unavailable(format!("cannot read: {error}"))
}

/// A partition in a fetch.
#[derive(Clone, Copy, Debug)]
pub struct Wanted<'a> {
    /// Its name.
    pub partition: &'a TopicPartition,
    /// Its leader.
    pub route: &'a Route,
    /// The offset to read from.
    pub offset: Offset,
}

/// The answer for one partition.
#[derive(Clone, Debug)]
pub struct Answer {
    /// The log start offset and the high watermark.
    pub offsets: Range<Offset>,
    /// Batches, of which the last may be incomplete.
    pub records: Bytes,
}

impl Answer {
    fn of(data: PartitionData) -> Result<Answer> {
        check("fetching", data.error_code, None)?;
        let records = data.records.and_then(|records| records.into_bytes());
        Ok(Answer {
            offsets: Offset(data.log_start_offset)..Offset(data.high_watermark),
            records: records.unwrap_or_default(),
        })
    }

    /// The complete batches, up to one that cannot be copied. Fails if that is the first.
    pub fn batches(&self) -> std::result::Result<Vec<Batch>, CopyError> {
        let mut rest = self.records.clone();
        let mut batches = Vec::new();
        loop {
            match StoredBatch::split_first(&mut rest) {
                Ok(Some(StoredBatch::V2(batch))) => batches.push(batch),
                Ok(Some(old)) if batches.is_empty() => {
                    return Err(CopyError::OldFormat(old.last_offset().get()));
                }
                Err(error) if batches.is_empty() => return Err(unavailable(error)),
                _ => return Ok(batches),
            }
        }
    }
}

/// Fetches aborted records and markers too. The answers are in the order of `wanted`. There are none
/// if the client has exceeded its quota; the broker then delays the next request.
pub async fn fetch(
    connection: &RpcClient,
    wanted: &[Wanted<'_>],
    max_wait: Duration,
    max_bytes: i32,
) -> Result<Vec<Result<Answer>>> {
    let version = fetch_version(connection, wanted)?;
    let request = fetch_request(wanted, max_wait, max_bytes);
    let response = connection.call_at(version, &request).await?;
    check("fetching", response.error_code, None)?;

    if is_withheld(&response) {
        return Ok(Vec::new());
    }
    let answers = answers_in(response, version, wanted).into_iter();
    Ok(answers
        .map(|answer| answer.unwrap_or_else(|| Err(incomplete("fetching"))))
        .collect())
}

pub(crate) fn fetch_version(connection: &RpcClient, wanted: &[Wanted<'_>]) -> Result<i16> {
    let has_ids = wanted.iter().all(|wanted| !wanted.route.topic_id.is_zero());
    let newest = if has_ids {
        i16::MAX
    } else {
        LAST_FETCH_BY_NAME
    };
    Ok(connection.versions().pick_up_to::<FetchRequest>(newest)?)
}

pub(crate) fn fetch_request(
    wanted: &[Wanted<'_>],
    max_wait: Duration,
    max_bytes: i32,
) -> FetchRequest {
    FetchRequest {
        max_wait_ms: i32::try_from(max_wait.as_millis()).unwrap_or(i32::MAX),
        min_bytes: 1,
        max_bytes,
        topics: fetch_topics(wanted),
        ..Default::default()
    }
}

pub(crate) fn is_withheld(response: &FetchResponse) -> bool {
    response.responses.is_empty() && response.throttle_time_ms > 0
}

/// The answers in the order of `wanted`.
pub(crate) fn answers_in(
    response: FetchResponse,
    version: i16,
    wanted: &[Wanted<'_>],
) -> Vec<Option<Result<Answer>>> {
    // A response has either the names of topics or their ids.
    let mut found = BTreeMap::new();
    for topic in response.responses {
        for data in topic.partitions {
            found.insert(
                (
                    topic.topic_id,
                    topic.topic.to_string(),
                    data.partition_index,
                ),
                data,
            );
        }
    }

    let mut answers = Vec::new();
    for Wanted {
        partition, route, ..
    } in wanted
    {
        let index = partition.partition.get();
        let key = if version > LAST_FETCH_BY_NAME {
            (route.topic_id, String::new(), index)
        } else {
            (TopicId::ZERO, partition.topic.to_string(), index)
        };

        answers.push(found.remove(&key).map(Answer::of));
    }
    answers
}

fn fetch_topics(wanted: &[Wanted<'_>]) -> Vec<FetchTopic> {
    let mut topics = Vec::new();
    for of_topic in wanted.chunk_by(|one, next| {
        one.partition.topic == next.partition.topic && one.route.topic_id == next.route.topic_id
    }) {
        let partitions = of_topic.iter().map(|wanted| FetchPartition {
            partition: wanted.partition.partition.get(),
            current_leader_epoch: wanted.route.epoch.get(),
            fetch_offset: wanted.offset.get(),
            partition_max_bytes: PARTITION_BYTES_MAX,
            ..Default::default()
        });
        topics.push(FetchTopic {
            topic: Str::from(&of_topic[0].partition.topic),
            topic_id: of_topic[0].route.topic_id,
            partitions: partitions.collect(),
            ..Default::default()
        });
    }
    topics
}

/// The start and the end of a partition. Unlike a fetch, this fails while a new leader's high
/// watermark is below that of its predecessor (KIP-207).
pub async fn bounds(
    connection: &RpcClient,
    partition: &TopicPartition,
    route: &Route,
) -> Result<Range<Offset>> {
    let wanted = [(partition, route)];
    let starts = list_offsets(connection, &wanted, EARLIEST).await?;
    let ends = list_offsets(connection, &wanted, LATEST).await?;
    Ok(starts[0]..ends[0])
}

/// The offsets at `timestamp` in partitions of one leader, in the order of `wanted`.
pub async fn list_offsets(
    connection: &RpcClient,
    wanted: &[(&TopicPartition, &Route)],
    timestamp: i64,
) -> Result<Vec<Offset>> {
    let mut request = ListOffsetsRequest {
        replica_id: -1,
        ..Default::default()
    };
    for of_topic in wanted.chunk_by(|(one, _), (next, _)| one.topic == next.topic) {
        let partitions = of_topic.iter().map(|(at, route)| ListOffsetsPartition {
            partition_index: at.partition.get(),
            current_leader_epoch: route.epoch.get(),
            timestamp,
            ..Default::default()
        });
        let (first, _) = of_topic[0];
        request.topics.push(ListOffsetsTopic {
            name: Str::from(&first.topic),
            partitions: partitions.collect(),
            ..Default::default()
        });
    }

    let response = connection.call(&request).await?;
    let mut answers = BTreeMap::new();
    for topic in &response.topics {
        for answer in &topic.partitions {
            answers.insert((topic.name.as_str(), answer.partition_index), answer);
        }
    }

    let mut offsets = Vec::new();
    for (at, _) in wanted {
        let what = format!("listing offsets of {at}");
        let answer = answers.get(&(at.topic.as_str(), at.partition.get()));
        let answer = answer.ok_or_else(|| incomplete(&what))?;
        check(&what, answer.error_code, None)?;
        offsets.push(Offset(answer.offset));
    }
    Ok(offsets)
}
