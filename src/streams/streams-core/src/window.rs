//! Windows, and the rules that assign records to them. Durations are rounded down to milliseconds.

use std::time::Duration;

use crate::data::{Data, Datum};

/// The most windows in which one record may fall: the size of hopping windows divided by their
/// advance.
pub const WINDOWS_PER_RECORD_MAX: i64 = 100_000;

pub(crate) fn millis(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}

/// A span of time in milliseconds since 1970. Sliding windows and sessions include their end,
/// others do not.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Window {
    /// The start.
    pub start: i64,
    /// The end.
    pub end: i64,
}

impl Window {
    pub(crate) fn sized(start: i64, size: i64) -> Window {
        Window {
            start,
            end: start.saturating_add(size),
        }
    }
}

/// The key of a windowed aggregate.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Windowed<K> {
    /// The key of the records.
    pub key: K,
    /// Their window.
    pub window: Window,
}

/// Builds and takes apart `Windowed<K>` for operators that do not know `K`.
#[derive(Clone, Copy)]
pub(crate) struct WindowedKeys {
    pub wrap: fn(Datum, Window) -> Datum,
    pub unwrap: fn(&Datum) -> Option<(&dyn std::any::Any, Window)>,
}

impl WindowedKeys {
    pub fn of<K: Data>() -> WindowedKeys {
        WindowedKeys {
            wrap: |key, window| {
                Datum::nullable(key.typed::<K>().map(|key| Windowed { key, window }))
            },
            unwrap: |key| {
                key.get::<Windowed<K>>()
                    .map(|key| (&key.key as _, key.window))
            },
        }
    }
}

/// Windows of a fixed size that start at multiples of their advance.
#[derive(Clone, Copy, Debug)]
pub struct TimeWindows {
    pub(crate) size: i64,
    pub(crate) advance: i64,
    pub(crate) grace: i64,
}

impl TimeWindows {
    /// Windows that do not overlap, without a grace period.
    pub fn tumbling(size: Duration) -> Self {
        Self::hopping(size, size)
    }

    /// A window starts after each `advance`, which is at most `size`. There is no grace period.
    pub fn hopping(size: Duration, advance: Duration) -> Self {
        TimeWindows {
            size: millis(size),
            advance: millis(advance),
            grace: 0,
        }
    }

    /// A window accepts records until stream time has passed its end by `grace`.
    #[must_use]
    pub fn grace(self, grace: Duration) -> Self {
        TimeWindows {
            grace: millis(grace),
            ..self
        }
    }

    /// The windows that contain `timestamp`, oldest first.
    pub(crate) fn containing(self, timestamp: i64) -> impl Iterator<Item = Window> + Send {
        let earliest = (timestamp - (self.size - self.advance)).max(0);
        let first = earliest / self.advance * self.advance;
        std::iter::successors(Some(first), move |start| start.checked_add(self.advance))
            .take_while(move |start| *start <= timestamp)
            .map(move |start| Window::sized(start, self.size))
    }
}

/// One window for each distinct set of records that are at most a given time apart.
#[derive(Clone, Copy, Debug)]
pub struct SlidingWindows {
    pub(crate) difference: i64,
    pub(crate) grace: i64,
}

impl SlidingWindows {
    /// Windows of the size `difference`, without a grace period.
    pub fn of(difference: Duration) -> Self {
        SlidingWindows {
            difference: millis(difference),
            grace: 0,
        }
    }

    /// A window accepts records until stream time has passed its end by `grace`.
    #[must_use]
    pub fn grace(self, grace: Duration) -> Self {
        SlidingWindows {
            grace: millis(grace),
            ..self
        }
    }
}

/// Periods of activity of a key.
#[derive(Clone, Copy, Debug)]
pub struct SessionWindows {
    pub(crate) gap: i64,
    pub(crate) grace: i64,
}

impl SessionWindows {
    /// Records that are at most `gap` apart belong to one session. There is no grace period.
    pub fn with_gap(gap: Duration) -> Self {
        SessionWindows {
            gap: millis(gap),
            grace: 0,
        }
    }

    /// A session accepts records until stream time has passed its end by the gap and `grace`.
    #[must_use]
    pub fn grace(self, grace: Duration) -> Self {
        SessionWindows {
            grace: millis(grace),
            ..self
        }
    }
}

