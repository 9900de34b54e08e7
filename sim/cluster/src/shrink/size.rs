//! How large a plan is: its faults, and the operations that it asks of clients.

use std::fmt;

use crate::plan::act::{ADMIN_REQUESTS, COMMIT_OFFSETS, COMPACT, MONITOR, RECREATE_TOPIC, STEPS};
use crate::plan::companions::{SQL_INPUT, SQL_PROGRAM, STREAMS_PROGRAM};
use crate::plan::drills::SITE_FAULT;
use crate::plan::queues::QUEUE;
use crate::plan::security::{USER_FLOODS, USER_MIXES, USER_REQUESTS, USER_WORK};
use crate::plan::steps::Selection;
use crate::plan::{Args, Last, Plan};

/// The kinds of acts that repeat something, each with the argument that says how often.
pub const COUNTS: &[(&str, &str)] = &[
    (ADMIN_REQUESTS, "requests"),
    ("alter-brokers", "steps"),
    ("alter-configs", "steps"),
    ("archive", "readers"),
    (COMMIT_OFFSETS, "commits"),
    (COMPACT, "records"),
    ("crowd", "count"),
    ("delete-cleaned", "topics"),
    (MONITOR, "rounds"),
    ("pipeline", "count"),
    (QUEUE, "jobs"),
    (RECREATE_TOPIC, "lives"),
    (RECREATE_TOPIC, "batches"),
    ("search-by-time", "rounds"),
    (SQL_INPUT, "backlog"),
    (SQL_INPUT, "customers"),
    (SQL_PROGRAM, "backlog"),
    (STEPS, "count"),
    (STREAMS_PROGRAM, "backlog"),
    (USER_FLOODS, "count"),
    (USER_MIXES, "count"),
    (USER_REQUESTS, "count"),
    (USER_WORK, "count"),
];

/// The size of a plan.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Size {
    /// Its faults. A last restart of all nodes is one.
    pub faults: u64,
    /// The records of its producers, its readers, and its acts with their [`COUNTS`].
    pub operations: u64,
}

impl Size {
    /// The size of `plan`.
    pub fn of(plan: &Plan) -> Size {
        let mut faults = plan.faults.len() as u64 + u64::from(plan.last != Last::Nothing);
        let mut operations = plan.readers.len() as u64;
        for producer in &plan.producers {
            operations = operations.saturating_add(producer.records);
        }
        for act in &plan.acts {
            if act.kind == SITE_FAULT {
                faults += 1;
            } else {
                operations = operations.saturating_add(operations_of(&act.kind, &act.args));
            }
        }
        Size { faults, operations }
    }
}

impl fmt::Display for Size {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Size { faults, operations } = *self;
        let ending = |count| if count == 1 { "" } else { "s" };
        write!(f, "{faults} fault{} and ", ending(faults))?;
        write!(f, "{operations} operation{}", ending(operations))
    }
}

/// The arguments of an act of `kind` that are counts.
pub(super) fn count_keys(kind: &str) -> impl Iterator<Item = &'static str> {
    let of_kind = COUNTS.iter().filter(move |(name, _)| *name == kind);
    of_kind.map(|(_, key)| *key)
}

/// The operations of one act. It is at least one.
pub(super) fn operations_of(kind: &str, args: &Args) -> u64 {
    let count = |key| args.get::<u64>(key).unwrap_or(0);
    let operations = match kind {
        STEPS => Selection::of(args).map_or(0, |steps| steps.numbers().count() as u64),
        // Each life of the topic is one operation, and has its own batches.
        RECREATE_TOPIC => count("lives").saturating_mul(count("batches") + 1),
        _ => count_keys(kind).map(count).sum(),
    };
    operations.max(1)
}
