//! The changes of a record's state that several events share.

use std::ops::Range;
use std::time::Duration;

use milena_machine::exponential_backoff;
use milena_probe::{expensive, sometimes, verify};
use milena_types::{Instant, Offset};

use super::SharePartition;
use super::event::Cause;
use super::ranges::{State, Status, Storage};

impl SharePartition {
    /// Lets fetches have `offsets`, as far as the order of their keys allows.
    pub(super) fn offer(&mut self, offsets: Range<Offset>, status: Status) {
        expensive!(
            matches!(
                status.state,
                State::Available | State::Blocked | State::Released { .. }
            ),
            "a record that is held or finished is not offered: {status:?}"
        );

        let Some(key_order) = &self.key_order else {
            let state = State::Available;
            self.ranges.set(offsets, Status { state, ..status });
            return;
        };

        let first_in_line = key_order.first_in_line(offsets.clone());
        let state = State::Blocked;
        self.ranges.set(offsets, Status { state, ..status });
        self.unblock(first_in_line);
    }

    /// Makes those of `offsets` available that are blocked.
    pub(super) fn unblock(&mut self, offsets: Vec<Offset>) {
        for offset in offsets {
            if let Some(status) = self.ranges.get(offset)
                && status.state == State::Blocked
            {
                let available = Status {
                    state: State::Available,
                    ..*status
                };
                self.ranges.set(offset..offset.next(), available);
            }
        }
    }

    /// Ends a delivery that did not succeed. The next one starts no earlier than `until`.
    pub(super) fn release(&mut self, offsets: Range<Offset>, status: Status, until: Instant) {
        verify!(
            matches!(status.state, State::Acquired { .. }),
            "only a record that is held is released: {status:?}"
        );

        if status.delivery_count >= self.settings.delivery_count_limit {
            sometimes!("a record of a share group reached the delivery count limit");
            self.give_up(offsets, status.delivery_count, Cause::DeliveryCountExceeded);
            return;
        }

        let released = Status {
            state: State::Released { until },
            storage: Storage::Unwritten,
            ..status
        };
        self.ranges.set(offsets, released);
        self.write.request();
    }

    /// How long a record waits after a member has released its delivery number `delivery_count`.
    pub(super) fn retry_backoff(&self, delivery_count: i16) -> Duration {
        let first = self.settings.retry_backoff;
        let max = self.settings.retry_backoff_max.max(first);
        let earlier_failures = u32::try_from(delivery_count - 1).unwrap_or(0);
        exponential_backoff(first, max, earlier_failures)
    }

    pub(super) fn give_up(&mut self, offsets: Range<Offset>, delivery_count: i16, cause: Cause) {
        let state = if self.settings.has_dead_letter_topic {
            State::Archiving(cause)
        } else {
            State::Archived
        };
        self.end_deliveries(offsets, delivery_count, state);
    }

    /// Puts `offsets` into a state from which they are never delivered again. They keep their
    /// delivery count: of two states of an offset, the coordinator keeps that with the higher count.
    pub(super) fn end_deliveries(
        &mut self,
        offsets: Range<Offset>,
        delivery_count: i16,
        state: State,
    ) {
        if let Some(key_order) = &mut self.key_order
            && state.is_finished()
        {
            key_order.finish(offsets.clone());
        }

        let status = Status {
            state,
            storage: Storage::Unwritten,
            delivery_count,
            delivery_size: 0,
        };
        self.ranges.set(offsets, status);
        self.write.request();
    }

    /// Archives `offsets`, because the log has nothing to deliver there. A member keeps what it
    /// holds, and a record that was given up still gets its dead letter.
    pub(super) fn skip(&mut self, offsets: Range<Offset>) {
        if offsets.is_empty() {
            return;
        }

        self.ranges.extend_to(offsets.end, State::Blocked);
        if let Some(key_order) = &mut self.key_order
            && offsets.start <= key_order.read_end()
        {
            key_order.read_up_to(offsets.end);

            // A record that was acquired before keys were ordered is in no queue, and now its key
            // will never be read. It would stay blocked for ever after a release.
            for (part, status) in self.ranges.within(offsets.clone()) {
                if matches!(status.state, State::Acquired { .. }) {
                    key_order.push_unknown(part);
                }
            }
        }

        let waiting = self.ranges.find_within(offsets, |status| {
            matches!(
                status.state,
                State::Available | State::Blocked | State::Released { .. }
            )
        });
        for (part, status) in waiting {
            self.end_deliveries(part, status.delivery_count, State::Archived);
        }
        self.advance_start();
    }

    pub(super) fn advance_start(&mut self) {
        self.ranges.advance_start();
        if let Some(key_order) = &mut self.key_order {
            key_order.read_up_to(self.ranges.start());
        }
    }

    /// Makes sure that the timer fires no later than `time`.
    pub(super) fn expire_at(&mut self, time: Instant) {
        self.next_expiry = Some(self.next_expiry.map_or(time, |next| next.min(time)));
    }
}
