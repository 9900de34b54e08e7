//! Two brokers with logs in memory and one group, for consumers.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use bytes::Bytes;
use milena_batch::{Batch, BatchBuilder, Compression};
use milena_client::{Client, ClientConfig};
use milena_rpc::{Call, Limits, Reply, Request, Service, Ticket, serve};
use milena_runtime::{BoxFuture, Runtime, Signal};
use milena_types::{ErrorCode, LeaderEpoch, Offset, Timestamp, TopicId};
use milena_wire::messages::api_versions_response::{ApiVersion, ApiVersionsResponse};
use milena_wire::messages::fetch_request::FetchRequest;
use milena_wire::messages::fetch_response::{FetchResponse, FetchableTopicResponse, PartitionData};
use milena_wire::messages::find_coordinator_request::FindCoordinatorRequest;
use milena_wire::messages::find_coordinator_response::{Coordinator, FindCoordinatorResponse};
use milena_wire::messages::heartbeat_response::HeartbeatResponse;
use milena_wire::messages::join_group_request::JoinGroupRequest;
use milena_wire::messages::leave_group_response::LeaveGroupResponse;
use milena_wire::messages::list_offsets_request::ListOffsetsRequest;
use milena_wire::messages::list_offsets_response::{
    ListOffsetsPartitionResponse, ListOffsetsResponse, ListOffsetsTopicResponse,
};
use milena_wire::messages::metadata_request::MetadataRequest;
use milena_wire::messages::metadata_response::{
    MetadataResponse, MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};
use milena_wire::messages::offset_commit_request::OffsetCommitRequest;
use milena_wire::messages::offset_commit_response::{
    OffsetCommitResponse, OffsetCommitResponsePartition, OffsetCommitResponseTopic,
};
use milena_wire::messages::offset_fetch_request::OffsetFetchRequest;
use milena_wire::messages::offset_fetch_response::{
    OffsetFetchResponse, OffsetFetchResponseGroup, OffsetFetchResponsePartitions,
    OffsetFetchResponseTopics,
};
use milena_wire::messages::offset_for_leader_epoch_request::OffsetForLeaderEpochRequest;
use milena_wire::messages::offset_for_leader_epoch_response::{
    EpochEndOffset, OffsetForLeaderEpochResponse, OffsetForLeaderTopicResult,
};
use milena_wire::{ApiKey, Message, Records, Str};
use milena_world::SteppedWorld;

use super::group::{Group, Later};

const APIS: [ApiKey; 12] = [
    ApiKey::ApiVersions,
    ApiKey::Metadata,
    ApiKey::Fetch,
    ApiKey::ListOffsets,
    ApiKey::OffsetForLeaderEpoch,
    ApiKey::FindCoordinator,
    ApiKey::JoinGroup,
    ApiKey::SyncGroup,
    ApiKey::Heartbeat,
    ApiKey::LeaveGroup,
    ApiKey::OffsetCommit,
    ApiKey::OffsetFetch,
];

/// A partition's log. Its leader is broker 1 or 2.
#[derive(Clone, Default)]
pub struct Log {
    pub batches: Vec<Batch>,
    pub start: i64,
    pub leader: i32,
    pub epoch: i32,
}

impl Log {
    fn end(&self) -> i64 {
        self.batches
            .last()
            .map_or(self.start, |batch| batch.header.next_offset().get())
    }

    /// The last offset of `epoch` or an older one.
    fn end_of(&self, epoch: i32) -> (i32, i64) {
        let older = self
            .batches
            .iter()
            .rev()
            .find(|batch| batch.header.partition_leader_epoch.get() <= epoch);
        older.map_or((-1, -1), |batch| {
            (
                batch.header.partition_leader_epoch.get(),
                batch.header.next_offset().get(),
            )
        })
    }
}

#[derive(Default)]
pub struct State {
    pub topics: BTreeMap<String, (TopicId, Vec<Log>)>,
    pub group: Group,
    /// The broker that coordinates the group.
    pub coordinator: i32,
    pub fetches: usize,
    pub commits: usize,
    /// Whether the next commit stays on its way, unanswered, until `Brokers::deliver_late_commit`.
    pub delays_commit: bool,
    late_commit: Option<OffsetCommitRequest>,
    /// The member whose next JoinGroup is lost. Its connection ends a minute later.
    pub loses_join_of: Option<String>,
    created: u64,
}

