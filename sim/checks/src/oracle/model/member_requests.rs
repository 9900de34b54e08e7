//! Reads the requests of all four protocols of groups, and their replies, into one form.

use std::fmt;

use milena_group::{Protocol, Reply, Request};
use milena_types::ErrorCode;
use milena_wire::Str;

/// The first version of LeaveGroup with several members.
const SEVERAL_MEMBERS_SINCE: i16 = 3;
/// The member epoch of a static member that leaves its work to its successor.
pub(super) const AWAY: i32 = -2;

/// What a request asks of a group.
pub(super) struct Asked {
    pub group: Str,
    /// Empty if the sender has no member id.
    pub member: Str,
    pub instance: Option<Str>,
    /// The generation or member epoch of the sender; negative if it has none.
    pub epoch: i32,
    pub step: Step,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Step {
    /// JoinGroup, with the protocol type and the assignors.
    Join(Str, Vec<Str>),
    Sync,
    /// LeaveGroup, with the member id and the instance id of each member.
    Leave(Vec<(Str, Option<Str>)>),
    /// Outside of the classic protocol, it also joins with epoch 0, and leaves with a negative one.
    Heartbeat(Protocol),
    Commit,
    TransactionalCommit,
    FetchOffsets,
    Describe(Protocol),
    /// It deletes the group or some of its offsets.
    Delete,
    /// It changes the offsets of a share group, which may create that group.
    AlterQueue,
}

impl Asked {
    /// `None` for a request that is not about the members of one group.
    pub(super) fn of(request: &Request) -> Option<Asked> {
        let about = |group: &Str, step: Step| Asked {
            group: group.clone(),
            member: Str::new(),
            instance: None,
            epoch: -1,
            step,
        };
        // The messages have the same fields, but no common type.
        macro_rules! by_member {
            ($request:ident, $instance:expr, $epoch:expr, $step:expr) => {
                Asked {
                    member: $request.member_id.clone(),
                    instance: $instance.clone(),
                    epoch: $epoch,
                    ..about(&$request.group_id, $step)
                }
            };
        }

        Some(match without_user(request) {
            Request::JoinGroup { request, .. } => {
                let assignors = request.protocols.iter().map(|one| one.name.clone());
                let step = Step::Join(request.protocol_type.clone(), assignors.collect());
                by_member!(request, request.group_instance_id, -1, step)
            }
            Request::SyncGroup(request) => {
                by_member!(
                    request,
                    request.group_instance_id,
                    request.generation_id,
                    Step::Sync
                )
            }
            Request::Heartbeat(request) => {
                let step = Step::Heartbeat(Protocol::Classic);
                by_member!(
                    request,
                    request.group_instance_id,
                    request.generation_id,
                    step
                )
            }
            Request::LeaveGroup { version, request } => {
                let members = request.members.iter();
                let leaving = if *version >= SEVERAL_MEMBERS_SINCE {
                    let named =
                        members.map(|one| (one.member_id.clone(), one.group_instance_id.clone()));
                    named.collect()
                } else {
                    vec![(request.member_id.clone(), None)]
                };
                about(&request.group_id, Step::Leave(leaving))
            }
            Request::ConsumerHeartbeat { request, .. } => {
                let step = Step::Heartbeat(Protocol::Consumer);
                by_member!(request, request.instance_id, request.member_epoch, step)
            }
            Request::StreamsHeartbeat { request, .. } => {
                let step = Step::Heartbeat(Protocol::Streams);
                by_member!(request, request.instance_id, request.member_epoch, step)
            }
            Request::ShareHeartbeat { request, .. } => {
                let step = Step::Heartbeat(Protocol::Share);
                by_member!(request, None, request.member_epoch, step)
            }
            Request::OffsetCommit { request, .. } => {
                let epoch = request.generation_id_or_member_epoch;
                by_member!(request, request.group_instance_id, epoch, Step::Commit)
            }
            Request::TransactionalCommit { request, .. } => {
                let epoch = request.generation_id_or_member_epoch;
                by_member!(
                    request,
                    request.group_instance_id,
                    epoch,
                    Step::TransactionalCommit
                )
            }
            Request::OffsetFetch { group, .. } => Asked {
                member: group.member_id.clone().unwrap_or_default(),
                epoch: group.member_epoch,
                ..about(&group.group_id, Step::FetchOffsets)
            },
            Request::DescribeGroup { group_id, .. } => {
                about(group_id, Step::Describe(Protocol::Classic))
            }
            Request::DescribeConsumer(id) => about(id, Step::Describe(Protocol::Consumer)),
            Request::StreamsDescribe(id) => about(id, Step::Describe(Protocol::Streams)),
            Request::DescribeShare(id) => about(id, Step::Describe(Protocol::Share)),
            Request::DeleteGroup(id) => about(id, Step::Delete),
            Request::AlterShareOffsets(request) => about(&request.group_id, Step::AlterQueue),
            Request::OffsetDelete(request) => about(&request.group_id, Step::Delete),
            _ => return None,
        })
    }

