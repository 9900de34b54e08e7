//! How far the journal of a log directory is, and how a removed log's folder records that.
//!
//! A replay that misses a log must know whether the node has removed it, or an operator. A folder that
//! ends with `-delete` or `-stray` does not show that by itself: it may be of an earlier log with the same
//! name. So the end of its unique id, the *stamp*, says how many groups the journal had at the renaming.
//! Mixed with the journal's run and the log's name, the stamp of any other folder reads as a number
//! far beyond the journal's end.

use std::sync::atomic::{AtomicU64, Ordering};

use milena_batch::crc32c;
use milena_types::Uuid;

/// The bits of a unique id that hold the stamp. The others stay random.
const STAMP_MASK: u128 = (1 << 40) - 1;

/// Every commit notes its group, so this takes no lock.
#[derive(Default)]
pub(crate) struct JournalProgress {
    run: AtomicU64,
    /// The number of groups that are written, and that are freed.
    written: AtomicU64,
    freed: AtomicU64,
}

impl JournalProgress {
    pub(crate) fn note_written(&self, run: u64, groups: u64) {
        self.run.store(run, Ordering::Release);
        self.written.store(groups, Ordering::Release);
    }

    pub(crate) fn note_freed(&self, groups: u64) {
        self.freed.store(groups, Ordering::Release);
    }

    pub(crate) fn written(&self) -> u64 {
        self.written.load(Ordering::Acquire)
    }

    pub(crate) fn freed(&self) -> u64 {
        self.freed.load(Ordering::Acquire)
    }

    /// `unique` with the stamp for the log in `dir`, unless the journal has no entries at all.
    pub(crate) fn stamp(&self, unique: Uuid, dir: &str) -> Uuid {
        let written = self.written();
        if written == self.freed() {
            return unique;
        }

        let stamp = u128::from(written) ^ key(self.run.load(Ordering::Acquire), dir);
        let random = u128::from_be_bytes(unique.0) & !STAMP_MASK;
        Uuid((random | (stamp & STAMP_MASK)).to_be_bytes())
    }
}

/// The number of groups in the stamp of `unique`, if that was made for the log in `dir` during `run`.
pub(crate) fn groups_in_stamp(unique: Uuid, run: u64, dir: &str) -> u64 {
    ((u128::from_be_bytes(unique.0) ^ key(run, dir)) & STAMP_MASK) as u64
}

fn key(run: u64, dir: &str) -> u128 {
    u128::from(run) ^ (u128::from(crc32c(dir.as_bytes())) << 8)
}
