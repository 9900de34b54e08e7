//! Whether the simulator runs in a checkout of Milena, or was installed.

use std::path::PathBuf;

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
