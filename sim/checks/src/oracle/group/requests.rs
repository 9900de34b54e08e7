//! Reads the requests of all four protocols of groups into one form.

use std::collections::BTreeSet;
use std::time::Duration;

use milena_types::internal_topics::CONSUMER_OFFSETS;
use milena_wire::messages::alter_share_group_offsets_request::AlterShareGroupOffsetsRequest;
use milena_wire::messages::consumer_group_describe_request::ConsumerGroupDescribeRequest;
use milena_wire::messages::consumer_group_heartbeat_request::ConsumerGroupHeartbeatRequest;
use milena_wire::messages::delete_groups_request::DeleteGroupsRequest;
use milena_wire::messages::delete_share_group_offsets_request::DeleteShareGroupOffsetsRequest;
use milena_wire::messages::describe_groups_request::DescribeGroupsRequest;
use milena_wire::messages::heartbeat_request::HeartbeatRequest;
use milena_wire::messages::incremental_alter_configs_request::IncrementalAlterConfigsRequest;
use milena_wire::messages::join_group_request::JoinGroupRequest;
use milena_wire::messages::leave_group_request::LeaveGroupRequest;
use milena_wire::messages::offset_commit_request::OffsetCommitRequest;
use milena_wire::messages::offset_delete_request::OffsetDeleteRequest;
use milena_wire::messages::offset_fetch_request::OffsetFetchRequest;
use milena_wire::messages::share_group_heartbeat_request::ShareGroupHeartbeatRequest;
use milena_wire::messages::streams_group_describe_request::StreamsGroupDescribeRequest;
use milena_wire::messages::streams_group_heartbeat_request::StreamsGroupHeartbeatRequest;
use milena_wire::messages::sync_group_request::SyncGroupRequest;
use milena_wire::messages::txn_offset_commit_request::TxnOffsetCommitRequest;
use milena_wire::{ApiKey, Str};

use crate::observation::{Call, Observation, OfCoordinator, Reply};

/// The type of groups in requests about settings.
const GROUP_RESOURCE: i8 = 32;

/// How the members of a group get their work.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Protocol {
    Classic,
    Consumer,
    Streams,
    Share,
}

/// Partitions or tasks, each with the name of its topic or subtopology.
pub(crate) type Work = BTreeSet<(String, i32)>;

/// What a call asks of one group.
#[derive(Clone, Debug)]
pub(crate) struct GroupRequest {
    pub(crate) group: Str,
    /// Empty if the sender has no member id.
    pub(crate) member: Str,
    pub(crate) instance: Option<Str>,
    /// The generation or member epoch of the sender; negative if it has none.
    pub(crate) epoch: i32,
    pub(crate) step: Step,
}

/// What the sender does.
#[derive(Clone, Debug)]
pub(crate) enum Step {
    /// It joins, or joins again.
    Join(Join),
    /// A classic member asks for its assignment.
    Sync,
    /// A classic member stays.
    Heartbeat,
    /// A member of another protocol stays, and may report its work.
    Reconcile(Option<Work>),
    /// The member leaves or is removed.
    Leave,
    /// It commits or fetches offsets.
    Offsets,
    /// It needs the group to exist, with this protocol if there is one.
    Inspect(Option<Protocol>),
    /// It changes the group's timeouts.
    Configure,
}

/// What a member says when it joins.
#[derive(Clone, Debug)]
pub(crate) struct Join {
    pub(crate) protocol: Protocol,
    /// The protocol type and the assignors of a classic member.
    pub(crate) names: Vec<Str>,
    /// Only classic members choose their session timeout.
    pub(crate) session: Option<Duration>,
    pub(crate) rebalance_timeout: Duration,
}

/// What a member gets for a join or a heartbeat that reconciles.
pub(crate) struct Granted {
    pub(crate) member: Str,
    pub(crate) epoch: i32,
    /// `None`: the same as before.
    pub(crate) work: Option<Work>,
}

/// Whether a coordinator of groups has loaded its state.
pub(crate) fn is_load(seen: &Observation) -> bool {
    matches!(
        seen,
        Observation::Coordinator { partition, what: OfCoordinator::Loaded { .. } }
            if partition.starts_with(CONSUMER_OFFSETS)
    )
}

/// What `call` asks of groups.
pub(crate) fn requests(call: &Call) -> Vec<GroupRequest> {
    let requests = of_member(call)
        .map(|request| vec![request])
        .or_else(|| of_several(call));
    requests.unwrap_or_default()
}