/// How far apart the records of two streams may be to join.
#[derive(Clone, Debug)]
pub struct JoinWindows {
    pub(crate) before: i64,
    pub(crate) after: i64,
    pub(crate) grace: i64,
    pub(crate) eager: bool,
    pub(crate) name: Option<String>,
}

impl JoinWindows {
    /// Records join if they are at most `difference` apart. There is no grace period.
    pub fn of(difference: Duration) -> Self {
        JoinWindows {
            before: millis(difference),
            after: millis(difference),
            grace: 0,
            eager: false,
            name: None,
        }
    }

    /// A record of the right stream may be at most this much earlier than that of the left stream.
    #[must_use]
    pub fn before(self, before: Duration) -> Self {
        JoinWindows {
            before: millis(before),
            ..self
        }
    }

    /// A record of the right stream may be at most this much later than that of the left stream.
    #[must_use]
    pub fn after(self, after: Duration) -> Self {
        JoinWindows {
            after: millis(after),
            ..self
        }
    }

    /// Records are kept this much longer, for partners that arrive out of order.
    #[must_use]
    pub fn grace(self, grace: Duration) -> Self {
        JoinWindows {
            grace: millis(grace),
            ..self
        }
    }

    /// In left and outer joins, a record that has no partner yet has its result at once, even if
    /// one arrives later. Kafka Streams' deprecated `JoinWindows.of` does this, with a grace period
    /// that fills the retention up to 24 hours.
    #[must_use]
    pub fn eager(self) -> Self {
        JoinWindows {
            eager: true,
            ..self
        }
    }

    /// Names the stores and repartition topics of the join, as `withName` and `withStoreName` of
    /// `StreamJoined`.
    #[must_use]
    pub fn named(self, name: &str) -> Self {
        JoinWindows {
            name: Some(name.to_owned()),
            ..self
        }
    }
}

/// How an aggregation divides the records of a key.
#[derive(Clone, Copy, Debug)]
pub enum WindowRule {
    /// Not at all.
    None,
    /// In tumbling or hopping windows.
    Time(TimeWindows),
    /// In sliding windows.
    Sliding(SlidingWindows),
    /// In sessions.
    Session(SessionWindows),
}

impl WindowRule {
    /// The size of each window, if all have the same.
    pub(crate) fn size(self) -> Option<i64> {
        match self {
            WindowRule::Time(windows) => Some(windows.size),
            WindowRule::Sliding(windows) => Some(windows.difference),
            WindowRule::None | WindowRule::Session(_) => None,
        }
    }

    /// How long after its end a window closes.
    pub(crate) fn grace(self) -> Option<i64> {
        match self {
            WindowRule::None => None,
            WindowRule::Time(windows) => Some(windows.grace),
            WindowRule::Sliding(windows) => Some(windows.grace),
            WindowRule::Session(windows) => Some(windows.grace.saturating_add(windows.gap)),
        }
    }

    /// How long the store must keep a window.
    pub(crate) fn retention(self) -> i64 {
        let span = match self {
            WindowRule::Sliding(windows) => windows.difference.saturating_mul(2),
            _ => self.size().unwrap_or(0),
        };
        span.saturating_add(self.grace().unwrap_or(0))
    }

    /// What is wrong with these windows, if anything.
    pub(crate) fn validation_error(self) -> Option<String> {
        match self {
            WindowRule::Time(TimeWindows { size, advance, .. }) => {
                if size == 0 {
                    Some("the size of windows must be at least 1 ms".to_owned())
                } else if advance == 0 || advance > size {
                    Some(format!(
                        "windows of {size} ms must advance by 1 to {size} ms, not by {advance} ms"
                    ))
                } else if size / advance > WINDOWS_PER_RECORD_MAX {
                    let count = size / advance;
                    Some(format!(
                        "a record would fall in {count} windows; \
                         the limit is {WINDOWS_PER_RECORD_MAX}"
                    ))
                } else {
                    None
                }
            }
            WindowRule::Sliding(SlidingWindows { difference: 0, .. }) => {
                Some("the size of windows must be at least 1 ms".to_owned())
            }
            WindowRule::Session(SessionWindows { gap: 0, .. }) => {
                Some("the gap of sessions must be at least 1 ms".to_owned())
            }
            _ => None,
        }
    }
}
