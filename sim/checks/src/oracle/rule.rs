//! The description of an oracle: its promise, the guarantees that it checks, what it observes, and
//! up to which damage it holds.

use crate::plan::Damage;

/// The description of an oracle.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Rule {
    /// Its id.
    pub id: &'static str,
    /// What must be true.
    pub promise: &'static str,
    /// The guarantees that it checks, by their ids in `docs/internals/guarantees.md`.
    pub guarantees: &'static [&'static str],
    /// The kinds of [`crate::observation::Observation`] that it gets.
    pub observes: &'static [&'static str],
    /// The damage with which it must hold.
    pub holds: &'static [Damage],
}

/// Only within the promises.
pub const WITHIN_PROMISES: &[Damage] = &[Damage::Tolerated];
/// Also if unsynced records were lost, but not if files are corrupted.
pub const UNLESS_CORRUPTED: &[Damage] = &[Damage::Tolerated, Damage::UnsyncedLost];
/// Unless disks were lost.
pub const UNLESS_DISKS_LOST: &[Damage] =
    &[Damage::Tolerated, Damage::UnsyncedLost, Damage::Corrupted];
/// With any damage.
pub const ALWAYS: &[Damage] = &[
    Damage::Tolerated,
    Damage::UnsyncedLost,
    Damage::Corrupted,
    Damage::DisksLost,
];

impl Rule {
    /// Whether it must hold with this damage.
    pub fn holds_in(&self, damage: Damage) -> bool {
        self.holds.contains(&damage)
    }
}
