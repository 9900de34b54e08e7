//! Decides how a group of files is synced: each file separately, or the whole file system at once.
//! Both ways are equally durable (docs/internals/decisions/0006-group-commit.md). Pure.
//!
//! A few files are synced separately. Many files are synced together if the machine has little
//! other dirty data and recent measurements show that this is not much slower. A way that was too
//! slow is tried again after a while.

use std::time::{Duration, Instant};

/// The number of files that are synced separately at the same time. Disks handle several syncs at
/// once, and a journalling file system combines them in one journal commit.
pub(crate) const SYNCS_AT_ONCE_MAX: usize = 32;
/// Groups with fewer files are synced separately, all at once. That does not wait for other data.
pub(crate) const WHOLE_FILES_MIN: usize = 9;
/// If the machine has more dirty data than this, files are synced separately. Otherwise the sync
/// would wait for all of it: about one second for a disk that writes 256 MiB/s.
pub(crate) const DIRTY_BYTES_MAX: u64 = 256 << 20;
/// The assumed time per file for separate syncs until it is measured. It is the best measured
/// value, so that separate syncs are tried as soon as the other way is too slow.
const EACH_GUESS: Duration = Duration::from_micros(20);
/// How many times as long a sync of the file system may take. Under load it also writes the data of
/// the next group. That makes it look slow, and separate syncs after it look fast.
const WHOLE_ALLOWANCE: u32 = 4;
/// How long a slow measurement of a file system sync is used.
const EXPIRY: Duration = Duration::from_secs(5);
/// The weight of a new measurement is 1/4.
const WEIGHT: u32 = 4;
/// Measurements are grouped by the number of binary digits of the group size, because the time for
/// 1,000 files is not valid for 10 files.
const SIZES: usize = 16;

/// How a group is synced.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Way {
    /// fdatasync for every file, several at a time.
    Separate,
    /// syncfs for the whole file system.
    FileSystem,
}

/// The recent durations of both ways on one file system.
#[derive(Debug)]
pub(crate) struct SyncTimes {
    /// Never expires, because trying this way again may cost a thousand journal commits.
    each: [Option<Duration>; SIZES],
    whole: [Option<(Duration, Instant)>; SIZES],
}

impl SyncTimes {
    pub(crate) fn new() -> SyncTimes {
        SyncTimes {
            each: [None; SIZES],
            whole: [None; SIZES],
        }
    }

    /// Chooses the way for `files` files when the machine has `dirty_bytes` of dirty data.
    pub(crate) fn choose(&self, files: usize, dirty_bytes: u64, now: Instant) -> Way {
        if files < WHOLE_FILES_MIN || dirty_bytes > DIRTY_BYTES_MAX {
            return Way::Separate;
        }
        let Some((whole, measured)) = self.whole[size_class(files)] else {
            return Way::FileSystem;
        };

        let guess = EACH_GUESS.saturating_mul(u32::try_from(files).unwrap_or(u32::MAX));
        let each = self.each[size_class(files)].unwrap_or(guess);
        let is_expired = now.saturating_duration_since(measured) > EXPIRY;
        if whole <= each.saturating_mul(WHOLE_ALLOWANCE) || is_expired {
            Way::FileSystem
        } else {
            Way::Separate
        }
    }

    /// Records that syncing `files` files in this way took `took`.
    pub(crate) fn note(&mut self, way: Way, files: usize, took: Duration, now: Instant) {
        match way {
            Way::Separate => {
                let average = &mut self.each[size_class(files)];
                *average = Some(average.map_or(took, |each| blend(each, took)));
            }
            Way::FileSystem => {
                let entry = &mut self.whole[size_class(files)];
                let average = match *entry {
                    Some((whole, measured))
                        if now.saturating_duration_since(measured) <= EXPIRY =>
                    {
                        blend(whole, took)
                    }
                    _ => took,
                };
                *entry = Some((average, now));
            }
        }
    }
}

