//! A member of a consumer group (KIP-848) without a client library, so that it can do what networks
//! and slow applications do: it loses responses, sends heartbeats twice, revokes late, falls
//! silent, and commits with old epochs. It reads no records. `draw/consumer_groups.rs` draws it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_rpc::RpcClient;
use milena_runtime::Runtime;
use milena_types::{ErrorCode, TopicId};
use milena_wire::Str;
use milena_wire::messages::consumer_group_describe_request::ConsumerGroupDescribeRequest;
use milena_wire::messages::consumer_group_describe_response::Assignment;
use milena_wire::messages::consumer_group_heartbeat_request::{
    ConsumerGroupHeartbeatRequest, TopicPartitions,
};
use milena_wire::messages::offset_commit_request::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use milena_world::{Salt, Stream};

use super::commit_offsets::coordinator;
use crate::observation::{DescribedMember, Observation, OfGroup, OfHeartbeats};
use crate::plan::Plan;
use crate::plan::act::HEARTBEATS;
use crate::plan::typed::arguments;
use crate::workload::operation::{Operation, performed_by};
use crate::workload::{RunContext, client};

/// The group of all these members. It subscribes to the first topic.
pub(super) const GROUP: &str = "h0";
/// The time limit of a request.
const REQUEST: Duration = Duration::from_secs(2);

const ASSIGNORS: &[&str] = &["uniform", "range"];

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: HEARTBEATS,
    what: "is a member of a KIP-848 group that loses responses, repeats heartbeats, revokes late \
           and commits with old epochs",
    guarantees: &["G1", "G2", "G3", "G4", "G5"],
    ..performed_by!(run)
};

arguments! {
    pub(crate) struct HeartbeatsArgs {
        member: u64,
        pause_us: u64,
        assignor: &'static str as ASSIGNORS,
    }
}

async fn run(context: RunContext, runtime: Runtime, args: HeartbeatsArgs) {
    let name = format!("{HEARTBEATS} {}", args.member);
    let client = client(&context, &runtime, HEARTBEATS, REQUEST);

    let mut member = Member {
        random: Stream::new(context.cluster.plan().seed, Salt::Workload, &name),
        context,
        assignor: args.assignor.into(),
        by_pattern: args.member % 2 == 1,
        life: Life::default(),
    };
    member.begin_again();

    let mut connection = None;
    while !member.context.progress.is_over() {
        connection = match connection {
            Some(known) => member.step(&known).await.map(|()| known),
            None => coordinator(&client, GROUP)
                .await
                .map(|(_, connection)| connection),
        };

        let pause_us = 1_000 + member.random.between(0, args.pause_us);
        runtime.sleep(Duration::from_micros(pause_us)).await;
    }
}

struct Member {
    context: RunContext,
    random: Stream,
    assignor: Str,
    by_pattern: bool,
    life: Life,
}

/// One membership. Each has a new id, so that a successful heartbeat shows that the member was
/// never removed.
#[derive(Default)]
struct Life {
    id: String,
    epoch: i32,
    topic_id: TopicId,
    assigned: BTreeSet<i32>,
    /// With those that it has not revoked yet.
    owned: BTreeSet<i32>,
    /// The partitions that it has revoked, each with its epoch at that time.
    revoked: BTreeMap<i32, i32>,
    /// The heartbeats that a coordinator has answered since the last answer that the member took.
    unheard: u32,
    /// The heartbeats in `epoch` that may still arrive.
    under_way: u32,
}

/// What a successful heartbeat returns.
struct Answer {
    epoch: i32,
    topic_id: TopicId,
    assigned: BTreeSet<i32>,
}

impl Member {
    fn report(&self, what: OfHeartbeats) {
        self.context.observe(&Observation::Group {
            group: GROUP.to_owned(),
            what: OfGroup::Heartbeats(what),
        });
    }

    fn did(&self, what: &'static str) {
        self.context.observe(&Observation::Did { what });
    }

    fn begin_again(&mut self) {
        self.life = Life {
            id: format!("{:012x}", self.random.below(1 << 48)),
            ..Life::default()
        };
    }

    /// `None`: it must look for the coordinator again.
    async fn step(&mut self, connection: &RpcClient) -> Option<()> {
        match self.random.below(100) {
            0 => self.begin_again(),
            1..=6 => {
                let leave = ConsumerGroupHeartbeatRequest {
                    member_epoch: -1,
                    ..self.request()
                };
                self.begin_again();
                connection.call(&leave).await.ok()?;
            }
            7..=20 => self.describe(connection).await?,
            21..=35 => {
                // the next heartbeat repeats this one
                self.heartbeat(connection).await?;
                self.did("heartbeats: lost a response");
            }
            36..=70 => self.revoke(),
            _ => {}
        }

        let asked = self.context.judge.tick();
        let Answer {
            epoch,
            topic_id,
            assigned,
        } = self.heartbeat(connection).await?;
        let life = &mut self.life;
        life.owned.extend(&assigned);
        life.unheard = 0;
        if epoch != life.epoch {
            life.under_way = 0;
        }
        life.epoch = epoch;
        life.topic_id = topic_id;
        life.assigned = assigned;

        let member = life.id.clone();
        let owned = life.owned.clone();
        self.report(OfHeartbeats::Answered {
            member,
            asked,
            epoch,
            owned,
        });
        self.did(HEARTBEATS);
        self.commit_late(connection).await
    }

