//! A failed `verify!` stops the owner of its state, and nothing else. The faults `broken-partition`,
//! `broken-state` and `broken-metadata-log` cause the failures. That all others go on is judged by
//! `delay` and `starvation`.

use std::collections::{BTreeMap, BTreeSet};

use milena_broker::{CoordinatorStep, Leadership, PartitionStep};
use milena_log::{Log, LogStep};
use milena_probe::Violation;
use milena_replica::Replica;
use milena_share::partition::SharePartition;
use milena_types::TopicIdPartition;

use super::{AUDIT, Audit, Verdict};
use crate::fault::process::broken_invariant::{Owner, Spoiled};
use crate::oracle::{ALWAYS, Oracle, Rule};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "contained",
    promise: "A broken invariant stops one partition, coordinator or share partition, which then \
              writes and commits nothing from that state",
    guarantees: &[],
    observes: &[AUDIT],
    holds: ALWAYS,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(Contained::default())
}

/// The share partition or replica that is in the rest of a step in which a `verify!` has failed. It
/// skips parts of that step, and then gives up its state and all that it has decided.
#[derive(Default)]
pub(in crate::oracle) struct BrokenStep(Option<Owner>);

impl BrokenStep {
    /// Takes each audit, and says whether it shows such a state.
    pub(in crate::oracle) fn hides(&mut self, audit: &Audit) -> bool {
        if let Some((spoiled, ())) = audit.of::<Spoiled, ()>() {
            self.0 = Some(spoiled.owner);
        } else if audit.step.is::<Violation>() {
            self.0 = None;
        }

        match self.0 {
            Some(Owner::Queue) => audit.state.is::<SharePartition>(),
            Some(Owner::Replica) => audit.state.is::<Replica>(),
            _ => false,
        }
    }
}

#[derive(Default)]
struct Contained {
    has_failures: bool,
    /// For each machine: how many failures have not stopped a partition yet.
    unclaimed: BTreeMap<usize, u32>,
    stopped: BTreeSet<(usize, TopicIdPartition)>,
    /// The tasks of the coordinators that must load their state again.
    reloading: BTreeSet<u64>,
}

impl Oracle for Contained {
    fn audit(&mut self, audit: &Audit) -> Verdict {
        let machine = audit.node.index();
        if let Some((spoiled, ())) = audit.of::<Spoiled, ()>() {
            return Some(self.fails(audit, spoiled));
        }
        if let Some((id, violation)) = audit.of::<TopicIdPartition, Violation>() {
            return Some(self.stops(machine, *id, violation));
        }
        if !self.has_failures {
            return None;
        }

        if let Some((log, step)) = audit.of::<Log, LogStep>() {
            let violation = log.violation()?;
            let is_change = matches!(
                step,
                LogStep::Appends(_) | LogStep::Retains(_) | LogStep::Swaps { .. }
            );
            let problem = || format!("{} is changed after: {violation}", log.dir());
            return Some(if is_change { Err(problem()) } else { Ok(()) });
        }

        if let Some((id, step)) = audit.of::<TopicIdPartition, PartitionStep>() {
            match step {
                PartitionStep::Opens(..) => _ = self.stopped.remove(&(machine, *id)),
                PartitionStep::Commits(_) if self.stopped.contains(&(machine, *id)) => {
                    return Some(Err(format!("{id:?} commits although it has stopped")));
                }
                _ => {}
            }
            return None;
        }

        let (leadership, step) = audit.step.downcast_ref::<(Leadership, CoordinatorStep)>()?;
        let task = audit.node.world().running_task();
        match step {
            CoordinatorStep::Loaded { .. } => self.reloading.remove(&task).then_some(Ok(())),
            CoordinatorStep::Appended(_) if self.reloading.contains(&task) => Some(Err(format!(
                "the coordinator of {} appends from a state that has broken an invariant",
                leadership.partition
            ))),
            _ => None,
        }
    }
}

impl Contained {
    fn fails(&mut self, audit: &Audit, spoiled: &Spoiled) -> Result<(), String> {
        let Spoiled { owner, check } = spoiled;
        self.has_failures = true;
        match owner {
            Owner::Log | Owner::Replica => {
                *self.unclaimed.entry(audit.node.index()).or_default() += 1;
            }
            Owner::Coordinator => _ = self.reloading.insert(audit.node.world().running_task()),
            Owner::Queue | Owner::MetadataLog => {}
            // A round looks at the result of its `verify!` itself.
            Owner::Tiering => return Ok(()),
        }

        if check.is_contained {
            return Ok(());
        }
        Err(format!(
            "no {owner} learns that `{}` has failed in {}",
            check.condition, check.module
        ))
    }

    fn stops(
        &mut self,
        machine: usize,
        id: TopicIdPartition,
        violation: &Violation,
    ) -> Result<(), String> {
        self.stopped.insert((machine, id));

        let unclaimed = self.unclaimed.entry(machine).or_default();
        *unclaimed = unclaimed
            .checked_sub(1)
            .ok_or_else(|| format!("a second partition stops because of: {violation}"))?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::any::Any;

    use milena_probe::Check;
    use milena_types::Offset;

    use super::*;
    use crate::oracle::state::examples::*;

    fn spoiled(owner: Owner, is_contained: bool) -> Spoiled {
        let check = Check {
            module: "milena_group",
            condition: "is_right",
            is_contained,
        };
        Spoiled { owner, check }
    }

    fn fired(node: &milena_world::Node, shown: &[(&dyn Any, &dyn Any)]) -> bool {
        fires(node, &Default::default(), shown).contains(&"contained")
    }

    #[test]
    fn a_failure_that_no_owner_learns_of_is_reported() {
        on_a_node(async move |node| {
            assert!(!fired(&node, &[(&spoiled(Owner::Queue, true), &())]));
            assert!(fired(&node, &[(&spoiled(Owner::Queue, false), &())]));
        });
    }

    #[test]
    fn a_coordinator_must_load_before_it_appends_again() {
        on_a_node(async move |node| {
            let failure = spoiled(Owner::Coordinator, true);
            let load = loaded("coordinators-0");
            let append = (load.0.clone(), CoordinatorStep::Appended(Offset(2)));

            assert!(fired(&node, &[(&failure, &()), (&(), &append)]));
            assert!(!fired(
                &node,
                &[(&failure, &()), (&(), &load), (&(), &append)]
            ));
        });
    }
}