fn size_class(files: usize) -> usize {
    let digits = usize::BITS - files.leading_zeros();
    (digits as usize).min(SIZES - 1)
}

/// Adds a measurement to a moving average.
fn blend(known: Duration, new: Duration) -> Duration {
    known - known / WEIGHT + new / WEIGHT
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILES: usize = 100;

    #[test]
    fn few_files_are_synced_separately_and_many_together() {
        let times = SyncTimes::new();
        let now = Instant::now();
        assert_eq!(times.choose(1, 0, now), Way::Separate);
        assert_eq!(times.choose(WHOLE_FILES_MIN - 1, 0, now), Way::Separate);
        assert_eq!(times.choose(WHOLE_FILES_MIN, 0, now), Way::FileSystem);
        assert_eq!(times.choose(1000, DIRTY_BYTES_MAX, now), Way::FileSystem);
    }

    #[test]
    fn a_sync_does_not_wait_for_much_other_dirty_data() {
        let times = SyncTimes::new();
        let now = Instant::now();
        assert_eq!(times.choose(1000, DIRTY_BYTES_MAX + 1, now), Way::Separate);
    }

    #[test]
    fn a_slow_file_system_sync_is_avoided_for_a_while() {
        let mut times = SyncTimes::new();
        let now = Instant::now();
        times.note(Way::FileSystem, FILES, Duration::from_millis(1), now);
        assert_eq!(times.choose(FILES, 0, now), Way::FileSystem);
        times.note(Way::FileSystem, FILES, Duration::from_secs(1), now);
        assert_eq!(times.choose(FILES, 0, now), Way::Separate);
        assert_eq!(times.choose(FILES, 0, now + EXPIRY), Way::Separate);

        let later = now + EXPIRY + Duration::from_nanos(1);
        assert_eq!(times.choose(FILES, 0, later), Way::FileSystem);
        times.note(Way::FileSystem, FILES, Duration::from_millis(1), later);
        assert_eq!(
            times.choose(FILES, 0, later),
            Way::FileSystem,
            "expired measurements have no weight"
        );
    }

    #[test]
    fn separate_syncs_are_tried_and_kept_if_they_are_faster() {
        let mut times = SyncTimes::new();
        let now = Instant::now();
        times.note(Way::FileSystem, FILES, Duration::from_millis(50), now);
        assert_eq!(
            times.choose(FILES, 0, now),
            Way::Separate,
            "slower than the best value of the other way"
        );

        let mut slow = SyncTimes::new();
        slow.note(Way::FileSystem, FILES, Duration::from_millis(50), now);
        slow.note(Way::Separate, FILES, Duration::from_millis(500), now);
        assert_eq!(
            slow.choose(FILES, 0, now),
            Way::FileSystem,
            "as on a journalling file system"
        );
        times.note(Way::Separate, FILES, Duration::from_millis(5), now);
        assert_eq!(
            times.choose(FILES, 0, now),
            Way::Separate,
            "as on a file system with other writers"
        );
    }

    #[test]
    fn a_file_system_sync_may_take_a_few_times_as_long() {
        let mut times = SyncTimes::new();
        let now = Instant::now();
        times.note(Way::Separate, FILES, Duration::from_millis(10), now);
        times.note(Way::FileSystem, FILES, Duration::from_millis(30), now);
        assert_eq!(times.choose(FILES, 0, now), Way::FileSystem);
    }

    #[test]
    fn measurements_of_large_groups_do_not_affect_small_ones() {
        let mut times = SyncTimes::new();
        let now = Instant::now();
        times.note(Way::FileSystem, 1000, Duration::from_secs(1), now);
        assert_eq!(times.choose(1000, 0, now), Way::Separate);
        assert_eq!(times.choose(10, 0, now), Way::FileSystem);
        times.note(Way::FileSystem, usize::MAX, Duration::from_secs(1), now);
        assert_eq!(
            times.choose(usize::MAX, 0, now),
            Way::FileSystem,
            "an extreme number of files does not overflow"
        );
    }
}
