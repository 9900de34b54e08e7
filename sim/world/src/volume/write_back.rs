//! Gives the dirty pages of a priced disk to its device. This decides only how long operations
//! take. What survives a crash is the same with and without prices.

use std::ops::Range;

use super::model::{Ino, PAGE, Volume, pages_of};

/// What an operation asks of the device.
#[derive(Clone, Copy)]
pub(crate) enum Request {
    /// Writes this many bytes of dirty pages.
    Write(u64),
    /// Writes the dirty pages of a file, and syncs it.
    SyncFile(Ino),
    SyncDir,
}

impl Volume {
    /// Returns when `request` ends.
    pub(crate) fn submit(&mut self, now_ns: u64, request: Request) -> u64 {
        let bytes = match request {
            Request::Write(bytes) => bytes,
            Request::SyncFile(ino) => self.clean_pages(ino, 0..u64::MAX),
            Request::SyncDir => 0,
        };

        let Some(device) = &mut self.device else {
            return now_ns;
        };
        match request {
            Request::Write(_) => device.write(now_ns, bytes),
            Request::SyncFile(_) | Request::SyncDir => device.sync(now_ns, bytes),
        }
    }

    /// Counts the pages that `range` touches as written. Returns the bytes of those that were dirty.
    pub(crate) fn clean_pages(&mut self, ino: Ino, range: Range<u64>) -> u64 {
        let Some(file) = self.file_mut(ino) else {
            return 0;
        };

        let pages: Vec<u64> = file.dirty_pages.range(pages_of(range)).copied().collect();
        for page in &pages {
            file.dirty_pages.remove(page);
        }
        pages.len() as u64 * PAGE
    }
}
