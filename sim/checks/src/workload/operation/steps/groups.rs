//! The steps of a member of a classic, consumer or share group, and those about offsets. A member
//! changes its protocol now and then, so groups are converted in both directions.

use bytes::Bytes;
use milena_types::ErrorCode;
use milena_wire::messages::consumer_group_heartbeat_request::TopicPartitions;
use milena_wire::messages::consumer_protocol_assignment::ConsumerProtocolAssignment;
use milena_wire::messages::consumer_protocol_subscription::ConsumerProtocolSubscription;
use milena_wire::messages::delete_groups_request::DeleteGroupsRequest;
use milena_wire::messages::leave_group_request::{LeaveGroupRequest, MemberIdentity};
use milena_wire::messages::offset_delete_request::{
    OffsetDeleteRequest, OffsetDeleteRequestPartition, OffsetDeleteRequestTopic,
};
use milena_wire::messages::offset_fetch_request::{
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopics,
};
use milena_wire::messages::share_fetch_request::{
    AcknowledgementBatch, FetchPartition, FetchTopic, ShareFetchRequest,
};
use milena_wire::messages::share_group_heartbeat_request::ShareGroupHeartbeatRequest;
use milena_wire::messages::sync_group_request::SyncGroupRequestAssignment;
use milena_wire::{Message, Str, encode};

use super::{Actor, IDS, Partition, Target};
use crate::workload::requests::{Identity, committed};

/// The share group. It keeps its id until it is deleted, so workers seldom take one of [`IDS`].
const QUEUE: &str = "steps-queue";

/// What a client knows about itself as a member.
#[derive(Default)]
pub(super) struct Member {
    /// Empty until its first step.
    group: Str,
    is_classic: bool,
    /// Whether it is classic in all its lives, or in none.
    keeps_protocol: Option<bool>,
    id: Str,
    instance: Option<Str>,
    topics: Vec<Str>,
    /// 0 until it has joined.
    epoch: i32,
    must_join: bool,
    /// The members that it must give an assignment, if it has not sent SyncGroup yet.
    unsynced: Option<Vec<Str>>,
    owned: Vec<TopicPartitions>,
    /// Its epoch in the share group.
    worker_epoch: i32,
}

impl Actor {
    pub(super) async fn step_of_member(&mut self) -> Option<()> {
        if self.member.group.is_empty() || self.one_in(30) {
            self.restart_member();
        }

        let is_orderly = !self.one_in(5);
        match self.random.below(20) {
            0..3 => self.commit().await,
            3..5 => self.fetch_offset().await,
            5 => self.delete_offsets().await,
            6 if self.one_in(2) => self.leave().await,
            _ if !self.member.is_classic => self.consumer_heartbeat(None).await,
            _ if is_orderly && self.member.must_join => self.join().await,
            _ if is_orderly && self.member.unsynced.is_some() => self.sync().await,
            7 => self.join().await,
            8 => self.sync().await,
            _ => self.classic_heartbeat().await,
        }
    }

    fn restart_member(&mut self) {
        let is_classic = self.member.keeps_protocol.unwrap_or_else(|| self.one_in(2));
        let place = self.pick(&[0, 0, 1]) % self.group_ids.len();
        let serial = self.context.cluster.world.serial();
        self.member = Member {
            group: self.group_ids[place].clone(),
            keeps_protocol: self.member.keeps_protocol,
            is_classic,
            id: if is_classic {
                Str::new()
            } else {
                format!("m{serial}").into()
            },
            instance: self
                .pick(&[None, None, Some("i"), Some("j")])
                .map(Str::from),
            topics: self.some_topics(),
            must_join: true,
            worker_epoch: self.member.worker_epoch,
            ..Member::default()
        };
    }

    /// From now on it is a member of the group `id` alone, with one protocol.
    pub(super) fn stay_in(&mut self, id: String, is_classic: bool) {
        self.group_ids = vec![id.into()];
        self.member.keeps_protocol = Some(is_classic);
        self.restart_member();
    }

    /// The group of this member, or another one.
    pub(super) fn group_id(&mut self) -> Str {
        if self.member.group.is_empty() || self.one_in(6) {
            return self.pick(&self.group_ids.clone());
        }
        self.member.group.clone()
    }

    /// Who commits to `group`: this member, or a client that is no member.
    pub(super) fn committer(&mut self, group: Str) -> Identity {
        if self.member.epoch == 0 || self.one_in(4) {
            return Identity::outside(group);
        }
        Identity {
            group,
            ..self.some_identity()
        }
    }

    /// An offset that no other commit has.
    pub(super) fn new_offset(&self) -> i64 {
        self.context.cluster.world.serial() as i64
    }

    fn some_topics(&mut self) -> Vec<Str> {
        let all = self.topic_names;
        let topics = self.pick(&[all, &all[..1], &all[all.len() - 1..]]);
        topics.iter().map(|name| Str::from(*name)).collect()
    }