    /// Whether the sender wants to become a member.
    pub(super) fn joins(&self) -> bool {
        matches!(self.step, Step::Join(..)) || (self.is_modern_heartbeat() && self.epoch == 0)
    }

    /// Whether it asks to remove the member `id`, which has the instance id `instance`.
    pub(super) fn removes(&self, id: &Str, instance: Option<&Str>) -> bool {
        let Step::Leave(members) = &self.step else {
            let leaves = self.is_modern_heartbeat() && self.epoch < 0 && self.epoch != AWAY;
            return leaves && self.member == *id;
        };

        members.iter().any(|(member, named)| match named {
            None => member == id,
            Some(named) => Some(named) == instance && (member == id || member.is_empty()),
        })
    }

    /// Whether it is a heartbeat of another protocol than the classic one.
    pub(super) fn is_modern_heartbeat(&self) -> bool {
        matches!(self.step, Step::Heartbeat(protocol) if protocol != Protocol::Classic)
    }
}

impl fmt::Display for Asked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Asked {
            group,
            member,
            instance,
            epoch,
            step,
        } = self;
        write!(
            f,
            "{step:?} of member {member} (instance {instance:?}, epoch {epoch}) in group {group}"
        )
    }
}

pub(super) fn without_user(request: &Request) -> &Request {
    match request {
        Request::FromUser { request, .. } => request,
        request => request,
    }
}

/// The error of `reply`, or of its first part. `None` if it has no such part.
pub(super) fn error_in(reply: &Reply) -> Option<ErrorCode> {
    ErrorCode::from_wire(match reply {
        Reply::JoinGroup(response) => response.error_code,
        Reply::SyncGroup(response) => response.error_code,
        Reply::Heartbeat(response) => response.error_code,
        Reply::LeaveGroup(response) => {
            let first = response.members.first();
            first.map_or(response.error_code, |member| member.error_code)
        }
        Reply::ConsumerHeartbeat(response) => response.error_code,
        Reply::StreamsHeartbeat(reply) => reply.response.error_code,
        Reply::ShareHeartbeat(response) => response.error_code,
        Reply::OffsetCommit(response) => response.topics.first()?.partitions.first()?.error_code,
        Reply::OffsetFetch(response) => response.error_code,
        Reply::OffsetDelete(response) => {
            let mut partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
            partitions
                .next()
                .map_or(response.error_code, |first| first.error_code)
        }
        Reply::DescribeGroup(described) => described.error_code,
        Reply::DescribeConsumer(described) => described.error_code,
        Reply::StreamsDescribe(described) => described.error_code,
        Reply::DescribeShare(described) => described.error_code,
        Reply::DeleteGroup(result) => result.error_code,
        _ => return None,
    })
}

/// The member id and the epoch that a successful `reply` gives a member.
pub(super) fn granted(reply: &Reply) -> Option<(&Str, i32)> {
    let granted = match reply {
        Reply::JoinGroup(response) => (&response.member_id, response.generation_id),
        Reply::ConsumerHeartbeat(response) => (response.member_id.as_ref()?, response.member_epoch),
        Reply::ShareHeartbeat(response) => (response.member_id.as_ref()?, response.member_epoch),
        Reply::StreamsHeartbeat(reply) => (&reply.response.member_id, reply.response.member_epoch),
        _ => return None,
    };
    (error_in(reply)? == ErrorCode::None).then_some(granted)
}
