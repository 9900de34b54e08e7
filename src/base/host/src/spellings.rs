//! Keeps names that differ only in case apart, in a log directory whose file system takes them for
//! the same, as a Mac's does. Otherwise the topic `Orders` would open, recover or delete the log of
//! `orders`.
//!
//! While `orders-0` exists, `Orders-0` is not found and cannot be created. Only the names at the root
//! need this, since users choose no others. Names of topics are ASCII.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{PoisonError, RwLock};
use std::{fs, io};

use crate::lock::LOCK_FILE;

/// For each name in lower case, its spelling. An operator may have removed the entry since.
type Names = BTreeMap<String, String>;

/// The spellings of the names at the root of one log directory.
pub(crate) struct Spellings {
    root: PathBuf,
    /// Locked from a check to the end of its operation, so that no other spelling appears between.
    names: RwLock<Names>,
}

/// What an operation does with its path. Paths are relative to the root.
pub(crate) enum Effect {
    Uses,
    Creates,
    Removes,
    RenamesTo(String),
}

impl Spellings {
    /// For the directory `root`, which this process has locked. `None` if its file system tells
    /// cases apart. Blocks.
    pub(crate) fn load(root: &Path) -> io::Result<Option<Spellings>> {
        if !root.join(LOCK_FILE.to_ascii_uppercase()).try_exists()? {
            return Ok(None);
        }

        let mut names = Names::new();
        for entry in fs::read_dir(root)? {
            let name = entry?.file_name().to_string_lossy().into_owned();
            let lower = name.to_ascii_lowercase();
            if lower != LOCK_FILE && names.insert(lower, name).is_some() {
                // Two spellings exist, so `.LOCK` was only somebody's file.
                return Ok(None);
            }
        }

        Ok(Some(Spellings {
            root: root.to_owned(),
            names: RwLock::new(names),
        }))
    }

    /// Runs `operation` on `path`, unless it would reach an entry with another spelling. Blocks.
    pub(crate) fn guard<T>(
        &self,
        path: &str,
        effect: &Effect,
        operation: impl FnOnce() -> io::Result<T>,
    ) -> io::Result<T> {
        let (old, new) = match effect {
            Effect::Uses => {
                let names = self.names.read().unwrap_or_else(PoisonError::into_inner);
                self.check(&names, path, io::ErrorKind::NotFound)?;
                return operation();
            }
            Effect::Creates => (None, Some(path)),
            Effect::Removes => (Some(path), None),
            Effect::RenamesTo(new) => (Some(path), Some(new.as_str())),
        };

        let mut names = self.names.write().unwrap_or_else(PoisonError::into_inner);
        if let Some(old) = old {
            self.check(&names, old, io::ErrorKind::NotFound)?;
        }
        if let Some(new) = new {
            self.check(&names, new, io::ErrorKind::AlreadyExists)?;
        }

        let done = operation()?;

        if let Some(old) = old {
            names.remove(&old.to_ascii_lowercase());
        }
        if let Some(new) = new.filter(|new| !new.contains('/')) {
            names.insert(new.to_ascii_lowercase(), new.to_owned());
        }
        Ok(done)
    }

    /// Fails with `kind` if the first name of `path` exists in another spelling.
    fn check(&self, names: &Names, path: &str, kind: io::ErrorKind) -> io::Result<()> {
        let name = path.split_once('/').map_or(path, |(first, _)| first);
        if let Some(other) = names.get(&name.to_ascii_lowercase())
            && other != name
            && self.root.join(other).try_exists()?
        {
            let text = format!(
                "this file system ignores case, and has `{other}`: use another name, or a volume \
                 that tells cases apart"
            );
            return Err(io::Error::new(kind, text));
        }
        Ok(())
    }
}
