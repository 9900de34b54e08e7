//! OffsetFetch returns the last acknowledged commit, or a newer one without an answer, also after
//! the coordinator has moved (G6). It observes groups without members, whose commits are sent once,
//! so a commit without an answer may take effect at any later time, but only once. Answers of a
//! broker that does not know the newest coordinators are not observed.

use std::collections::BTreeMap;

use milena_types::Offset;

use crate::observation::{Observation, OfRegister};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "committed-offset",
    promise: "An acknowledged commit of an offset is fetched until a newer one replaces it",
    guarantees: &["G6"],
    observes: &["Register"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(CommittedOffset {
        groups: BTreeMap::new(),
        may_expire: plan.offsets_expire(),
    })
}

/// A commit.
struct Commit {
    /// When it was sent.
    sent: u64,
    /// When it had taken effect at the latest, because it was acknowledged or fetched.
    done: Option<u64>,
}

pub(super) struct CommittedOffset {
    groups: BTreeMap<u16, BTreeMap<Offset, Commit>>,
    /// Whether offsets of groups without members expire in the run.
    may_expire: bool,
}

impl CommittedOffset {
    fn fetched(
        &mut self,
        group: u16,
        requested_at: u64,
        offset: Option<Offset>,
        is_whole: bool,
        tick: u64,
    ) -> Result<(), String> {
        let commits = self.groups.entry(group).or_default();

        // The newest commit that had taken effect when the fetch was sent.
        let last = commits
            .iter()
            .filter(|(_, commit)| commit.done.is_some_and(|done| done <= requested_at))
            .max_by_key(|(_, commit)| commit.sent);
        let Some(offset) = offset else {
            return match last {
                Some((last, _)) if !self.may_expire => Err(format!(
                    "group r{group} has no offset, and {last} was committed"
                )),
                _ => Ok(()),
            };
        };

        let Some(commit) = commits.get(&offset) else {
            return Err(format!(
                "group r{group} has the offset {offset}, which was never committed"
            ));
        };
        if !is_whole {
            return Err(format!(
                "group r{group} has the offset {offset} with the text of another one"
            ));
        }

        if let (Some(done), Some((newer, last))) = (commit.done, last)
            && last.sent >= done
            && *newer != offset
        {
            return Err(format!(
                "group r{group} has the offset {offset}, and later {newer} was committed"
            ));
        }

        let commit = commits.get_mut(&offset).expect("it was found");
        commit.done.get_or_insert(tick);
        Ok(())
    }
}

impl Oracle for CommittedOffset {
    fn observe(&mut self, seen: &Observation, tick: u64) -> Result<(), String> {
        let Observation::Register { group, what } = seen else {
            return Ok(());
        };

        match what {
            OfRegister::Sent { offset } => {
                let commit = Commit {
                    sent: tick,
                    done: None,
                };
                self.groups
                    .entry(*group)
                    .or_default()
                    .insert(*offset, commit);
            }
            OfRegister::Acked { offset } => {
                if let Some(commit) = self.groups.entry(*group).or_default().get_mut(offset) {
                    commit.done.get_or_insert(tick);
                }
            }
            OfRegister::Fetched {
                asked,
                offset,
                is_whole,
            } => {
                return self.fetched(*group, *asked, *offset, *is_whole, tick);
            }
        }

        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::history::*;

    fn of(what: OfRegister) -> Observation {
        Observation::Register { group: 0, what }
    }

    fn sent(offset: i64) -> Observation {
        of(OfRegister::Sent {
            offset: Offset(offset),
        })
    }

    fn acked(offset: i64) -> Observation {
        of(OfRegister::Acked {
            offset: Offset(offset),
        })
    }

    /// A fetch that was sent after `asked` observations.
    fn fetched(asked: u64, offset: Option<i64>) -> Observation {
        of(OfRegister::Fetched {
            asked,
            offset: offset.map(Offset),
            is_whole: true,
        })
    }

    #[test]
    fn lost_overtaken_and_invented_commits_are_reported() {
        let is_wrong = |history: &[Observation]| fires(history).contains(&"committed-offset");
        let two = [sent(1), acked(1), sent(2), acked(2)];
        let after = |asked, offset| [&two[..], &[fetched(asked, offset)]].concat();
        assert!(!is_wrong(&after(4, Some(2))));
        assert!(is_wrong(&after(4, None)), "lost");
        assert!(is_wrong(&after(4, Some(1))), "overtaken");
        assert!(is_wrong(&after(4, Some(3))), "invented");
        assert!(
            !is_wrong(&after(3, Some(1))),
            "fetched while the second commit was sent"
        );
        assert!(
            !is_wrong(&[sent(1), sent(2), acked(2), fetched(3, Some(1))]),
            "it had no answer"
        );

        let seen = [
            sent(1),
            fetched(1, Some(1)),
            sent(2),
            acked(2),
            fetched(4, Some(1)),
        ];
        assert!(is_wrong(&seen), "it had taken effect before");

        let other = of(OfRegister::Fetched {
            asked: 2,
            offset: Some(Offset(1)),
            is_whole: false,
        });
        assert!(is_wrong(&[sent(1), acked(1), other]), "with another text");
    }
}
