//! Deletes logs, or keeps them under a name that is not served. An error of a disk takes its log
//! directory out of service.

use std::sync::Arc;

use milena_log::LogError;
use milena_log::deletion::{RootEntry, delete_dir, move_aside_files, set_aside, what_is};
use milena_log::names::{STRAY_DIR_SUFFIX, last_name_of, rescue_id};
use milena_probe::sometimes;
use milena_runtime::{Entropy, io};
use milena_types::{TopicId, Uuid};

use crate::log_directories::LogDirectories;
use crate::log_directories::log_directory::LogDirectory;

/// Removes logs from the log directories of this node.
#[derive(Clone)]
pub(crate) struct LogRemoval {
    /// The log directories of this node.
    pub(crate) directories: LogDirectories,
    /// `file.delete.delay.ms` of this broker.
    pub(crate) delay_ms: i64,
    /// For unique names.
    pub(crate) entropy: Arc<dyn Entropy>,
}

impl LogRemoval {
    /// Deletes the log in `dir`, which is not open, from all log directories if it belongs to the
    /// topic `id`. A log whose topic cannot be read is left alone.
    pub(crate) async fn delete_unopened(&self, dir: &str, id: TopicId) {
        for directory in self.directories.all() {
            if directory.has_failed() {
                continue;
            }

            let disk = directory.disk();
            let points = directory.points();
            let listed = disk.list(dir).await;
            if listed.is_err_and(|error| error.kind() == io::ErrorKind::NotFound) {
                continue;
            }

            match what_is(disk, dir).await {
                Ok(RootEntry::Log(owner)) if owner != id => {}
                Ok(RootEntry::Log(_) | RootEntry::Unfinished) => {
                    directory.forget_log(dir);
                    self.directories.uncount_log(directory);

                    let deleted = delete_dir(disk, points, dir, self.unique(), self.delay_ms).await;
                    if let Err(error) = deleted {
                        directory.fail(&error.to_string());
                    }
                }
                _ => tracing::warn!(
                    directory = disk.path(),
                    "`{dir}` should be deleted but cannot be read, and is ignored"
                ),
            }
        }
    }

    /// Deletes the log in `dir` of `directory` without a delay, because all its records are
    /// elsewhere.
    pub(crate) async fn delete_now(&self, directory: &LogDirectory, dir: &str) {
        directory.forget_log(dir);
        self.directories.uncount_log(directory);

        if let Err(error) =
            delete_dir(directory.disk(), directory.points(), dir, self.unique(), 0).await
        {
            directory.fail(&error.to_string());
        }
    }

    /// Deletes the log in `dir` of `directory`, which is not counted, after the usual delay.
    pub(crate) async fn delete_later(
        &self,
        directory: &LogDirectory,
        dir: &str,
    ) -> Result<(), LogError> {
        directory.forget_log(dir);

        delete_dir(
            directory.disk(),
            directory.points(),
            dir,
            self.unique(),
            self.delay_ms,
        )
        .await
    }

    /// Takes the set-aside files out of the log in `dir` of `directory`. The log is about to be
    /// deleted there, and a copy of it does not have them.
    pub(crate) async fn keep_aside_files(
        &self,
        directory: &LogDirectory,
        dir: &str,
    ) -> io::Result<()> {
        let to = last_name_of(dir, rescue_id(self.unique()), STRAY_DIR_SUFFIX);
        if move_aside_files(directory.disk(), dir, &to).await? {
            tracing::warn!(
                directory = directory.disk().path(),
                "`{dir}` leaves this directory, and the records that it had set aside stay in `{to}`"
            );
            directory.note_rescue(to);
        }
        Ok(())
    }

    /// Renames the second copy of a log in `dir` of `directory`, so that it is kept but not served.
    pub(crate) async fn set_copy_aside(&self, directory: &LogDirectory, dir: &str) {
        self.directories.uncount_log(directory);
        match self.set_aside(directory, dir).await {
            Ok(aside) => {
                sometimes!("a second copy of a partition was set aside");
                tracing::warn!(
                    directory = directory.disk().path(),
                    "`{dir}` is in another log directory too, and is served from there: this copy \
                     is kept as `{aside}`; delete it if you do not need it"
                );
            }
            Err(error) => directory.fail(&error.to_string()),
        }
    }

    /// Renames the log in `dir` of `directory`, so that it is kept but not served. Returns the new
    /// name.
    pub(crate) async fn set_aside(
        &self,
        directory: &LogDirectory,
        dir: &str,
    ) -> Result<String, LogError> {
        directory.forget_log(dir);
        set_aside(directory.disk(), directory.points(), dir, self.unique()).await
    }

    /// A unique part of a name.
    pub(crate) fn unique(&self) -> Uuid {
        self.entropy.uuid()
    }
}
