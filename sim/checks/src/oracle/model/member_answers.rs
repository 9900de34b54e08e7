//! What a group coordinator may answer, given the members that the group has when it decides.

use milena_group::{GroupView, MemberView, Protocol, Stage};
use milena_types::ErrorCode;
use milena_wire::Str;

use super::member_requests::{Asked, Step};

/// What in `group` contradicts the refusal of `asked` with `code`, if anything does. `after` is the
/// group after that decision.
pub(super) fn against_refusal(
    group: &GroupView,
    after: &GroupView,
    asked: &Asked,
    code: ErrorCode,
) -> Option<&'static str> {
    use ErrorCode::*;

    let sender = sender(group, asked).filter(|member| may_send(group, member, &asked.step));
    let holder = holder(group, asked);
    let is_empty = group.stage == Stage::Empty;
    let (is_wrong, fact) = match (code, &asked.step) {
        (UnknownMemberId, Step::Leave(_)) => {
            let mut members = group.members.iter();
            let names_member = members.any(|(id, one)| asked.removes(id, one.instance_id.as_ref()));
            let is_single = matches!(&asked.step, Step::Leave(all) if all.len() == 1);
            let has_leave_group = matches!(group.protocol, Protocol::Classic | Protocol::Consumer);
            (
                names_member && is_single && has_leave_group,
                "it is a member",
            )
        }
        (UnknownMemberId | FencedInstanceId | GroupIdNotFound, _) if sender.is_some() => {
            (true, "it is a member")
        }
        (UnknownMemberId, Step::Commit | Step::TransactionalCommit) => {
            (asked.epoch < 0 && is_empty, "the group has no members")
        }
        (IllegalGeneration | FencedMemberEpoch | StaleMemberEpoch, _) => {
            // A classic heartbeat can make the group a classic one first. A member without
            // partitions loses nothing if that generation is not its epoch.
            let is_converted = group.protocol == Protocol::Consumer
                && after.protocol == Protocol::Classic
                && asked.epoch < after.generation;
            let is_idle = sender.is_some_and(|member| member.partitions.is_empty());
            if is_converted && is_idle {
                return Option::None;
            }

            let has_epoch = sender.is_some_and(|member| member.epoch == asked.epoch);
            (has_epoch && asked.epoch > 0, "it has this epoch")
        }
        (UnreleasedInstanceId, _) => {
            let has_other_holder = holder.is_some_and(|id| *id != asked.member);
            (!has_other_holder, "no other member has its instance id")
        }
        (GroupIdNotFound, Step::Heartbeat(protocol)) if asked.joins() => {
            (group.protocol == *protocol, "the group has this type")
        }
        (GroupIdNotFound, Step::Describe(protocol)) => (
            group.protocol == *protocol && !is_empty,
            "the group has this type",
        ),
        (InconsistentGroupProtocol, Step::Join(protocol_type, assignors)) => {
            let is_common = |name| (group.members.values()).all(|one| one.assignors.contains(name));
            let has_type =
                !protocol_type.is_empty() && (is_empty || group.protocol_type == *protocol_type);
            let fits = has_type && assignors.iter().any(is_common);
            (
                fits && group.protocol == Protocol::Classic,
                "its protocol fits",
            )
        }
        (NonEmptyGroup | GroupSubscribedToTopic, Step::Delete) => {
            (is_empty, "the group has no members")
        }
        _ => return Option::None,
    };
    is_wrong.then_some(fact)
}

/// What makes the sender of `asked` a zombie, if anything does. `before` and `after` are its group
/// around the decision that has accepted it.
pub(super) fn against_success(
    before: &GroupView,
    after: &GroupView,
    asked: &Asked,
) -> Option<&'static str> {
    let is_commit = matches!(asked.step, Step::Commit | Step::TransactionalCommit);
    let names_nobody = asked.member.is_empty() && asked.instance.is_none();
    let is_outsider = asked.epoch < 0
        && (before.stage == Stage::Empty
            || (asked.step == Step::TransactionalCommit && names_nobody));
    let acts_as_member = match asked.step {
        Step::Sync | Step::Heartbeat(_) => !asked.joins(),
        _ => is_commit && !is_outsider,
    };
    if !acts_as_member {
        return None;
    }

    let Some(member) = before.members.get(&asked.member) else {
        return Some("is no member");
    };

    // Outside of classic groups, a commit needs no instance id and may have an earlier epoch.
    if is_commit && before.protocol != Protocol::Classic {
        return (asked.epoch > member.epoch).then_some("has not got this epoch");
    }
    if sender(before, asked).is_none() {
        return Some("does not have this instance id");
    }

    let has_other_epoch = if asked.is_modern_heartbeat() {
        asked.epoch < 0 || asked.epoch == member.previous_epoch
    } else {
        // A classic heartbeat can make the group a classic one first, with one generation for all.
        before.protocol != after.protocol && asked.epoch == after.generation
    };
    (asked.epoch != member.epoch && !has_other_epoch).then_some("has another epoch")
}

/// The member that `asked` names, unless it names an instance id that this member does not have.
fn sender<'a>(group: &'a GroupView, asked: &Asked) -> Option<&'a MemberView> {
    let member = group.members.get(&asked.member)?;
    (asked.instance.is_none() || asked.instance == member.instance_id).then_some(member)
}

/// The id of the member with the instance id in `asked`.
fn holder<'a>(group: &'a GroupView, asked: &Asked) -> Option<&'a Str> {
    let instance = Some(asked.instance.as_ref()?);
    let mut members = group.members.iter();
    let (id, _) = members.find(|(_, member)| member.instance_id.as_ref() == instance)?;
    Some(id)
}

/// Whether `step` belongs to the protocol of `member`.
fn may_send(group: &GroupView, member: &MemberView, step: &Step) -> bool {
    match step {
        Step::Join(..) | Step::Sync => member.protocol == Protocol::Classic,
        Step::Heartbeat(protocol) => member.protocol == *protocol,
        _ => group.protocol != Protocol::Share,
    }
}
