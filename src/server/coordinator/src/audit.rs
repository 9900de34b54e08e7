//! Shows the simulator a coordinator's state and its records. None of this runs in production.
//!
//! After each round of decisions, the live state must be that of a second core, which only gets the
//! records, through their encoded form. So whenever a fault strikes, a successor can load what was
//! served. The simulator compares that second core with all records ever written, also those that
//! compaction has removed. It also gets each [`Decision`], and judges it against a model of Kafka.

use std::any::Any;
use std::sync::Arc;

use milena_machine::{Decide, Now};
use milena_probe::audit;
use milena_types::{LeaderEpoch, Offset};

use crate::load::Loaded;
use crate::rules::{Entry, Outcome, Request, Rules, Token};

/// The partition and the leader epoch in which a coordinator lives.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Leadership {
    /// The partition's name.
    pub partition: String,
    /// The leader epoch.
    pub epoch: LeaderEpoch,
}

/// Compares a state with what these entries add up to. Fails with the first difference.
type Comparison = Box<dyn Fn(&[Entry]) -> Result<(), String>>;

/// A step of a coordinator. `audit!` shows it in a pair with the [`Leadership`].
pub enum CoordinatorStep {
    /// It has loaded its log.
    Loaded {
        /// The end of the log.
        end: Offset,
        /// The leader epoch of the last record, if that is known.
        last_epoch: Option<LeaderEpoch>,
        /// Compares the loaded state with the entries at all offsets below the end.
        compare: Comparison,
    },
    /// It is about to append these entries.
    Writes(Vec<Entry>),
    /// It has appended all entries, and its log ends at this offset.
    Appended(Offset),
    /// Something else has written to the log, so the entries are not at the expected offsets.
    Displaced,
    /// It serves another state than its entries add up to.
    Differs(String),
}

/// What a core has decided. `audit!` shows it with the state after its records.
pub struct Decision<Request, Outcome> {
    /// The coordinator.
    pub leadership: Leadership,
    /// Why it has decided.
    pub occasion: Occasion<Request>,
    /// The time on its node's clocks.
    pub now: Now,
    /// Whether it knows that all its records so far are committed.
    pub is_committed: bool,
    /// What [`Rules::surroundings`] gives at that time.
    pub surroundings: Box<dyn Any>,
    /// The records, replies and jobs.
    pub outcome: Outcome,
}

/// Why a core decides.
#[derive(Debug)]
pub enum Occasion<Request> {
    /// It begins to serve.
    Activation,
    /// It gets a request.
    Request(Token, Request),
    /// One of its deadlines has passed.
    Deadline,
    /// It has done all that is due, and so decides nothing.
    Rest,
}

/// The second core of a coordinator that is audited.
pub(crate) struct Shadow<R: Rules> {
    leadership: Leadership,
    rules: Arc<R>,
    core: R::Core,
    /// Whether there were decisions since the last comparison.
    is_due: bool,
}

impl<R: Rules> Shadow<R> {
    /// Shows the `loaded` state, and begins with a copy of it.
    pub(crate) fn new(leadership: Leadership, rules: Arc<R>, loaded: &Loaded<R>) -> Shadow<R> {
        let shadow = Shadow {
            leadership,
            rules: rules.clone(),
            core: loaded.core.clone(),
            is_due: false,
        };

        let core = loaded.core.clone();
        let compare = move |history: &[Entry]| {
            let mut replayed = rules.new_core();
            replay(&*rules, &mut replayed, Offset::ZERO, history)?;
            rules.compare(&core, &replayed)
        };
        shadow.show(CoordinatorStep::Loaded {
            end: loaded.end,
            last_epoch: loaded.last_epoch,
            compare: Box::new(compare),
        });
        shadow
    }

    /// Takes the entries of a decision, which begin at `offset`. There may be none.
    pub(crate) fn follow(&mut self, offset: Offset, entries: &[Entry]) {
        self.is_due = true;
        if entries.is_empty() {
            return;
        }

        self.show(CoordinatorStep::Writes(entries.to_vec()));
        if let Err(problem) = replay(&*self.rules, &mut self.core, offset, entries) {
            self.show(CoordinatorStep::Differs(problem));
        }
    }

    /// Compares the `live` state with the records, if it may have changed.
    pub(crate) fn compare(&mut self, live: &R::Core) {
        if std::mem::take(&mut self.is_due)
            && let Err(difference) = self.rules.compare(live, &self.core)
        {
            self.show(CoordinatorStep::Differs(difference));
        }
    }

    /// Shows `outcome` with the `live` state that has its records, and gives it back.
    pub(crate) fn show_decision(
        &self,
        live: &R::Core,
        occasion: Occasion<Request<R>>,
        now: Now,
        is_committed: bool,
        outcome: Outcome<R>,
    ) -> Outcome<R> {
        let decision = Decision {
            leadership: self.leadership.clone(),
            occasion,
            now,
            is_committed,
            surroundings: self.rules.surroundings(),
            outcome,
        };
        audit!(R::shown(live), decision);
        decision.outcome
    }

    /// Shows the second core after `step`.
    pub(crate) fn show(&self, step: CoordinatorStep) {
        audit!(R::shown(&self.core), (self.leadership.clone(), step));
    }
}

/// Applies `entries`, which begin at `offset`, as a load does.
fn replay<R: Rules>(
    rules: &R,
    core: &mut R::Core,
    mut offset: Offset,
    entries: &[Entry],
) -> Result<(), String> {
    for entry in entries {
        let record = rules
            .decode(entry.clone())
            .map_err(|error| format!("the record at offset {offset} cannot be read: {error}"))?;
        if let Some(record) = record {
            core.apply(&record, offset);
        }
        offset = offset.next();
    }
    Ok(())
}
