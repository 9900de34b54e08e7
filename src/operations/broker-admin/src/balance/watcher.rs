//! What a balance shows of its plan and its progress.

use milena_healing_rules::placement::{BalancePlan, PlannedMove};

use crate::brokers::Brokers;

/// Follows a balance.
pub trait Watcher: Sync {
    /// Sees the plan before anything changes, and may remove moves from it.
    fn review(&self, proposal: &mut Proposal);

    /// Called when partitions have arrived, and every few seconds.
    fn progress(&self, progress: Progress);
}

/// What a balance would do.
#[non_exhaustive]
pub struct Proposal {
    /// The registered brokers.
    pub brokers: Brokers,
    /// The moves in progress.
    pub under_way: Vec<PlannedMove>,
    /// The moves after those.
    pub plan: BalancePlan,
    /// The number of partitions that their preferred replica does not lead.
    pub elections: usize,
}

/// How far the moves are.
#[derive(Clone, Copy)]
pub struct Progress {
    /// The moves that are complete.
    pub moved: usize,
    /// All moves.
    pub moves: usize,
    /// The bytes that have been copied.
    pub copied_bytes: u64,
    /// All bytes to copy.
    pub bytes: u64,
}
