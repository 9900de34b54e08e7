//! A member of a classic group without a client library, which stalls before one of its steps as a
//! hung application does: silently, or while its heartbeat thread goes on. It then takes the step
//! late, and leaves. It reads no records, and as the leader it assigns no partitions.
//! `draw/groups.rs` draws it.
//!
//! A stall explains the waits of the other members only for as long as the protocol allows it: a
//! session and a rebalance timeout. The oracle `delay` fails if they wait much longer, and
//! `zombies` if the member's late requests succeed.
//!
//! With `quiet=1` its group has only such members (`draw/quiet_group.rs`). It then commits for its
//! topic as a consumer does, and its stalls explain no waits, since those are in other groups.

use std::time::Duration;

use bytes::Bytes;
use milena_client::Client;
use milena_rpc::RpcClient;
use milena_runtime::Runtime;
use milena_types::ErrorCode;
use milena_wire::messages::consumer_protocol_assignment::ConsumerProtocolAssignment;
use milena_wire::messages::consumer_protocol_subscription::ConsumerProtocolSubscription;
use milena_wire::messages::heartbeat_request::HeartbeatRequest;
use milena_wire::messages::join_group_request::{JoinGroupRequest, JoinGroupRequestProtocol};
use milena_wire::messages::leave_group_request::{LeaveGroupRequest, MemberIdentity};
use milena_wire::messages::offset_commit_request::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use milena_wire::messages::sync_group_request::{SyncGroupRequest, SyncGroupRequestAssignment};
use milena_wire::{Message, Request, Str, encode};
use milena_world::start;

use super::commit_offsets::{LAST_WITH_NAMES, coordinator};
use crate::observation::Observation;
use crate::oracle::progress::disruptions::Scope;
use crate::plan::Plan;
use crate::plan::act::CLASSIC_MEMBER;
use crate::plan::topics::GROUPS_TOPIC;
use crate::plan::typed::{arguments, words};
use crate::workload::member::{HEARTBEATS, SESSIONS_BUSY, subscribed_topics};
use crate::workload::operation::{Operation, performed_by};
use crate::workload::{RunContext, client};

/// How much longer than the rebalance timeout it waits for an answer.
const GRACE: Duration = Duration::from_secs(2);
/// The most generations that it joins.
const GENERATIONS_MAX: u32 = 4;
/// How many heartbeats it sends in a generation before it commits and leaves.
const HEARTBEATS_MAX: u32 = 2 * HEARTBEATS;

const ASSIGNORS: &[&str] = &["range", "roundrobin", "cooperative-sticky"];

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: CLASSIC_MEMBER,
    what: "is a member of a classic group that stalls before one of its steps, with or without \
           heartbeats",
    guarantees: &["G10", "G12", "D8"],
    ..performed_by!(boot)
};

arguments! {
    pub(crate) struct ClassicMemberArgs {
        group: u16,
        member: u16,
        topic: u16,
        topics: u16,
        session_ms: u64,
        instance: u16,
        beats: bool,
        quiet: bool,
        us: u64,
        assignor: &'static str as ASSIGNORS,
        stall: Stall,
    }
}

words! {
    /// The step before which the member stalls.
    Stall {
        Join = "join",
        Sync = "sync",
        Rejoin = "rejoin",
        Commit = "commit",
        Leave = "leave",
        Never = "never",
    }
}

/// Starts the member on a machine of its own, so that no fault of a client makes it stall longer.
async fn boot(context: RunContext, _: Runtime, args: ClassicMemberArgs) {
    let name = format!("g{}-c{}", args.group, args.member);
    let machine = context.cluster.world.node(&name);
    if machine.is_up() || context.cluster.is_healed() {
        return;
    }

    machine.boot(start(move |runtime| {
        let member = Member::new(context.clone(), runtime, &name, args);
        member.run()
    }));
}

struct Member {
    context: RunContext,
    runtime: Runtime,
    client: Client,
    connection: Option<RpcClient>,
    /// Its JoinGroup request, with its current id.
    join: JoinGroupRequest,
    /// The generation that it has joined.
    generation: Option<i32>,
    session: Duration,
    stall: Stall,
    stall_time: Duration,
    /// Whether it sends heartbeats while it stalls.
    beats: bool,
    /// The topic for which it commits, if its group is quiet.
    quiet_topic: Option<Str>,
}

/// Why the member does not go on with its next step.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Interrupted {
    /// It must join again.
    Rebalance,
    /// It is not in the group's generation any more.
    Removed,
}