/// What `reply` gives its member.
pub(crate) fn granted(reply: &Reply) -> Option<Granted> {
    if let Some(joined) = reply.response::<JoinGroupRequest>() {
        return Some(Granted {
            member: joined.member_id,
            epoch: joined.generation_id,
            work: None,
        });
    }

    if let Some(response) = reply.response::<ConsumerGroupHeartbeatRequest>() {
        let topics = response.assignment.map(|all| all.topic_partitions);
        return Some(Granted {
            member: response.member_id?,
            epoch: response.member_epoch,
            work: topics.map(|all| work(&all, |of| (of.topic_id.to_string(), &of.partitions))),
        });
    }

    // The members of a share group have no partitions of their own.
    if let Some(response) = reply.response::<ShareGroupHeartbeatRequest>() {
        return Some(Granted {
            member: response.member_id?,
            epoch: response.member_epoch,
            work: None,
        });
    }

    let response = reply.response::<StreamsGroupHeartbeatRequest>()?;
    let lists = [
        response.active_tasks,
        response.standby_tasks,
        response.warmup_tasks,
    ];
    Some(Granted {
        member: response.member_id,
        epoch: response.member_epoch,
        work: tasks(lists, |ids| (&ids.subtopology_id, &ids.partitions)),
    })
}

/// A request that names one member of one group.
fn of_member(call: &Call) -> Option<GroupRequest> {
    // The messages have the same fields, but no common type.
    macro_rules! request {
        ($sent:ident, $instance:ident, $epoch:expr, $step:expr) => {
            GroupRequest {
                step: $step,
                epoch: $epoch,
                group: $sent.group_id,
                member: $sent.member_id,
                instance: $sent.$instance,
            }
        };
    }

    Some(match call.api {
        ApiKey::JoinGroup => {
            let sent: JoinGroupRequest = call.request()?;
            let mut names = vec![sent.protocol_type];
            names.extend(sent.protocols.into_iter().map(|protocol| protocol.name));
            let join = Join {
                protocol: Protocol::Classic,
                names,
                session: Some(millis(sent.session_timeout_ms)),
                rebalance_timeout: millis(sent.rebalance_timeout_ms),
            };
            request!(sent, group_instance_id, -1, Step::Join(join))
        }
        ApiKey::SyncGroup => {
            let sent: SyncGroupRequest = call.request()?;
            request!(sent, group_instance_id, sent.generation_id, Step::Sync)
        }
        ApiKey::Heartbeat => {
            let sent: HeartbeatRequest = call.request()?;
            request!(sent, group_instance_id, sent.generation_id, Step::Heartbeat)
        }
        ApiKey::OffsetCommit => {
            let sent: OffsetCommitRequest = call.request()?;
            let epoch = sent.generation_id_or_member_epoch;
            request!(sent, group_instance_id, epoch, Step::Offsets)
        }
        ApiKey::TxnOffsetCommit => {
            let sent: TxnOffsetCommitRequest = call.request()?;
            let epoch = sent.generation_id_or_member_epoch;
            request!(sent, group_instance_id, epoch, Step::Offsets)
        }
        ApiKey::ConsumerGroupHeartbeat => {
            let sent: ConsumerGroupHeartbeatRequest = call.request()?;
            let topics = sent.topic_partitions;
            let owned =
                topics.map(|all| work(&all, |of| (of.topic_id.to_string(), &of.partitions)));
            let epoch = sent.member_epoch;
            let step = step_of(Protocol::Consumer, epoch, sent.rebalance_timeout_ms, owned);
            request!(sent, instance_id, epoch, step)
        }
        ApiKey::StreamsGroupHeartbeat => {
            let sent: StreamsGroupHeartbeatRequest = call.request()?;
            let lists = [sent.active_tasks, sent.standby_tasks, sent.warmup_tasks];
            let owned = tasks(lists, |ids| (&ids.subtopology_id, &ids.partitions));
            let epoch = sent.member_epoch;
            let step = step_of(Protocol::Streams, epoch, sent.rebalance_timeout_ms, owned);
            request!(sent, instance_id, epoch, step)
        }
        ApiKey::ShareGroupHeartbeat => {
            let sent: ShareGroupHeartbeatRequest = call.request()?;
            GroupRequest {
                step: step_of(Protocol::Share, sent.member_epoch, i32::MAX, None),
                epoch: sent.member_epoch,
                group: sent.group_id,
                member: sent.member_id,
                instance: None,
            }
        }
        _ => return None,
    })
}