impl State {
    pub fn create(&mut self, topic: &str, partitions: i32) {
        self.created += 1;
        let log = |index: i32| Log {
            leader: 1 + index % 2,
            ..Log::default()
        };
        let id = TopicId::from_entropy(self.created, 7);
        self.topics
            .insert(topic.to_owned(), (id, (0..partitions).map(log).collect()));
    }

    pub fn log(&mut self, topic: &str, partition: i32) -> &mut Log {
        &mut self.topics.get_mut(topic).unwrap().1[partition as usize]
    }

    fn log_of(&self, id: TopicId, partition: i32) -> Option<&Log> {
        self.topics
            .values()
            .find(|(known, _)| *known == id)?
            .1
            .get(partition as usize)
    }

    fn name_of(&self, id: TopicId) -> Option<String> {
        self.topics
            .iter()
            .find(|(_, (known, _))| *known == id)
            .map(|(name, _)| name.clone())
    }
}

#[derive(Clone)]
pub struct Brokers {
    pub world: SteppedWorld,
    state: Arc<Mutex<State>>,
    appended: Arc<Signal>,
}

struct Node {
    id: i32,
    brokers: Brokers,
    runtime: Runtime,
}

impl Brokers {
    pub fn start() -> Brokers {
        let world = SteppedWorld::new();
        let state = State {
            coordinator: 1,
            ..State::default()
        };
        let brokers = Brokers {
            world,
            state: Arc::new(Mutex::new(state)),
            appended: Arc::default(),
        };

        for id in [1, 2] {
            let runtime = brokers.world.runtime();
            let port = 9000 + id as u16;
            let listener = brokers
                .world
                .run(runtime.network.listen("node", port))
                .unwrap();
            let runtime = brokers.world.runtime();
            let node = Arc::new(Node {
                id,
                brokers: brokers.clone(),
                runtime: runtime.clone(),
            });
            serve(&runtime, "PLAINTEXT", listener, node, Limits::default());
        }

        let runtime = brokers.world.runtime();
        let own = brokers.clone();
        brokers.world.start(async move {
            loop {
                runtime.sleep(Duration::from_millis(500)).await;
                own.state().group.expire(runtime.clock.now());
            }
        });
        brokers
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    pub fn client(&self) -> Client {
        let bootstrap = vec!["node:9001".parse().unwrap(), "node:9002".parse().unwrap()];
        let config = ClientConfig {
            allow_auto_create_topics: false,
            ..ClientConfig::default()
        };
        Client::new(&self.world.runtime(), bootstrap, config)
    }

    /// The coordinator gets the commit that was delayed.
    pub fn deliver_late_commit(&self) {
        let request = self
            .state()
            .late_commit
            .take()
            .expect("a commit was delayed");
        let id = self.state().coordinator;
        Node {
            id,
            brokers: self.clone(),
            runtime: self.world.runtime(),
        }
        .commit(&request);
    }

    /// Appends the numbers `values` to a partition, in one batch.
    pub fn append(&self, topic: &str, partition: i32, values: RangeInclusive<u32>) {
        let mut state = self.state();
        let log = state.log(topic, partition);
        let mut builder = BatchBuilder::new(Compression::None).leader_epoch(LeaderEpoch(log.epoch));
        for value in values {
            let value = value.to_string();
            builder.append(
                Timestamp(i64::from(value.parse::<u32>().unwrap())),
                None,
                Some(value.as_bytes()),
                &[],
            );
        }

        let bytes = builder.build(Offset(log.end()));
        log.batches.push(Batch::parse(bytes).unwrap());
        drop(state);
        self.appended.raise();
    }
}

impl Node {
    fn metadata(&self, request: &MetadataRequest) -> MetadataResponse {
        let state = self.brokers.state();
        let broker = |node_id| MetadataResponseBroker {
            node_id,
            host: Str::from("node"),
            port: 9000 + node_id,
            ..Default::default()
        };
        let partition = |(index, log): (usize, &Log)| MetadataResponsePartition {
            partition_index: index as i32,
            leader_id: log.leader,
            leader_epoch: log.epoch,
            ..Default::default()
        };

        let named = |name: String| {
            let found = state.topics.get(&name);
            MetadataResponseTopic {
                name: Some(name.into()),
                topic_id: found.map_or(TopicId::ZERO, |(id, _)| *id),
                error_code: if found.is_some() { 0 } else { 3 },
                partitions: found
                    .iter()
                    .flat_map(|(_, logs)| logs.iter().enumerate().map(partition))
                    .collect(),
                ..Default::default()
            }
        };

        let names: Vec<String> = match &request.topics {
            None => state.topics.keys().cloned().collect(),
            Some(asked) => asked
                .iter()
                .map(|topic| topic.name.as_ref().unwrap().to_string())
                .collect(),
        };
        let topics = names.into_iter().map(named).collect();
        MetadataResponse {
            brokers: vec![broker(1), broker(2)],
            topics,
            ..Default::default()
        }
    }