impl Member {
    fn new(context: RunContext, runtime: Runtime, name: &str, args: ClassicMemberArgs) -> Member {
        let session = Duration::from_millis(args.session_ms.max(1));
        let rebalance_timeout = session * SESSIONS_BUSY;

        let topics = subscribed_topics(context.cluster.plan(), args.topic, args.topics);
        let subscription = ConsumerProtocolSubscription {
            topics: topics.map(|topic| Plan::topic_name(topic).into()).collect(),
            ..Default::default()
        };
        let quiet_topic = subscription.topics.first().filter(|_| args.quiet).cloned();
        let protocol = JoinGroupRequestProtocol {
            name: args.assignor.into(),
            metadata: embedded(&subscription),
            ..Default::default()
        };
        let instance = args.instance;
        let join = JoinGroupRequest {
            group_id: Plan::group_id(args.group).into(),
            session_timeout_ms: session.as_millis() as i32,
            rebalance_timeout_ms: rebalance_timeout.as_millis() as i32,
            group_instance_id: (instance > 0).then(|| format!("c{instance}").into()),
            protocol_type: "consumer".into(),
            protocols: vec![protocol],
            ..Default::default()
        };

        Member {
            client: client(&context, &runtime, name, rebalance_timeout + GRACE),
            context,
            runtime,
            connection: None,
            join,
            generation: None,
            session,
            stall: args.stall,
            stall_time: Duration::from_micros(args.us),
            beats: args.beats,
            quiet_topic,
        }
    }

    async fn run(mut self) {
        for _ in 0..GENERATIONS_MAX {
            let must_join_again = self.take_part().await == Err(Interrupted::Rebalance);
            if !must_join_again || self.context.cluster.is_healed() {
                break;
            }
            if self.stall_before(Stall::Rejoin).await == Err(Interrupted::Removed) {
                // It has not noticed, and joins with the id that it had.
                let _ = self.join().await;
                break;
            }
        }

        // These requests may come from a member that was removed long ago. The commit is for a
        // topic that no member reads, so that their offsets stay true.
        let _ = self.stall_before(Stall::Commit).await;
        self.commit(GROUPS_TOPIC.into()).await;
        let _ = self.stall_before(Stall::Leave).await;
        self.leave().await;

        // If its request was lost, the group waits for the end of its session.
        self.let_others_wait(self.session);
        self.did(CLASSIC_MEMBER);
    }

    /// Joins a generation, gets its assignment, and stays for a while.
    async fn take_part(&mut self) -> Result<(), Interrupted> {
        let followers = self.join().await?;

        match self.stall_before(Stall::Sync).await {
            // Each generation has the same hung application.
            Err(Interrupted::Rebalance) => return Err(Interrupted::Rebalance),
            Err(Interrupted::Removed) if !followers.is_empty() => {
                self.did("classic-member: a leader was removed before its SyncGroup");
            }
            _ => {}
        }
        self.sync(followers).await?;
        if let Some(topic) = self.quiet_topic.clone() {
            self.commit(topic).await;
        }

        for _ in 0..HEARTBEATS_MAX {
            self.heartbeat().await?;
        }
        Ok(())
    }

    /// Does nothing but heartbeats, if `step` is the one before which it stalls. The repair of all
    /// faults does not end the stall, since the group must cope with it alone.
    async fn stall_before(&mut self, step: Stall) -> Result<(), Interrupted> {
        if self.stall != step {
            return Ok(());
        }

        self.did(match step {
            Stall::Join => "classic-member: stalled before it joined with its id",
            Stall::Sync => "classic-member: stalled before SyncGroup",
            Stall::Rejoin => "classic-member: stalled before it joined again",
            Stall::Commit => "classic-member: stalled before its commit",
            Stall::Leave => "classic-member: stalled before it left",
            Stall::Never => unreachable!("it is not a step"),
        });

        let world = self.context.cluster.world.clone();
        let until = world.now() + self.stall_time;
        self.allow_timeouts();
        if !self.beats || self.generation.is_none() {
            self.runtime.sleep(self.stall_time).await;
            return Ok(());
        }

        let mut is_rebalancing = false;
        while world.now() < until {
            match self.heartbeat().await {
                Ok(()) => is_rebalancing = false,
                Err(Interrupted::Rebalance) if step != Stall::Sync => {
                    // The rebalance timeout runs only from the start of a rebalance.
                    if !std::mem::replace(&mut is_rebalancing, true) {
                        self.allow_timeouts();
                    }
                }
                Err(interrupted) => return Err(interrupted),
            }
        }
        Ok(())
    }

    /// Lets the other members wait for as long as the coordinator may wait for this one.
    fn allow_timeouts(&self) {
        let rebalance_timeout = self.session * SESSIONS_BUSY;
        self.let_others_wait(self.session + rebalance_timeout);
    }

    fn let_others_wait(&self, span: Duration) {
        if self.quiet_topic.is_none() {
            self.context.disrupt(Scope::Groups, span);
        }
    }

