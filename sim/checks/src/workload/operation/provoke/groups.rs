//! Members that a group must refuse: with a wrong epoch, with the instance id of another, or one too
//! many. Each script has a new group.

use std::time::Duration;

use bytes::Bytes;
use milena_rpc::RpcClient;
use milena_types::ErrorCode::{
    self, FencedInstanceId, FencedMemberEpoch, GroupMaxSizeReached, IllegalGeneration,
    InconsistentGroupProtocol, InvalidSessionTimeout, MemberIdRequired, OffsetMetadataTooLarge,
    UnknownMemberId, UnreleasedInstanceId,
};
use milena_wire::Str;
use milena_wire::messages::streams_group_heartbeat_request::{
    StreamsGroupHeartbeatRequest, Subtopology, Topology,
};
use milena_world::{Salt, Stream};

use super::Provoker;
use crate::plan::Plan;
use crate::settings::table::STREAMS_GROUP;
use crate::workload::operation::group::alter_groups::alter_group;
use crate::workload::requests::{Identity, Partition, committed};
use crate::workload::{GROUP_KEY, find_coordinator};

/// No session ends within this time, even by a fast clock. Later answers are not judged.
const SESSION_MIN: Duration = Duration::from_millis(350);
/// The session and rebalance timeouts that members ask for.
const TIMEOUT_MS: i32 = 1_000;

/// The epochs with which a member joins, leaves, and leaves for its successor.
const JOIN: i32 = 0;
const LEAVE: i32 = -1;
const AWAY: i32 = -2;

const ACCEPTED: ErrorCode = ErrorCode::None;

/// A member id, and the instance id of a static member.
type Member = (&'static str, Option<&'static str>);
const FIRST: Member = ("first", Some("static"));
const SUCCESSOR: Member = ("successor", Some("static"));
const OTHER: Member = ("other", None);

pub(super) async fn offsets(provoker: &Provoker) -> Option<()> {
    let group = Group::new(provoker).await?;
    let most = usize::try_from(provoker.setting("offset.metadata.max.bytes")?).ok()?;
    let mut steps = vec![("too long a text", most + 1, OffsetMetadataTooLarge)];
    // A text of the default length would not fit into the smallest segments.
    if most <= 1_000 {
        steps.push(("the longest text", most, ACCEPTED));
    }

    for (fault, bytes, due) in steps {
        let partition = Partition::by_name(Plan::topic_name(0), 0);
        let request = group
            .outsider()
            .commit(partition, 0, "x".repeat(bytes).into());
        let response = group.connection.call_at(8, &request).await.ok()?;
        provoker.expect(fault, committed(response)?, due)?;
    }
    Some(())
}

pub(super) async fn classic(provoker: &Provoker) -> Option<()> {
    let group = Group::new(provoker).await?;
    let join = async |version, protocol: &'static str, session_timeout_ms| {
        let mut request = group.outsider().join("provoke", &[protocol], &Bytes::new());
        request.session_timeout_ms = session_timeout_ms;
        request.rebalance_timeout_ms = TIMEOUT_MS;
        group.connection.call_at(version, &request).await.ok()
    };

    let shortest = provoker.setting("group.min.session.timeout.ms")?;
    let longest = provoker.setting("group.max.session.timeout.ms")?;
    for session_ms in [shortest - 1, longest.checked_add(1)?] {
        let code = join(5, "a", session_ms).await?.error_code;
        group.expect("a session out of range", code, InvalidSessionTimeout)?;
    }

    // Before version 4, a member joins without asking for its id first. The group is stored with
    // its first assignment, and a coordinator that loads again forgets it until then.
    let joined = join(3, "a", TIMEOUT_MS.max(shortest)).await?;
    group.expect("a first member", joined.error_code, ACCEPTED)?;
    let member = |id: &Str, ahead: i32| Identity {
        id: id.clone(),
        epoch: joined.generation_id + ahead,
        ..group.outsider()
    };
    let sync = member(&joined.member_id, 0).sync();
    if group.connection.call_at(3, &sync).await.ok()?.error_code != 0 {
        return None;
    }

    let future = member(&joined.member_id, 1);
    let invented = member(&"invented".into(), 0);
    for (fault, sender, due) in [
        ("a future generation", future, IllegalGeneration),
        ("an invented member", invented, UnknownMemberId),
    ] {
        let request = sender.classic_heartbeat();
        let mut code = group.connection.call(&request).await.ok()?.error_code;

        // As in Kafka, a coordinator that is loading accepts every heartbeat, but no SyncGroup.
        if code == 0 {
            if group.connection.call_at(3, &sync).await.ok()?.error_code != 0 {
                return None;
            }
            code = group.connection.call(&request).await.ok()?.error_code;
        }
        group.expect(fault, code, due)?;
    }

    // This client never comes back with its id.
    let code = join(5, "a", shortest).await?.error_code;
    if provoker.setting("group.max.size")? == 1 {
        return group.expect("one member too many", code, GroupMaxSizeReached);
    }
    group.expect("a second member", code, MemberIdRequired)?;

    let code = join(5, "b", shortest).await?.error_code;
    group.expect("another protocol", code, InconsistentGroupProtocol)
}

