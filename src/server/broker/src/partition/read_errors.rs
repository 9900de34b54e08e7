//! Tells the read errors of a log that last from those that a retry overcomes. A log that cannot be
//! read counts as damaged, so that another replica takes over (`placement/damaged_replicas.rs`).

use std::time::Duration;

use milena_probe::{audit, sometimes};
use milena_runtime::{io, is_out_of_descriptors};
use milena_types::Instant;

use crate::bad_news::BadNews;
use crate::partition::{Partition, State};

/// Errors last once there were so many of them, over so much time.
const LASTING_COUNT: u32 = 3;
const LASTING_TIME: Duration = Duration::from_secs(5);
/// After so long without an error, the earlier ones are forgotten. A read that succeeds shows
/// nothing: it may come from the page cache, or from a sound part of the disk.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(120);

/// The recent errors of one log.
#[derive(Default)]
pub(crate) struct ReadErrors {
    count: u32,
    first: Instant,
    last: Instant,
}

impl ReadErrors {
    fn have_lasted(&self) -> bool {
        self.count >= LASTING_COUNT && self.last.since(self.first) >= LASTING_TIME
    }

    /// Returns whether this is the error with which they have lasted.
    fn add(&mut self, now: Instant) -> bool {
        if self.have_lasted() {
            return false;
        }

        if self.count == 0 || now.since(self.last) > FORGOTTEN_AFTER {
            self.count = 0;
            self.first = now;
        }
        self.count = self.count.saturating_add(1);
        self.last = now;
        self.have_lasted()
    }
}

impl State {
    /// Whether reads of the log keep failing. This stays true until the log is replaced or moved.
    pub(crate) fn is_unreadable(&self) -> bool {
        self.read_errors.have_lasted()
    }

    /// The log has moved to another disk.
    pub(crate) fn forget_read_errors(&mut self) {
        self.read_errors = ReadErrors::default();
    }
}

impl Partition {
    /// Notes that the disk has answered a read of the log with `error`.
    pub(crate) fn note_read_error(&self, error: &io::Error) {
        // A segment may have been deleted or cleaned meanwhile. That says nothing about the disk,
        // and neither does a lack of descriptors.
        let is_gone = matches!(
            error.kind(),
            io::ErrorKind::NotFound | io::ErrorKind::StaleNetworkFileHandle
        );
        if is_gone || is_out_of_descriptors(error) {
            return;
        }

        let now = self.runtime.clock.now();
        if self.state.with_now(|state| state.read_errors.add(now)) {
            sometimes!("the read errors of a log lasted");
            tracing::error!(
                partition = %self.name,
                %error,
                "reads of the log keep failing; it is fetched again if enough other replicas are in sync"
            );
            audit!(
                &BadNews::UnreadableLog(self.name.clone()),
                error.to_string()
            );
            self.services.directory_reports.add(self.id, ());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn have_lasted(seconds: &[u64]) -> bool {
        let mut errors = ReadErrors::default();
        for &second in seconds {
            errors.add(Instant::default().after(Duration::from_secs(second)));
        }
        errors.have_lasted()
    }

    #[test]
    fn only_several_errors_over_some_time_last() {
        assert!(have_lasted(&[10, 11, 15]));
        assert!(have_lasted(&[10, 11, 15, 1_000]));
        assert!(!have_lasted(&[10, 60]));
        assert!(!have_lasted(&[10, 10, 11, 12, 14]));
        assert!(!have_lasted(&[10, 11, 200, 201]));
    }
}
