//! Tests of the APIs for classic and consumer groups, at every version: a member joins, commits and
//! leaves. The answers must be those of Kafka.

use bytes::Bytes;
use milena_rpc::RpcClient;
use milena_types::{ErrorCode, TopicId, Uuid};
use milena_wire::messages::consumer_group_describe_request::ConsumerGroupDescribeRequest;
use milena_wire::messages::consumer_group_heartbeat_request::ConsumerGroupHeartbeatRequest;
use milena_wire::messages::delete_groups_request::DeleteGroupsRequest;
use milena_wire::messages::delete_topics_request::DeleteTopicsRequest;
use milena_wire::messages::describe_groups_request::DescribeGroupsRequest;
use milena_wire::messages::find_coordinator_request::FindCoordinatorRequest;
use milena_wire::messages::heartbeat_request::HeartbeatRequest;
use milena_wire::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use milena_wire::messages::join_group_request::{JoinGroupRequest, JoinGroupRequestProtocol};
use milena_wire::messages::join_group_response::JoinGroupResponse;
use milena_wire::messages::leave_group_request::{LeaveGroupRequest, MemberIdentity};
use milena_wire::messages::list_groups_request::ListGroupsRequest;
use milena_wire::messages::offset_commit_request::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use milena_wire::messages::offset_delete_request::{
    OffsetDeleteRequest, OffsetDeleteRequestPartition, OffsetDeleteRequestTopic,
};
use milena_wire::messages::offset_fetch_request::{
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopic, OffsetFetchRequestTopics,
};
use milena_wire::messages::offset_fetch_response::OffsetFetchResponse;
use milena_wire::messages::sync_group_request::{SyncGroupRequest, SyncGroupRequestAssignment};
use milena_wire::{ApiKey, Str};

use super::{TIMEOUT_MS, TOPIC, connect, create, with_settings};
use crate::support::Ask;

/// The APIs that are tested here.
pub(super) const ASKED: [ApiKey; 13] = [
    ApiKey::ConsumerGroupHeartbeat,
    ApiKey::ConsumerGroupDescribe,
    ApiKey::FindCoordinator,
    ApiKey::JoinGroup,
    ApiKey::SyncGroup,
    ApiKey::Heartbeat,
    ApiKey::LeaveGroup,
    ApiKey::OffsetCommit,
    ApiKey::OffsetFetch,
    ApiKey::OffsetDelete,
    ApiKey::ListGroups,
    ApiKey::DescribeGroups,
    ApiKey::DeleteGroups,
];

const ANSWERED: &str = "it is answered";
const SUBSCRIPTION: &[u8] = b"\x00\x00\x00\x00\x00\x01\x00\x07letters\xff\xff\xff\xff";

/// One client that uses the newest version of each API up to `level`.
struct Member<'a> {
    client: &'a RpcClient,
    topic_id: TopicId,
    level: i16,
    group: Str,
}

#[test]
fn every_version_of_the_apis_for_groups() {
    let no_delay = ["--set", "group.initial.rebalance.delay.ms=0"];
    with_settings("versions-groups", &no_delay, async |runtime, port| {
        let client = connect(&runtime, port, "member").await;
        let topic_id = create(&client, TOPIC, 7).await;

        for level in 0..=10 {
            let group = Str::from(format!("group-{level}"));
            Member {
                client: &client,
                topic_id,
                level,
                group,
            }
            .journey(port)
            .await;
        }

        for version in ApiKey::ConsumerGroupHeartbeat.versions() {
            let group = Str::from(format!("consumers-{version}"));
            Member {
                client: &client,
                topic_id,
                level: 10,
                group,
            }
            .consumer_journey(port, version)
            .await;
        }
    });
}

#[test]
fn a_topic_that_is_created_again_has_no_committed_offsets() {
    with_settings("versions-deleted-topic", &[], async |runtime, port| {
        let client = connect(&runtime, port, "member").await;
        let topic_id = create(&client, TOPIC, 7).await;
        let mut member = Member {
            client: &client,
            topic_id,
            level: 9,
            group: Str::from("group"),
        };
        member.find_coordinator(port).await;
        assert_eq!(
            member.commit(-1, &Str::new(), topic_id, TOPIC).await,
            [0, 3]
        );
        assert_eq!(member.fetched(9, None).await, [(0, 5, "note".to_owned())]);

        let request = DeleteTopicsRequest {
            topic_names: vec![Str::from(TOPIC)],
            timeout_ms: TIMEOUT_MS,
            ..Default::default()
        };
        let reply = client.answer_at(5, &request).await;
        assert_eq!(reply.responses[0].error_code, 0);
        assert_eq!(member.fetched(9, None).await, []);
        member.topic_id = create(&client, TOPIC, 7).await;

        for version in [9, 10] {
            assert_eq!(
                member.fetched(version, Some(vec![0])).await,
                [(0, -1, String::new())]
            );
        }
    });
}

