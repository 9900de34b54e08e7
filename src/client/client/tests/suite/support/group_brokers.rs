//! Two brokers that coordinate groups, without members that speak to them. They lose replies and
//! answer with errors when a test asks for it.

use std::collections::{BTreeMap, VecDeque};
use std::future::Future;
use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex, MutexGuard};

use milena_client::{Client, ClientConfig};
use milena_rpc::{Call, Limits, Reply, Request, Service, serve};
use milena_runtime::BoxFuture;
use milena_types::{ErrorCode, PartitionIndex, TopicId, TopicName, TopicPartition};
use milena_wire::messages::api_versions_response::{ApiVersion, ApiVersionsResponse};
use milena_wire::messages::consumer_group_describe_request::ConsumerGroupDescribeRequest;
use milena_wire::messages::consumer_group_describe_response as consumer;
use milena_wire::messages::consumer_protocol_assignment::{
    ConsumerProtocolAssignment, TopicPartition as Assigned,
};
use milena_wire::messages::delete_groups_request::DeleteGroupsRequest;
use milena_wire::messages::delete_groups_response::{DeletableGroupResult, DeleteGroupsResponse};
use milena_wire::messages::describe_groups_request::DescribeGroupsRequest;
use milena_wire::messages::describe_groups_response as classic;
use milena_wire::messages::find_coordinator_request::FindCoordinatorRequest;
use milena_wire::messages::find_coordinator_response::{Coordinator, FindCoordinatorResponse};
use milena_wire::messages::leave_group_request::LeaveGroupRequest;
use milena_wire::messages::leave_group_response::{LeaveGroupResponse, MemberResponse};
use milena_wire::messages::list_groups_response::{ListGroupsResponse, ListedGroup};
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
use milena_wire::messages::offset_delete_request::OffsetDeleteRequest;
use milena_wire::messages::offset_delete_response::{
    OffsetDeleteResponse, OffsetDeleteResponsePartition, OffsetDeleteResponseTopic,
};
use milena_wire::messages::offset_fetch_request::OffsetFetchRequest;
use milena_wire::messages::offset_fetch_response::{
    OffsetFetchResponse, OffsetFetchResponseGroup, OffsetFetchResponsePartition,
    OffsetFetchResponsePartitions, OffsetFetchResponseTopic, OffsetFetchResponseTopics,
};
use milena_wire::{ApiKey, Str, encode};
use milena_world::SteppedWorld;

/// The only topic, and its number of partitions.
const TOPIC: &str = "orders";
const PARTITIONS: i32 = 4;
/// The first offset of each partition, and its end.
const LOG: (i64, i64) = (10, 100);

/// The APIs of the brokers, with the newest version of those that are old.
const APIS: [(ApiKey, i16); 13] = [
    (ApiKey::ApiVersions, 3),
    (ApiKey::Metadata, 9),
    (ApiKey::FindCoordinator, 3),
    (ApiKey::ListGroups, 3),
    (ApiKey::DescribeGroups, 5),
    (ApiKey::ConsumerGroupDescribe, -1),
    (ApiKey::DeleteGroups, 2),
    (ApiKey::LeaveGroup, 4),
    (ApiKey::OffsetFetch, 7),
    (ApiKey::OffsetCommit, 8),
    (ApiKey::OffsetDelete, 0),
    (ApiKey::ListOffsets, 6),
    (ApiKey::Fetch, 11),
];

/// The partition `index` of `topic`.
pub fn at(topic: &str, index: i32) -> TopicPartition {
    TopicPartition {
        topic: TopicName::new(topic).unwrap(),
        partition: PartitionIndex(index),
    }
}

/// What happens to a request.
#[derive(Clone, Copy)]
pub enum Fault {
    /// It is processed, but the connection breaks before the reply.
    LoseReply,
    /// It is not processed, and everything in the reply has this error.
    Answer(ErrorCode),
}