    fn identity(&self) -> Identity {
        Identity {
            group: self.member.group.clone(),
            id: self.member.id.clone(),
            instance: self.member.instance.clone(),
            epoch: self.member.epoch,
        }
    }

    /// Its identity, now and then with a wrong epoch.
    fn some_identity(&mut self) -> Identity {
        let mut identity = self.identity();
        identity.epoch += i32::from(self.slip());
        identity
    }

    fn own_coordinator(&self) -> Target {
        Target::Group(self.member.group.clone())
    }

    /// Does what a member does about an error, unless this one is a zombie that goes on.
    fn take_group_error(&mut self, code: i16) {
        let error =
            ErrorCode::from_wire(code).filter(|code| code.is_error() && !code.is_retriable());
        match error {
            None => {}
            Some(_) if self.one_in(3) => {}
            Some(ErrorCode::RebalanceInProgress | ErrorCode::IllegalGeneration) => {
                self.member.must_join = true;
            }
            Some(ErrorCode::FencedMemberEpoch) => self.member.epoch = 0,
            Some(_) => self.restart_member(),
        }
    }

    pub(super) async fn join(&mut self) -> Option<()> {
        if self.one_in(8) {
            self.member.topics = self.some_topics();
        }
        let subscription = ConsumerProtocolSubscription {
            topics: self.member.topics.clone(),
            ..Default::default()
        };
        let assignors: &[&str] =
            self.pick(&[&["a", "b"][..], &["a", "b"], &["a"], &["b", "a"], &["b"]]);

        let mut request = self
            .identity()
            .join("consumer", assignors, &embedded(&subscription));
        request.session_timeout_ms = self.timeout_ms().max(100);
        request.rebalance_timeout_ms = self.timeout_ms();
        let version = self.pick(&[5, 9]);
        let response = self.send(self.own_coordinator(), version, request).await?;

        if response.error_code == ErrorCode::MemberIdRequired.code() {
            self.member.id = response.member_id;
        } else if response.error_code == 0 {
            let members = response.members.into_iter().map(|one| one.member_id);
            self.member.unsynced = Some(members.collect());
            self.member.id = response.member_id;
            self.member.epoch = response.generation_id;
            self.member.must_join = false;
        } else {
            self.take_group_error(response.error_code);
        }
        Some(())
    }

    pub(super) async fn sync(&mut self) -> Option<()> {
        let part = |member_id| SyncGroupRequestAssignment {
            member_id,
            assignment: embedded(&ConsumerProtocolAssignment::default()),
            ..Default::default()
        };
        let members = self.member.unsynced.take().unwrap_or_default();
        let mut request = self.some_identity().sync();
        request.assignments = members.into_iter().map(part).collect();
        let response = self.send(self.own_coordinator(), 4, request).await?;
        self.take_group_error(response.error_code);
        Some(())
    }

    pub(super) async fn classic_heartbeat(&mut self) -> Option<()> {
        let request = self.some_identity().classic_heartbeat();
        let response = self.send(self.own_coordinator(), 4, request).await?;
        self.take_group_error(response.error_code);
        Some(())
    }

    /// Joins or stays, unless it has an `epoch` with which to leave.
    pub(super) async fn consumer_heartbeat(&mut self, epoch: Option<i32>) -> Option<()> {
        let mut identity = self.identity();
        identity.epoch = epoch.unwrap_or_else(|| self.some_identity().epoch.max(0));
        if identity.epoch == 0 {
            self.member.owned.clear();
        }
        if self.one_in(15) {
            self.member.topics = self.some_topics();
        }

        let mut request =
            identity.consumer_heartbeat(self.member.topics.clone(), self.timeout_ms());
        request.topic_partitions = Some(self.member.owned.clone());
        let response = self.send(self.own_coordinator(), 1, request).await?;
        if response.error_code != 0 {
            self.take_group_error(response.error_code);
            return Some(());
        }

        // A slow member keeps its partitions for now.
        self.member.epoch = response.member_epoch.max(0);
        if let Some(assignment) = response.assignment.filter(|_| !self.one_in(3)) {
            let topics = assignment.topic_partitions.into_iter();
            let owned = topics.map(|topic| TopicPartitions {
                topic_id: topic.topic_id,
                partitions: topic.partitions,
                ..Default::default()
            });
            self.member.owned = owned.collect();
        }
        Some(())
    }

    /// Leaves, or removes a static member as an administrator does.
    pub(super) async fn leave(&mut self) -> Option<()> {
        let is_administrator = self.one_in(3);
        if !self.member.is_classic && !is_administrator {
            let may_come_back = self.member.instance.is_some() && self.one_in(2);
            return self
                .consumer_heartbeat(Some(if may_come_back { -2 } else { -1 }))
                .await;
        }

        let mut identity = MemberIdentity {
            member_id: self.member.id.clone(),
            group_instance_id: self.member.instance.clone(),
            ..Default::default()
        };
        if is_administrator {
            identity.member_id = Str::new();
            identity.group_instance_id = Some(self.pick(&["i", "j"]).into());
        }
        let request = LeaveGroupRequest {
            group_id: self.member.group.clone(),
            members: vec![identity],
            ..Default::default()
        };
        self.send(self.own_coordinator(), 4, request)
            .await
            .map(drop)
    }

