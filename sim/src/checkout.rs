//! Whether the simulator runs in a checkout of Milena or was installed, and the files of a folder.

use std::path::{Path, PathBuf};
use std::{fs, io};

/// Only a checkout has this file.
pub(crate) const FLOORS: &str = "sim/floors.toml";

/// The checkout: the nearest folder from here up with [`FLOORS`], or else this folder.
pub(crate) fn root() -> PathBuf {
    let here = std::env::current_dir().unwrap_or_else(|_| PathBuf::from("."));
    let root = here
        .ancestors()
        .find(|folder| folder.join(FLOORS).is_file());
    root.unwrap_or(&here).to_owned()
}

pub(crate) fn is_present() -> bool {
    root().join(FLOORS).is_file()
}

/// What starts the simulator from here, for the commands that it suggests.
pub(crate) fn program() -> String {
    match std::env::args_os().next() {
        Some(typed) if !is_present() => typed.to_string_lossy().into_owned(),
        _ => "cargo sim".to_owned(),
    }
}

/// The sorted files of `folder`, with those of each folder below it that it `enters`.
pub(crate) fn files_in(folder: &Path, enters: fn(&Path) -> bool) -> io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if !path.is_dir() {
            files.push(path);
        } else if enters(&path) {
            files.extend(files_in(&path, enters)?);
        }
    }
    files.sort();
    Ok(files)
}
