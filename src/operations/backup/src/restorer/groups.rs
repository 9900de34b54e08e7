//! Gives the groups of a restore their offsets.

use std::collections::BTreeMap;

use milena_client::{Client, CommittedOffset, ErrorCode, GroupFilter, GroupState};
use milena_mirror_requests::groups::Ranges;

use super::plan::Plan;
use crate::error::{Result, refuse};

/// Fails if a group of `plan` is in use. It would read the topics before it has its offsets.
pub(super) async fn check_idle(target: &Client, plan: &Plan) -> Result<()> {
    for group in target.list_groups(&GroupFilter::default()).await? {
        if group.state != GroupState::Empty && plan.groups.contains_key(&group.id) {
            return in_use(&group.id);
        }
    }
    Ok(())
}

/// An offset outside of its log would reset the consumer, so it moves to the nearer end of `logs`.
pub(super) async fn commit(target: &Client, plan: &Plan, logs: &Ranges) -> Result<()> {
    for (group, saved) in &plan.groups {
        let mut offsets = saved.clone();
        offsets.retain(|partition, _| logs.contains_key(partition));
        for (partition, committed) in &mut offsets {
            let inside = committed
                .offset
                .max(logs[partition].start)
                .min(logs[partition].end);
            if inside != committed.offset {
                *committed = CommittedOffset::new(inside);
            }
        }

        let answer = if plan.state.share_groups.contains(group) {
            let starts =
                BTreeMap::from_iter(offsets.into_iter().map(|(at, start)| (at, start.offset)));
            target.alter_share_offsets(group, &starts).await
        } else {
            target.alter_offsets(group, &offsets).await
        };
        let code = answer.as_ref().err().and_then(|error| error.code());
        if matches!(
            code,
            Some(ErrorCode::UnknownMemberId | ErrorCode::NonEmptyGroup)
        ) {
            return in_use(group);
        }
        if let Some((_, error)) = answer?.pop() {
            return Err(error.into());
        }
    }
    Ok(())
}

fn in_use(group: &str) -> Result<()> {
    refuse(format!(
        "group {group:?} has members: stop them, or choose other groups with --groups"
    ))
}
