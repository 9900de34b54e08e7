//! When a snapshot of the metadata that is due may be taken. Pure.
//!
//! A snapshot does not show which topics were deleted. If a start from it still found such a log, it could
//! not tell that from a damaged topic id, and would report the replica of a new topic of that name as lost.
//! So a snapshot waits until the deleted logs are gone.

use std::time::Duration;

use milena_types::Instant;

/// A disk that hangs must not let the metadata log grow for ever.
const DELAY_MAX: Duration = Duration::from_secs(60);

/// Since when a snapshot has waited for deletions.
#[derive(Default)]
pub(super) struct SnapshotDelay(Option<Instant>);

impl SnapshotDelay {
    /// Whether the snapshot that is due `now` may be taken.
    pub(super) fn allows(&mut self, has_deletions: bool, now: Instant) -> bool {
        let since = self.0.take().unwrap_or(now);
        let waits = has_deletions && now.since(since) < DELAY_MAX;
        self.0 = waits.then_some(since);
        !waits
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_snapshot_waits_for_deletions_but_not_for_ever() {
        let start = Instant::default();
        let mut delay = SnapshotDelay::default();
        assert!(!delay.allows(true, start));
        assert!(delay.allows(false, start));

        let later = start.after(DELAY_MAX);
        assert!(!delay.allows(true, later));
        assert!(!delay.allows(true, later.after(DELAY_MAX / 2)));
        assert!(delay.allows(true, later.after(DELAY_MAX)));
    }
}
