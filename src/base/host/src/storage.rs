//! Mounts log directories: creates them durably and locks them for this process. Errors explain
//! what is wrong with the directory.

use std::io;
use std::path::Path;
use std::sync::Arc;

use milena_runtime::{BoxFuture, Disk, Entry, PathRules, Storage};
use tokio::task::spawn_blocking;

use crate::confined::ConfinedStorage;
use crate::disk::{self, HostDisk, Mount};
use crate::jobs;
use crate::lock::{self, DirectoryLock};
use crate::open_files;
use crate::spellings::Spellings;

/// The file system.
pub(crate) struct FileStorage;

impl Storage for FileStorage {
    fn mount<'a>(&'a self, path: &'a str) -> BoxFuture<'a, io::Result<Arc<dyn Disk>>> {
        Box::pin(async move {
            let path = path.to_owned();
            let job =
                spawn_blocking(move || io::Result::Ok(HostDisk::new(&path, Some(mount(&path)?))));
            Ok(Arc::new(jobs::ended(job).await?) as Arc<dyn Disk>)
        })
    }

    fn attach<'a>(
        &'a self,
        path: &'a str,
        create: bool,
    ) -> BoxFuture<'a, io::Result<Arc<dyn Disk>>> {
        Box::pin(async move {
            if create {
                let owned_path = path.to_owned();
                let job = spawn_blocking(move || create_durably(Path::new(&owned_path)));
                if let Err(error) = jobs::ended(job).await {
                    let text = format!("cannot create the directory {path}: {error}");
                    return Err(io::Error::new(error.kind(), text));
                }
            }

            // A new disk asks its file system about itself, and that can hang.
            let path = path.to_owned();
            let job = spawn_blocking(move || HostDisk::new(&path, None));
            Ok(Arc::new(jobs::ended(job).await) as Arc<dyn Disk>)
        })
    }

    fn confined(&self, rules: PathRules) -> Option<Arc<dyn Storage>> {
        Some(Arc::new(ConfinedStorage(Arc::new(rules))))
    }

    fn absolute_path(&self, path: &str) -> String {
        match std::path::absolute(path) {
            Ok(absolute) => absolute.to_string_lossy().into_owned(),
            // The path is empty, or the working directory was removed.
            Err(_) => path.to_owned(),
        }
    }

    fn descriptor_limit(&self) -> Option<usize> {
        open_files::limit()
    }

    fn peek<'a>(&'a self, path: &'a str) -> BoxFuture<'a, io::Result<Option<Vec<Entry>>>> {
        Box::pin(async move {
            let owned_path = path.to_owned();
            let job = spawn_blocking(move || disk::entries(Path::new(&owned_path)));
            match jobs::ended(job).await {
                Ok(entries) => Ok(Some(entries)),
                Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
                Err(error) => Err(io::Error::new(
                    error.kind(),
                    format!("cannot list {path}: {error}"),
                )),
            }
        })
    }
}

fn mount(path: &str) -> io::Result<Mount> {
    let lock = create_and_lock(path)?;
    let spellings = Spellings::load(Path::new(path))
        .map_err(|error| io::Error::new(error.kind(), format!("cannot list {path}: {error}")))?;
    Ok(Mount {
        _lock: lock,
        spellings,
    })
}

fn create_and_lock(path: &str) -> io::Result<DirectoryLock> {
    if path.is_empty() {
        return Err(io::Error::new(
            io::ErrorKind::InvalidInput,
            "a log directory has an empty path",
        ));
    }

    let directory = Path::new(path);
    if directory.exists() && !directory.is_dir() {
        return Err(io::Error::new(
            io::ErrorKind::NotADirectory,
            format!("{path} is a file and cannot be a log directory: name a directory instead"),
        ));
    }

    create_durably(directory).map_err(|error| {
        io::Error::new(
            error.kind(),
            format!("cannot create the log directory {path}: {error}"),
        )
    })?;

    lock::lock(directory).map_err(|error| {
        let kind = error.kind();
        let text = match kind {
            io::ErrorKind::ResourceBusy => {
                format!(
                    "the log directory {path} is in use ({error}): stop the other process, or use \
                     another directory"
                )
            }
            io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem => {
                format!(
                    "the log directory {path} is not writable ({error}): give this user the right \
                     to write there"
                )
            }
            _ => format!("cannot lock the log directory {path}: {error}"),
        };
        io::Error::new(kind, text)
    })
}

/// Creates `directory` and its missing parents, and syncs every parent that got a new entry.
/// Without the sync, a crash could remove the directory with all its logs.
fn create_durably(directory: &Path) -> io::Result<()> {
    let missing: Vec<&Path> = directory
        .ancestors()
        .take_while(|path| !path.as_os_str().is_empty() && !path.exists())
        .collect();

    for path in missing.into_iter().rev() {
        match std::fs::create_dir(path) {
            Ok(()) => {}
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists && path.is_dir() => {}
            Err(error) => return Err(error),
        }

        let parent = match path.parent() {
            Some(parent) if !parent.as_os_str().is_empty() => parent,
            _ => Path::new("."),
        };
        std::fs::File::open(parent)?.sync_all()?;
    }

    Ok(())
}