pub(super) async fn consumer(provoker: &Provoker) -> Option<()> {
    Group::new(provoker)
        .await?
        .take_turns(Protocol::Consumer)
        .await
}

pub(super) async fn streams(provoker: &Provoker) -> Option<()> {
    let group = Group::new(provoker).await?;
    let random = &mut Stream::new(
        provoker.context.cluster.plan().seed,
        Salt::Config,
        &group.id,
    );
    alter_group(&provoker.client, &group.id, STREAMS_GROUP, random).await;
    group.take_turns(Protocol::Streams).await
}

/// The protocols with member epochs and static members.
#[derive(Clone, Copy)]
enum Protocol {
    Consumer,
    Streams,
}

struct Group<'a> {
    provoker: &'a Provoker,
    id: Str,
    connection: RpcClient,
    began: Duration,
}

impl Group<'_> {
    async fn new(provoker: &Provoker) -> Option<Group<'_>> {
        let world = &provoker.context.cluster.world;
        let id = format!("provoked{}", world.serial());
        let (_, connection) = find_coordinator(&provoker.client, GROUP_KEY, &id).await?;
        Some(Group {
            provoker,
            id: id.into(),
            connection,
            began: world.now(),
        })
    }

    fn outsider(&self) -> Identity {
        Identity::outside(self.id.clone())
    }

    fn expect(&self, fault: &'static str, code: i16, due: ErrorCode) -> Option<()> {
        if self.provoker.context.cluster.world.now() > self.began + SESSION_MIN {
            return None;
        }
        self.provoker.expect(fault, code, due)
    }

    /// A static member joins, gets company, and is replaced.
    async fn take_turns(&self, protocol: Protocol) -> Option<()> {
        let step = |fault, member, epoch, due| async move {
            let (code, next_epoch) = match protocol {
                Protocol::Consumer => self.consumer_heartbeat(member, epoch).await?,
                Protocol::Streams => self.streams_heartbeat(member, epoch).await?,
            };
            self.expect(fault, code, due)?;
            Some(next_epoch)
        };
        let size_key = match protocol {
            Protocol::Consumer => "group.consumer.max.size",
            Protocol::Streams => "group.streams.max.size",
        };

        let epoch = step("a first member", FIRST, JOIN, ACCEPTED).await?;
        step("a future epoch", FIRST, epoch + 1, FencedMemberEpoch).await?;
        step("an invented member", OTHER, epoch, UnknownMemberId).await?;
        if self.provoker.setting(size_key)? == 1 {
            return step("one member too many", OTHER, JOIN, GroupMaxSizeReached)
                .await
                .map(drop);
        }

        step("a second member", OTHER, JOIN, ACCEPTED).await?;
        step("a leaving member", OTHER, LEAVE, ACCEPTED).await?;
        step("the current epoch", FIRST, epoch, ACCEPTED).await?;
        step("a lost response", FIRST, epoch, ACCEPTED).await?;

        step("an early successor", SUCCESSOR, JOIN, UnreleasedInstanceId).await?;
        step("a static leave", FIRST, AWAY, ACCEPTED).await?;
        let epoch = step("a successor", SUCCESSOR, JOIN, ACCEPTED).await?;
        step("a replaced member", FIRST, epoch, FencedInstanceId)
            .await
            .map(drop)
    }

    /// Returns the error code and the member's epoch.
    async fn consumer_heartbeat(&self, (id, instance): Member, epoch: i32) -> Option<(i16, i32)> {
        let member = Identity {
            group: self.id.clone(),
            id: id.into(),
            instance: instance.map(Str::from),
            epoch,
        };
        let request = member.consumer_heartbeat(vec![Plan::topic_name(0).into()], TIMEOUT_MS);
        let response = self.connection.call(&request).await.ok()?;
        Some((response.error_code, response.member_epoch))
    }

    async fn streams_heartbeat(&self, (id, instance): Member, epoch: i32) -> Option<(i16, i32)> {
        let topology = Topology {
            subtopologies: vec![Subtopology {
                subtopology_id: "0".into(),
                source_topics: vec![Plan::topic_name(0).into()],
                ..Default::default()
            }],
            ..Default::default()
        };
        let request = StreamsGroupHeartbeatRequest {
            group_id: self.id.clone(),
            member_id: id.into(),
            instance_id: instance.map(Str::from),
            process_id: Some(id.into()),
            member_epoch: epoch,
            rebalance_timeout_ms: TIMEOUT_MS,
            topology: (epoch == JOIN).then_some(topology),
            active_tasks: Some(Vec::new()),
            standby_tasks: Some(Vec::new()),
            warmup_tasks: Some(Vec::new()),
            ..Default::default()
        };
        let response = self.connection.call(&request).await.ok()?;
        Some((response.error_code, response.member_epoch))
    }
}
