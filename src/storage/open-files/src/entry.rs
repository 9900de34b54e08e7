//! What is known about one file: its name, its descriptor if it has one, and whether it has changes
//! that are not synced. Each file has a lock of its own, and the use of an open file takes no other.

use std::sync::Arc;

use milena_runtime::{File, Open, Runtime, Shared, Signal};

/// One opening of a file by a log. Clones share it.
#[derive(Clone)]
pub(crate) struct Entry {
    /// Its number within its log directory.
    pub(crate) id: u64,
    /// How the log opened it.
    pub(crate) how: Open,
    state: Shared<State>,
}

#[derive(Default)]
struct State {
    /// `None` once the file was removed or replaced, or its handle was dropped.
    path: Option<String>,
    open: Option<Arc<dyn File>>,
    /// Whether it was used since the set last looked for files to close.
    was_used: bool,
    /// The writes and syncs under way.
    pins: u32,
    /// Set while the file is being closed. It is raised when a pin ends.
    closer: Option<Arc<Signal>>,
    /// The number of writes that have ended.
    changes: u64,
    /// How many of them the last sync covered; `None` before the first sync.
    synced: Option<u64>,
    /// Whether the file was ever open through another entry too, whose writes are unknown here.
    has_sibling: bool,
}

/// What a file is used for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Purpose {
    /// A read. It does not keep the file in the set, because its future may be left unpolled for as
    /// long as a client does not take its replies.
    Read,
    /// A change of the content or the length.
    Write,
    /// A sync.
    Sync,
}

/// Why a file cannot be used at once.
pub(crate) enum Unavailable {
    Closed,
    /// It is being closed, and takes no more writes or syncs.
    Closing,
}

/// An open file, for one operation.
pub(crate) struct Access {
    pub(crate) file: Arc<dyn File>,
    /// The number of writes that had ended before.
    pub(crate) changes: u64,
    _pin: Option<Pin>,
}

/// Keeps a file from being closed.
struct Pin {
    state: Shared<State>,
    is_write: bool,
}

/// The answer of a file that is asked to close.
pub(crate) enum Closed {
    /// It is closed when this is dropped.
    Now(Option<Arc<dyn File>>),
    /// It has unsynced changes, or a write or sync is under way.
    NotYet,
}

impl Entry {
    /// A file that is not open yet.
    pub(crate) fn new(runtime: &Runtime, id: u64, path: &str, how: Open) -> Entry {
        let state = runtime.shared(State {
            path: Some(path.to_owned()),
            ..State::default()
        });
        Entry { id, how, state }
    }

    pub(crate) fn path(&self) -> Option<String> {
        self.state.with_now(|state| state.path.clone())
    }

    /// Sets the path, and returns the former one.
    pub(crate) fn replace_path(&self, path: Option<String>) -> Option<String> {
        self.state
            .with_now(|state| std::mem::replace(&mut state.path, path))
    }

    pub(crate) fn note_sibling(&self) {
        self.state.with_now(|state| state.has_sibling = true);
    }

    /// The open file, if it can be used at once.
    pub(crate) fn access(&self, purpose: Purpose) -> Result<Access, Unavailable> {
        self.state.with_now(|state| {
            let file = state.open.clone().ok_or(Unavailable::Closed)?;
            if state.closer.is_some() && purpose != Purpose::Read {
                return Err(Unavailable::Closing);
            }
            Ok(self.grant(state, file, purpose))
        })
    }

    /// Gives the entry its descriptor. `None` if its handle was dropped in the meantime.
    pub(crate) fn opened(&self, file: &Arc<dyn File>, purpose: Purpose) -> Option<Access> {
        self.state.with_now(|state| {
            state.path.as_ref()?;
            state.open = Some(file.clone());
            Some(self.grant(state, file.clone(), purpose))
        })
    }

    fn grant(&self, state: &mut State, file: Arc<dyn File>, purpose: Purpose) -> Access {
        state.was_used = true;
        let mut pin = None;
        if purpose != Purpose::Read {
            state.pins += 1;
            pin = Some(Pin {
                state: self.state.clone(),
                is_write: purpose == Purpose::Write,
            });
        }

        Access {
            file,
            changes: state.changes,
            _pin: pin,
        }
    }

    /// The number of writes that have ended.
    pub(crate) fn changes(&self) -> u64 {
        self.state.with_now(|state| state.changes)
    }

    /// Notes a sync that began after `changes` writes, and whose result someone has seen.
    pub(crate) fn note_synced(&self, changes: u64) {
        self.state
            .with_now(|state| state.synced = state.synced.max(Some(changes)));
    }

    /// Whether a sync has covered what the file had when it was opened, and its first `changes`
    /// writes.
    pub(crate) fn is_synced(&self, changes: u64) -> bool {
        self.state
            .with_now(|state| !state.has_sibling && state.synced >= Some(changes))
    }

    /// Whether it was used since the last call, or is in use.
    pub(crate) fn take_use(&self) -> bool {
        self.state
            .with_now(|state| std::mem::take(&mut state.was_used) || state.pins > 0)
    }

    /// Closes the file if that needs no wait.
    pub(crate) fn close_if_synced(&self) -> Closed {
        self.state.with_now(|state| {
            if state.pins > 0 || state.is_dirty() {
                return Closed::NotYet;
            }
            Closed::Now(state.open.take())
        })
    }

    /// Lets no further write or sync begin. `closer` is raised whenever one ends.
    pub(crate) fn begin_closing(&self, closer: &Arc<Signal>) {
        self.state
            .with_now(|state| state.closer = Some(closer.clone()));
    }

    pub(crate) fn end_closing(&self) {
        self.state.with_now(|state| state.closer = None);
    }

    pub(crate) fn is_closing(&self) -> bool {
        self.state.with_now(|state| state.closer.is_some())
    }

    pub(crate) fn is_pinned(&self) -> bool {
        self.state.with_now(|state| state.pins > 0)
    }

    /// The open file, if it has changes that are not synced.
    pub(crate) fn dirty_file(&self) -> Option<Arc<dyn File>> {
        self.state
            .with_now(|state| state.open.clone().filter(|_| state.is_dirty()))
    }

    /// Takes the descriptor away. The caller drops it outside of all locks.
    pub(crate) fn close(&self) -> Option<Arc<dyn File>> {
        self.state.with_now(|state| state.open.take())
    }
}

impl State {
    fn is_dirty(&self) -> bool {
        self.changes > self.synced.unwrap_or(0)
    }
}

impl Drop for Pin {
    fn drop(&mut self) {
        // A write counts when it has ended, so a sync that began during it does not cover it.
        let closer = self.state.with_now(|state| {
            state.changes += u64::from(self.is_write);
            state.pins -= 1;
            state.closer.clone()
        });

        if let Some(closer) = closer {
            closer.raise();
        }
    }
}