/// A group and its coordinator.
pub struct Group {
    pub coordinator: i32,
    pub kind: &'static str,
    pub members: BTreeMap<String, Vec<(String, i32)>>,
    pub offsets: BTreeMap<(String, i32), i64>,
}

impl Group {
    pub fn on(coordinator: i32) -> Group {
        Group {
            coordinator,
            kind: "Classic",
            members: BTreeMap::new(),
            offsets: BTreeMap::new(),
        }
    }

    pub fn with_member(mut self, id: &str, partitions: &[(&str, i32)]) -> Group {
        let partitions = partitions
            .iter()
            .map(|(topic, index)| ((*topic).to_owned(), *index));
        self.members.insert(id.to_owned(), partitions.collect());
        self
    }

    pub fn with_offsets<'a>(
        mut self,
        offsets: impl IntoIterator<Item = (&'a str, i32, i64)>,
    ) -> Group {
        let offsets = offsets
            .into_iter()
            .map(|(topic, index, offset)| ((topic.to_owned(), index), offset));
        self.offsets.extend(offsets);
        self
    }

    fn state(&self) -> Str {
        Str::from(if self.members.is_empty() {
            "Empty"
        } else {
            "Stable"
        })
    }
}

/// The state of both brokers.
#[derive(Default)]
pub struct Brokers {
    pub groups: BTreeMap<String, Group>,
    /// The next request of the API has the fault.
    pub faults: VecDeque<(ApiKey, Fault)>,
    /// The number of requests.
    pub asked: BTreeMap<ApiKey, usize>,
    /// Whether they have the versions of an old Apache Kafka.
    pub are_old: bool,
}

impl Brokers {
    pub fn add(&mut self, id: &str, group: Group) {
        self.groups.insert(id.to_owned(), group);
    }

    /// The group, if `node` coordinates it and no fault is due.
    fn group(&mut self, node: i32, id: &str, fault: Option<ErrorCode>) -> Result<&mut Group, i16> {
        match (fault, self.groups.get_mut(id)) {
            (Some(code), _) => Err(code.code()),
            (None, None) => Err(ErrorCode::GroupIdNotFound.code()),
            (None, Some(group)) if group.coordinator != node => {
                Err(ErrorCode::NotCoordinator.code())
            }
            (None, Some(group)) => Ok(group),
        }
    }

    fn metadata(&self, request: &MetadataRequest) -> MetadataResponse {
        let broker = |node_id| MetadataResponseBroker {
            node_id,
            host: Str::from("node"),
            port: 9000 + node_id,
            ..Default::default()
        };
        let partition = |partition_index| MetadataResponsePartition {
            partition_index,
            leader_id: 1 + partition_index % 2,
            ..Default::default()
        };

        let topic = |name: &Str| MetadataResponseTopic {
            name: Some(name.clone()),
            topic_id: TopicId::ONE,
            error_code: if **name == *TOPIC {
                0
            } else {
                ErrorCode::UnknownTopicOrPartition.code()
            },
            partitions: (0..PARTITIONS).map(partition).collect(),
            ..Default::default()
        };

        let asked = request
            .topics
            .iter()
            .flatten()
            .filter_map(|topic| topic.name.as_ref());
        let topics = asked.map(topic).collect();
        MetadataResponse {
            brokers: vec![broker(1), broker(2)],
            topics,
            ..Default::default()
        }
    }

    fn find(&self, request: &FindCoordinatorRequest) -> FindCoordinatorResponse {
        let node = |group: &str| self.groups.get(group).map_or(1, |group| group.coordinator);
        let found = |key: &Str| Coordinator {
            key: key.clone(),
            node_id: node(key),
            host: Str::from("node"),
            port: 9000 + node(key),
            ..Default::default()
        };

        if self.are_old {
            let Coordinator {
                node_id,
                host,
                port,
                ..
            } = found(&request.key);
            return FindCoordinatorResponse {
                node_id,
                host,
                port,
                ..Default::default()
            };
        }

        let coordinators = request.coordinator_keys.iter().map(found).collect();
        FindCoordinatorResponse {
            coordinators,
            ..Default::default()
        }
    }