impl Member<'_> {
    /// The version to use of `key`.
    fn version(&self, key: ApiKey) -> i16 {
        self.level
            .clamp(*key.versions().start(), *key.versions().end())
    }

    /// A member of a consumer group (KIP-848) with a heartbeat interval of its own.
    async fn consumer_journey(&self, port: u16, version: i16) {
        self.find_coordinator(port).await;
        let interval = AlterableConfig {
            name: "consumer.heartbeat.interval.ms".into(),
            value: Some("7000".into()),
            ..Default::default()
        };
        let group = AlterConfigsResource {
            resource_type: 32,
            resource_name: self.group.clone(),
            configs: vec![interval],
            ..Default::default()
        };
        let alter = IncrementalAlterConfigsRequest {
            resources: vec![group],
            ..Default::default()
        };

        assert_eq!(
            self.client.answer_at(1, &alter).await.responses[0].error_code,
            0
        );

        let mut request = ConsumerGroupHeartbeatRequest {
            group_id: self.group.clone(),
            member_id: Str::from(if version == 0 { "" } else { "chosen" }),
            rebalance_timeout_ms: TIMEOUT_MS,
            subscribed_topic_names: (version == 0).then(|| vec![Str::from(TOPIC)]),
            subscribed_topic_regex: (version > 0).then(|| Str::from("let+er.")),
            topic_partitions: Some(Vec::new()),
            ..Default::default()
        };

        let joined = self.client.answer_at(version, &request).await;

        assert_eq!(
            (
                joined.error_code,
                joined.member_epoch,
                joined.heartbeat_interval_ms
            ),
            (0, 2, 7000)
        );

        assert_eq!(
            joined.assignment.expect("it has joined").topic_partitions[0].topic_id,
            self.topic_id
        );
        request.member_id = joined.member_id.expect("it has joined");
        assert_eq!(
            self.commit(2, &request.member_id, self.topic_id, TOPIC)
                .await,
            [0, 3]
        );

        let describe = ConsumerGroupDescribeRequest {
            group_ids: vec![self.group.clone()],
            ..Default::default()
        };

        let group = self
            .client
            .answer_at(version, &describe)
            .await
            .groups
            .remove(0);

        assert_eq!(
            (
                &*group.group_state,
                &*group.members[0].assignment.topic_partitions[0].topic_name
            ),
            ("Stable", TOPIC)
        );

        self.delete_offset(ErrorCode::GroupSubscribedToTopic.code())
            .await;
        request.member_epoch = -1;

        assert_eq!(
            self.client.answer_at(version, &request).await.member_epoch,
            -1
        );

        assert_eq!(self.delete().await, 0);
    }

    async fn journey(&self, port: u16) {
        self.find_coordinator(port).await;
        let joined = self.join().await;
        let generation = joined.generation_id;
        let member = &joined.member_id;
        assert_eq!(
            (generation, &joined.leader, joined.members.len()),
            (1, member, 1),
            "{joined:?}"
        );
        assert_eq!(joined.members[0].metadata, SUBSCRIPTION);
        self.sync(generation, member).await;
        assert_eq!(self.heartbeat(generation, member).await, 0);
        assert_eq!(
            self.heartbeat(generation + 1, member).await,
            ErrorCode::IllegalGeneration.code()
        );
        assert_eq!(
            self.commit(generation, member, self.topic_id, TOPIC).await,
            [0, 3]
        );

        let missing = if self.version(ApiKey::OffsetCommit) >= 10 {
            ErrorCode::UnknownTopicId.code()
        } else {
            3
        };
        assert_eq!(
            self.commit(generation, member, Uuid::ONE, "missing").await,
            [missing; 2]
        );

        let stale = ErrorCode::IllegalGeneration.code();
        assert_eq!(
            self.commit(generation - 1, member, self.topic_id, TOPIC)
                .await,
            [stale, 3]
        );
        self.fetch().await;
        self.list_and_describe("Stable", 1).await;
        self.delete_offset(ErrorCode::GroupSubscribedToTopic.code())
            .await;
        assert_eq!(self.delete().await, ErrorCode::NonEmptyGroup.code());
        self.leave(member).await;
        self.list_and_describe("Empty", 0).await;
        self.delete_offset(0).await;
        assert_eq!(self.delete().await, 0);
        assert_eq!(self.delete().await, ErrorCode::GroupIdNotFound.code());
    }

    async fn find_coordinator(&self, port: u16) {
        let version = self.version(ApiKey::FindCoordinator);
        let is_batched = version >= 4;
        let request = FindCoordinatorRequest {
            key: if is_batched {
                Str::new()
            } else {
                self.group.clone()
            },
            coordinator_keys: if is_batched {
                vec![self.group.clone(), Str::from("other")]
            } else {
                Vec::new()
            },
            ..Default::default()
        };

        let reply = self.client.answer_at(version, &request).await;

        let found: Vec<_> = if is_batched {
            reply
                .coordinators
                .iter()
                .map(|coordinator| {
                    (
                        coordinator.error_code,
                        coordinator.node_id,
                        coordinator.port,
                    )
                })
                .collect()
        } else {
            vec![(reply.error_code, reply.node_id, reply.port)]
        };

        assert_eq!(
            found,
            vec![(0, 1, i32::from(port)); if is_batched { 2 } else { 1 }],
            "version {version}"
        );

        let list = ListGroupsRequest::default();
        let loading = ErrorCode::CoordinatorLoadInProgress.code();
        while self.client.answer(&list).await.error_code == loading {}
    }

    async fn join(&self) -> JoinGroupResponse {
        let version = self.version(ApiKey::JoinGroup);
        let protocol = JoinGroupRequestProtocol {
            name: Str::from("range"),
            metadata: SUBSCRIPTION.into(),
            ..Default::default()
        };

        let request = JoinGroupRequest {
            group_id: self.group.clone(),
            session_timeout_ms: 10_000,
            rebalance_timeout_ms: 60_000,
            protocol_type: Str::from("consumer"),
            protocols: vec![protocol],
            ..Default::default()
        };

        let reply = self.client.answer_at(version, &request).await;
        if version < 4 {
            assert_eq!(reply.error_code, 0, "JoinGroup version {version}");
            return reply;
        }

        assert_eq!(
            reply.error_code,
            ErrorCode::MemberIdRequired.code(),
            "JoinGroup version {version}"
        );

        let request = JoinGroupRequest {
            member_id: reply.member_id,
            ..request
        };
        let reply = self.client.answer_at(version, &request).await;
        assert_eq!(
            (reply.error_code, &reply.member_id),
            (0, &request.member_id),
            "JoinGroup version {version}"
        );
        reply
    }

    async fn sync(&self, generation_id: i32, member: &Str) {
        let version = self.version(ApiKey::SyncGroup);
        let assignment = SyncGroupRequestAssignment {
            member_id: member.clone(),
            assignment: Bytes::from("mine"),
            ..Default::default()
        };

        let request = SyncGroupRequest {
            group_id: self.group.clone(),
            generation_id,
            member_id: member.clone(),
            protocol_type: (version >= 5).then(|| Str::from("consumer")),
            protocol_name: (version >= 5).then(|| Str::from("range")),
            assignments: vec![assignment],
            ..Default::default()
        };

        let reply = self.client.answer_at(version, &request).await;
        assert_eq!(
            (reply.error_code, &*reply.assignment),
            (0, &b"mine"[..]),
            "SyncGroup version {version}"
        );

        if version >= 5 {
            let request = SyncGroupRequest {
                protocol_name: None,
                ..request
            };
            let reply = self.client.answer_at(version, &request).await;
            assert_eq!(
                reply.error_code,
                ErrorCode::InconsistentGroupProtocol.code()
            );
        }
    }

    async fn heartbeat(&self, generation_id: i32, member: &Str) -> i16 {
        let group_id = self.group.clone();
        let member_id = member.clone();
        let request = HeartbeatRequest {
            group_id,
            generation_id,
            member_id,
            ..Default::default()
        };
        self.client
            .answer_at(self.version(ApiKey::Heartbeat), &request)
            .await
            .error_code
    }

    /// Commits offset 5 of a partition that exists, and of one that does not. Returns both error
    /// codes.
    async fn commit(
        &self,
        generation: i32,
        member: &Str,
        topic_id: TopicId,
        name: &'static str,
    ) -> Vec<i16> {
        let version = self.version(ApiKey::OffsetCommit);
        let partition = |partition_index| OffsetCommitRequestPartition {
            partition_index,
            committed_offset: 5,
            committed_metadata: Some(Str::from("note")),
            ..Default::default()
        };

        let topic = OffsetCommitRequestTopic {
            name: if version < 10 {
                Str::from(name)
            } else {
                Str::new()
            },
            topic_id: if version < 10 { Uuid::ZERO } else { topic_id },
            partitions: vec![partition(0), partition(7)],
            ..Default::default()
        };

        let request = OffsetCommitRequest {
            group_id: self.group.clone(),
            generation_id_or_member_epoch: generation,
            member_id: member.clone(),
            topics: vec![topic],
            ..Default::default()
        };

        let reply = self.client.answer_at(version, &request).await;
        assert_eq!(
            reply.topics.len(),
            1,
            "OffsetCommit version {version}: {reply:?}"
        );

        let mut partitions = reply.topics[0].partitions.clone();
        partitions.sort_by_key(|partition| partition.partition_index);
        partitions
            .iter()
            .map(|partition| partition.error_code)
            .collect()
    }

    async fn fetch(&self) {
        let version = self.version(ApiKey::OffsetFetch);
        let committed = vec![(0, 5, "note".to_owned())];
        let unknown = (7, -1, String::new());
        let some = self.fetched(version, Some(vec![0, 7, 0])).await;
        assert_eq!(
            some,
            [committed.clone(), vec![unknown]].concat(),
            "OffsetFetch version {version}"
        );

        if version >= 2 {
            assert_eq!(
                self.fetched(version, None).await,
                committed,
                "OffsetFetch version {version}"
            );
        }
    }

    /// The committed offsets of `partitions`, or of all.
    async fn fetched(&self, version: i16, partitions: Option<Vec<i32>>) -> Vec<(i32, i64, String)> {
        let by_id = version >= 10;
        let is_batched = version >= 8;
        let request = if is_batched {
            let topic = |partition_indexes| OffsetFetchRequestTopics {
                name: if by_id { Str::new() } else { Str::from(TOPIC) },
                topic_id: if by_id { self.topic_id } else { Uuid::ZERO },
                partition_indexes,
                ..Default::default()
            };
            let topics = partitions.map(|partitions| vec![topic(partitions)]);
            let group = OffsetFetchRequestGroup {
                group_id: self.group.clone(),
                topics,
                member_epoch: -1,
                ..Default::default()
            };
            OffsetFetchRequest {
                groups: vec![group],
                ..Default::default()
            }
        } else {
            let topic = |partition_indexes| OffsetFetchRequestTopic {
                name: Str::from(TOPIC),
                partition_indexes,
                ..Default::default()
            };
            let topics = partitions.map(|partitions| vec![topic(partitions)]);
            OffsetFetchRequest {
                group_id: self.group.clone(),
                topics,
                ..Default::default()
            }
        };

        let reply: OffsetFetchResponse = self.client.answer_at(version, &request).await;
        assert_eq!(reply.error_code, 0);
        let text = |metadata: &Option<Str>| metadata.as_deref().unwrap_or_default().to_owned();

        if !is_batched {
            let partitions = reply.topics.iter().flat_map(|topic| &topic.partitions);
            return partitions
                .map(|partition| {
                    (
                        partition.partition_index,
                        partition.committed_offset,
                        text(&partition.metadata),
                    )
                })
                .collect();
        }

        let group = &reply.groups[0];
        assert_eq!((group.error_code, &group.group_id), (0, &self.group));
        assert!(
            group
                .topics
                .iter()
                .all(|topic| topic.topic_id == if by_id { self.topic_id } else { Uuid::ZERO })
        );

        let partitions = group.topics.iter().flat_map(|topic| &topic.partitions);
        partitions
            .map(|partition| {
                (
                    partition.partition_index,
                    partition.committed_offset,
                    text(&partition.metadata),
                )
            })
            .collect()
    }

    async fn list_and_describe(&self, state: &str, members: usize) {
        let version = self.version(ApiKey::ListGroups);
        let listed = self
            .client
            .answer_at(version, &ListGroupsRequest::default())
            .await;
        let own = listed
            .groups
            .iter()
            .find(|group| group.group_id == self.group)
            .expect("the group exists");
        let expected = (
            if version >= 4 { state } else { "" },
            if version >= 5 { "classic" } else { "" },
        );
        assert_eq!(
            (&*own.group_state, &*own.group_type.to_lowercase()),
            expected,
            "ListGroups version {version}"
        );

        let version = self.version(ApiKey::DescribeGroups);
        let groups = vec![self.group.clone(), self.group.clone(), Str::from("missing")];
        let request = DescribeGroupsRequest {
            groups,
            include_authorized_operations: version >= 3,
            ..Default::default()
        };
        let reply = self.client.answer_at(version, &request).await;
        let [own, missing] = &reply.groups[..] else {
            panic!("each group is described once: {reply:?}")
        };

        assert_eq!(
            (own.error_code, &*own.group_state, own.members.len()),
            (0, state, members)
        );
        assert!(
            own.members.iter().all(
                |member| &*member.client_host == "/127.0.0.1" && &*member.client_id == "member"
            )
        );

        assert_eq!(
            own.authorized_operations,
            if version >= 3 {
                0b1101_0100_1000
            } else {
                i32::MIN
            }
        );

        let not_found = if version >= 6 {
            ErrorCode::GroupIdNotFound.code()
        } else {
            0
        };
        assert_eq!(
            (missing.error_code, &*missing.group_state),
            (not_found, "Dead")
        );
    }

    async fn delete_offset(&self, expected: i16) {
        let partition = |partition_index| OffsetDeleteRequestPartition { partition_index };
        let topic = OffsetDeleteRequestTopic {
            name: Str::from(TOPIC),
            partitions: vec![partition(0), partition(7)],
        };
        let request = OffsetDeleteRequest {
            group_id: self.group.clone(),
            topics: vec![topic],
        };
        let reply = self.client.answer_at(0, &request).await;
        assert_eq!((reply.error_code, reply.topics.len()), (0, 1));

        let codes: Vec<i16> = reply.topics[0]
            .partitions
            .iter()
            .map(|partition| partition.error_code)
            .collect();
        assert_eq!(codes, [expected, ErrorCode::UnknownTopicOrPartition.code()]);
    }

    async fn leave(&self, member: &Str) {
        let version = self.version(ApiKey::LeaveGroup);
        let member = MemberIdentity {
            member_id: member.clone(),
            ..Default::default()
        };

        let request = LeaveGroupRequest {
            group_id: self.group.clone(),
            member_id: if version < 3 {
                member.member_id.clone()
            } else {
                Str::new()
            },
            members: if version < 3 {
                Vec::new()
            } else {
                vec![member]
            },
            ..Default::default()
        };

        let reply = self.client.answer_at(version, &request).await;
        assert_eq!(reply.error_code, 0, "LeaveGroup version {version}");
        assert!(
            reply.members.len() == usize::from(version >= 3)
                && reply.members.iter().all(|member| member.error_code == 0)
        );
    }

    async fn delete(&self) -> i16 {
        let request = DeleteGroupsRequest {
            groups_names: vec![self.group.clone()],
            ..Default::default()
        };
        let reply = self
            .client
            .answer_at(self.version(ApiKey::DeleteGroups), &request)
            .await;
        reply.results[0].error_code
    }
}

