//! Turns to sync the files of logs (rule 5). Each log has its own, so a commit never waits for the
//! background sync of another log.

use std::collections::BTreeSet;
use std::sync::Arc;

use milena_probe::sometimes;
use milena_runtime::{File, io};

use super::Journal;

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
    /// Syncs `files`, which belong to its logs. A failure fences the directory before the turn ends.
    pub async fn sync(&self, files: &[Arc<dyn File>]) -> io::Result<()> {
        self.journal.0.syncer.sync(files).await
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
