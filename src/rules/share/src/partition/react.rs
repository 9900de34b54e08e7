//! Events, timers, and the steps that end every call.

use milena_machine::{Now, React};
use milena_probe::{expensive, sometimes};
use milena_types::Instant;

use super::SharePartition;
use super::event::{Action, Event, Settings};
use super::key_order::KeyOrder;
use super::ranges::{State, Storage, count};

impl React for SharePartition {
    type Event = Event;
    type Action = Action;

    fn on_event(&mut self, event: Event, now: Now, actions: &mut Vec<Action>) {
        match event {
            Event::Timer => {
                if self.next_expiry.is_some_and(|time| time <= now.monotonic) {
                    self.expire(now.monotonic, actions);
                }
            }
            Event::StateWritten => self.on_state_written(now.monotonic),
            Event::StateWriteFailed => self.on_state_write_failed(now.monotonic),
            Event::DeadLettersWritten => self.on_letters_written(),
            Event::DeadLettersFailed => self.on_letters_failed(now.monotonic),
            Event::LogStartMoved(log_start) => {
                sometimes!(
                    "the log start offset passed the start of a share partition",
                    log_start > self.ranges.start()
                );
                self.skip(self.ranges.start()..log_start);
            }
            Event::SettingsChanged(settings) => self.change_settings(settings),
        }
        self.settle(now, actions);
    }

    fn next_deadline(&self) -> Option<Instant> {
        let deadlines = [
            self.next_expiry,
            self.write.deadline(),
            self.letter_write.deadline(),
        ];
        deadlines.into_iter().flatten().min()
    }
}

impl SharePartition {
    /// Ends the locks and back-offs that are over, and finds the next one.
    pub(super) fn expire(&mut self, now: Instant, actions: &mut Vec<Action>) {
        // A release that is not stored yet waits for its write, not for the timer.
        let open = self.ranges.delivery_start()..self.ranges.end();
        let timed = self.ranges.find_within(open, |status| match status.state {
            State::Acquired { .. } => true,
            State::Released { .. } => status.storage == Storage::Stored,
            _ => false,
        });

        self.next_expiry = None;
        let mut expired_locks = 0;
        for (offsets, status) in timed {
            match status.state {
                State::Acquired { until, .. } | State::Released { until } if now < until => {
                    self.expire_at(until);
                }
                State::Acquired { .. } => {
                    expired_locks += count(&offsets);
                    self.release(offsets, status, now);
                }
                _ => self.offer(offsets, status),
            }
        }

        if expired_locks > 0 {
            sometimes!("the lock of a record expired");
            actions.push(Action::LocksExpired(expired_locks));
        }
    }

    /// Locks and back-offs that have begun keep their deadlines.
    fn change_settings(&mut self, settings: Settings) {
        let order_changed = settings.orders_by_key != self.settings.orders_by_key;
        self.settings = settings;
        if !order_changed {
            return;
        }

        let start = self.ranges.start();
        self.key_order = settings.orders_by_key.then(|| KeyOrder::new(start));

        let waiting = self
            .ranges
            .find(|status| matches!(status.state, State::Available | State::Blocked));
        for (offsets, status) in waiting {
            self.offer(offsets, status);
        }
    }

    /// Starts the work that the last change has made necessary.
    pub(super) fn settle(&mut self, now: Now, actions: &mut Vec<Action>) {
        self.start_letters(now.monotonic, actions);
        self.advance_start();
        self.start_write(now.monotonic, actions);

        // A fetch that waits has found either no fetch offset, or no records in the log from there.
        let fetch_offset = self.fetch_offset();
        if let Some(offset) = fetch_offset
            && self.last_fetch_offset.is_none_or(|last| offset < last)
        {
            actions.push(Action::WakeFetches);
        }
        self.last_fetch_offset = fetch_offset;

        expensive!(self.ranges.is_consistent());
        expensive!(
            self.acquired_count() == 0 || self.next_expiry.is_some(),
            "every lock sets the timer"
        );
        expensive!(
            !self.is_stored()
                || self
                    .ranges
                    .find(|status| status.storage != Storage::Stored)
                    .is_empty(),
            "every change asks for a write"
        );
    }
}