#[test]
fn a_broker_that_coordinates_no_group_names_the_mistakes_of_requests() {
    with_settings("versions-no-coordinator", &[], async |runtime, port| {
        let client = connect(&runtime, port, "member").await;
        for (group, session_timeout_ms, expected) in [
            ("", 10_000, ErrorCode::InvalidGroupId),
            ("g", 1, ErrorCode::InvalidSessionTimeout),
            ("g", 10_000, ErrorCode::NotCoordinator),
        ] {
            let join = JoinGroupRequest {
                group_id: group.into(),
                session_timeout_ms,
                ..Default::default()
            };
            let refused = client.answer(&join).await;
            assert_eq!(refused.error_code, expected.code());
        }

        let synced = client.call_at(0, &SyncGroupRequest::default()).await;
        let heard = client.call(&HeartbeatRequest::default()).await;
        let left = client.call(&LeaveGroupRequest::default()).await;
        let deleted = client.call(&OffsetDeleteRequest::default()).await;
        let describe = ConsumerGroupDescribeRequest {
            group_ids: vec![Str::new()],
            ..Default::default()
        };
        let codes = [
            synced.expect(ANSWERED).error_code,
            heard.expect(ANSWERED).error_code,
            left.expect(ANSWERED).error_code,
            deleted.expect(ANSWERED).error_code,
            client.answer(&describe).await.groups[0].error_code,
        ];
        assert_eq!(codes, [ErrorCode::InvalidGroupId.code(); 5]);
    });
}
