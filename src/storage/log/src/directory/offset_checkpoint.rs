//! A checkpoint file with one offset per log of a directory, in Kafka's format:
//! `log-start-offset-checkpoint`, `replication-offset-checkpoint` and `cleaner-offset-checkpoint`.
//! The file is never written while the offsets are locked, and an unreadable file is never deleted.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use milena_probe::{always, reachable};
use milena_runtime::sync::Mutex;
use milena_runtime::{Disk, Runtime, Shared, io};
use milena_types::Offset;

use crate::LogError;
use crate::files::checkpoint::{decode_offsets, encode_offsets, read_text, replace};
use crate::names::CLEANER_OFFSETS;

/// The suffix of an unreadable checkpoint that was set aside.
pub const UNREADABLE: &str = ".unreadable";

/// A checkpoint file. Clones share it; create only one per file.
#[derive(Clone)]
pub struct OffsetCheckpoint {
    disk: Arc<dyn Disk>,
    name: &'static str,
    state: Shared<State>,
    /// Whether the start found neither the file nor one that was set aside.
    is_new: bool,
    /// Held while the file is written.
    writing: Arc<Mutex<()>>,
}

#[derive(Default)]
struct State {
    offsets: BTreeMap<String, Offset>,
    /// Logs that were removed but may still be in the file, each with the number of the change.
    forgotten: BTreeMap<String, u64>,
    /// The number of changes so far, and how many of them the file has.
    changes: u64,
    changes_durable: u64,
}

impl fmt::Debug for OffsetCheckpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "OffsetCheckpoint({}/{})", self.disk.path(), self.name)
    }
}

impl OffsetCheckpoint {
    /// Reads the file `name` at the root of `disk`. A missing file counts as empty. An unreadable
    /// file is renamed with a warning that contains `otherwise`: the consequence of the missing
    /// offsets. Fails if the disk does.
    pub async fn load(
        rt: &Runtime,
        disk: &Arc<dyn Disk>,
        name: &'static str,
        otherwise: &'static str,
    ) -> Result<OffsetCheckpoint, LogError> {
        let failed = |error| LogError::Io {
            dir: disk.path().to_owned(),
            what: "reading its offset checkpoints failed",
            error,
        };
        let text = read_text(disk, name).await;
        let aside = format!("{name}{UNREADABLE}");
        let is_new = matches!(text, Ok(None)) && !exists(disk, &aside).await.map_err(failed)?;

        let decoded = match text {
            Ok(None) => Ok(BTreeMap::new()),
            // Kafka creates this file empty, and writes it after the first cleaning
            Ok(Some(text)) if text.is_empty() && name == CLEANER_OFFSETS => Ok(BTreeMap::new()),
            Ok(Some(text)) => decode_offsets(&text).map_err(|bad| bad.to_string()),
            Err(error) if error.kind() == io::ErrorKind::InvalidData => Err(error.to_string()),
            Err(error) => return Err(failed(error)),
        };

        let offsets = match decoded {
            Ok(offsets) => offsets,
            Err(reason) => {
                reachable!("log: an offset checkpoint could not be read");
                let directory = disk.path();
                tracing::warn!(
                    directory,
                    reason,
                    "`{name}` cannot be read and is kept as `{aside}`: {otherwise}"
                );
                disk.rename(name, &aside).await.map_err(failed)?;
                BTreeMap::new()
            }
        };

        let state = rt.shared(State {
            offsets,
            ..State::default()
        });

        Ok(OffsetCheckpoint {
            disk: disk.clone(),
            name,
            state,
            is_new,
            writing: Arc::default(),
        })
    }

    /// Whether the start found neither the file nor one that was set aside.
    pub fn is_new(&self) -> bool {
        self.is_new
    }

    /// Writes the file even if it has no entries, so that it exists from now on.
    pub async fn begin(&self) -> io::Result<()> {
        self.state.with(|state| state.changes += 1).await;
        self.flush().await
    }

    /// The offset of the log in `dir`.
    pub fn get(&self, dir: &str) -> Option<Offset> {
        self.state.with_now(|state| state.offsets.get(dir).copied())
    }

    /// The offsets of all logs.
    pub fn all(&self) -> BTreeMap<String, Offset> {
        self.state.with_now(|state| state.offsets.clone())
    }

    /// Sets the offset of the log in `dir`. Durable after the next [`OffsetCheckpoint::flush`].
    pub fn set(&self, dir: &str, offset: Offset) {
        always!(
            offset >= Offset::ZERO,
            "the offsets in a checkpoint are not negative"
        );
        self.state.with_now(|state| {
            if state.offsets.get(dir) != Some(&offset) {
                state.offsets.insert(dir.to_owned(), offset);
                state.changes += 1;
            }
        });
    }

    /// Removes the log in `dir`. Durable after the next [`OffsetCheckpoint::flush`].
    pub fn forget(&self, dir: &str) {
        self.state.with_now(|state| {
            if state.offsets.remove(dir).is_some() {
                state.changes += 1;
                state.forgotten.insert(dir.to_owned(), state.changes);
            }
        });
    }

    /// Removes the log in `dir`, durably. Writes nothing if the file does not have the log.
    pub async fn forget_now(&self, dir: &str) -> io::Result<()> {
        self.forget(dir);

        let may_be_in_file = self
            .state
            .with(|state| state.forgotten.contains_key(dir))
            .await;
        if may_be_in_file {
            self.flush().await?;
        }
        Ok(())
    }

    /// Whether the log in `dir` was removed, and the file may still have it.
    pub(crate) fn may_still_name(&self, dir: &str) -> bool {
        self.state
            .with_now(|state| state.forgotten.contains_key(dir))
    }

    /// Removes all logs except those in `dirs`, and returns them. Durable after the next
    /// [`OffsetCheckpoint::flush`].
    pub fn retain_only(&self, dirs: &BTreeSet<String>) -> Vec<String> {
        self.state.with_now(|state| {
            let gone = state.offsets.keys().filter(|dir| !dirs.contains(*dir));
            let gone: Vec<String> = gone.cloned().collect();
            state.offsets.retain(|dir, _| dirs.contains(dir));
            if !gone.is_empty() {
                state.changes += 1;
            }
            for dir in &gone {
                state.forgotten.insert(dir.clone(), state.changes);
            }
            gone
        })
    }

    /// Makes all earlier changes durable, with one write for concurrent callers. If it fails, the
    /// file has either the old or the new content, and a later flush retries.
    pub async fn flush(&self) -> io::Result<()> {
        let required = self.state.with(|state| state.changes).await;
        let _writing = self.writing.lock().await;

        let durable = self.state.with(|state| state.changes_durable).await;
        if durable >= required {
            // Another caller wrote these changes while this one waited, or there were none.
            return Ok(());
        }

        let (changes, text) = self
            .state
            .with(|state| (state.changes, encode_offsets(&state.offsets)))
            .await;
        replace(&self.disk, self.name, text.into_bytes()).await?;
        self.state
            .with(|state| {
                always!(
                    state.changes_durable <= changes,
                    "the file has one writer at a time"
                );
                state.changes_durable = changes;
                state.forgotten.retain(|_, change| *change > changes);
            })
            .await;

        Ok(())
    }
}

/// Whether there is a file `name`, even one that holds no text.
async fn exists(disk: &Arc<dyn Disk>, name: &str) -> io::Result<bool> {
    match read_text(disk, name).await {
        Ok(text) => Ok(text.is_some()),
        Err(error) if error.kind() == io::ErrorKind::InvalidData => Ok(true),
        Err(error) => Err(error),
    }
}
