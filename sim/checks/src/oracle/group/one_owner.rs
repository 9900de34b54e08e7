//! Within one generation of a consumer group, only one member gets records of a partition (G1). A
//! static member that restarts is the same member.

use std::collections::BTreeMap;

use crate::observation::{MemberId, Observation, OfMember};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::{Plan, PlanPartition};

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "one-owner",
    promise: "In one generation of a consumer group, only one member gets records of a partition",
    guarantees: &["G1"],
    observes: &["Member"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(OneOwner {
        owners: BTreeMap::new(),
        may_restart: plan.offsets_expire() || plan.mixes_protocols(),
    })
}

pub(super) struct OneOwner {
    /// The owner of each partition by group and generation.
    owners: BTreeMap<(u16, i32, PlanPartition), MemberId>,
    /// Whether groups are deleted with their expired offsets, or change their protocol while they
    /// are empty. Their generations then start again.
    may_restart: bool,
}

fn is_same(owner: MemberId, member: MemberId) -> bool {
    let is_same_static_member = owner.instance > 0 && owner.instance == member.instance;
    owner.process == member.process || is_same_static_member
}

impl Oracle for OneOwner {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        let Observation::Member {
            id,
            what:
                OfMember::Got {
                    tp,
                    generation: Some(generation),
                    ..
                },
        } = seen
        else {
            return Ok(());
        };

        if self.may_restart {
            return Ok(());
        }

        let owner = *self
            .owners
            .entry((id.group, *generation, *tp))
            .or_insert(*id);

        if is_same(owner, *id) {
            Ok(())
        } else {
            Err(format!(
                "in generation {generation}, {id} got records of {tp}, which {owner} has"
            ))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::history::*;

    fn got(process: u32, instance: u16, generation: i32) -> Observation {
        let what = OfMember::Got {
            tp: TP,
            generation: Some(generation),
            records: vec![],
        };

        Observation::Member {
            id: MemberId {
                group: 0,
                process,
                instance,
            },
            what,
        }
    }

    #[test]
    fn two_owners_in_one_generation_are_reported() {
        let all = |history: &[Observation]| fires(history).contains(&"one-owner");
        assert!(all(&[got(1, 0, 5), got(2, 0, 5)]));
        assert!(!all(&[got(1, 0, 5), got(2, 0, 6), got(1, 0, 5)]));
        assert!(
            !all(&[got(1, 3, 5), got(2, 3, 5)]),
            "a static member restarts"
        );
    }
}