    fn list(&self, node: i32) -> ListGroupsResponse {
        let own = self
            .groups
            .iter()
            .filter(|(_, group)| group.coordinator == node);

        let listed = own.map(|(id, group)| ListedGroup {
            group_id: Str::copy_from(id),
            protocol_type: Str::from("consumer"),
            group_state: group.state(),
            group_type: Str::from(group.kind),
            ..Default::default()
        });

        ListGroupsResponse {
            groups: listed.collect(),
            ..Default::default()
        }
    }

    fn describe(
        &mut self,
        node: i32,
        request: &DescribeGroupsRequest,
    ) -> classic::DescribeGroupsResponse {
        let are_old = self.are_old;
        let describe = |id: &Str| {
            let found = self.group(node, id, None);
            let found = found.and_then(|group| match group.kind {
                "Classic" => Ok(group),
                _ => Err(ErrorCode::GroupIdNotFound.code()),
            });
            let mut described = classic::DescribedGroup {
                group_id: id.clone(),
                ..Default::default()
            };

            match found {
                Err(code) if are_old && code == ErrorCode::GroupIdNotFound.code() => {
                    described.group_state = Str::from("Dead");
                }
                Err(code) => described.error_code = code,
                Ok(group) => {
                    described.group_state = group.state();
                    described.protocol_type = Str::from("consumer");
                    described.members = group.members.iter().map(classic_member).collect();
                }
            }

            described
        };
        let groups = request.groups.iter().map(describe).collect();
        classic::DescribeGroupsResponse {
            groups,
            ..Default::default()
        }
    }

    fn describe_consumers(
        &mut self,
        node: i32,
        request: &ConsumerGroupDescribeRequest,
    ) -> consumer::ConsumerGroupDescribeResponse {
        let describe = |id: &Str| {
            let found = self.group(node, id, None);
            let mut described = consumer::DescribedGroup {
                group_id: id.clone(),
                ..Default::default()
            };

            match found {
                Ok(group) if group.kind == "Consumer" => {
                    described.group_state = group.state();
                    described.group_epoch = 3;
                    described.members = group.members.iter().map(consumer_member).collect();
                }
                Ok(_) => described.error_code = ErrorCode::GroupIdNotFound.code(),
                Err(code) => described.error_code = code,
            }

            described
        };
        let groups = request.group_ids.iter().map(describe).collect();
        consumer::ConsumerGroupDescribeResponse {
            groups,
            ..Default::default()
        }
    }

    fn delete(
        &mut self,
        node: i32,
        request: &DeleteGroupsRequest,
        fault: Option<ErrorCode>,
    ) -> DeleteGroupsResponse {
        let delete = |id: &Str| {
            let error_code = match self.group(node, id, fault) {
                Err(code) => code,
                Ok(group) if !group.members.is_empty() => ErrorCode::NonEmptyGroup.code(),
                Ok(_) => {
                    self.groups.remove(&**id);
                    0
                }
            };

            DeletableGroupResult {
                group_id: id.clone(),
                error_code,
                ..Default::default()
            }
        };
        let results = request.groups_names.iter().map(delete).collect();
        DeleteGroupsResponse {
            results,
            ..Default::default()
        }
    }

    fn leave(&mut self, node: i32, request: &LeaveGroupRequest) -> LeaveGroupResponse {
        let group = match self.group(node, &request.group_id, None) {
            Ok(group) => group,
            Err(error_code) => {
                return LeaveGroupResponse {
                    error_code,
                    ..Default::default()
                };
            }
        };

        let members = request.members.iter().map(|member| {
            let removed = group.members.remove(&*member.member_id);
            let error_code = removed.map_or(ErrorCode::UnknownMemberId.code(), |_| 0);
            MemberResponse {
                member_id: member.member_id.clone(),
                error_code,
                ..Default::default()
            }
        });

        LeaveGroupResponse {
            members: members.collect(),
            ..Default::default()
        }
    }