    /// Returns the other members if it is their leader.
    async fn join(&mut self) -> Result<Vec<Str>, Interrupted> {
        self.generation = None;
        let request = self.join.clone();
        let mut response = self.call(&request).await.ok_or(Interrupted::Rebalance)?;

        if response.error_code == ErrorCode::MemberIdRequired.code() {
            self.join.member_id = response.member_id;
            self.stall_before(Stall::Join).await?;
            let request = self.join.clone();
            response = self.call(&request).await.ok_or(Interrupted::Rebalance)?;
        }
        self.check(response.error_code).await?;

        self.join.member_id = response.member_id;
        self.generation = Some(response.generation_id);
        let members = response.members.into_iter().map(|member| member.member_id);
        Ok(members.filter(|id| *id != self.join.member_id).collect())
    }

    async fn sync(&mut self, followers: Vec<Str>) -> Result<(), Interrupted> {
        let nothing = embedded(&ConsumerProtocolAssignment::default());
        let assignments = followers
            .into_iter()
            .map(|member_id| SyncGroupRequestAssignment {
                member_id,
                assignment: nothing.clone(),
                ..Default::default()
            });
        let request = SyncGroupRequest {
            group_id: self.join.group_id.clone(),
            generation_id: self.generation.unwrap_or(-1),
            member_id: self.join.member_id.clone(),
            group_instance_id: self.join.group_instance_id.clone(),
            protocol_type: Some(self.join.protocol_type.clone()),
            protocol_name: Some(self.join.protocols[0].name.clone()),
            assignments: assignments.collect(),
            ..Default::default()
        };

        let response = self.call(&request).await.ok_or(Interrupted::Rebalance)?;
        self.check(response.error_code).await
    }

    /// Waits for the heartbeat interval, and sends a heartbeat. One that is lost changes nothing.
    async fn heartbeat(&mut self) -> Result<(), Interrupted> {
        self.runtime.sleep(self.session / HEARTBEATS).await;
        let request = HeartbeatRequest {
            group_id: self.join.group_id.clone(),
            generation_id: self.generation.unwrap_or(-1),
            member_id: self.join.member_id.clone(),
            group_instance_id: self.join.group_instance_id.clone(),
            ..Default::default()
        };

        match self.call(&request).await {
            Some(response) => self.check(response.error_code).await,
            None => Ok(()),
        }
    }

    /// Commits for the first partition of a topic.
    async fn commit(&mut self, name: Str) {
        let (Some(generation), Some(connection)) = (self.generation, self.connect().await) else {
            return;
        };

        let topic = OffsetCommitRequestTopic {
            name,
            partitions: vec![OffsetCommitRequestPartition::default()],
            ..Default::default()
        };
        let request = OffsetCommitRequest {
            group_id: self.join.group_id.clone(),
            generation_id_or_member_epoch: generation,
            member_id: self.join.member_id.clone(),
            group_instance_id: self.join.group_instance_id.clone(),
            topics: vec![topic],
            ..Default::default()
        };
        // Oracles judge the answer on the wire.
        let _ = connection.call_at(LAST_WITH_NAMES, &request).await;
    }

    async fn leave(&mut self) {
        if self.join.member_id.is_empty() {
            return;
        }

        let member = MemberIdentity {
            member_id: self.join.member_id.clone(),
            group_instance_id: self.join.group_instance_id.clone(),
            ..Default::default()
        };
        let request = LeaveGroupRequest {
            group_id: self.join.group_id.clone(),
            members: vec![member],
            ..Default::default()
        };
        self.call(&request).await;
    }

    /// What the error code of an answer means for the member.
    async fn check(&mut self, code: i16) -> Result<(), Interrupted> {
        match ErrorCode::from_wire(code) {
            Some(ErrorCode::None) => Ok(()),
            Some(ErrorCode::RebalanceInProgress) => Err(Interrupted::Rebalance),
            Some(code) if code.is_retriable() => {
                self.lose_coordinator().await;
                Err(Interrupted::Rebalance)
            }
            _ => Err(Interrupted::Removed),
        }
    }

    /// Sends `request` to the coordinator, once. `None` if there is no answer.
    async fn call<R: Request>(&mut self, request: &R) -> Option<R::Response> {
        let response = match self.connect().await {
            Some(connection) => connection.call(request).await.ok(),
            None => None,
        };
        if response.is_none() {
            self.lose_coordinator().await;
        }
        response
    }

    async fn connect(&mut self) -> Option<RpcClient> {
        if self.connection.is_none() {
            let found = coordinator(&self.client, &self.join.group_id).await;
            self.connection = found.map(|(_, connection)| connection);
        }
        self.connection.clone()
    }

    async fn lose_coordinator(&mut self) {
        self.connection = None;
        self.runtime.sleep(self.session / HEARTBEATS).await;
    }

    fn did(&self, what: &'static str) {
        self.context.observe(&Observation::Did { what });
    }
}

/// `message` as consumers embed it in their requests, in version 0.
pub(crate) fn embedded(message: &impl Message) -> Bytes {
    let encoded = encode(message, 0).expect("topic names are short");
    Bytes::from([&0i16.to_be_bytes()[..], &encoded].concat())
}
