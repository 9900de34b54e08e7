//! What a run takes from its timed lines before their time. Apart from this, removing a line changes
//! no event before that line's time; `sim/tests/suite/timed_lines.rs` tests that. Code that looks at
//! a line ahead of its time must add here what it learns.

use std::collections::BTreeSet;
use std::time::Duration;

use super::act::{REASSIGN, reborn};
use super::companions::{SQL_PROGRAM, STREAMS_INPUT, STREAMS_PROGRAM};
use super::drills::OF_OPERATORS;
use super::limits::NEAR_LIMIT;
use super::queues::{QUEUE, SHARED_TOPIC};
use super::{Act, Damage, DataLoss, Fault, Plan, PlanPartition};

/// The operations that describe a part of the run, which exists from its start.
const DECLARATIONS: [&str; 6] = [
    NEAR_LIMIT,
    QUEUE,
    SHARED_TOPIC,
    SQL_PROGRAM,
    STREAMS_INPUT,
    STREAMS_PROGRAM,
];

/// All that the timed lines of a plan decide from the start of its run.
#[derive(PartialEq, Eq, Debug)]
pub struct SetUp {
    /// Nodes get the listener for metrics and the settings of coordinators only if a client needs
    /// them.
    properties: String,
    declarations: Vec<Act>,
    /// The partitions of coordinators, which `move-replica` chooses from.
    further_partitions: Vec<PlanPartition>,
    transactions: Option<Transactions>,
    /// The guest sends harmful requests only if no ACL will ever allow them.
    shuts_out_guest: bool,
    /// A reassignment and a damaged side file spare the copies that other faults make necessary.
    dangers: Option<Dangers>,
    /// The faults decide which rules hold.
    damage: Damage,
    /// The checks do not read the recovery points of logs that may move, and accept gaps in
    /// compacted logs.
    moved: BTreeSet<String>,
    recreated_compacted: BTreeSet<PlanPartition>,
}

/// What transactional clients expect of each other and of the cluster.
#[derive(PartialEq, Eq, Debug)]
struct Transactions {
    longest_timeout: Duration,
    has_late_requests: bool,
    may_have_two_leaders: bool,
}

/// What any fault of the plan may do to a disk.
#[derive(PartialEq, Eq, Debug)]
struct Dangers {
    data_loss: Option<DataLoss>,
    fails: bool,
    fills: bool,
}

impl Plan {
    /// What its timed lines decide before their time. If that is the same without a line, so are
    /// all events before that line's time.
    pub fn set_up(&self) -> SetUp {
        let is_declaration = |act: &&Act| {
            let kind = act.kind.as_str();
            DECLARATIONS.contains(&kind) || OF_OPERATORS.contains(&kind)
        };
        let recreated = self.acts.iter().filter_map(reborn);
        let compacted = recreated.filter_map(|(tp, is_compacted)| is_compacted.then_some(tp));

        let transactions = self.has_transactions().then(|| Transactions {
            longest_timeout: self.transaction_timeout(),
            has_late_requests: self.has_late_requests(),
            may_have_two_leaders: self.may_have_two_leaders(),
        });

        let has_fault = |kind: &str| self.faults.iter().any(|fault| fault.kind == kind);
        let reassigns = self.acts.iter().any(|act| act.kind == REASSIGN);
        let dangers = (reassigns || has_fault("side-file")).then(|| Dangers {
            data_loss: self.faults.iter().map(Fault::data_loss).max(),
            fails: self.faults.iter().any(Fault::needs_restart),
            fills: has_fault("full-disk"),
        });

        SetUp {
            properties: self.properties(0, 0),
            declarations: self.acts.iter().filter(is_declaration).cloned().collect(),
            further_partitions: self.further_partitions(),
            transactions,
            shuts_out_guest: self.shuts_out_guest(),
            dangers,
            damage: self.damage(),
            moved: self.moved(),
            recreated_compacted: compacted.collect(),
        }
    }
}
