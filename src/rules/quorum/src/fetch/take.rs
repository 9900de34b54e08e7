//! The follower's side of Fetch: appends records, truncates diverging ones, or starts to fetch a
//! snapshot.

use milena_machine::Now;
use milena_probe::{always, reachable};
use milena_types::{HighWatermark, Offset};

use crate::role::{Partial, Role};
use crate::state::Pending;
use crate::{Action, Fault, FetchOutcome, LogEnd, Quorum, SnapshotId};

impl Quorum {
    /// Processes the leader's answer to the fetch `correlation`. Returns whether it was useful.
    pub(crate) fn on_fetch_answer(
        &mut self,
        correlation: u64,
        high_watermark: Option<HighWatermark>,
        outcome: FetchOutcome,
        now: Now,
        actions: &mut Vec<Action>,
    ) -> bool {
        let Role::Follower(_) = &self.role else {
            return false;
        };

        always!(
            self.pending.is_none(),
            "the shell already has a pending log operation"
        );

        let taken = match outcome {
            FetchOutcome::Nothing => Ok(()),
            FetchOutcome::Records { base, end } => {
                self.take_records(correlation, base, end, actions)
            }
            FetchOutcome::Diverging(end) => self.take_divergence(end, actions),
            FetchOutcome::Snapshot(id) => self.take_snapshot_id(id),
        };

        if let Err(fault) = taken {
            actions.push(Action::ReportFault(fault));
            return false;
        }

        let timeout = self.timeouts.fetch;
        let election_delay = self.election_delay();
        if let Role::Follower(follower) = &mut self.role {
            follower.fetched(now.monotonic, timeout, election_delay);
        }

        if outcome.logs_agree() {
            // The leader's high watermark is valid only for a log that agrees with the leader's.
            self.leader_high_watermark = self.leader_high_watermark.max(high_watermark);
            self.advance_as_follower(actions);
        }

        true
    }

    fn take_records(
        &mut self,
        correlation: u64,
        base: Offset,
        end: Offset,
        actions: &mut Vec<Action>,
    ) -> Result<(), Fault> {
        if base != self.log.end || end <= base {
            return Err(Fault::UnexpectedOffset {
                epoch: self.epoch(),
                asked: self.log.end,
                got: base,
            });
        }

        self.pending = Some(Pending::Fetched(end));
        actions.push(Action::AppendFetched {
            correlation,
            base,
            end,
        });
        Ok(())
    }

    /// The logs agree at most up to the end of the last epoch that both have, in the shorter log
    /// (KIP-595).
    fn take_divergence(&mut self, leader: LogEnd, actions: &mut Vec<Action>) -> Result<(), Fault> {
        let own = self.epochs.end_of(leader.epoch, self.log);
        let to = if own.epoch == leader.epoch {
            own.end.min(leader.end)
        } else {
            own.end
        };
        let to = to.min(self.log.end);

        let committed = self
            .high_watermark
            .map_or(self.log_start, HighWatermark::offset)
            .max(self.log_start);
        if to < committed {
            // KAFKA-12460: committed records are never truncated, whatever the leader says.
            return Err(Fault::TruncationOfCommitted {
                epoch: self.epoch(),
                to,
                committed,
            });
        }

        if to < self.log.end {
            reachable!("quorum: a follower truncated records that its leader does not have");
            self.pending = Some(Pending::Truncate(to));
            actions.push(Action::Truncate { to });
        }

        Ok(())
    }

    /// The leader named a snapshot to fetch instead of records.
    fn take_snapshot_id(&mut self, id: SnapshotId) -> Result<(), Fault> {
        let committed = self
            .high_watermark
            .map_or(self.log_start, HighWatermark::offset);
        if id.end < committed || id.epoch > self.epoch() || id.epoch < self.log.epoch {
            return Err(Fault::TruncationOfCommitted {
                epoch: self.epoch(),
                to: id.end,
                committed,
            });
        }

        if let Role::Follower(follower) = &mut self.role {
            follower.snapshot = Some(Partial { id, position: 0 });
        }

        Ok(())
    }

    /// Raises the high watermark to the leader's, as far as the local log is durable.
    pub(crate) fn advance_as_follower(&mut self, actions: &mut Vec<Action>) {
        if let Role::Follower(_) = &self.role {
            self.expose(self.leader_high_watermark, actions);
        }
    }
}
