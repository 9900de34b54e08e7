//! The invariants of a consumer group, for tests and the simulator. G1 to G4 are in
//! docs/internals/guarantees.md.

use std::collections::BTreeSet;

use super::state::Index;
use super::{CHECK_INTERVAL_MIN, Consumer, State};

impl Consumer {
    /// Returns the first invariant that does not hold.
    pub(super) fn check_invariants(&self) -> Result<(), &'static str> {
        let ensure = |holds: bool, what| if holds { Ok(()) } else { Err(what) };
        ensure(
            self.hard.index == Index::of(&self.hard.members),
            "the index follows from the members",
        )?;
        ensure(
            self.hard.index.owned.values().all(|owners| *owners == 1),
            "G1: a partition has one owner",
        )?;
        ensure(
            self.hard.assignment_epoch <= self.hard.epoch,
            "G3: the assignment is not ahead of the group",
        )?;

        let mut targets = BTreeSet::new();
        for member in self.hard.members.values() {
            let current = &member.current;
            ensure(
                member
                    .target
                    .iter()
                    .all(|partition| targets.insert(partition)),
                "G2: a partition is in one target",
            )?;
            ensure(
                current.epoch <= self.hard.assignment_epoch,
                "G3: a member is not ahead of the assignment",
            )?;

            if current.epoch == self.hard.epoch {
                let has_released = current
                    .owned()
                    .all(|partition| member.target.contains(&partition));
                ensure(
                    has_released,
                    "G3: a member in the newest epoch owns only its target",
                )?;

                let is_complete =
                    current.state != State::Stable || current.assigned.keys().eq(&member.target);
                ensure(is_complete, "G4: a stable member owns its whole target")?;
            }
        }

        ensure(
            self.deadlines.keys().eq(self.hard.members.keys()),
            "each member has a session",
        )?;
        for deadlines in self.deadlines.values() {
            ensure(
                self.next_check <= deadlines.earliest().after(CHECK_INTERVAL_MIN),
                "no deadline is missed",
            )?;
        }

        Ok(())
    }
}
