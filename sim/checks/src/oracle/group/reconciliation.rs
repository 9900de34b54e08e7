//! The members of a consumer group (KIP-848) never own a partition together, their epochs only
//! rise, and the coordinator's description of the group is consistent (G1 to G5).
//!
//! A member that was removed does not know it at once. So two owners count only if both get a later
//! heartbeat through.

use std::collections::{BTreeMap, BTreeSet};

use crate::observation::{DescribedMember, Observation, OfGroup, OfHeartbeats};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "reconciliation",
    promise: "In a KIP-848 group a partition has one owner and one target, epochs are never \
              forgotten, and late commits are refused",
    guarantees: &["G1", "G2", "G3", "G4", "G5"],
    observes: &["Group"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    let partitions = plan
        .partitions()
        .filter(|tp| tp.topic == 0)
        .map(|tp| i32::from(tp.partition))
        .collect();
    Box::new(Reconciliation {
        partitions,
        ..Reconciliation::default()
    })
}

#[derive(Default)]
struct Member {
    epoch: i32,
    owned: BTreeSet<i32>,
    /// When its last successful heartbeat was sent.
    asked: u64,
    /// The epochs and partitions in heartbeats that may still arrive. The protocol cannot tell them
    /// from new ones.
    under_way: Vec<(i32, BTreeSet<i32>)>,
}

impl Member {
    /// Whether no heartbeat can make the coordinator believe that the member does not own
    /// `partition`.
    fn claims(&self, partition: &i32) -> bool {
        self.owned.contains(partition)
            && self
                .under_way
                .iter()
                .all(|(_, owned)| owned.contains(partition))
    }
}

#[derive(Default)]
struct Reconciliation {
    partitions: Vec<i32>,
    members: BTreeMap<String, Member>,
    /// When two members first owned the same partition.
    shared: BTreeMap<([String; 2], i32), u64>,
    /// An assignment epoch in which the coordinator knew the topic.
    complete_since: Option<i32>,
}

impl Reconciliation {
    fn member(&mut self, id: &str) -> &mut Member {
        self.members.entry(id.to_owned()).or_default()
    }

    fn check_owners(&mut self, id: &String, tick: u64) -> Result<(), String> {
        let own = &self.members[id];
        for (other_id, other) in self.members.iter().filter(|(other, _)| *other != id) {
            for partition in &own.owned {
                if own.claims(partition) && other.claims(partition) {
                    let owners = [id.clone(), other_id.clone()];
                    self.shared.entry((owners, *partition)).or_insert(tick);
                }
            }
        }

        for (([first, second], partition), since) in &self.shared {
            let is_still_member = |id: &String| self.members[id].asked > *since;
            if is_still_member(first) && is_still_member(second) {
                return Err(format!(
                    "G1: members {first} and {second} both owned t0-{partition}"
                ));
            }
        }

        Ok(())
    }

    fn check_targets(&mut self, epoch: i32, members: &[DescribedMember]) -> Result<(), String> {
        let mut targets: Vec<i32> = members
            .iter()
            .flat_map(|member| &member.target)
            .copied()
            .collect();
        targets.sort_unstable();

        if targets == self.partitions {
            self.complete_since.get_or_insert(epoch);
        } else if !targets.is_empty() || self.complete_since.is_some_and(|since| since <= epoch) {
            return Err(format!(
                "G2: the target of epoch {epoch} has the partitions {targets:?}"
            ));
        }

        Ok(())
    }
}