    /// One partition with news, like a broker whose response is full.
    fn fetch(&self, request: &FetchRequest) -> Option<FetchResponse> {
        let state = self.brokers.state();
        for topic in &request.topics {
            for one in &topic.partitions {
                let log = state.log_of(topic.topic_id, one.partition);
                let error = match log {
                    None => ErrorCode::UnknownTopicId,
                    Some(log) if log.leader != self.id => ErrorCode::NotLeaderOrFollower,
                    Some(log) if !(log.start..=log.end()).contains(&one.fetch_offset) => {
                        ErrorCode::OffsetOutOfRange
                    }
                    Some(log) if log.end() == one.fetch_offset => continue,
                    Some(_) => ErrorCode::None,
                };

                let after = log.iter().flat_map(|log| &log.batches);
                let after =
                    after.filter(|batch| batch.header.next_offset().get() > one.fetch_offset);
                let bytes: Vec<u8> = after
                    .take(2)
                    .flat_map(|batch| batch.bytes.to_vec())
                    .collect();

                let data = PartitionData {
                    partition_index: one.partition,
                    error_code: error.code(),
                    high_watermark: log.map_or(-1, Log::end),
                    records: Some(Records::from(Bytes::from(if error.is_error() {
                        Vec::new()
                    } else {
                        bytes
                    }))),
                    ..Default::default()
                };

                let topic_id = topic.topic_id;
                let topic = FetchableTopicResponse {
                    topic_id,
                    partitions: vec![data],
                    ..Default::default()
                };
                return Some(FetchResponse {
                    responses: vec![topic],
                    ..Default::default()
                });
            }
        }

        None
    }

    /// Waits for records up to the client's limit.
    fn fetch_later(&self, ticket: Ticket, request: FetchRequest) -> Call {
        self.brokers.state().fetches += 1;
        let node = Node {
            id: self.id,
            brokers: self.brokers.clone(),
            runtime: self.runtime.clone(),
        };

        Call::barrier(Box::pin(async move {
            let has_news = || node.fetch(&request).is_some();
            let max = Duration::from_millis(request.max_wait_ms as u64);
            let _ = node
                .runtime
                .timeout(max, node.brokers.appended.until(has_news))
                .await;
            Reply::of(ticket, &node.fetch(&request).unwrap_or_default())
        }))
    }

    fn list(&self, request: &ListOffsetsRequest) -> ListOffsetsResponse {
        let mut state = self.brokers.state();
        let mut topics = Vec::new();
        for topic in &request.topics {
            let mut partitions = Vec::new();
            for one in &topic.partitions {
                let log = state.log(&topic.name, one.partition_index);
                let offset = match one.timestamp {
                    -1 => log.end(),
                    -2 => log.start,
                    // the timestamp of a record is its value, and each test appends the values in
                    // order
                    at => log
                        .batches
                        .iter()
                        .map(|batch| &batch.header)
                        .find(|header| header.max_timestamp.get() >= at)
                        .map_or(-1, |header| {
                            header.base_offset.get() + (at - header.base_timestamp.get()).max(0)
                        }),
                };

                let error_code = if log.leader == self.id {
                    0
                } else {
                    ErrorCode::NotLeaderOrFollower.code()
                };

                let partition_index = one.partition_index;
                let leader_epoch = log.epoch;
                partitions.push(ListOffsetsPartitionResponse {
                    partition_index,
                    error_code,
                    offset,
                    leader_epoch,
                    ..Default::default()
                });
            }

            let name = topic.name.clone();
            topics.push(ListOffsetsTopicResponse {
                name,
                partitions,
                ..Default::default()
            });
        }

        ListOffsetsResponse {
            topics,
            ..Default::default()
        }
    }

