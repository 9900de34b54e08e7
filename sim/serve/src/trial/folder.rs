//! The folder with the logs, the pages and the JUnit file of a test.

use std::fs::{self, File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};

/// Marks a folder as ours. It is locked while a test runs.
const MARKER: &str = ".milena-test";
const JUNIT: &str = "junit.xml";

pub(super) struct Folder {
    path: PathBuf,
    _lock: File,
}

impl Folder {
    /// Creates the folder, or removes what an earlier test has left in it.
    pub fn open(path: &Path) -> Result<Folder, String> {
        let prepared = prepare(path).map_err(|error| failure(path, &error));
        let lock = prepared.map_err(|error| format!("{error}; --out chooses another folder"))?;
        Ok(Folder {
            path: path.to_owned(),
            _lock: lock,
        })
    }

    /// Creates the folder of a round. The path is absolute, since programs change their directory.
    pub fn create_round(&self, name: &str) -> Result<PathBuf, String> {
        let path = self.path.join(name);
        let created = fs::create_dir(&path).and_then(|()| path.canonicalize());
        created.map_err(|error| failure(&path, &error))
    }

    pub fn page(&self, round: &str) -> PathBuf {
        self.path.join(round).join("timeline.html")
    }

    pub fn write_junit(&self, xml: &str) -> Result<PathBuf, String> {
        let path = self.path.join(JUNIT);
        fs::write(&path, xml).map_err(|error| failure(&path, &error))?;
        Ok(path)
    }
}

pub(super) fn failure(path: &Path, error: &io::Error) -> String {
    format!("{}: {error}", path.display())
}

fn prepare(path: &Path) -> io::Result<File> {
    fs::create_dir_all(path)?;
    let entries = fs::read_dir(path)?.collect::<io::Result<Vec<_>>>()?;
    if !entries.is_empty() && !path.join(MARKER).exists() {
        return Err(io::Error::other("it has files that no test has written"));
    }

    let marker = File::create(path.join(MARKER))?;
    if let Err(TryLockError::WouldBlock) = marker.try_lock() {
        return Err(io::Error::other("another test is using it"));
    }

    for entry in entries {
        let name = entry.file_name().to_string_lossy().into_owned();
        let number = name.strip_prefix("round-").or(name.strip_prefix("quiet-"));
        if number.is_some_and(|number| number.parse::<usize>().is_ok()) {
            fs::remove_dir_all(entry.path())?;
        } else if name == JUNIT {
            fs::remove_file(entry.path())?;
        }
    }
    fs::write(path.join(".gitignore"), "*\n")?;
    Ok(marker)
}