    pub(super) async fn commit(&mut self) -> Option<()> {
        self.commit_with_result().await.map(drop)
    }

    /// Returns the error code.
    pub(super) async fn commit_with_result(&mut self) -> Option<i16> {
        let partition = self.partition().await?;
        let group_id = self.group_id();
        let member = self.committer(group_id.clone());
        let text = self.pick(&["", "text"]).into();
        let request = member.commit(partition, self.new_offset(), text);
        committed(self.send(Target::Group(group_id), 9, request).await?)
    }

    pub(super) async fn fetch_offset(&mut self) -> Option<()> {
        let Partition { topic, index, .. } = self.partition().await?;
        let group_id = self.group_id();
        let wanted = OffsetFetchRequestTopics {
            name: topic,
            partition_indexes: vec![index],
            ..Default::default()
        };
        let request = OffsetFetchRequest {
            groups: vec![OffsetFetchRequestGroup {
                group_id: group_id.clone(),
                topics: self.one_in(2).then(|| vec![wanted]),
                ..Default::default()
            }],
            require_stable: self.one_in(2),
            ..Default::default()
        };
        self.send(Target::Group(group_id), 9, request)
            .await
            .map(drop)
    }

    /// Deletes one offset, or a whole group.
    async fn delete_offsets(&mut self) -> Option<()> {
        let group_id = Str::from(self.pick(&[IDS[0], IDS[1], IDS[1], QUEUE]));
        let coordinator = Target::Group(group_id.clone());
        if self.one_in(2) {
            let request = DeleteGroupsRequest {
                groups_names: vec![group_id],
                ..Default::default()
            };
            return self.send(coordinator, 2, request).await.map(drop);
        }

        let partition = self.partition().await?;
        let topics = vec![OffsetDeleteRequestTopic {
            name: partition.topic,
            partitions: vec![OffsetDeleteRequestPartition {
                partition_index: partition.index,
            }],
        }];
        let request = OffsetDeleteRequest { group_id, topics };
        self.send(coordinator, 0, request).await.map(drop)
    }

    pub(super) async fn step_of_worker(&mut self) -> Option<()> {
        let member_id = Str::from(self.pick(&["v", "w"]));
        if self.member.worker_epoch > 0 && !self.one_in(3) {
            return self.take_jobs(member_id).await;
        }

        let group_id = Str::from(if self.one_in(25) { IDS[1] } else { QUEUE });
        let request = ShareGroupHeartbeatRequest {
            group_id: group_id.clone(),
            member_id,
            member_epoch: if self.one_in(10) {
                -1
            } else {
                self.member.worker_epoch
            },
            subscribed_topic_names: Some(self.some_topics()),
            ..Default::default()
        };
        let response = self.send(Target::Group(group_id), 1, request).await?;
        self.member.worker_epoch = response.member_epoch.max(0);
        Some(())
    }

    /// Opens a share session, and mostly answers for the first records that it gets.
    async fn take_jobs(&mut self, member_id: Str) -> Option<()> {
        let partition = self.partition().await?;
        let request = |share_session_epoch, acknowledgement_batches| ShareFetchRequest {
            group_id: Some(QUEUE.into()),
            member_id: Some(member_id.clone()),
            share_session_epoch,
            max_bytes: 10_000,
            max_records: 3,
            batch_size: 3,
            topics: vec![FetchTopic {
                topic_id: partition.topic_id,
                partitions: vec![FetchPartition {
                    partition_index: partition.index,
                    acknowledgement_batches,
                    ..Default::default()
                }],
                ..Default::default()
            }],
            ..Default::default()
        };

        let leader = Target::Leader(partition.clone());
        let response = self.send(leader.clone(), 1, request(0, Vec::new())).await?;
        let acquired = response
            .responses
            .first()?
            .partitions
            .first()?
            .acquired_records
            .first();
        let Some(acquired) = acquired.filter(|_| !self.one_in(4)) else {
            return Some(());
        };

        // Kafka's numbers of accepting, releasing and rejecting.
        let verdict = AcknowledgementBatch {
            first_offset: acquired.first_offset,
            last_offset: acquired.last_offset + i64::from(self.slip().max(0)),
            acknowledge_types: vec![self.pick(&[1, 1, 2, 3])],
            ..Default::default()
        };
        self.send(leader, 1, request(1, vec![verdict]))
            .await
            .map(drop)
    }
}

/// `message` as consumers embed it in their requests, in version 0.
fn embedded(message: &impl Message) -> Bytes {
    let encoded = encode(message, 0).expect("topic names are short");
    Bytes::from([&0i16.to_be_bytes()[..], &encoded].concat())
}
