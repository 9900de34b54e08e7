//! Who owns the partitions of a consumer group (KIP-848).

use std::collections::BTreeSet;

use milena_group::{GroupView, MemberView, Protocol, Reply, Request};
use milena_types::TopicId;
use milena_wire::Str;
use milena_wire::messages::consumer_group_heartbeat_request::ConsumerGroupHeartbeatRequest;

use super::rule;
use crate::oracle::Rule;

pub(crate) const RECONCILIATION: Rule = rule(
    "reconciliation",
    &["G1", "G2", "G3", "G5"],
    "In a KIP-848 group a partition has one target and one owner, who keeps it until it has revoked it. \
     Epochs never fall, and late commits are refused",
);

pub(super) type Partitions = BTreeSet<(TopicId, i32)>;

/// The partitions that a member says it has, if it says so.
pub(super) fn claimed(heartbeat: &ConsumerGroupHeartbeatRequest) -> Option<Partitions> {
    let mut all = Partitions::new();
    for topic in heartbeat.topic_partitions.as_ref()? {
        all.extend(
            topic
                .partitions
                .iter()
                .map(|index| (topic.topic_id, *index)),
        );
    }
    Some(all)
}

/// Checks a decision that takes a group from `before` to `after`.
pub(super) fn check(
    before: &GroupView,
    after: &GroupView,
    request: Option<&Request>,
    reply: Option<&Reply>,
) -> Result<(), String> {
    let mut owned = Partitions::new();
    let mut targets = Partitions::new();
    for (id, member) in &after.members {
        if let Some(shared) = member.partitions.keys().find(|one| !owned.insert(**one)) {
            return Err(format!("member {id} and another one own {shared:?}"));
        }
        if let Some(shared) = member.target.iter().find(|one| !targets.insert(**one)) {
            return Err(format!("member {id} and another one are to own {shared:?}"));
        }

        if let Some(earlier) = before.members.get(id)
            && [earlier.protocol, member.protocol] == [Protocol::Consumer; 2]
        {
            check_step(id, earlier, member, request)?;
        }
    }

    match request.zip(reply) {
        Some((Request::OffsetCommit { request, .. }, Reply::OffsetCommit(response))) => {
            let epoch = request.generation_id_or_member_epoch;
            let member = before.members.get(&request.member_id);
            let is_late = |member: &&MemberView| {
                member.protocol == Protocol::Consumer && (0..member.epoch).contains(&epoch)
            };
            let Some(member) = member.filter(is_late) else {
                return Ok(());
            };

            // An earlier epoch is good for what the member has owned ever since (KIP-1251).
            for (topic, answers) in request.topics.iter().zip(&response.topics) {
                for answer in answers.partitions.iter().filter(|one| one.error_code == 0) {
                    let partition = (topic.topic_id, answer.partition_index);
                    if member
                        .partitions
                        .get(&partition)
                        .is_none_or(|since| *since > epoch)
                    {
                        return Err(format!("{member:?} commits {partition:?} in epoch {epoch}"));
                    }
                }
            }
            Ok(())
        }
        _ => Ok(()),
    }
}

fn check_step(
    id: &Str,
    before: &MemberView,
    after: &MemberView,
    request: Option<&Request>,
) -> Result<(), String> {
    let own = match request {
        Some(Request::ConsumerHeartbeat { request, .. }) if request.member_id == *id => {
            Some(request)
        }
        _ => None,
    };
    // A member that joins or leaves has given up everything.
    if own.is_some_and(|heartbeat| heartbeat.member_epoch <= 0) {
        return Ok(());
    }

    if after.epoch < before.epoch {
        return Err(format!(
            "member {id} falls from epoch {} to {}",
            before.epoch, after.epoch
        ));
    }

    let claimed = own.and_then(claimed);
    for partition in before.partitions.keys() {
        let has_revoked = claimed.as_ref().is_some_and(|all| !all.contains(partition));
        if !after.partitions.contains_key(partition) && !has_revoked {
            return Err(format!(
                "member {id} loses {partition:?}, which it has not revoked"
            ));
        }
    }

    for (partition, since) in &after.partitions {
        let is_new = !before.partitions.contains_key(partition);
        if is_new && (*since != after.epoch || !after.target.contains(partition)) {
            return Err(format!("member {id} gets {partition:?}, and is {after:?}"));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A group whose members have these epochs and partitions.
    fn group(members: &[(i32, &[i32])]) -> GroupView {
        let mut group = GroupView::default();
        for (number, (epoch, partitions)) in members.iter().enumerate() {
            let member = MemberView {
                protocol: Protocol::Consumer,
                epoch: *epoch,
                partitions: partitions
                    .iter()
                    .map(|index| ((TopicId::ZERO, *index), 1))
                    .collect(),
                ..MemberView::default()
            };
            group.members.insert(number.to_string().into(), member);
        }
        group
    }

    #[test]
    fn a_member_keeps_its_partitions_and_its_epoch() {
        let before = group(&[(2, &[0])]);
        let broken =
            |after| check(&before, &group(after), None, None).map_err(|_| RECONCILIATION.id);

        assert_eq!(broken(&[(3, &[0]), (3, &[1])]), Ok(()));
        assert_eq!(broken(&[(2, &[0]), (3, &[0])]), Err("reconciliation"));
        assert_eq!(broken(&[(2, &[])]), Err("reconciliation"));
        assert_eq!(broken(&[(1, &[0])]), Err("reconciliation"));
    }
}
