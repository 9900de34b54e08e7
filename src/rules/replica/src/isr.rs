//! Decides the ISR: caught-up followers join, lagging followers leave (KIP-497). Only one change is
//! in progress at a time. A follower must not join if it may lack records that were committed
//! before this leader's epoch (KAFKA-7128).

use std::time::Duration;

use milena_probe::{always, sometimes};
use milena_types::{BrokerEpoch, ErrorCode, HighWatermark, Instant, LogEndOffset, NodeId};

use crate::eligible::{ActiveBrokers, UNKNOWN, is_eligible};
use crate::leader::Leader;
use crate::{Alteration, Altered};

/// The ISR with `replica` added, if it may join now. It must have all committed records, and
/// everything that was in the log when this leader's epoch began, because earlier leaders may have
/// committed that.
pub(crate) fn with_joined(
    leader: &Leader,
    replica: NodeId,
    high_watermark: HighWatermark,
    active: &ActiveBrokers,
) -> Option<Vec<NodeId>> {
    let isr = &leader.leadership().isr;
    if leader.proposed().is_some() || isr.contains(&replica) {
        return None;
    }

    let follower = leader.follower(replica)?;
    let log_end = follower.log_end?;
    let is_caught_up =
        log_end.offset() >= high_watermark.offset() && log_end >= leader.epoch_start();
    if !is_caught_up || !is_eligible(active, replica, follower.broker_epoch) {
        sometimes!(
            "a caught-up follower was not eligible for the ISR",
            is_caught_up
        );
        return None;
    }

    let mut joined = isr.clone();
    joined.push(replica);
    Some(joined)
}

/// The ISR without the lagging followers; `None` if none lags.
pub(crate) fn without_lagging(
    leader: &Leader,
    node: NodeId,
    log_end: LogEndOffset,
    now: Instant,
    lag_max: Duration,
) -> Option<Vec<NodeId>> {
    let isr = &leader.leadership().isr;
    if leader.proposed().is_some() {
        return None;
    }

    let mut kept = Vec::new();
    for &replica in isr {
        let follower = leader.follower(replica);
        let keeps_up =
            follower.is_some_and(|follower| follower.is_caught_up(log_end, now, lag_max));
        if replica == node || keeps_up {
            kept.push(replica);
        }
    }

    always!(kept.contains(&node), "a leader always keeps up with itself");
    (kept.len() < isr.len()).then_some(kept)
}

/// Adds the known broker epochs to the members of `isr`. Retries of the request keep them, because
/// a broker that has registered again may have lost its log (KIP-903).
pub(crate) fn with_epochs(
    leader: &Leader,
    node: NodeId,
    active: &ActiveBrokers,
    isr: Vec<NodeId>,
) -> Vec<(NodeId, BrokerEpoch)> {
    always!(isr.contains(&node), "a leader does not leave its own ISR");

    let mut members = Vec::with_capacity(isr.len());
    for replica in isr {
        let epoch = if replica == node {
            active.get(&node).copied()
        } else {
            leader
                .follower(replica)
                .map(|follower| follower.broker_epoch)
        };
        members.push((replica, epoch.unwrap_or(UNKNOWN)));
    }

    members
}

/// The AlterPartition request for the proposed ISR.
pub(crate) fn alteration(leader: &Leader) -> Option<Alteration> {
    Some(Alteration {
        leader_epoch: leader.leadership().leader_epoch,
        partition_epoch: leader.leadership().partition_epoch,
        isr: leader.proposed()?.to_vec(),
    })
}

/// Whether the proposal adds a broker that has registered again since. The controller then rejects it
/// for good, because broker epochs only rise (KIP-903).
pub(crate) fn adds_earlier_incarnation(leader: &Leader, active: &ActiveBrokers) -> bool {
    let proposed = leader.proposed().unwrap_or_default();
    proposed.iter().any(|(replica, seen)| {
        let has_registered_again = active.get(replica).is_some_and(|epoch| epoch > seen);
        has_registered_again && *seen != UNKNOWN && !leader.leadership().isr.contains(replica)
    })
}

/// The meaning of the controller's answer to an AlterPartition request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Answer {
    /// The change was made.
    Accepted(Altered),
    /// The change was rejected. The leader may propose a new one.
    Rejected,
    /// The registration has changed in the meantime. The leader keeps the proposal until it sees
    /// the new registration in the metadata.
    Overtaken,
    /// The change was rejected, but an earlier copy of the request may still be accepted: send the
    /// same request again.
    RetryRejected,
    /// The outcome is unknown: send the same request again.
    Unknown,
}

/// Evaluates the controller's answer to an AlterPartition request for the current registration.
///
/// A rejection settles only the request that it answers. An earlier copy, sent over a connection
/// that broke, may still arrive and be accepted once the replica is active. So the leader repeats
/// the request until `replica.lag.time.max.ms` after the connection broke: no request arrives later
/// than that.
pub(crate) fn judge(
    leader: &Leader,
    outcome: Result<Altered, ErrorCode>,
    now: Instant,
    lag_max: Duration,
) -> Answer {
    let current = leader.leadership();
    let copy_may_arrive = leader
        .unknown_since()
        .is_some_and(|since| now <= since.after(lag_max));

    match outcome {
        Ok(altered) if altered.leader_epoch != current.leader_epoch => Answer::Overtaken,
        Ok(altered) if altered.partition_epoch < current.partition_epoch => Answer::Overtaken,
        Ok(altered) => Answer::Accepted(altered),
        Err(ErrorCode::OperationNotAttempted | ErrorCode::IneligibleReplica) if copy_may_arrive => {
            sometimes!(
                "an ISR change was rejected while an earlier copy of the request may be accepted"
            );
            Answer::RetryRejected
        }
        Err(ErrorCode::OperationNotAttempted | ErrorCode::IneligibleReplica) => Answer::Rejected,
        Err(
            ErrorCode::UnknownTopicOrPartition
            | ErrorCode::UnknownTopicId
            | ErrorCode::FencedLeaderEpoch
            | ErrorCode::InvalidUpdateVersion
            | ErrorCode::InvalidRequest
            | ErrorCode::NewLeaderElected,
        ) => Answer::Overtaken,
        Err(_) => Answer::Unknown,
    }
}
