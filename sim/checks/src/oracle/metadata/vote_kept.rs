//! What a node tells its peers about its epoch and its vote survives a crash (C2): it is on disk
//! before it is said, a later process never names a lower epoch, and the node never votes twice in
//! an epoch.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use milena_types::{LeaderEpoch, NodeId};

use crate::excuses::Excuses;
use crate::observation::{Ballot, Observation, OfVoter};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "vote-kept",
    promise: "The epoch and the vote that a node tells its peers are on disk, and hold after a \
              restart",
    guarantees: &["C1", "C2"],
    observes: &["Voter"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(VoteKept::default())
}

#[derive(Default)]
struct VoteKept {
    /// How often each node has lost the disk with its votes.
    losses: BTreeMap<NodeId, usize>,
    /// The highest epoch that each process of each node has named.
    epochs: BTreeMap<(NodeId, u64), LeaderEpoch>,
    votes: BTreeMap<(NodeId, LeaderEpoch), NodeId>,
}

impl Oracle for VoteKept {
    fn excuse(&mut self, excuses: &Arc<Excuses>) {
        for node in BTreeSet::from_iter(self.epochs.keys().map(|(node, _)| *node)) {
            let times = excuses.times_votes_were_lost((node.get() - 1) as u16);
            if self.losses.insert(node, times).unwrap_or(0) < times {
                self.epochs.retain(|(own, _), _| *own != node);
                self.votes.retain(|(own, _), _| *own != node);
            }
        }
    }

    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        let Observation::Voter {
            node,
            what:
                OfVoter::Said {
                    start,
                    ballot,
                    saved,
                    knows_leader,
                },
        } = seen
        else {
            return Ok(());
        };

        let Ballot { epoch, vote } = *ballot;
        let has_vote = vote.is_none() || vote == saved.vote || *knows_leader;
        if saved.epoch < epoch || (saved.epoch == epoch && !has_vote) {
            return Err(format!(
                "node {node} says {ballot:?}, and its disk has {saved:?}"
            ));
        }

        let highest = self.epochs.entry((*node, *start)).or_insert(epoch);
        *highest = epoch.max(*highest);

        let earlier_processes = self.epochs.range((*node, 0)..(*node, *start));
        let before = earlier_processes.map(|(_, epoch)| *epoch).max();
        if let Some(before) = before
            && before > epoch
        {
            return Err(format!(
                "node {node} named epoch {before}, and names {epoch} after a restart"
            ));
        }

        if let Some(vote) = vote
            && let Some(first) = self.votes.insert((*node, epoch), vote)
            && first != vote
        {
            return Err(format!(
                "node {node} voted for {first} and for {vote} in epoch {epoch}"
            ));
        }

        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::history::*;

    fn said(start: u64, said: (i32, Option<i32>), saved: (i32, Option<i32>)) -> Observation {
        let of = |(epoch, vote): (i32, Option<i32>)| Ballot {
            epoch: LeaderEpoch(epoch),
            vote: vote.map(NodeId),
        };
        let what = OfVoter::Said {
            start,
            ballot: of(said),
            saved: of(saved),
            knows_leader: false,
        };
        Observation::Voter {
            node: NodeId(1),
            what,
        }
    }

    #[test]
    fn a_vote_that_is_not_on_disk_is_reported() {
        assert!(
            fires(&[
                said(1, (4, Some(2)), (4, Some(2))),
                said(1, (3, Some(3)), (4, Some(2)))
            ])
            .is_empty()
        );

        assert_eq!(fires(&[said(1, (4, Some(2)), (4, None))]), ["vote-kept"]);
        assert_eq!(fires(&[said(1, (4, None), (3, None))]), ["vote-kept"]);
    }

    #[test]
    fn a_restart_that_takes_something_back_is_reported() {
        let voted = || said(1, (4, Some(2)), (4, Some(2)));
        assert!(fires(&[voted(), said(2, (4, Some(2)), (4, Some(2)))]).is_empty());
        assert_eq!(
            fires(&[voted(), said(2, (3, None), (3, None))]),
            ["vote-kept"]
        );
        assert_eq!(
            fires(&[voted(), said(2, (4, Some(3)), (4, Some(3)))]),
            ["vote-kept"]
        );
    }
}
