//! The metadata log is committed by a majority of the voters in force (C3), and all nodes agree on
//! these voters (C13). A leader that is no longer a voter does not count (KAFKA-16530), nor do
//! voters whose record was truncated. A leader without a majority resigns (C14, KAFKA-15489).

use std::collections::BTreeMap;
use std::time::Duration;

use milena_tiering::quorums::{OFFSETS_PER_QUORUM, recoveries};
use milena_types::{LeaderEpoch, NodeId, Offset};

use crate::observation::{Observation, OfVoter};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "quorum-majority",
    promise: "A leader of the metadata quorum commits with a majority of the voters that the log \
              names, and resigns without one",
    guarantees: &["C3", "C13", "C14"],
    observes: &["Voter"],
    holds: WITHIN_PROMISES,
};

/// `controller.quorum.fetch.timeout.ms` if a plan does not set it.
const FETCH_TIMEOUT: Duration = Duration::from_secs(2);

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    let fetch_timeout = plan.longest("controller.quorum.fetch.timeout.ms", FETCH_TIMEOUT);
    // a leader resigns after one and a half timeouts, and its clock may be slow
    Box::new(QuorumMajority {
        resigns_within: Some(fetch_timeout * 2),
        ..QuorumMajority::default()
    })
}

#[derive(Default)]
struct QuorumMajority {
    resigns_within: Option<Duration>,
    /// How far each node has acknowledged the log in each epoch.
    fetched: BTreeMap<(NodeId, LeaderEpoch), Offset>,
    /// For each set of voters and the offset of its record: the highest high watermark at which it
    /// was in force.
    in_force: BTreeMap<(Offset, Vec<NodeId>), Offset>,
}

impl QuorumMajority {
    fn agree(&mut self, voters: &[NodeId], since: Offset, end: Offset) -> Result<(), String> {
        // The fixed voters of a recovered quorum say nothing about the log before it.
        let since = since.max(Offset(recoveries(end) * OFFSETS_PER_QUORUM - 1));

        for ((from, others), to) in &self.in_force {
            let overlap_start = since.max(*from);
            let overlap_end = end.min(*to);
            if others != voters && overlap_start < overlap_end {
                return Err(format!(
                    "the voters at {overlap_end} are {voters:?} on one node and {others:?} on \
                     another"
                ));
            }
        }

        let known = self.in_force.entry((since, voters.to_vec())).or_insert(end);
        *known = end.max(*known);
        Ok(())
    }
}

impl Oracle for QuorumMajority {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        let Observation::Voter { node, what } = seen else {
            return Ok(());
        };

        match what {
            OfVoter::Fetches { epoch, offset } => {
                let known = self.fetched.entry((*node, *epoch)).or_insert(*offset);
                *known = (*offset).max(*known);
            }
            OfVoter::Committed {
                end,
                led,
                voters,
                since,
            } => {
                self.agree(voters, *since, *end)?;
                let Some(epoch) = led else { return Ok(()) };

                let has_it = |voter: &&NodeId| {
                    *voter == node || self.fetched.get(&(**voter, *epoch)) >= Some(end)
                };
                let with: Vec<&NodeId> = voters.iter().filter(has_it).collect();
                if with.len() * 2 <= voters.len() {
                    return Err(format!(
                        "node {node} commits below {end} with only {with:?} of the voters \
                         {voters:?}"
                    ));
                }
            }
            OfVoter::CutOff(span) if self.resigns_within.is_some_and(|limit| *span > limit) => {
                return Err(format!(
                    "node {node} leads the quorum, and no majority has reached it for {span:.1?}"
                ));
            }
            OfVoter::CutOff(_) | OfVoter::Said { .. } => {}
        }

        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::history::*;

    const EPOCH: LeaderEpoch = LeaderEpoch(3);

    fn of(node: i32, what: OfVoter) -> Observation {
        Observation::Voter {
            node: NodeId(node),
            what,
        }
    }

    fn committed(
        led: Option<LeaderEpoch>,
        voters: &[i32],
        (since, end): (i64, i64),
    ) -> Observation {
        let voters = voters.iter().copied().map(NodeId).collect();
        of(
            1,
            OfVoter::Committed {
                end: Offset(end),
                led,
                voters,
                since: Offset(since),
            },
        )
    }

    #[test]
    fn a_commit_without_a_majority_is_reported() {
        let fetches = |node, offset| {
            of(
                node,
                OfVoter::Fetches {
                    epoch: EPOCH,
                    offset: Offset(offset),
                },
            )
        };

        let commit = |voters| committed(Some(EPOCH), voters, (5, 9));
        assert!(fires(&[fetches(2, 9), commit(&[1, 2, 3])]).is_empty());
        assert_eq!(
            fires(&[fetches(2, 8), commit(&[1, 2, 3])]),
            ["quorum-majority"]
        );
        assert_eq!(
            fires(&[fetches(2, 9), commit(&[2, 3])]),
            ["quorum-majority"],
            "the leader is no voter"
        );
    }

    #[test]
    fn different_voters_at_one_offset_are_reported() {
        let all = || committed(None, &[1, 2, 3], (-1, 7));
        assert!(fires(&[all(), committed(None, &[1, 2], (7, 9))]).is_empty());
        assert_eq!(
            fires(&[all(), committed(None, &[1, 2], (6, 9))]),
            ["quorum-majority"]
        );
    }

    #[test]
    fn a_leader_that_does_not_resign_is_reported() {
        let cut_off = |seconds| of(1, OfVoter::CutOff(Duration::from_secs(seconds)));
        assert!(fires(&[cut_off(3)]).is_empty());
        assert_eq!(fires(&[cut_off(5)]), ["quorum-majority"]);
    }
}
