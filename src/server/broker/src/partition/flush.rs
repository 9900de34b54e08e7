//! When the appended records of a partition are submitted to the group commit: immediately if
//! acknowledgements are durable, otherwise after `flush.messages` records, after `flush.ms`, or
//! when a segment is rolled, as in Kafka. A partition never fills the queue of the group commit:
//! above a limit, records wait in the log until a sync completes.
//!
//! Kafka looks for logs that are due every `log.flush.scheduler.interval.ms`, which by default is
//! never. Here a partition sets a timer for its oldest unsynced record.

use std::sync::Arc;
use std::time::Duration;

use milena_log::{Log, SyncFailed, Unsynced};
use milena_probe::{always, buggify, expensive, sometimes};
use milena_replica::Event;
use milena_runtime::Lane;
use milena_types::{Instant, LogEndOffset, Offset};

use crate::partition::waiting_produces::Answers;
use crate::partition::{Partition, State};

/// The most unfinished submissions of one partition.
const SUBMISSIONS_MAX: u32 = 64;

/// How many records may be unsynced, and for how long.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FlushLimits {
    /// `flush.messages`: the number of unsynced records that causes a sync. With 1 every record is
    /// synced before it is acknowledged.
    pub messages: i64,
    /// `flush.ms`: the longest time that a record is unsynced.
    pub ms: i64,
}

/// The unsynced records of a partition, and its submissions.
#[derive(Debug)]
pub(crate) struct FlushState {
    limits: FlushLimits,
    /// Everything below it was submitted.
    submitted: Offset,
    /// When the oldest record was appended that was not submitted yet.
    unsynced_since: Option<Instant>,
    /// The time of the next timer.
    timer_at: Option<Instant>,
    /// The number of unfinished submissions.
    under_way: u32,
    /// Records were due while there were too many submissions.
    is_due_later: bool,
}

impl FlushState {
    /// The state of a log that is durable up to `log_end`.
    pub fn new(limits: FlushLimits, log_end: LogEndOffset) -> FlushState {
        FlushState {
            limits,
            submitted: log_end.offset(),
            unsynced_since: None,
            timer_at: None,
            under_way: 0,
            is_due_later: false,
        }
    }

    /// Whether acknowledgements wait for syncs.
    pub fn syncs_each_append(&self) -> bool {
        self.limits.messages == 1
    }

    /// Replaces the limits.
    pub fn change(&mut self, limits: FlushLimits, log_end: LogEndOffset) {
        let has_unsynced = self.limits.messages > 1 && log_end.offset() > self.submitted;
        sometimes!(
            "a partition with unsynced records was set to sync every append",
            has_unsynced && limits.messages == 1
        );
        self.limits = limits;
    }

    /// Whether the log up to `log_end` must be submitted now. If so, notes the submission.
    fn begin(&mut self, log_end: LogEndOffset, rolled: bool, now: Instant) -> bool {
        let unsynced = log_end.offset().since(self.submitted);
        expensive!(
            unsynced >= 0,
            "a log that was cut below {} says so",
            self.submitted
        );
        if unsynced > 0 {
            self.unsynced_since.get_or_insert(now);
        }

        let is_late = self.due().is_some_and(|due| due <= now);
        if !rolled && !is_late && unsynced < self.limits.messages {
            return false;
        }

        // records that are due later are submitted when a sync completes, and one is under way
        let is_full = self.under_way > 0 && buggify!("syncing: as many under way as may be");
        if is_full || self.under_way >= SUBMISSIONS_MAX {
            sometimes!("a partition had as many syncs under way as it may");
            self.is_due_later = true;
            return false;
        }

        sometimes!(
            "records were synced because they had waited for flush.ms",
            is_late && !rolled
        );
        self.submitted = log_end.offset();
        self.unsynced_since = None;
        self.under_way += 1;
        true
    }

    /// The latest time to submit the unsynced records; `None` if there are none, or `flush.ms` is
    /// unlimited.
    fn due(&self) -> Option<Instant> {
        let ms = u64::try_from(self.limits.ms).unwrap_or(0);
        let due = self.unsynced_since?.after(Duration::from_millis(ms));
        (due != Instant(u64::MAX)).then_some(due)
    }

    /// The time for a new timer, if no existing one is early enough. Notes it.
    fn plan_timer(&mut self) -> Option<Instant> {
        if self.is_due_later {
            return None;
        }

        let due = self.due()?;
        if self.timer_at.is_some_and(|planned| planned <= due) {
            return None;
        }

        self.timer_at = Some(due);
        Some(due)
    }

    /// The timer for `at` fired.
    fn timer_fired(&mut self, at: Instant) {
        self.timer_at.take_if(|planned| *planned == at);
    }

    /// The log was truncated to `log_end`.
    pub fn truncated(&mut self, log_end: LogEndOffset) {
        always!(self.under_way == 0, "a log is truncated while it is synced");
        self.submitted = log_end.offset();
        self.unsynced_since = None;
    }

    /// A submission ended. Returns whether records became due meanwhile.
    fn end(&mut self) -> bool {
        always!(self.under_way > 0, "a sync ended that never began");
        self.under_way -= 1;
        std::mem::take(&mut self.is_due_later)
    }
}

impl Partition {
    /// Submits unsynced records if they are due.
    pub(super) async fn sync_later(self: &Arc<Partition>, log: &mut Log) {
        self.change_and_sync(log, |_, _| {}).await;
    }