    fn fetch(&mut self, node: i32, request: &OffsetFetchRequest) -> OffsetFetchResponse {
        if self.are_old {
            let (topics, error_code) = match self.group(node, &request.group_id, None) {
                Ok(group) => (group.offsets.iter().map(old_offset).collect(), 0),
                Err(code) if code == ErrorCode::GroupIdNotFound.code() => (Vec::new(), 0),
                Err(code) => (Vec::new(), code),
            };
            return OffsetFetchResponse {
                topics,
                error_code,
                ..Default::default()
            };
        }

        let mut fetch = |asked: &Str| {
            let mut fetched = OffsetFetchResponseGroup {
                group_id: asked.clone(),
                ..Default::default()
            };

            match self.group(node, asked, None) {
                Ok(group) => fetched.topics = group.offsets.iter().map(new_offset).collect(),
                Err(code) if code == ErrorCode::GroupIdNotFound.code() => {}
                Err(code) => fetched.error_code = code,
            }
            fetched
        };

        let groups = request
            .groups
            .iter()
            .map(|group| fetch(&group.group_id))
            .collect();
        OffsetFetchResponse {
            groups,
            ..Default::default()
        }
    }

    fn commit(&mut self, node: i32, request: &OffsetCommitRequest) -> OffsetCommitResponse {
        let topics = request.topics.iter().map(|topic| {
            let partitions = topic.partitions.iter().map(|partition| {
                let index = partition.partition_index;
                let error_code = match self.group(node, &request.group_id, None) {
                    Err(code) => code,
                    Ok(group) if !group.members.is_empty() => ErrorCode::UnknownMemberId.code(),
                    Ok(_) if index >= PARTITIONS => ErrorCode::UnknownTopicOrPartition.code(),
                    Ok(group) => {
                        group
                            .offsets
                            .insert((topic.name.to_string(), index), partition.committed_offset);
                        0
                    }
                };

                OffsetCommitResponsePartition {
                    partition_index: index,
                    error_code,
                    ..Default::default()
                }
            });
            let partitions = partitions.collect();
            OffsetCommitResponseTopic {
                name: topic.name.clone(),
                partitions,
                ..Default::default()
            }
        });

        OffsetCommitResponse {
            topics: topics.collect(),
            ..Default::default()
        }
    }

    fn delete_offsets(&mut self, node: i32, request: &OffsetDeleteRequest) -> OffsetDeleteResponse {
        let group = match self.group(node, &request.group_id, None) {
            Ok(group) => group,
            Err(error_code) => {
                return OffsetDeleteResponse {
                    error_code,
                    ..Default::default()
                };
            }
        };

        let topics = request.topics.iter().map(|topic| {
            let partitions = topic.partitions.iter().map(|partition| {
                let partition_index = partition.partition_index;
                let is_read = !group.members.is_empty();
                if !is_read {
                    group
                        .offsets
                        .remove(&(topic.name.to_string(), partition_index));
                }

                let error_code = if is_read {
                    ErrorCode::GroupSubscribedToTopic.code()
                } else {
                    0
                };
                OffsetDeleteResponsePartition {
                    partition_index,
                    error_code,
                }
            });

            OffsetDeleteResponseTopic {
                name: topic.name.clone(),
                partitions: partitions.collect(),
            }
        });

        OffsetDeleteResponse {
            topics: topics.collect(),
            ..Default::default()
        }
    }
}

