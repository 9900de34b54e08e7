//! The heartbeats of a share consumer. Members share their partitions, so an assignment takes
//! effect at once, and nothing has to be given up first.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use milena_machine::exponential_backoff;
use milena_probe::reachable;
use milena_runtime::select;
use milena_types::{ErrorCode, PartitionIndex, TopicIdPartition};
use milena_wire::Str;
use milena_wire::messages::share_group_heartbeat_request::ShareGroupHeartbeatRequest;
use milena_wire::messages::share_group_heartbeat_response::{
    Assignment, ShareGroupHeartbeatResponse,
};

use super::{Failures, Inner};
use crate::ClientError;
use crate::groups::check;

/// The member epochs of requests to join and to leave.
const JOIN: i32 = 0;
const LEAVE: i32 = -1;

/// The first interval between heartbeats after a change of the member epoch.
const FIRST_INTERVAL: Duration = Duration::from_millis(50);

const NOT_ENABLED: &str = "Share groups need the feature share.version=1 or higher.";

/// Stays in the group until the consumer closes and its sessions have ended. Then leaves it.
pub(super) async fn run(inner: Arc<Inner>) {
    let has_finished = || {
        inner
            .state
            .with_now(|state| state.is_closing && state.sessions.is_empty())
    };
    select! {
        () = inner.changed.until(has_finished) => {}
        () = stay(&inner) => {}
    }

    // The member holds no records any more, so one attempt is enough. If it fails, the coordinator
    // removes the member after the session timeout.
    if let Err(error) = heartbeat(&inner, LEAVE).await {
        tracing::debug!(%error, "a share consumer could not leave its group");
    }
    inner.end();
}

async fn stay(inner: &Inner) {
    let runtime = &inner.client.runtime;
    let mut epoch = JOIN;
    let mut failures = Failures::default();
    let mut unchanged: u32 = 0;

    loop {
        let reply = match heartbeat(inner, epoch).await {
            Ok(reply) => reply,
            Err(error) if epoch != JOIN && is_removed(&error) => {
                reachable!("a share consumer learns that it was removed");
                epoch = JOIN;
                continue;
            }
            Err(error) => {
                runtime.sleep_until(failures.add(inner, error)).await;
                continue;
            }
        };
        failures = Failures::default();

        if reply.member_epoch == epoch {
            unchanged = unchanged.saturating_add(1);
        } else {
            epoch = reply.member_epoch;
            unchanged = 0;
        }
        if let Some(assignment) = reply.assignment {
            assign(inner, assignment);
        }

        // The coordinator assigns a new partition only after it has initialised its state, some
        // milliseconds after the heartbeat that caused that. A whole interval would be seconds.
        let interval = u64::try_from(reply.heartbeat_interval_ms).unwrap_or(0);
        let mut interval = Duration::from_millis(interval).max(FIRST_INTERVAL);
        if inner.state.with(|state| state.assignment.is_empty()).await {
            interval = exponential_backoff(FIRST_INTERVAL, interval, unchanged);
        }
        runtime.sleep(interval).await;
    }
}

/// Sends one heartbeat. It always names the topics, because the coordinator then repeats the
/// assignment, which may have been in an answer that was lost.
async fn heartbeat(inner: &Inner, epoch: i32) -> Result<ShareGroupHeartbeatResponse, ClientError> {
    let client = &inner.client;
    let group = &inner.config.group;
    let rack = client.config.rack.as_deref();
    let request = ShareGroupHeartbeatRequest {
        group_id: Str::copy_from(group),
        member_id: Str::copy_from(&inner.member_id),
        member_epoch: epoch,
        rack_id: rack.filter(|rack| !rack.is_empty()).map(Str::copy_from),
        subscribed_topic_names: (epoch != LEAVE)
            .then(|| inner.topics.iter().map(Str::from).collect()),
        ..Default::default()
    };

    let attempt = async {
        let reply = client.coordinator(group).await?.call(&request).await?;
        let what = || format!("sending a heartbeat to share group {group:?}");

        // Brokers send this error without a message.
        let is_disabled = reply.error_code == ErrorCode::UnsupportedVersion.code();
        let hint = is_disabled.then(|| Str::from(NOT_ENABLED));
        let message = reply.error_message.as_ref().or(hint.as_ref());
        check(what, reply.error_code, message)?;
        Ok(reply)
    };

    let answer = attempt.await;
    if let Err(error) = &answer {
        client.coordinator_failed(group, error).await;
    }
    answer
}

fn assign(inner: &Inner, assignment: Assignment) {
    let mut partitions = BTreeSet::new();
    for topic in assignment.topic_partitions {
        for index in topic.partitions {
            partitions.insert(TopicIdPartition {
                topic_id: topic.topic_id,
                partition: PartitionIndex(index),
            });
        }
    }

    inner.state.with_now(|state| {
        state.are_routes_stale |= state.assignment != partitions;
        state.assignment = partitions;
    });
    inner.changed.raise();
}

/// Whether `error` says that the sender is not a member.
fn is_removed(error: &ClientError) -> bool {
    use ErrorCode::{FencedMemberEpoch, GroupIdNotFound, UnknownMemberId};
    matches!(
        error.code(),
        Some(UnknownMemberId | FencedMemberEpoch | GroupIdNotFound)
    )
}