    fn epochs(&self, request: &OffsetForLeaderEpochRequest) -> OffsetForLeaderEpochResponse {
        let mut state = self.brokers.state();
        let mut topics = Vec::new();
        for topic in &request.topics {
            let mut partitions = Vec::new();
            for one in &topic.partitions {
                let (leader_epoch, end_offset) = state
                    .log(&topic.topic, one.partition)
                    .end_of(one.leader_epoch);
                let partition = one.partition;
                partitions.push(EpochEndOffset {
                    partition,
                    leader_epoch,
                    end_offset,
                    ..Default::default()
                });
            }

            let topic = topic.topic.clone();
            topics.push(OffsetForLeaderTopicResult {
                topic,
                partitions,
                ..Default::default()
            });
        }

        OffsetForLeaderEpochResponse {
            topics,
            ..Default::default()
        }
    }

    fn commit(&self, request: &OffsetCommitRequest) -> OffsetCommitResponse {
        let mut state = self.brokers.state();
        state.commits += 1;
        let now = self.runtime.clock.now();
        let checked = match request.generation_id_or_member_epoch {
            -1 => Ok(()),
            generation => state.group.check(&request.member_id, generation, now),
        };

        let mut topics = Vec::new();
        for topic in &request.topics {
            let name = state
                .name_of(topic.topic_id)
                .or_else(|| Some(topic.name.to_string()).filter(|n| !n.is_empty()));

            let mut partitions = Vec::new();
            for one in &topic.partitions {
                let code = match (&checked, &name) {
                    (Err(code), _) => *code,
                    (Ok(()), None) => ErrorCode::UnknownTopicId,
                    (Ok(()), Some(name)) => {
                        let offset = (one.committed_offset, one.committed_leader_epoch);
                        state
                            .group
                            .offsets
                            .insert((name.clone(), one.partition_index), offset);
                        ErrorCode::None
                    }
                };

                let partition_index = one.partition_index;
                let error_code = code.code();
                partitions.push(OffsetCommitResponsePartition {
                    partition_index,
                    error_code,
                    ..Default::default()
                });
            }

            let name = topic.name.clone();
            let topic_id = topic.topic_id;
            topics.push(OffsetCommitResponseTopic {
                name,
                topic_id,
                partitions,
                ..Default::default()
            });
        }

        OffsetCommitResponse {
            topics,
            ..Default::default()
        }
    }

    fn commit_or_delay(&self, ticket: Ticket, request: OffsetCommitRequest) -> Call {
        if std::mem::take(&mut self.brokers.state().delays_commit) {
            self.brokers.state().late_commit = Some(request);
            return Call::ready(Reply::Close {
                reason: "the commit is delayed".into(),
            });
        }
        Call::ready(Reply::of(ticket, &self.commit(&request)))
    }

    fn join_or_lose(&self, ticket: Ticket, request: JoinGroupRequest) -> Call {
        let mut state = self.brokers.state();
        if state
            .loses_join_of
            .take_if(|id| **id == *request.member_id)
            .is_none()
        {
            return later(ticket, state.group.join(request, self.runtime.clock.now()));
        }

        let runtime = self.runtime.clone();
        Call::barrier(Box::pin(async move {
            runtime.sleep(Duration::from_secs(60)).await;
            Reply::Close {
                reason: "the request was lost".into(),
            }
        }))
    }

    fn committed(&self, request: &OffsetFetchRequest) -> OffsetFetchResponse {
        let state = self.brokers.state();
        let group = &request.groups[0];

        let partition = |topic: &Str, index: i32| {
            let found = state
                .group
                .offsets
                .get(&(topic.to_string(), index))
                .copied()
                .unwrap_or((-1, -1));
            OffsetFetchResponsePartitions {
                partition_index: index,
                committed_offset: found.0,
                committed_leader_epoch: found.1,
                ..Default::default()
            }
        };

        let topics = group
            .topics
            .as_ref()
            .unwrap()
            .iter()
            .map(|topic| OffsetFetchResponseTopics {
                name: topic.name.clone(),
                partitions: topic
                    .partition_indexes
                    .iter()
                    .map(|index| partition(&topic.name, *index))
                    .collect(),
                ..Default::default()
            });

        let group_id = group.group_id.clone();
        let group = OffsetFetchResponseGroup {
            group_id,
            topics: topics.collect(),
            ..Default::default()
        };
        OffsetFetchResponse {
            groups: vec![group],
            ..Default::default()
        }
    }

