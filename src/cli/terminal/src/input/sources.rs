//! The sources of a configuration: files and environment variables of this machine, read before a
//! node runs.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "the command line reads its input before any node runs"
)]

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use milena_config::{ConfigSources, ForbiddenPath, PathRules, Setting, read_properties};

use crate::Problem;

/// The files and variables that this process has read as its configuration. Connectors are kept
/// away from them.
#[derive(Clone)]
pub struct Recorded {
    /// The paths of the files.
    pub paths: BTreeSet<String>,
    /// The names of the variables.
    pub variables: BTreeSet<String>,
}

static RECORDED: Mutex<Recorded> = Mutex::new(Recorded {
    paths: BTreeSet::new(),
    variables: BTreeSet::new(),
});

fn lock() -> MutexGuard<'static, Recorded> {
    RECORDED.lock().unwrap_or_else(PoisonError::into_inner)
}

/// What this process has read so far.
pub fn recorded() -> Recorded {
    lock().clone()
}

/// The files and environment variables for config providers.
pub struct LocalSources;

impl ConfigSources for LocalSources {
    fn variable(&self, name: &str) -> Option<String> {
        let value = std::env::var(name).ok()?;
        lock().variables.insert(name.to_owned());
        Some(value)
    }

    fn real_path(&self, path: &str) -> String {
        real_path(path).to_string_lossy().into_owned()
    }

    fn file_within(&self, path: &str, rules: &PathRules) -> Result<Option<Vec<u8>>, String> {
        milena_host::read_confined(path, rules).map_err(|error| match ForbiddenPath::of(&error) {
            Some(reason) => reason.to_string(),
            None => error.to_string(),
        })
    }

    fn file(&self, path: &str) -> Result<Option<Vec<u8>>, String> {
        // A missing file counts too: the next start would read one that a connector has put there.
        if !Path::new(path).exists() {
            lock().paths.insert(path.to_owned());
        }

        if Path::new(path).is_file() {
            read(path).map(Some).map_err(|error| error.to_string())
        } else {
            Ok(None)
        }
    }
}

/// All environment variables. Bytes that are not UTF-8 become replacement characters.
pub fn variables() -> Vec<(String, String)> {
    let text = |bytes: std::ffi::OsString| bytes.to_string_lossy().into_owned();
    std::env::vars_os()
        .map(|(name, value)| (text(name), text(value)))
        .collect()
}

/// The bytes of a file of the configuration. Connectors are kept away from it.
pub fn read(path: &str) -> io::Result<Vec<u8>> {
    lock().paths.insert(path.to_owned());
    std::fs::read(path)
}

/// The settings in a properties file; none without a file.
pub fn read_settings(file: Option<&str>) -> Result<Vec<Setting>, Problem> {
    let Some(file) = file else {
        return Ok(Vec::new());
    };
    let bytes = read(file).map_err(|error| format!("{file}: {error}"))?;
    read_properties(&bytes, file).map_err(|error| error.to_string())
}

/// Whether the log directory at `path` is formatted.
pub fn is_formatted(path: &str) -> bool {
    Path::new(path).join("meta.properties").exists()
}

/// Whether there is a directory at `path`.
pub fn is_directory(path: &str) -> bool {
    Path::new(path).is_dir()
}

/// `path` without symbolic links, if it exists.
pub fn real_path(path: &str) -> PathBuf {
    Path::new(path)
        .canonicalize()
        .unwrap_or_else(|_| path.into())
}