/// A request that may name several members or groups.
fn of_several(call: &Call) -> Option<Vec<GroupRequest>> {
    let about = |group: Str, step: Step| GroupRequest {
        group,
        member: Str::new(),
        instance: None,
        epoch: -1,
        step,
    };
    let inspect = |groups: Vec<Str>, protocol: Option<Protocol>| -> Vec<GroupRequest> {
        let groups = groups.into_iter();
        groups
            .map(|id| about(id, Step::Inspect(protocol)))
            .collect()
    };

    Some(match call.api {
        ApiKey::LeaveGroup => {
            let sent: LeaveGroupRequest = call.request()?;
            let leave = |member, instance| GroupRequest {
                member,
                instance,
                ..about(sent.group_id.clone(), Step::Leave)
            };
            let members = sent.members.into_iter();
            let mut all = vec![leave(sent.member_id, None)];
            all.extend(members.map(|one| leave(one.member_id, one.group_instance_id)));
            all
        }
        ApiKey::OffsetFetch => {
            let sent: OffsetFetchRequest = call.request()?;
            let groups = sent.groups.into_iter().map(|group| GroupRequest {
                member: group.member_id.unwrap_or_default(),
                epoch: group.member_epoch,
                ..about(group.group_id, Step::Offsets)
            });
            groups.collect()
        }
        ApiKey::DescribeGroups => {
            let sent: DescribeGroupsRequest = call.request()?;
            inspect(sent.groups, Some(Protocol::Classic))
        }
        ApiKey::ConsumerGroupDescribe => {
            let sent: ConsumerGroupDescribeRequest = call.request()?;
            inspect(sent.group_ids, Some(Protocol::Consumer))
        }
        ApiKey::StreamsGroupDescribe => {
            let sent: StreamsGroupDescribeRequest = call.request()?;
            inspect(sent.group_ids, Some(Protocol::Streams))
        }
        ApiKey::DeleteGroups => inspect(call.request::<DeleteGroupsRequest>()?.groups_names, None),
        ApiKey::OffsetDelete => {
            inspect(vec![call.request::<OffsetDeleteRequest>()?.group_id], None)
        }
        ApiKey::AlterShareGroupOffsets => {
            let sent: AlterShareGroupOffsetsRequest = call.request()?;
            inspect(vec![sent.group_id], Some(Protocol::Share))
        }
        ApiKey::DeleteShareGroupOffsets => {
            let sent: DeleteShareGroupOffsetsRequest = call.request()?;
            inspect(vec![sent.group_id], Some(Protocol::Share))
        }
        ApiKey::IncrementalAlterConfigs => {
            let sent: IncrementalAlterConfigsRequest = call.request()?;
            let resources = sent.resources.into_iter();
            resources
                .filter(|resource| resource.resource_type == GROUP_RESOURCE)
                .filter(|resource| resource.configs.iter().any(|one| is_timeout(&one.name)))
                .map(|resource| about(resource.resource_name, Step::Configure))
                .collect()
        }
        _ => return None,
    })
}

fn is_timeout(setting: &str) -> bool {
    setting.ends_with(".timeout.ms")
}

/// What the heartbeat of a consumer, streams or share group means.
fn step_of(protocol: Protocol, epoch: i32, rebalance_timeout_ms: i32, owned: Option<Work>) -> Step {
    match epoch {
        ..0 => Step::Leave,
        0 => Step::Join(Join {
            protocol,
            names: Vec::new(),
            session: None,
            rebalance_timeout: millis(rebalance_timeout_ms),
        }),
        _ => Step::Reconcile(owned),
    }
}

fn work<T>(entries: &[T], read: impl Fn(&T) -> (String, &Vec<i32>)) -> Work {
    let mut work = Work::new();
    for (name, partitions) in entries.iter().map(read) {
        work.extend(partitions.iter().map(|index| (name.clone(), *index)));
    }
    work
}

/// The active, standby and warm-up tasks. A task in another role is another piece of work.
fn tasks<T>(lists: [Option<Vec<T>>; 3], read: impl Fn(&T) -> (&Str, &Vec<i32>)) -> Option<Work> {
    let mut all = Work::new();
    for (role, list) in lists.into_iter().enumerate() {
        all.extend(work(&list?, |ids| {
            let (subtopology, partitions) = read(ids);
            (format!("{role} {subtopology}"), partitions)
        }));
    }
    Some(all)
}

fn millis(ms: i32) -> Duration {
    Duration::from_millis(u64::try_from(ms).unwrap_or(0))
}
