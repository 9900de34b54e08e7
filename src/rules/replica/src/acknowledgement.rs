//! Decides when a produce request is answered, and with which error code. A success must never
//! cover records that can still be lost under the acks that the request asked for.

use milena_probe::{always, sometimes};
use milena_types::{ErrorCode, LeaderEpoch, LogEndOffset};

use crate::Replica;
use crate::leader::Leader;

/// The `acks` setting of a produce request.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Acks {
    /// acks=0: there is no response.
    None,
    /// acks=1: the leader has the records, on its disk if acknowledgements are durable.
    Leader,
    /// acks=all (-1): every in-sync replica has the records, and there are at least
    /// `min.insync.replicas` of them.
    All,
}

/// An `acks` value other than -1, 0 and 1. The error is Kafka's `INVALID_REQUIRED_ACKS`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct UnknownAcks(pub i16);

impl TryFrom<i16> for Acks {
    type Error = UnknownAcks;

    fn try_from(acks: i16) -> Result<Acks, UnknownAcks> {
        match acks {
            0 => Ok(Acks::None),
            1 => Ok(Acks::Leader),
            -1 => Ok(Acks::All),
            other => Err(UnknownAcks(other)),
        }
    }
}

/// The condition that a produce request waits for in one partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct AckWait {
    /// The acks of the request.
    pub acks: Acks,
    /// The leader epoch of the append, as returned by [`Replica::check_append`].
    pub leader_epoch: LeaderEpoch,
    /// The offset after its last record. For a duplicate, the offset after the original's last
    /// record.
    pub required: LogEndOffset,
}

/// The state of a waiting produce request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Acknowledgement {
    /// It must still wait.
    Wait,
    /// It can be answered with this code: `NONE`, `NOT_ENOUGH_REPLICAS_AFTER_APPEND` (committed,
    /// but the ISR has since shrunk below the minimum) or `NOT_LEADER_OR_FOLLOWER` (this node
    /// stopped leading at least for a while, so the records may be lost).
    Done(ErrorCode),
}

/// Decides whether a waiting request can be answered.
pub(crate) fn decide(replica: &Replica, leader: Option<&Leader>, wait: AckWait) -> Acknowledgement {
    if wait.acks == Acks::None {
        return Acknowledgement::Done(ErrorCode::None);
    }

    let Some(leader) = leader.filter(|leader| wait.leader_epoch >= leader.leading_since()) else {
        sometimes!("leadership was lost before an acknowledgement");
        return Acknowledgement::Done(ErrorCode::NotLeaderOrFollower);
    };

    always!(
        wait.leader_epoch <= replica.leader_epoch(),
        "appended in a future epoch: {wait:?}"
    );
    always!(
        wait.required <= replica.log_end(),
        "waits for records that were never appended: {wait:?}"
    );

    let reached = match wait.acks {
        Acks::All => replica.high_watermark().offset(),
        Acks::None | Acks::Leader => replica.own_end().offset(),
    };
    if reached < wait.required.offset() {
        return Acknowledgement::Wait;
    }

    if wait.acks == Acks::All && leader.is_under_min_isr(replica.config()) {
        sometimes!("the ISR fell below min.insync.replicas after an append");
        return Acknowledgement::Done(ErrorCode::NotEnoughReplicasAfterAppend);
    }

    Acknowledgement::Done(ErrorCode::None)
}
