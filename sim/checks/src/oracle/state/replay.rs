//! Replays the records of a log into a model, and continues where the last audit has stopped.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_batch::{Batch, Limits, Record};
use milena_broker::{CoordinatorStep, Leadership};

use super::written::{Batches, History, end_of};
use super::{Audit, Verdict};

/// Between two hand-overs, a state is compared after one of this many steps. A wrong entry usually
/// stays for longer, and a digest takes time in proportion to the whole state.
pub(crate) const STEPS_PER_COMPARISON: u64 = 8;

/// What the records of a log add up to.
pub(crate) trait Model: Default {
    /// Takes the next record. Fails if no correct writer can have written it.
    fn apply(&mut self, batch: &Batch, record: &Record) -> Result<(), String>;
}

/// A model for each machine and partition.
#[derive(Default)]
pub(crate) struct Replays<M>(BTreeMap<(usize, String), Replay<M>>);

#[derive(Default)]
struct Replay<M> {
    model: M,
    /// The index of the last applied batch, and that batch.
    last: Option<(usize, Arc<Batch>)>,
    steps: u64,
}

impl<M: Model> Replays<M> {
    /// Calls `check` with the model after `log`, which is a part of `history`.
    pub fn check(
        &mut self,
        audit: &Audit,
        history: &History,
        log: &Batches,
        check: impl FnOnce(&M) -> Result<(), String>,
    ) -> Result<(), String> {
        let replay = self.of(audit, history);
        let checked = replay.advance(log).and_then(|()| check(&replay.model));
        checked
            .map_err(|problem| format!("at offset {} of {}, {problem}", end_of(log), history.name))
    }

    /// Calls `check` with the core of a coordinator that has loaded or appended, and its model.
    pub fn check_coordinator<Core: 'static>(
        &mut self,
        audit: &Audit,
        check: impl FnOnce(&Core, &M) -> Result<(), String>,
    ) -> Verdict {
        let (core, (leadership, step)) = audit.of::<Core, (Leadership, CoordinatorStep)>()?;
        let history = audit.written.named(&leadership.partition)?;

        let (log, is_due) = match *step {
            CoordinatorStep::Loaded {
                end, last_epoch, ..
            } => (history.up_to(last_epoch, end)?, true),
            CoordinatorStep::Appended(end) => {
                let replay = self.of(audit, history);
                replay.steps += 1;
                let is_due = replay.steps.is_multiple_of(STEPS_PER_COMPARISON);
                (history.up_to(Some(leadership.epoch), end)?, is_due)
            }
            _ => return None,
        };

        let check_if_due = |model: &M| if is_due { check(core, model) } else { Ok(()) };
        Some(self.check(audit, history, log, check_if_due))
    }

    fn of(&mut self, audit: &Audit, history: &History) -> &mut Replay<M> {
        let key = (audit.node.index(), history.name.clone());
        self.0.entry(key).or_default()
    }
}

impl<M: Model> Replay<M> {
    fn advance(&mut self, log: &Batches) -> Result<(), String> {
        let applied = match &self.last {
            Some((index, last)) if log.get(*index).is_some_and(|at| Arc::ptr_eq(at, last)) => {
                index + 1
            }
            _ => {
                *self = Replay::default();
                0
            }
        };

        for (index, batch) in log.iter().enumerate().skip(applied) {
            self.last = Some((index, batch.clone()));
            for record in records_in(batch) {
                let applied = self.model.apply(batch, &record);
                applied.map_err(|problem| {
                    format!("with the record at {}, {problem}", record.offset)
                })?;
            }
        }
        Ok(())
    }
}

pub(crate) fn records_in(batch: &Batch) -> impl Iterator<Item = Record> + use<> {
    let records = batch.records(&Limits::default());
    records
        .expect("a leader appends only valid batches")
        .flatten()
}