    fn revoke(&mut self) {
        let life = &mut self.life;
        if life.owned != life.assigned {
            for partition in life.owned.difference(&life.assigned) {
                life.revoked.insert(*partition, life.epoch);
            }
            life.owned.clone_from(&life.assigned);

            let member = life.id.clone();
            let owned = life.owned.clone();
            self.report(OfHeartbeats::Revoked { member, owned });
        }
    }

    fn request(&self) -> ConsumerGroupHeartbeatRequest {
        let life = &self.life;
        let topic = Str::from(Plan::topic_name(0));
        let partitions = life.owned.iter().copied().collect();
        let owned = TopicPartitions {
            topic_id: life.topic_id,
            partitions,
            ..Default::default()
        };

        ConsumerGroupHeartbeatRequest {
            group_id: Str::from(GROUP),
            member_id: Str::copy_from(&life.id),
            member_epoch: life.epoch,
            rebalance_timeout_ms: 3_000,
            subscribed_topic_regex: self.by_pattern.then(|| topic.clone()),
            subscribed_topic_names: (!self.by_pattern).then(|| vec![topic]),
            server_assignor: Some(self.assignor.clone()),
            topic_partitions: Some(if life.owned.is_empty() {
                Vec::new()
            } else {
                vec![owned]
            }),
            ..Default::default()
        }
    }

    /// Sends a heartbeat. A member that learns that it was removed begins again.
    async fn heartbeat(&mut self, connection: &RpcClient) -> Option<Answer> {
        let member = self.life.id.clone();
        let Ok(response) = connection.call(&self.request()).await else {
            self.life.under_way += 1;
            match self.life.epoch {
                0 => self.begin_again(),
                _ => self.report(OfHeartbeats::Unanswered { member }),
            }
            return None;
        };

        // A coordinator forgives one missed step, and not two.
        let may_have_missed_two_steps = self.life.unheard + self.life.under_way >= 2;
        self.life.unheard += 1;

        match ErrorCode::from_wire(response.error_code)? {
            ErrorCode::None => {
                let mut assignment = response
                    .assignment
                    .expect("a full heartbeat gets the assignment");
                let (topic_id, partitions) = match assignment.topic_partitions.pop() {
                    Some(topic) => (topic.topic_id, topic.partitions),
                    None => (self.life.topic_id, Vec::new()),
                };
                return Some(Answer {
                    epoch: response.member_epoch,
                    topic_id,
                    assigned: partitions.into_iter().collect(),
                });
            }
            ErrorCode::FencedMemberEpoch if may_have_missed_two_steps => {}
            ErrorCode::FencedMemberEpoch => self.report(OfHeartbeats::Fenced { member }),
            ErrorCode::UnknownMemberId | ErrorCode::GroupIdNotFound => {}
            _ => return None,
        }

        self.begin_again();
        None
    }

    /// Sends a commit as if it had been under way since before a revocation.
    async fn commit_late(&mut self, connection: &RpcClient) -> Option<()> {
        let life = &mut self.life;
        let Some((partition, epoch)) = life.revoked.pop_first() else {
            return Some(());
        };
        if epoch >= life.epoch {
            return Some(());
        }

        let partitions = vec![OffsetCommitRequestPartition {
            partition_index: partition,
            ..Default::default()
        }];

        let request = OffsetCommitRequest {
            group_id: Str::from(GROUP),
            member_id: Str::copy_from(&life.id),
            generation_id_or_member_epoch: epoch,
            topics: vec![OffsetCommitRequestTopic {
                topic_id: life.topic_id,
                partitions,
                ..Default::default()
            }],
            ..Default::default()
        };

        let response = connection.call(&request).await.ok()?;
        let is_accepted = response.topics.first()?.partitions.first()?.error_code == 0;

        self.report(OfHeartbeats::LateCommit {
            member: self.life.id.clone(),
            partition,
            is_accepted,
        });
        self.did("heartbeats: committed late");
        Some(())
    }

    async fn describe(&self, connection: &RpcClient) -> Option<()> {
        let request = ConsumerGroupDescribeRequest {
            group_ids: vec![Str::from(GROUP)],
            ..Default::default()
        };

        let mut response = connection.call(&request).await.ok()?;
        let group = response.groups.pop()?;
        if group.error_code != 0 {
            return None;
        }

        let partitions = |assignment: Assignment| {
            let topics = assignment.topic_partitions.into_iter();
            topics.flat_map(|topic| topic.partitions).collect()
        };
        let members = group.members.into_iter().map(|member| DescribedMember {
            epoch: member.member_epoch,
            owned: partitions(member.assignment),
            target: partitions(member.target_assignment),
        });
        self.report(OfHeartbeats::Described {
            is_at_rest: ["Stable", "Empty"].contains(&group.group_state.as_str()),
            epoch: group.group_epoch,
            assignment_epoch: group.assignment_epoch,
            members: members.collect(),
        });
        Some(())
    }
}
