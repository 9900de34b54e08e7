//! Rules that a test can break on purpose. The core stays unchanged. A disk or network that lies to
//! it has the same effect as a core without the rule. `invariants.rs` must detect each of them.

use milena_types::{LeaderEpoch, Offset};

use crate::{FetchRequest, LogEnd, Request, VoteRequest};

use super::Simulation;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Defect {
    /// Reports election states as durable at once, as if answers did not wait for them.
    EarlyPersisted,
    /// Reports unsynced records as durable, as if their offsets were acknowledged.
    EarlySynced,
    /// Deletes `quorum-state` at every restart.
    ForgetVotes,
    /// Attributes fetches to another voter, as if the leader counted one log twice.
    CountLogTwice,
    /// Makes every candidate's log look longest, as if voters did not compare logs.
    SkipLogComparison,
    /// Grants every pre-vote, as if there were no pre-votes.
    GrantAllPreVotes,
}

impl Simulation {
    /// The request as it arrives.
    pub(super) fn apply_defect(&mut self, request: Request) -> Request {
        match (self.defect, request) {
            (Some(Defect::SkipLogComparison), Request::Vote(vote)) => {
                let longest = LogEnd {
                    end: Offset(i64::MAX),
                    epoch: highest_log_epoch(&vote),
                };
                Request::Vote(VoteRequest {
                    log: longest,
                    ..vote
                })
            }
            (Some(Defect::CountLogTwice), Request::Fetch(fetch)) => {
                let other = self.rng.below(self.voters as u64) as usize;
                Request::Fetch(FetchRequest {
                    replica: self.nodes[other].key,
                    ..fetch
                })
            }
            (_, request) => request,
        }
    }
}

/// The highest last epoch that the sender's log can have. A candidate's epoch has no records yet.
fn highest_log_epoch(vote: &VoteRequest) -> LeaderEpoch {
    if vote.pre_vote {
        vote.epoch
    } else {
        LeaderEpoch(vote.epoch.get() - 1)
    }
}