fn classic_member(
    (id, partitions): (&String, &Vec<(String, i32)>),
) -> classic::DescribedGroupMember {
    let assigned = partitions.iter().map(|(topic, index)| Assigned {
        topic: Str::copy_from(topic),
        partitions: vec![*index],
    });
    let assignment = ConsumerProtocolAssignment {
        assigned_partitions: assigned.collect(),
        user_data: None,
    };
    let bytes = [&[0, 0], &encode(&assignment, 0).unwrap()[..]].concat();
    classic::DescribedGroupMember {
        member_id: Str::copy_from(id),
        member_assignment: bytes.into(),
        ..Default::default()
    }
}

fn consumer_member((id, partitions): (&String, &Vec<(String, i32)>)) -> consumer::Member {
    let topic = |(topic, index): &(String, i32)| consumer::TopicPartitions {
        topic_name: Str::copy_from(topic),
        partitions: vec![*index],
        ..Default::default()
    };
    let topic_partitions = partitions.iter().map(topic).collect();
    let assignment = consumer::Assignment {
        topic_partitions,
        ..Default::default()
    };
    consumer::Member {
        member_id: Str::copy_from(id),
        assignment,
        ..Default::default()
    }
}

fn new_offset(
    ((topic, partition_index), offset): (&(String, i32), &i64),
) -> OffsetFetchResponseTopics {
    let partition_index = *partition_index;
    let committed_offset = *offset;
    let partition = OffsetFetchResponsePartitions {
        partition_index,
        committed_offset,
        ..Default::default()
    };
    OffsetFetchResponseTopics {
        name: Str::copy_from(topic),
        partitions: vec![partition],
        ..Default::default()
    }
}

fn old_offset(
    ((topic, partition_index), offset): (&(String, i32), &i64),
) -> OffsetFetchResponseTopic {
    let partition_index = *partition_index;
    let committed_offset = *offset;
    let partition = OffsetFetchResponsePartition {
        partition_index,
        committed_offset,
        ..Default::default()
    };
    OffsetFetchResponseTopic {
        name: Str::copy_from(topic),
        partitions: vec![partition],
        ..Default::default()
    }
}

fn list_offsets(
    node: i32,
    request: &ListOffsetsRequest,
    fault: Option<ErrorCode>,
) -> ListOffsetsResponse {
    let topics = request.topics.iter().map(|topic| {
        let partitions = topic.partitions.iter().map(|partition| {
            let is_leader = node == 1 + partition.partition_index % 2;
            let fault = fault.or((!is_leader).then_some(ErrorCode::NotLeaderOrFollower));
            ListOffsetsPartitionResponse {
                partition_index: partition.partition_index,
                error_code: fault.map_or(0, ErrorCode::code),
                offset: if partition.timestamp == -2 {
                    LOG.0
                } else {
                    LOG.1
                },
                ..Default::default()
            }
        });
        let partitions = partitions.collect();
        ListOffsetsTopicResponse {
            name: topic.name.clone(),
            partitions,
            ..Default::default()
        }
    });

    ListOffsetsResponse {
        topics: topics.collect(),
        ..Default::default()
    }
}

struct Node {
    id: i32,
    brokers: Arc<Mutex<Brokers>>,
}

impl Service for Node {
    fn supports(&self, key: ApiKey) -> Option<RangeInclusive<i16>> {
        let (_, old) = APIS.into_iter().find(|(api, _)| *api == key)?;
        let (oldest, newest) = key.versions().into_inner();
        let newest = if self.brokers.lock().unwrap().are_old {
            old
        } else {
            newest
        };
        (oldest <= newest).then_some(oldest..=newest)
    }

