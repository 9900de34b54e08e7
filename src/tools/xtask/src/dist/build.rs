//! The checkout, the platform and the time that packages are built for.

use std::path::{Path, PathBuf};
use std::process::Command;

use super::platform::Platform;
use super::system::{empty_directory, output, read};

/// The version of all packages.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");

/// What the packages of one platform are made from.
pub struct Build {
    /// The checkout.
    pub root: PathBuf,
    /// An empty directory for intermediate files.
    pub scratch: PathBuf,
    /// The time of all files, in seconds since 1970.
    pub time: u64,
    pub platform: Platform,
}

impl Build {
    pub fn new(root: &Path, platform: Platform) -> Result<Build, String> {
        Ok(Build {
            root: root.to_owned(),
            scratch: empty_directory(root.join("target/dist-scratch"))?,
            time: source_time(root)?,
            platform,
        })
    }

    /// A file of the checkout.
    pub fn file(&self, path: &str) -> Result<Vec<u8>, String> {
        read(&self.root.join(path))
    }
}

/// `SOURCE_DATE_EPOCH`, or else the time of the last commit.
pub fn source_time(root: &Path) -> Result<u64, String> {
    let seconds = match std::env::var("SOURCE_DATE_EPOCH") {
        Ok(seconds) => seconds,
        Err(_) => output(
            Command::new("git")
                .args(["log", "-1", "--format=%ct"])
                .current_dir(root),
        )
        .map_err(|error| format!("{error}; without git, set SOURCE_DATE_EPOCH"))?,
    };

    let seconds = seconds.trim();
    seconds
        .parse()
        .map_err(|_| format!("SOURCE_DATE_EPOCH={seconds}: expected seconds since 1970"))
}
