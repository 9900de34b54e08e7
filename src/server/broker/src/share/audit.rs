//! What the leader of a share partition shows the simulator with `audit!`, beside its core. None of
//! this runs in production.

use milena_machine::Now;
use milena_share::partition::{Acknowledgement, Acquired};
use milena_share::state::ShareKey;
use milena_types::{Isolation, LeaderEpoch, Offset};

/// The epochs in which a leader delivers a share partition, as `audit!` shows them.
#[derive(Debug)]
pub struct DeliveryEpochs {
    /// The share partition.
    pub key: ShareKey,
    /// The epoch of the leader.
    pub leader_epoch: LeaderEpoch,
    /// The state epoch that it has read.
    pub state_epoch: i32,
}

/// What a leader has decided about the records of a share group.
#[derive(Debug)]
pub struct ShareDecision {
    /// The share partition and its leader.
    pub epochs: DeliveryEpochs,
    /// The time on the leader's clocks.
    pub now: Now,
    /// What has happened.
    pub step: ShareStep,
}

/// The first and the last record of an acknowledgement, and its types.
pub type AcknowledgedRange = (Offset, Offset, Vec<i8>);

/// A step of a share partition.
#[derive(Debug)]
pub enum ShareStep {
    /// It has loaded its state.
    Loaded,
    /// This member has fetched with this isolation, and gets these records.
    Acquired(String, Isolation, Vec<Acquired>),
    /// A member has sent acknowledgements.
    Acknowledged {
        /// The member.
        member: String,
        /// What it has sent.
        ranges: Vec<AcknowledgedRange>,
        /// Whether they take effect.
        is_accepted: bool,
    },
    /// The session of this member has ended.
    Left(String),
    /// Its timer has fired.
    Timer,
    /// Its settings or the start of its log have changed, or its dead letters are written.
    Informed,
}

impl ShareStep {
    pub(super) fn acknowledged(
        member: &str,
        acknowledgements: &[Acknowledgement<'_>],
        is_accepted: bool,
    ) -> ShareStep {
        let ranges = acknowledgements
            .iter()
            .map(|one| (one.first_offset, one.last_offset, one.types.to_vec()));
        ShareStep::Acknowledged {
            member: member.to_owned(),
            ranges: ranges.collect(),
            is_accepted,
        }
    }
}
