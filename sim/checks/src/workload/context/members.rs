//! State that the members of consumer groups and the final checks of groups share.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use milena_types::Offset;
use milena_world::Node;

use crate::plan::PlanPartition;

/// A member of a group by number. It has a machine of its own.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct MemberKey {
    /// The number of the group.
    pub(crate) group: u16,
    /// The number of the member.
    pub(crate) member: u16,
}

/// The members of all groups. Clones share the state.
#[derive(Clone, Default)]
pub(crate) struct Members(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    /// All members must stop now.
    end: bool,
    /// The number of processes so far.
    processes: u32,
    machines: BTreeMap<MemberKey, Node>,
    /// The applications that process a record until then, whatever happens.
    busy: BTreeMap<MemberKey, Duration>,
    /// How far members have read.
    reached: BTreeMap<(u16, PlanPartition), Offset>,
    /// How often an assignment has changed in each group.
    changes: BTreeMap<u16, u32>,
}

impl Members {
    fn with<T>(&self, act: impl FnOnce(&mut State) -> T) -> T {
        act(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// A process of `member` starts on `machine`. Returns its number, which is unique in the run.
    pub(crate) fn begin(&self, member: MemberKey, machine: &Node) -> u32 {
        self.with(|state| {
            state.machines.insert(member, machine.clone());
            state.processes += 1;
            state.processes
        })
    }

    /// The machines of all members that have run.
    pub(crate) fn machines(&self) -> Vec<(MemberKey, Node)> {
        self.with(|state| {
            state
                .machines
                .iter()
                .map(|(key, node)| (*key, node.clone()))
                .collect()
        })
    }

    /// The members of `group` that run.
    pub(crate) fn running(&self, group: u16) -> BTreeSet<u16> {
        let all = self.machines().into_iter();
        all.filter(|(key, node)| key.group == group && node.is_up())
            .map(|(key, _)| key.member)
            .collect()
    }

    /// Tells all members to stop.
    pub(crate) fn end(&self) {
        self.with(|state| state.end = true);
    }

    /// Whether all members must stop.
    pub(crate) fn must_end(&self) -> bool {
        self.with(|state| state.end)
    }

    /// The application of `member` processes its next records until `until`.
    pub(crate) fn keep_busy(&self, member: MemberKey, until: Duration) {
        self.with(|state| state.busy.insert(member, until));
    }

    /// Until when the application of `member` is busy.
    pub(crate) fn busy_until(&self, member: MemberKey) -> Duration {
        self.with(|state| state.busy.get(&member).copied().unwrap_or_default())
    }

    /// The group has read everything of `tp` below `offset`.
    pub(crate) fn reached(&self, group: u16, tp: PlanPartition, offset: Offset) {
        self.with(|state| {
            let reached = state.reached.entry((group, tp)).or_insert(offset);
            *reached = offset.max(*reached);
        });
    }

    /// Whether the group has read everything of `tp` below `offset`.
    pub(crate) fn has_reached(&self, group: u16, tp: PlanPartition, offset: Offset) -> bool {
        self.with(|state| {
            state
                .reached
                .get(&(group, tp))
                .is_some_and(|reached| *reached >= offset)
        })
    }

    /// The assignment of a member has changed.
    pub(crate) fn changed(&self, group: u16) {
        self.with(|state| *state.changes.entry(group).or_default() += 1);
    }

    /// How often assignments have changed in `group`.
    pub(crate) fn changes(&self, group: u16) -> u32 {
        self.with(|state| state.changes.get(&group).copied().unwrap_or_default())
    }
}