    fn call<'a>(&'a self, request: Request) -> BoxFuture<'a, Call> {
        if request.key == ApiKey::ApiVersions {
            let api = |(key, _): (ApiKey, i16)| {
                let (min_version, max_version) = self.supports(key)?.into_inner();
                Some(ApiVersion {
                    api_key: key.code(),
                    min_version,
                    max_version,
                    ..Default::default()
                })
            };
            let api_keys = APIS.into_iter().filter_map(api).collect();
            let response = ApiVersionsResponse {
                api_keys,
                ..Default::default()
            };
            return Box::pin(std::future::ready(Call::ready(Reply::of(
                &request, &response,
            ))));
        }

        let mut brokers = self.brokers.lock().unwrap();
        *brokers.asked.entry(request.key).or_default() += 1;
        let due = brokers
            .faults
            .front()
            .is_some_and(|(key, _)| *key == request.key);
        let fault = if due {
            brokers.faults.pop_front().map(|(_, fault)| fault)
        } else {
            None
        };
        let code = if let Some(Fault::Answer(code)) = fault {
            Some(code)
        } else {
            None
        };

        let id = self.id;
        let of = &request;
        let reply = match request.key {
            ApiKey::Metadata => Reply::of(of, &brokers.metadata(&request.decode().unwrap())),
            ApiKey::FindCoordinator => Reply::of(of, &brokers.find(&request.decode().unwrap())),
            ApiKey::ListGroups => Reply::of(of, &brokers.list(id)),
            ApiKey::DescribeGroups => {
                Reply::of(of, &brokers.describe(id, &request.decode().unwrap()))
            }
            ApiKey::ConsumerGroupDescribe => Reply::of(
                of,
                &brokers.describe_consumers(id, &request.decode().unwrap()),
            ),
            ApiKey::DeleteGroups => {
                Reply::of(of, &brokers.delete(id, &request.decode().unwrap(), code))
            }
            ApiKey::LeaveGroup => Reply::of(of, &brokers.leave(id, &request.decode().unwrap())),
            ApiKey::OffsetFetch => Reply::of(of, &brokers.fetch(id, &request.decode().unwrap())),
            ApiKey::OffsetCommit => Reply::of(of, &brokers.commit(id, &request.decode().unwrap())),
            ApiKey::OffsetDelete => {
                Reply::of(of, &brokers.delete_offsets(id, &request.decode().unwrap()))
            }
            ApiKey::ListOffsets => {
                Reply::of(of, &list_offsets(id, &request.decode().unwrap(), code))
            }
            other => panic!("{other} is not served"),
        };

        let reply = match fault {
            Some(Fault::LoseReply) => Reply::Close {
                reason: "injected fault".to_owned(),
            },
            _ => reply,
        };
        Box::pin(std::future::ready(Call::ready(reply)))
    }
}

/// Both brokers and a client.
pub struct Test {
    world: SteppedWorld,
    brokers: Arc<Mutex<Brokers>>,
    pub client: Client,
}

impl Test {
    /// Starts the brokers with the groups that `prepare` adds.
    pub fn new(prepare: impl FnOnce(&mut Brokers)) -> Test {
        let world = SteppedWorld::new();
        let brokers = Arc::new(Mutex::new(Brokers::default()));
        prepare(&mut brokers.lock().unwrap());

        for id in [1, 2] {
            let runtime = world.runtime();
            let port = 9000 + id as u16;
            let listener = world.run(runtime.network.listen("node", port)).unwrap();
            let node = Arc::new(Node {
                id,
                brokers: brokers.clone(),
            });

            serve(
                &world.runtime(),
                "PLAINTEXT",
                listener,
                node,
                Limits::default(),
            );
        }

        let bootstrap = vec!["node:9001".parse().unwrap()];
        let client = Client::new(&world.runtime(), bootstrap, ClientConfig::default());
        Test {
            world,
            brokers,
            client,
        }
    }

    /// The state of the brokers.
    pub fn brokers(&self) -> MutexGuard<'_, Brokers> {
        self.brokers.lock().unwrap()
    }

    /// Runs `work` with the client to its end.
    pub fn run<T: Send + 'static, F>(&self, work: impl FnOnce(Client) -> F) -> T
    where
        F: Future<Output = T> + Send + 'static,
    {
        self.world.run(work(self.client.clone()))
    }
}
