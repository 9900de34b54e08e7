//! The invariants of a group, for tests and the simulator.

use std::collections::BTreeMap;

use milena_wire::Str;

use super::expire::CHECK_INTERVAL_MIN;
use super::{Classic, Phase};

impl Classic {
    /// Checks the sums, the indexes and the phase against the members. Returns the first
    /// contradiction.
    pub(crate) fn check(&self) -> Result<(), String> {
        let members = &self.members;
        let ensure = |holds: bool, what: &str| {
            if holds {
                Ok(())
            } else {
                Err(format!("{what}: {self:?}"))
            }
        };

        let mut supporters: BTreeMap<&Str, usize> = BTreeMap::new();
        for protocol in members.values().flat_map(|member| &member.protocols) {
            *supporters.entry(&protocol.name).or_default() += 1;
        }
        let counted = self.supporters.iter().map(|(name, count)| (name, *count));
        ensure(supporters.into_iter().eq(counted), "supporters")?;

        let joining = members
            .values()
            .filter(|member| member.join.is_some())
            .count();
        ensure(joining == self.joining, "joining")?;

        let bytes: usize = members.values().map(|member| member.bytes()).sum();
        ensure(bytes == self.bytes, "bytes")?;

        let instances = members
            .iter()
            .filter(|(_, member)| member.instance_id.is_some())
            .count();
        ensure(instances == self.static_members.len(), "static members")?;

        let is_current = |(instance_id, member_id)| {
            members
                .get(member_id)
                .is_some_and(|member| member.instance_id.as_ref() == Some(instance_id))
        };
        ensure(self.static_members.iter().all(is_current), "static members")?;

        let are_disjoint = self.pending.keys().all(|id| !members.contains(id));
        ensure(are_disjoint, "pending members")?;

        match &self.leader {
            Some(leader) => ensure(members.contains(leader), "leader")?,
            None => ensure(!matches!(self.phase, Phase::Completing { .. }), "no leader")?,
        }

        self.check_phase_of_members()
            .map_err(|what| format!("{what}: {self:?}"))
    }

    fn check_phase_of_members(&self) -> Result<(), &'static str> {
        let joins = self.joining > 0;
        let syncs = self.members.values().any(|member| member.sync.is_some());
        let is_possible = match self.phase {
            Phase::Empty => self.members.is_empty(),
            Phase::Preparing { .. } => !syncs,
            Phase::Completing { .. } => !joins && !self.members.is_empty(),
            Phase::Stable { .. } => !joins && !syncs && !self.members.is_empty(),
        };
        if !is_possible {
            return Err("phase");
        }

        if self.next_check <= self.earliest_deadline().after(CHECK_INTERVAL_MIN) {
            Ok(())
        } else {
            Err("a deadline would be missed")
        }
    }
}
