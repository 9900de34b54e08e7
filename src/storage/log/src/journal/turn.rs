//! Turns to sync the files of logs (rule 5). Each log has its own, so a commit never waits for the
//! background sync of another log.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::future::join_all;
use milena_probe::sometimes;
use milena_runtime::{File, io};

use super::Journal;
use super::tail::Tail;

/// The right to sync the files of some logs, until it is dropped.
pub(crate) struct Turn<'a> {
    pub(super) journal: &'a Journal,
    /// The directories that it has added to `State::syncing`.
    pub(super) logs: Vec<Arc<str>>,
}

impl Journal {
    /// Waits for the turn of the logs in the `wanted` directories.
    ///
    /// It keeps the logs that it has while it waits for the others. That cannot deadlock, because only
    /// one task asks for several logs here, and the upkeep takes only logs that are free.
    pub(crate) async fn turn_of(&self, mut wanted: BTreeSet<Arc<str>>) -> Turn<'_> {
        let mut turn = Turn {
            journal: self,
            logs: Vec::new(),
        };

        let has_all = || {
            self.0.state.with_now(|state| {
                let free = wanted.extract_if(.., |dir| state.syncing.insert(dir.clone()));
                turn.logs.extend(free);
            });
            sometimes!("journal: a sync waited for its turn", !wanted.is_empty());
            wanted.is_empty()
        };
        self.0.turn_ended.until(has_all).await;
        turn
    }
}

impl Turn<'_> {
    /// Writes the tails among `files`, which belong to its logs, and syncs all. A failure fences the
    /// directory before the turn ends.
    pub async fn sync(&self, files: &[Arc<dyn File>]) -> io::Result<()> {
        if self.journal.0.points.fenced().is_none() {
            let writes = Vec::from_iter(files.iter().filter_map(Tail::of).map(Tail::write_out));
            for written in join_all(writes).await {
                self.journal.or_fence(written)?;
            }
        }

        let files = Vec::from_iter(files.iter().map(Tail::file_behind).cloned());
        self.journal.0.syncer.sync(&files).await
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        self.journal.0.state.with_now(|state| {
            for dir in &self.logs {
                state.syncing.remove(dir);
            }
        });
        self.journal.0.turn_ended.raise();
    }
}
