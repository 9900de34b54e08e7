//! Aggregation in sliding windows (KIP-450). A record has a left window, which ends at its time,
//! and a right window, which starts 1 ms after it and exists once it has records. Records before
//! the size of a window share the window that starts at 0.

use super::Aggregate;
use crate::context::Context;
use crate::data::{Datum, Message};
use crate::error::Fault;
use crate::store::{ABSENT, Stored};
use crate::window::{SlidingWindows, Window};

/// The work on one record.
struct Slide<'a> {
    operator: &'a Aggregate,
    context: &'a mut Context,
    message: &'a Message,
    size: i64,
    /// Windows that end before this time are closed.
    close_time: i64,
    /// The starts of the windows that were found.
    starts: Vec<i64>,
    /// The latest window that contains the record, before the record was added.
    right: Option<Stored>,
    /// The time of the record before this one.
    previous: Option<i64>,
}

impl Aggregate {
    /// Returns whether closed windows should be emitted now.
    pub(super) async fn sliding_windows(
        &self,
        context: &mut Context,
        message: &Message,
        windows: SlidingWindows,
    ) -> Result<bool, Fault> {
        let size = windows.difference;
        let time = message.timestamp;
        let close_time = self.advance(context, time);
        if time.saturating_add(size) < close_time {
            self.late(context, Window::sized(time, size));
            return Ok(false);
        }

        // These are the windows that contain the record, its right window, and the left windows of
        // the records that can be in its own left window.
        let from = time.saturating_sub(size.saturating_mul(2));
        let found = context.stores[self.store]
            .fetch(from, time.saturating_add(1))
            .await?;
        let starts = found.iter().map(|(window, _)| window.start).collect();
        let slide = Slide {
            operator: self,
            context,
            message,
            size,
            close_time,
            starts,
            right: None,
            previous: None,
        };

        if time < size {
            slide.early(found)?;
            Ok(false)
        } else {
            slide.regular(found)?;
            Ok(true)
        }
    }
}

impl Slide<'_> {
    fn exists(&self, start: i64) -> bool {
        self.starts.binary_search(&start).is_ok()
    }

    /// Adds the record to the window at `start`, which has the aggregate `base`, or would have it
    /// if it existed.
    fn add(&mut self, start: i64, base: Stored) -> Result<(), Fault> {
        let operator = self.operator;
        let window = Window::sized(start, self.size);
        if window.end < self.close_time {
            operator.late(self.context, window);
            Ok(())
        } else if self.exists(start) {
            operator.add(self.context, self.message, window, base)
        } else {
            let (aggregate, _) = base;
            let value = (operator.folds.add)(&self.message.key, &self.message.value, aggregate);
            let stored = (value, self.message.timestamp);
            operator.put(self.context, self.message, window, stored, Datum::Null)
        }
    }

    /// Creates the right window of the previous record, if this record is the first in it.
    fn create_previous_right_window(&mut self) -> Result<(), Fault> {
        let Some(previous) = self.previous else {
            return Ok(());
        };

        let start = previous.saturating_add(1);
        let contains_record = start.saturating_add(self.size) >= self.message.timestamp;
        if contains_record && !self.exists(start) {
            self.add(start, ABSENT)?;
        }
        Ok(())
    }

    /// Creates the right window of this record, if later records are in it.
    fn create_right_window(&mut self) -> Result<(), Fault> {
        let Some((aggregate, latest)) = self.right.take() else {
            return Ok(());
        };

        let start = self.message.timestamp.saturating_add(1);
        if latest >= start && !self.exists(start) {
            let window = Window::sized(start, self.size);
            let stored = (aggregate, latest);
            self.operator
                .put(self.context, self.message, window, stored, Datum::Null)?;
        }
        Ok(())
    }

    /// Adds a record whose left window starts at or after time 0.
    fn regular(mut self, found: Vec<(Window, Stored)>) -> Result<(), Fault> {
        let time = self.message.timestamp;
        let mut has_left = false;
        // The aggregate of the earlier records in the left window, in case that is new.
        let mut before = Datum::Null;

        // Go back in time. The timestamp of a window is that of the `latest` record in it.
        for (window, stored) in found.into_iter().rev() {
            if window.start > time {
                continue;
            }

            let (_, latest) = stored;
            // The first window that ends before the record is the last that matters.
            if window.end < time {
                self.previous = Some(latest);
                if latest >= time - self.size {
                    (before, _) = stored;
                }
                break;
            }

            if window.end > time && self.right.is_none() {
                self.right = Some(stored.clone());
            }

            self.add(window.start, stored)?;
            if window.end == time {
                if latest >= time {
                    // An earlier record had the same time, and created every window.
                    return Ok(());
                }
                has_left = true;
                self.previous = Some(latest);
            }
        }

        self.create_previous_right_window()?;
        if !has_left {
            self.add(time - self.size, (before, -1))?;
        }

        self.create_right_window()
    }

    /// Adds a record whose time is less than the size of a window.
    fn early(mut self, found: Vec<(Window, Stored)>) -> Result<(), Fault> {
        let time = self.message.timestamp;

        // The window that starts at 0 serves as the left window, and gets the record last.
        let mut first = None;
        for (window, stored) in found {
            if window.start > time {
                continue;
            }

            if window.start == 0 {
                let (_, latest) = stored;
                self.previous = (latest < time).then_some(latest);
                first = Some(stored);
            } else {
                self.right = Some(stored.clone());
                self.add(window.start, stored)?;
            }
        }

        if self.right.is_none() {
            self.right.clone_from(&first);
        }

        self.create_right_window()?;
        self.create_previous_right_window()?;
        self.add(0, first.unwrap_or(ABSENT))
    }
}
