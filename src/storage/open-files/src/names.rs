//! Which entries have which path, through renames and removals.
//!
//! An open, a rename and a removal each take a while, and a file that is opened during the rename of
//! its path may be the old or the new one. So each of them locks the partition's directory: the first
//! component of the path.

use std::collections::{BTreeMap, BTreeSet};

use milena_runtime::{Open, Runtime, Shared, Signal};

use crate::entry::Entry;

/// The names of the entries of one log directory.
pub(crate) struct Names {
    runtime: Runtime,
    table: Shared<Table>,
    /// Raised when a lock is released.
    unlocked: Signal,
}

#[derive(Default)]
struct Table {
    /// The entries by path and id.
    entries: BTreeMap<(String, u64), Entry>,
    last_id: u64,
    locked: BTreeSet<String>,
}

/// While this exists, nobody else opens, renames or removes anything in its directories.
pub(crate) struct NameLock<'a> {
    names: &'a Names,
    directories: Vec<&'a str>,
}

impl Names {
    pub(crate) fn new(runtime: &Runtime) -> Names {
        Names {
            runtime: runtime.clone(),
            table: runtime.shared(Table::default()),
            unlocked: Signal::new(),
        }
    }

    /// Locks the directories of all `paths` at once.
    pub(crate) async fn lock<'a>(&'a self, paths: &[&'a str]) -> NameLock<'a> {
        let directories: Vec<&str> = paths.iter().copied().map(first_component).collect();
        let try_lock = |table: &mut Table| {
            let is_free = !directories.iter().any(|name| table.locked.contains(*name));
            if is_free {
                let names = directories.iter().map(|name| (*name).to_owned());
                table.locked.extend(names);
            }
            is_free
        };
        self.unlocked.until(|| self.table.with_now(try_lock)).await;

        NameLock {
            names: self,
            directories,
        }
    }

    /// An entry for the file that was just opened at `path`.
    pub(crate) fn add(&self, path: &str, how: Open) -> Entry {
        self.table.with_now(|table| {
            table.last_id += 1;
            let entry = Entry::new(&self.runtime, table.last_id, path, how);
            for sibling in table.at(path) {
                sibling.note_sibling();
                entry.note_sibling();
            }

            let key = (path.to_owned(), entry.id);
            table.entries.insert(key, entry.clone());
            entry
        })
    }

    /// The entries of the file at `path`.
    pub(crate) fn at(&self, path: &str) -> Vec<Entry> {
        self.table.with_now(|table| table.at(path))
    }

    /// Takes the name of an entry away for good.
    pub(crate) fn remove(&self, entry: &Entry) {
        self.table.with_now(|table| {
            if let Some(path) = entry.replace_path(None) {
                table.entries.remove(&(path, entry.id));
            }
        });
    }

    /// Follows the rename of the file or directory `from`.
    pub(crate) fn rename(&self, from: &str, to: &str) {
        self.table.with_now(|table| {
            let mut moved = table.at(from);
            moved.extend(table.below(from));
            for entry in moved {
                let old = entry.path().expect("the entries of the table have names");
                let new = format!("{to}{}", &old[from.len()..]);
                table.entries.remove(&(old, entry.id));
                entry.replace_path(Some(new.clone()));
                table.entries.insert((new, entry.id), entry);
            }
        });
    }
}

impl Table {
    fn at(&self, path: &str) -> Vec<Entry> {
        let range = (path.to_owned(), 0)..=(path.to_owned(), u64::MAX);
        let found = self.entries.range(range);
        found.map(|(_, entry)| entry.clone()).collect()
    }

    fn below(&self, directory: &str) -> Vec<Entry> {
        let prefix = format!("{directory}/");
        self.entries
            .range((prefix.clone(), 0)..)
            .take_while(|((path, _), _)| path.starts_with(&prefix))
            .map(|(_, entry)| entry.clone())
            .collect()
    }
}

impl Drop for NameLock<'_> {
    fn drop(&mut self) {
        self.names.table.with_now(|table| {
            for name in &self.directories {
                table.locked.remove(*name);
            }
        });
        self.names.unlocked.raise();
    }
}

fn first_component(path: &str) -> &str {
    path.split_once('/').map_or(path, |(first, _)| first)
}
