//! The small files of a log and of a log directory, and how such a file is replaced atomically.

pub mod checkpoint;
pub mod copied;
pub(crate) mod listing;
pub mod meta_properties;
pub mod partition_metadata;

use std::sync::Arc;

use milena_runtime::{Disk, io};

/// Removes the file at `path`, if there is one. That is durable with the next sync of its directory.
pub(crate) async fn remove_if_present(disk: &Arc<dyn Disk>, path: &str) -> io::Result<()> {
    match disk.remove(path).await {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}