    fn coordinator(&self, request: &FindCoordinatorRequest) -> FindCoordinatorResponse {
        let node_id = self.brokers.state().coordinator;
        let found = |key: &Str| Coordinator {
            key: key.clone(),
            node_id,
            host: "node".into(),
            port: 9000 + node_id,
            ..Default::default()
        };
        let coordinators = request.coordinator_keys.iter().map(found).collect();
        FindCoordinatorResponse {
            coordinators,
            ..Default::default()
        }
    }
}

/// The reply to a member, once the coordinator has it.
fn later<T: Message + Send + 'static>(ticket: Ticket, reply: Later<T>) -> Call {
    Call::barrier(Box::pin(async move {
        match reply.await {
            Ok(reply) => Reply::of(ticket, &reply),
            Err(_) => Reply::Close {
                reason: "the member was removed".into(),
            },
        }
    }))
}

fn versions() -> ApiVersionsResponse {
    let api = |key: &ApiKey| {
        let (min_version, max_version) = key.versions().into_inner();
        ApiVersion {
            api_key: key.code(),
            min_version,
            max_version,
            ..Default::default()
        }
    };

    ApiVersionsResponse {
        api_keys: APIS.iter().map(api).collect(),
        ..Default::default()
    }
}

impl Service for Node {
    fn supports(&self, key: ApiKey) -> Option<RangeInclusive<i16>> {
        APIS.contains(&key).then(|| key.versions())
    }

    fn call<'a>(&'a self, request: Request) -> BoxFuture<'a, Call> {
        let now = self.runtime.clock.now();
        let ticket = request.ticket();
        let is_coordinator = self.brokers.state().coordinator == self.id;
        let not_here = ErrorCode::NotCoordinator.code();
        let call = match request.key {
            ApiKey::ApiVersions => Call::ready(Reply::of(ticket, &versions())),
            ApiKey::Metadata => Call::ready(Reply::of(
                ticket,
                &self.metadata(&request.decode().unwrap()),
            )),
            ApiKey::Fetch => self.fetch_later(ticket, request.decode().unwrap()),
            ApiKey::ListOffsets => {
                Call::ready(Reply::of(ticket, &self.list(&request.decode().unwrap())))
            }
            ApiKey::OffsetForLeaderEpoch => {
                Call::ready(Reply::of(ticket, &self.epochs(&request.decode().unwrap())))
            }
            ApiKey::FindCoordinator => Call::ready(Reply::of(
                ticket,
                &self.coordinator(&request.decode().unwrap()),
            )),
            ApiKey::Heartbeat if !is_coordinator => Call::ready(Reply::of(
                ticket,
                &HeartbeatResponse {
                    error_code: not_here,
                    ..Default::default()
                },
            )),
            _ if !is_coordinator => Call::ready(Reply::Close {
                reason: "not the coordinator".into(),
            }),
            ApiKey::JoinGroup => self.join_or_lose(ticket, request.decode().unwrap()),
            ApiKey::SyncGroup => later(
                ticket,
                self.brokers
                    .state()
                    .group
                    .sync(request.decode().unwrap(), now),
            ),
            ApiKey::Heartbeat => {
                let code = self
                    .brokers
                    .state()
                    .group
                    .beat(&request.decode().unwrap(), now);

                Call::ready(Reply::of(
                    ticket,
                    &HeartbeatResponse {
                        error_code: code.code(),
                        ..Default::default()
                    },
                ))
            }
            ApiKey::LeaveGroup => {
                self.brokers.state().group.leave(&request.decode().unwrap());
                Call::ready(Reply::of(ticket, &LeaveGroupResponse::default()))
            }
            ApiKey::OffsetCommit => self.commit_or_delay(ticket, request.decode().unwrap()),
            ApiKey::OffsetFetch => Call::ready(Reply::of(
                ticket,
                &self.committed(&request.decode().unwrap()),
            )),
            other => panic!("{other} is not served"),
        };
        Box::pin(std::future::ready(call))
    }
}
