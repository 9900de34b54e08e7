//! How much one fetch asks for.
//!
//! Kafka answers with nothing if a response does not fit into the rest of a quota, and a slow link
//! does not deliver a large response within the timeout. With a fixed size, either repeats for ever.

use std::time::Duration;

/// A source sends one batch whatever the size is.
const BYTES_MIN: i32 = 16 << 10;
const BYTES_AT_FIRST: i32 = 1 << 20;
/// This bounds the memory of a fetcher, however many partitions it has.
const BYTES_MAX: i32 = 8 << 20;

/// Well below the timeout of a request.
const SLOW: Duration = Duration::from_secs(4);

/// The size of the next response. It falls fast, and rises slowly.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FetchSize(i32);

impl Default for FetchSize {
    fn default() -> FetchSize {
        FetchSize(BYTES_AT_FIRST)
    }
}

impl FetchSize {
    /// In bytes.
    pub fn get(self) -> i32 {
        self.0
    }

    /// Whether it cannot fall further.
    pub fn is_smallest(self) -> bool {
        self.0 == BYTES_MIN
    }

    /// A fetch was withheld for a quota, or has failed.
    pub fn shrink(&mut self) {
        self.0 = (self.0 / 4).max(BYTES_MIN);
    }

    /// A response with so many `bytes` has arrived after `time`.
    pub fn answered(&mut self, bytes: usize, time: Duration) {
        if time >= SLOW {
            self.shrink();
        } else if bytes >= self.0 as usize / 2 {
            self.0 = (self.0 + self.0 / 4).min(BYTES_MAX);
        }
    }
}
