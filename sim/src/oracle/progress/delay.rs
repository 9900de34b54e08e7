//! Clients do not stall while faults last (D8). Each fault explains a wait for some time (`disruptions.rs`). What is left of
//! a wait must be short, as long as a core of nodes is up and connected.

use std::fmt;
use std::time::Duration;

use super::{Observation, Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;
use crate::workload::PlanPartition;

/// Its description.
pub(super) const RULE: Rule = Rule {
    id: "delay",
    promise: "No record with acks=all, commit, rebalance or transaction waits much longer than the faults of the moment explain",
    guarantees: &["D8"],
    observes: &["Waited"],
    holds: WITHIN_PROMISES,
};

/// What a client waits for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Awaited {
    /// The next acknowledgement of a record with acks=all.
    Record(PlanPartition),
    /// The result of a commit of offsets.
    Commit,
    /// Its partitions in a group, whose members have this long to join again.
    Rebalance(Duration),
    /// Its producer id, or the commit or abort of its transaction.
    Transaction,
    /// The end of a transaction of another client, which times out after this long.
    StableOffset(PlanPartition, Duration),
}

/// A wait of a client, in virtual time.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Stall {
    /// What it waited for.
    pub what: Awaited,
    /// When it began.
    pub from: Duration,
    /// How long it lasted.
    pub span: Duration,
    /// Its longest part that no fault explains.
    pub unexplained: Duration,
    /// How long that part may be.
    pub limit: Duration,
}

impl fmt::Display for Stall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.what {
            Awaited::Record(tp) => write!(f, "a record for {tp}"),
            Awaited::Commit => f.write_str("a commit"),
            Awaited::Rebalance(_) => f.write_str("a rebalance"),
            Awaited::Transaction => f.write_str("a transaction"),
            Awaited::StableOffset(tp, _) => write!(f, "the last stable offset of {tp}"),
        }?;
        let [from, span, unexplained, limit] =
            [self.from, self.span, self.unexplained, self.limit].map(|time| time.as_secs_f64());
        write!(
            f,
            " waited {span:.3} s from {from:.3} s on; no fault explains {unexplained:.3} s, the limit is {limit:.3} s"
        )
    }
}

/// Creates it for a run of a plan.
pub(super) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(Delay)
}

/// Has no state.
struct Delay;

impl Oracle for Delay {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        match seen {
            Observation::Waited(stall) if stall.unexplained > stall.limit => Err(stall.to_string()),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::history::*;
    use super::*;

    #[test]
    fn a_stall_that_no_fault_explains_is_reported() {
        let waited = |unexplained| {
            let [from, span, unexplained, limit] = [1, 12, unexplained, 2].map(Duration::from_secs);
            Observation::Waited(Stall { what: Awaited::Record(TP), from, span, unexplained, limit })
        };
        assert!(fires(&[waited(2)]).is_empty());
        assert_eq!(fires(&[waited(3)]), ["delay"]);
    }
}