    /// As [`Partition::sync_later`] after `change`, with one access to the state for both.
    pub(super) async fn change_and_sync<R>(
        self: &Arc<Partition>,
        log: &mut Log,
        change: impl FnOnce(&mut State, &Log) -> R,
    ) -> R {
        let log_end = log.log_end_offset();
        let rolled = log.has_unsynced_roll();
        let now = self.runtime.clock.now();
        let (changed, begins, is_due, timer_at, has_new_tail) = self
            .state
            .with(|state| {
                let changed = change(state, log);
                let begins = state.flush.begin(log_end, rolled, now);
                let is_due = begins || state.flush.is_due_later;
                let timer_at = state.flush.plan_timer();
                log.replicated_up_to(state.replica.high_watermark().offset());
                (
                    changed,
                    begins,
                    is_due,
                    timer_at,
                    Partition::review_tail(state, log),
                )
            })
            .await;

        if !is_due {
            log.bypass_journal();
        }
        if begins {
            match log.take_unsynced() {
                Some(unsynced) => self.submit(unsynced),
                // There is nothing to sync after all, so the submission ends at once.
                None => {
                    self.state.with(|state| state.flush.end()).await;
                }
            }
        }

        if let Some(at) = timer_at {
            self.sync_at(at);
        }
        if has_new_tail {
            self.watch_tail(log_end);
        }
        changed
    }

    /// Sets a timer that submits unsynced records. It does not keep a removed partition in memory.
    fn sync_at(self: &Arc<Partition>, at: Instant) {
        let runtime = self.runtime.clone();
        let partition = Arc::downgrade(self);
        self.runtime.spawn(Lane::Data, "flush-ms", async move {
            runtime.clock.sleep_until(at).await;
            let Some(partition) = partition.upgrade() else {
                return;
            };

            let mut writer = partition.for_syncs().await;
            partition
                .state
                .with(|state| state.flush.timer_fired(at))
                .await;

            if let Ok(log) = &mut writer {
                partition.sync_later(log).await;
            }
        });
    }

    fn submit(self: &Arc<Partition>, unsynced: Unsynced) {
        let partition = self.clone();
        self.directory().committer().submit(
            unsynced,
            Box::new(move |synced| partition.on_synced(synced)),
        );
    }

    /// Called by the group commit when a sync has ended.
    fn on_synced(self: Arc<Partition>, synced: Result<LogEndOffset, SyncFailed>) {
        let (answers, is_due_again) = self.state.with_now(|state| {
            let answers = match synced {
                Ok(log_end) => self.react_without_answering(state, Event::Durable { log_end }),
                Err(_) => Answers::default(),
            };
            (answers, state.flush.end())
        });
        // Waking another thread takes long, so appends must not wait for the state meanwhile.
        answers.send();

        if let Err(error) = synced {
            self.directory().fail(&format!("{}: {error}", self.name));
            self.state.with_now(|state| state.produces.wake_all());
            self.waiters.wake_all();
        }

        self.synced.raise();
        if is_due_again {
            let runtime = self.runtime.clone();
            runtime.spawn(Lane::Data, "sync-again", async move {
                if let Ok(log) = &mut self.for_syncs().await {
                    self.sync_later(log).await;
                }
            });
        }
    }

    /// Syncs all records of `log`, also those that are not due, unless its directory fails.
    pub(super) async fn sync_everything(self: &Arc<Partition>, log: &mut Log) {
        self.until_synced().await;
        if !self.directory().has_failed()
            && let Some(unsynced) = log.take_unsynced()
        {
            self.state.with(|state| state.flush.under_way += 1).await;
            self.submit(unsynced);
            self.until_synced().await;
        }
    }

    /// Waits until all submissions have ended.
    pub(super) async fn until_synced(&self) {
        self.synced
            .until(|| self.state.with_now(|state| state.flush.under_way == 0))
            .await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMITS: FlushLimits = FlushLimits {
        messages: 10,
        ms: 100,
    };

    fn at(ms: u64) -> Instant {
        Instant(0).after(Duration::from_millis(ms))
    }

    fn end(offset: i64) -> LogEndOffset {
        LogEndOffset(Offset(offset))
    }

    #[test]
    fn records_are_submitted_when_there_are_enough_or_the_oldest_is_due() {
        let mut flush = FlushState::new(LIMITS, end(5));
        assert!(
            !flush.begin(end(5), false, at(0)) && flush.plan_timer().is_none(),
            "everything is synced"
        );
        assert!(!flush.begin(end(6), false, at(10)));
        assert_eq!(flush.plan_timer(), Some(at(110)));
        assert!(!flush.begin(end(8), false, at(109)));
        assert_eq!(flush.plan_timer(), None, "there is a timer already");
        flush.timer_fired(at(110));
        assert!(flush.begin(end(8), false, at(110)));
        assert_eq!(flush.plan_timer(), None);
        assert!(flush.begin(end(18), false, at(111)), "enough");
        assert!(flush.begin(end(19), true, at(112)), "a roll");
        assert!(!flush.begin(end(20), false, at(113)));
        assert_eq!(
            flush.plan_timer(),
            Some(at(213)),
            "the timer is for the oldest unsynced record"
        );
    }

    #[test]
    fn a_shorter_flush_ms_applies_to_records_that_are_waiting() {
        let mut flush = FlushState::new(
            FlushLimits {
                ms: i64::MAX,
                ..LIMITS
            },
            end(0),
        );
        assert!(!flush.begin(end(1), false, at(10)));
        assert_eq!(flush.plan_timer(), None, "there is no time limit");
        flush.change(LIMITS, end(1));
        assert!(!flush.begin(end(1), false, at(50)));
        assert_eq!(flush.plan_timer(), Some(at(110)));
        flush.change(FlushLimits { ms: 0, ..LIMITS }, end(1));
        assert!(flush.begin(end(1), false, at(50)));
    }
}
