//! Compares the copies of a log that has no other replica. The metadata names one of them, but that
//! is not enough. While a directory was away, the named copy may have been fetched again from a
//! leader, or it may have started empty. Only in the first case is the returning copy obsolete.

use std::ops::Range;

use milena_log::epochs::LeaderEpochs;
use milena_log::{Log, LogConfig, LogError};
use milena_types::Offset;

use crate::log_directories::log_directory::LogDirectory;

/// Whether the log `dir` in `named` makes its copies in the `others` obsolete. It reads all of them.
pub(crate) async fn supersedes_all(
    named: &LogDirectory,
    others: &[&LogDirectory],
    dir: &str,
) -> Result<bool, LogError> {
    let current = History::read(named, dir).await?;
    for other in others {
        let returned = History::read(other, dir).await?;

        // Reading ends at damage, and nothing is known about the records after it.
        let is_whole = returned.offsets.end >= other.points().get(dir);
        if !is_whole || !current.supersedes(&returned) {
            return Ok(false);
        }
    }
    Ok(true)
}

/// The offsets of a log, and the leaders that wrote them.
#[derive(Default)]
struct History {
    offsets: Range<Offset>,
    epochs: LeaderEpochs,
}

impl History {
    async fn read(directory: &LogDirectory, dir: &str) -> Result<History, LogError> {
        let with_holes = LogConfig {
            compacted: true,
            ..LogConfig::DEFAULT
        };
        let trusted = Offset::ZERO..Offset::ZERO;
        let Some(view) = Log::inspect(directory.disk(), dir, with_holes, trusted).await? else {
            return Ok(History::default());
        };

        Ok(History {
            offsets: view.local_start()..view.log_end_offset.offset(),
            epochs: view.epochs().clone(),
        })
    }

    /// Whether this log continues `other`. Records with the same offset and leader epoch are the
    /// same, and so are all before them (KIP-101).
    fn supersedes(&self, other: &History) -> bool {
        if other.offsets.end <= self.offsets.start {
            return true;
        }

        // Where two ranges of one epoch overlap, one of them starts inside the other.
        let mut starts = self.epochs.entries().iter().chain(other.epochs.entries());
        let has_common_record = starts.any(|entry| {
            let is_in_both =
                self.offsets.contains(&entry.start) && other.offsets.contains(&entry.start);
            is_in_both && self.epochs.epoch_at(entry.start) == other.epochs.epoch_at(entry.start)
        });

        has_common_record
            && (self.epochs.latest(), self.offsets.end)
                >= (other.epochs.latest(), other.offsets.end)
    }
}

#[cfg(test)]
mod tests {
    use milena_types::LeaderEpoch;

    use super::*;

    /// A log up to `end`, with these epochs and their first offsets.
    fn log(starts: &[(i32, i64)], end: i64) -> History {
        let mut epochs = LeaderEpochs::default();
        for (epoch, start) in starts {
            epochs.assign(LeaderEpoch(*epoch), Offset(*start));
        }
        History {
            offsets: Offset(starts[0].1)..Offset(end),
            epochs,
        }
    }

    #[test]
    fn only_a_log_that_continues_a_copy_supersedes_it() {
        let returned = log(&[(1, 0)], 10);
        assert!(log(&[(1, 0)], 10).supersedes(&returned));
        assert!(
            log(&[(1, 4), (2, 8)], 9).supersedes(&returned),
            "a later leader cut its end"
        );
        assert!(
            log(&[(3, 10)], 20).supersedes(&returned),
            "retention has passed it"
        );

        assert!(!log(&[(1, 0)], 9).supersedes(&returned));
        assert!(
            !log(&[(2, 0)], 50).supersedes(&returned),
            "it started empty"
        );
        assert!(!History::default().supersedes(&returned));
    }
}
