//! One round of the group commit: the tickets that end together. Each of them becomes durable
//! either by an entry in the journal, or by a sync of its own files.

use std::collections::BTreeSet;
use std::sync::Arc;

use milena_probe::{always, sometimes};
use milena_runtime::{Disk, File, io};
use milena_types::LogEndOffset;

use crate::journal::format::{BLOCK, Cursor, GroupBuilder};
use crate::journal::{BULK_FACTOR, Journaled};
use crate::{Journal, SyncFailed, Unsynced};

/// The journal saves a round one sync for each log, and costs it a second write of its bytes. So the
/// limit for these bytes is meant for this many logs, and grows with each further one.
const LOGS_PER_LIMIT: usize = 6;
/// The limit stops growing at this many logs.
const LOGS_COUNTED_MAX: usize = BULK_FACTOR as usize * LOGS_PER_LIMIT;

/// Called at the end of a commit with the end offset of the durable log.
pub type Committed = Box<dyn FnOnce(Result<LogEndOffset, SyncFailed>) + Send>;

/// A submitted ticket.
pub(crate) struct Work {
    unsynced: Unsynced,
    pub done: Committed,
    /// Whether it is in the journal. If not, its files must be synced.
    is_journaled: bool,
}

impl Work {
    pub fn new(unsynced: Unsynced, done: Committed) -> Work {
        Work {
            unsynced,
            done,
            is_journaled: false,
        }
    }
}

/// Tickets in the order of submission.
#[derive(Default)]
pub(crate) struct Round {
    work: Vec<Work>,
    /// The tickets from this index on wait for the decision between journal and segments.
    waiting_from: usize,
    waiting_bytes: u64,
    /// The size of this round in the journal, including logs that do not use the journal yet.
    bytes: u64,
    /// The writers of its tickets, up to [`LOGS_COUNTED_MAX`].
    logs: BTreeSet<u64>,
    /// The end of its last group in the journal.
    written: Option<Cursor>,
}

impl Round {
    pub fn add(&mut self, work: Work) {
        self.bytes += work.unsynced.kept_bytes;
        if work.unsynced.entry.is_some() {
            self.waiting_bytes += work.unsynced.kept_bytes;
        }
        if self.logs.len() < LOGS_COUNTED_MAX {
            self.logs.insert(work.unsynced.submission.writer());
        }
        self.work.push(work);
    }

    pub fn len(&self) -> usize {
        self.work.len()
    }

    pub fn is_empty(&self) -> bool {
        self.work.is_empty()
    }

    /// Whether syncing its segments is cheaper than writing it to `journal`. Tickets of further logs
    /// can turn that around. Those that have bypassed the journal by then still sync their files.
    pub fn is_too_large_for(&self, journal: &Journal) -> bool {
        let logs = self.logs.len().max(LOGS_PER_LIMIT) as u64;
        self.bytes > journal.commit_bytes_max() * logs / LOGS_PER_LIMIT as u64
    }

    /// Whether its tickets have at most a block on average.
    pub fn has_small_tickets(&self) -> bool {
        self.bytes <= self.len() as u64 * BLOCK
    }

    /// The part of [`Round::bytes`] that waits for [`Round::write`] or [`Round::bypass_journal`].
    pub fn waiting_bytes(&self) -> u64 {
        self.waiting_bytes
    }

    /// Writes the waiting entries to `journal` as one group, if it has room.
    pub async fn write(&mut self, journal: &Journal, builder: &mut GroupBuilder) -> io::Result<()> {
        if self.waiting_bytes == 0 {
            return Ok(());
        }

        let waiting = &mut self.work[self.waiting_from..];
        for Work { unsynced, .. } in waiting.iter() {
            if let Some(entry) = &unsynced.entry {
                builder.add(unsynced.submission.dir(), &entry.place, &entry.pieces);
            }
        }

        if let Some(end) = journal.write(builder).await? {
            sometimes!("journal: a sync had several groups", self.written.is_some());
            self.written = Some(end);
            for work in waiting {
                work.is_journaled = work.unsynced.entry.is_some();
            }
        }

        self.bypass_journal();
        Ok(())
    }

    /// Drops the waiting entries. Tickets whose entry was not written get a sync of their files.
    pub fn bypass_journal(&mut self) {
        for work in &mut self.work[self.waiting_from..] {
            work.unsynced.entry = None;
        }
        self.waiting_from = self.work.len();
        self.waiting_bytes = 0;
    }

    /// What must be synced for its tickets.
    pub fn targets(&self) -> Targets {
        // addresses identify files. The set is only used for membership, so their order affects
        // nothing
        let mut seen = BTreeSet::new();
        let mut files = Vec::new();
        let mut dirs = BTreeSet::new();
        for work in self.work.iter().filter(|work| !work.is_journaled) {
            for file in &work.unsynced.files {
                let address = Arc::as_ptr(file).cast::<()>() as usize;
                if seen.insert(address) {
                    files.push(file.clone());
                }
            }
            dirs.extend(work.unsynced.dirs.iter().cloned());
        }

        Targets {
            has_groups: self.written.is_some(),
            files,
            dirs,
        }
    }

    /// Ends the tickets after their sync has succeeded.
    pub fn succeed(mut self, journal: Option<&Journal>) {
        // first, because a log may leave the journal as soon as its tickets have ended
        if let Some(journal) = journal {
            let tickets = self.work.iter_mut().map(take_journaled);
            journal.committed(self.written, self.bytes, tickets);
        }

        for work in self.work {
            let Unsynced {
                submission, end, ..
            } = work.unsynced;
            let synced_end = (!work.is_journaled).then_some(end.offset());
            submission.committed(synced_end);
            (work.done)(Ok(end));
        }
    }

    /// Ends the tickets with an error.
    pub fn fail(self, failed: &SyncFailed) {
        for work in self.work {
            work.unsynced.submission.failed(&failed.cause);
            (work.done)(Err(failed.clone()));
        }
    }
}

/// What a round syncs.
pub(crate) struct Targets {
    /// Whether it has written to the journal.
    has_groups: bool,
    /// The files of the other tickets, each one once.
    files: Vec<Arc<dyn File>>,
    dirs: BTreeSet<String>,
}

impl Targets {
    pub fn is_only_journal(&self) -> bool {
        self.has_groups && self.files.is_empty()
    }

    /// Syncs the journal, then the files, then the directories that contain them.
    pub async fn sync(self, disk: &Arc<dyn Disk>, journal: Option<&Journal>) -> io::Result<()> {
        sometimes!(
            "journal: a commit synced both it and segments",
            self.has_groups && !self.files.is_empty()
        );

        if let Some(journal) = journal {
            if self.has_groups {
                journal.sync().await?;
            }
            if !self.files.is_empty() {
                journal.sync_segments(&self.files).await?;
            }
        } else {
            let results = disk.sync_many(&self.files).await;
            always!(results.len() == self.files.len(), "one result per file");
            for result in results {
                result?;
            }
        }

        for dir in &self.dirs {
            disk.sync_dir(dir).await?;
        }
        Ok(())
    }
}

/// The writer of a ticket, and what the journal must sync for it later.
fn take_journaled(work: &mut Work) -> (u64, Option<Journaled>) {
    let ticket = &mut work.unsynced;
    let journaled = work.is_journaled.then(|| Journaled {
        dir: ticket.submission.dir().clone(),
        segment: ticket.files.pop().expect("an entry is for one segment"),
        end: ticket.end.offset(),
        bytes: ticket.kept_bytes,
    });
    (ticket.submission.writer(), journaled)
}
