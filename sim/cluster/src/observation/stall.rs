//! Observations of how long clients wait.

use std::fmt;
use std::time::Duration;

use crate::plan::PlanPartition;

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
            " waited {span:.3} s from {from:.3} s on; no fault explains {unexplained:.3} s, the \
             limit is {limit:.3} s"
        )
    }
}
