//! The schedule of punctuations.

/// The time that a punctuation follows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Clock {
    /// The latest timestamp of the task's records. It stands still without records.
    StreamTime,
    /// The time of the machine, or of the test driver.
    WallClock,
}

/// Identifies a scheduled punctuation within its task.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Timer(u64);

struct Scheduled {
    timer: Timer,
    node: usize,
    clock: Clock,
    interval: i64,
    due: i64,
}

#[derive(Default)]
pub(crate) struct Timers {
    scheduled: Vec<Scheduled>,
    created: u64,
}

impl Timers {
    /// `interval` is positive.
    pub fn add(&mut self, node: usize, clock: Clock, interval: i64, now: i64) -> Timer {
        // Stream time punctuates at the multiples of the interval.
        let due = match clock {
            Clock::StreamTime => (now - now.rem_euclid(interval)).saturating_add(interval),
            Clock::WallClock => now.saturating_add(interval),
        };

        self.created += 1;
        let timer = Timer(self.created);
        self.scheduled.push(Scheduled {
            timer,
            node,
            clock,
            interval,
            due,
        });
        timer
    }

    pub fn cancel(&mut self, timer: Timer) {
        self.scheduled.retain(|scheduled| scheduled.timer != timer);
    }

    pub fn next(&self, clock: Clock) -> Option<i64> {
        self.scheduled
            .iter()
            .filter(|timer| timer.clock == clock)
            .map(|timer| timer.due)
            .min()
    }

    /// The timer that is most overdue at `now`, and its node. It is moved to its next time; missed
    /// ones are skipped.
    pub fn take_due(&mut self, clock: Clock, now: i64) -> Option<(Timer, usize)> {
        // A timer at the end of time has no next time, so it never fires.
        let next = self
            .scheduled
            .iter_mut()
            .filter(|timer| timer.clock == clock && timer.due <= now && timer.due < i64::MAX)
            .min_by_key(|timer| timer.due)?;

        let since_last_tick = now.saturating_sub(next.due) % next.interval;
        next.due = (now - since_last_tick).saturating_add(next.interval);
        Some((next.timer, next.node))
    }
}