impl Oracle for Reconciliation {
    fn observe(&mut self, seen: &Observation, tick: u64) -> Result<(), String> {
        let Observation::Group {
            what: OfGroup::Heartbeats(what),
            ..
        } = seen
        else {
            return Ok(());
        };

        let ensure = |holds: bool, rule: &str| {
            if holds {
                Ok(())
            } else {
                Err(format!("{rule}: {what:?}"))
            }
        };

        match what {
            OfHeartbeats::Answered {
                member: id,
                asked,
                epoch,
                owned,
            } => {
                let member = self.member(id);
                ensure(member.epoch <= *epoch, "G3: the epoch of a member fell")?;
                member.epoch = *epoch;
                member.asked = *asked;
                member.owned = owned.clone();
                self.check_owners(id, tick)?;
            }
            OfHeartbeats::Revoked { member, owned } => self.member(member).owned.clone_from(owned),
            OfHeartbeats::Unanswered { member } => {
                let member = self.member(member);
                member.under_way.push((member.epoch, member.owned.clone()));
            }
            OfHeartbeats::Fenced { member } => {
                let member = self.member(member);
                let is_outdated = |(epoch, owned): &(i32, BTreeSet<i32>)| {
                    *epoch < member.epoch || !member.owned.is_subset(owned)
                };
                ensure(
                    member.under_way.iter().any(is_outdated),
                    "G3: the coordinator forgot an epoch that it gave out",
                )?;
            }
            OfHeartbeats::LateCommit { is_accepted, .. } => {
                ensure(!is_accepted, "G5: a late commit took effect")?
            }
            OfHeartbeats::Described {
                is_at_rest,
                epoch,
                assignment_epoch,
                members,
            } => {
                let is_ordered = assignment_epoch <= epoch
                    && members
                        .iter()
                        .all(|member| member.epoch <= *assignment_epoch);
                ensure(is_ordered, "G3: the epochs are out of order")?;

                let has_arrived = assignment_epoch == epoch
                    && members
                        .iter()
                        .all(|member| member.epoch == *epoch && member.owned == member.target);
                ensure(
                    has_arrived || !is_at_rest,
                    "G4: a group at rest has not reached its target",
                )?;

                if assignment_epoch == epoch && !members.is_empty() {
                    self.check_targets(*epoch, members)?;
                }
            }
        }

        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::history::*;

    fn broken(history: &[OfHeartbeats]) -> Vec<&'static str> {
        let seen = |what: &OfHeartbeats| Observation::Group {
            group: "h0".to_owned(),
            what: OfGroup::Heartbeats(what.clone()),
        };
        fires(&history.iter().map(seen).collect::<Vec<_>>())
    }

    fn is_reported(history: &[OfHeartbeats]) -> bool {
        broken(history).contains(&RULE.id)
    }

    fn owns(member: &str, asked: u64, epoch: i32) -> OfHeartbeats {
        OfHeartbeats::Answered {
            member: member.to_owned(),
            asked,
            epoch,
            owned: BTreeSet::from([0]),
        }
    }

    #[test]
    fn two_owners_are_reported_unless_one_was_removed() {
        let history = [
            owns("a", 0, 2),
            owns("b", 0, 3),
            owns("b", 9, 3),
            owns("a", 9, 2),
        ];
        assert!(broken(&history).contains(&"reconciliation") && !is_reported(&history[..3]));
    }

    #[test]
    fn lost_epochs_late_commits_and_inconsistent_groups_are_reported() {
        let member = || "a".to_owned();
        let described = |is_at_rest, epoch, members| {
            let one = DescribedMember {
                epoch: 2,
                owned: BTreeSet::new(),
                target: BTreeSet::from([0]),
            };
            OfHeartbeats::Described {
                is_at_rest,
                epoch,
                assignment_epoch: 2,
                members: vec![one; members],
            }
        };

        for wrong in [
            owns("a", 0, 1),
            OfHeartbeats::Fenced { member: member() },
            OfHeartbeats::LateCommit {
                member: member(),
                partition: 0,
                is_accepted: true,
            },
            described(false, 2, 2),
            described(false, 1, 0),
            described(true, 3, 0),
        ] {
            assert!(is_reported(&[owns("a", 0, 2), wrong.clone()]), "{wrong:?}");
        }

        assert!(!is_reported(&[
            described(true, 2, 0),
            described(false, 3, 1)
        ]));
    }
}
