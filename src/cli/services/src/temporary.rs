//! A directory that lasts as long as a value.

use std::fs::{self, DirBuilder};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use milena_runtime::Runtime;
use milena_terminal::Problem;

const LOGGER: &str = "milena::services::temporary";

/// The mode of a directory that other users cannot read.
pub const OWNER_ONLY: u32 = 0o700;

/// A new, private directory. It is removed when this is dropped.
pub struct TemporaryDirectory(PathBuf);

impl TemporaryDirectory {
    /// Creates `milena-PURPOSE-…` in the system's directory for temporary files.
    pub fn new(runtime: &Runtime, purpose: &str) -> Result<TemporaryDirectory, Problem> {
        let name = format!(
            "milena-{purpose}-{:016x}{:016x}",
            runtime.entropy.next_u64(),
            runtime.entropy.next_u64()
        );
        let path = std::env::temp_dir().join(name);

        // This fails if the name is taken.
        let created = DirBuilder::new().mode(OWNER_ONLY).create(&path);
        created.map_err(|error| format!("cannot create {}: {error}", path.display()))?;
        Ok(TemporaryDirectory(path))
    }

    pub fn path(&self) -> &Path {
        &self.0
    }
}

impl Drop for TemporaryDirectory {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_dir_all(&self.0) {
            tracing::warn!(target: LOGGER, "cannot remove {}: {error}", self.0.display());
        }
    }
}
