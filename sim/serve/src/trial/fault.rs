//! The faults of a test, and which of them a program gets.

use std::collections::BTreeMap;

use super::{Baseline, Promise, TestOptions};
use crate::aim::Point;
use crate::judge::Risk;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Fault {
    KillAfterCommit,
    KillBeforeCommit,
    RefusedWrite,
    KillAfterFetch,
    KillAfterProduce,
    KillBeforeProduce,
    LostReply,
    RetriedWrite,
    LostLeader,
    LostCoordinator,
    AbortedInput,
    Retention,
    FreezeAfterFetch,
    FreezeAfterProduce,
    FreezeAfterCommit,
}

use Fault::*;

impl Fault {
    /// Those that find the most common bugs come first.
    pub const ALL: [Fault; 15] = [
        KillAfterCommit,
        KillBeforeCommit,
        RefusedWrite,
        KillAfterFetch,
        KillAfterProduce,
        KillBeforeProduce,
        LostReply,
        RetriedWrite,
        LostLeader,
        LostCoordinator,
        AbortedInput,
        Retention,
        FreezeAfterFetch,
        FreezeAfterProduce,
        FreezeAfterCommit,
    ];

    pub fn name(self) -> &'static str {
        match self {
            KillAfterCommit => "kill-after-commit",
            KillBeforeCommit => "kill-before-commit",
            RefusedWrite => "refused-write",
            KillAfterFetch => "kill-after-fetch",
            KillAfterProduce => "kill-after-produce",
            KillBeforeProduce => "kill-before-produce",
            LostReply => "lost-reply",
            RetriedWrite => "retried-write",
            LostLeader => "lost-leader",
            LostCoordinator => "lost-coordinator",
            AbortedInput => "aborted-input",
            Retention => "retention",
            FreezeAfterFetch => "freeze-after-fetch",
            FreezeAfterProduce => "freeze-after-produce",
            FreezeAfterCommit => "freeze-after-commit",
        }
    }

    /// The point on the wire at which it strikes; `None` if it changes the input instead.
    pub fn point(self) -> Option<Point> {
        match self {
            KillAfterFetch | FreezeAfterFetch => Some(Point::AfterFetch),
            KillBeforeProduce | RefusedWrite | LostLeader => Some(Point::BeforeProduce),
            RetriedWrite => Some(Point::BeforeLaterProduce),
            KillAfterProduce | FreezeAfterProduce | LostReply => Some(Point::AfterProduce),
            KillBeforeCommit | LostCoordinator => Some(Point::BeforeCommit),
            KillAfterCommit | FreezeAfterCommit => Some(Point::AfterCommit),
            AbortedInput | Retention => None,
        }
    }

    /// The faults in the order of their rounds, and sentences about the others.
    pub fn choose(options: &TestOptions, baseline: &Baseline) -> (Vec<Fault>, Vec<String>) {
        let mut faults = Vec::new();
        let mut left_out: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for fault in Fault::ALL {
            let is_in = |names: &[String]| names.iter().any(|name| name == fault.name());
            if is_in(&options.skipped) || !(options.only.is_empty() || is_in(&options.only)) {
                continue;
            }

            match fault.obstacle(options, baseline) {
                Some(why) => left_out.entry(why).or_default().push(fault.name()),
                None => faults.push(fault),
            }
        }
        faults.sort_by_key(|fault| !fault.is_promising(options, baseline));

        let sentences = left_out
            .iter()
            .map(|(why, names)| format!("{}, since {why}", names.join(", ")));
        (faults, sentences.collect())
    }

    /// Why the fault cannot strike the program, or would prove nothing.
    fn obstacle(self, options: &TestOptions, baseline: &Baseline) -> Option<&'static str> {
        let point = self.point();
        let needs_write = matches!(
            point,
            Some(Point::BeforeProduce | Point::BeforeLaterProduce | Point::AfterProduce)
        );
        let needs_commit = matches!(point, Some(Point::BeforeCommit | Point::AfterCommit));

        // A program without input has no offset to go on from after a kill.
        let needs_read = !needs_write || matches!(self, KillBeforeProduce | KillAfterProduce);

        if needs_read && !baseline.reads {
            Some("the program reads no topic")
        } else if needs_write && !baseline.writes {
            Some("the program writes to no topic")
        } else if (needs_commit || self == Retention) && baseline.subscriptions.is_empty() {
            Some("the program commits no offsets")
        } else if point.is_none() && options.inputs.is_empty() {
            Some("there is no --input")
        } else if self == AbortedInput && !options.promises.contains(&Promise::ExactlyOnce) {
            Some("only exactly-once forbids further results")
        } else {
            None
        }
    }

    /// Whether the quiet run has shown the setting that the fault punishes.
    fn is_promising(self, options: &TestOptions, baseline: &Baseline) -> bool {
        let takes = |risk| baseline.risks.contains(&risk);
        let promises = |promise| options.promises.contains(&promise);
        match self {
            LostLeader => takes(Risk::WeakAcks),
            LostReply => takes(Risk::NoIdempotence) && promises(Promise::ExactlyOnce),
            RetriedWrite => takes(Risk::NoIdempotence) && promises(Promise::Order),
            KillAfterFetch => takes(Risk::BeginsAtEnd),
            AbortedInput => takes(Risk::ReadsUncommitted),
            Retention => promises(Promise::NoGaps),
            _ => false,
        }
    }
}
