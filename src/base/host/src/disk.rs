//! A log directory on the file system. Operations on file names run off the workers, because they
//! may wait for the file system's journal and are not on a hot path.

use std::fs::{self, OpenOptions};
use std::io;
use std::os::unix::fs::{FileTypeExt, OpenOptionsExt};
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use milena_runtime::{BoxFuture, Disk, Entry, EntryKind, File, Open, Space};

use crate::file::{DiskTraits, HostFile};
use crate::lock::{DirectoryLock, LOCK_FILE};
use crate::sync_group::SyncGroups;

/// A mounted log directory.
pub(crate) struct HostDisk {
    shown: String,
    root: PathBuf,
    traits: Arc<DiskTraits>,
    groups: SyncGroups,
    /// Blocking jobs also hold the lock, so the directory stays locked until they end. An attached
    /// one has none.
    lock: Option<Arc<DirectoryLock>>,
}

impl HostDisk {
    pub(crate) fn new(path: &str, lock: Option<DirectoryLock>) -> HostDisk {
        HostDisk {
            shown: path.to_owned(),
            root: PathBuf::from(path),
            traits: Arc::new(DiskTraits::new()),
            groups: SyncGroups::new(Path::new(path)),
            lock: lock.map(Arc::new),
        }
    }

    /// The file system path of `path`. The paths come from validated names, but one that would
    /// leave the directory is still rejected.
    pub(crate) fn locate(&self, path: &str) -> io::Result<PathBuf> {
        let inside = Path::new(path)
            .components()
            .all(|part| matches!(part, Component::Normal(_)));
        if inside {
            Ok(self.root.join(path))
        } else {
            let text = format!(
                "{path:?} is not a path inside the log directory {}",
                self.shown
            );
            Err(io::Error::new(io::ErrorKind::InvalidInput, text))
        }
    }

    /// Runs `job` on the file system path of `path`, off the workers. An error names the operation
    /// and the path.
    fn on<'a, T: Send + 'static>(
        &'a self,
        verb: &'static str,
        path: &'a str,
        job: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
    ) -> BoxFuture<'a, io::Result<T>> {
        Box::pin(async move {
            let at = self.locate(path)?;
            let lock = self.lock.clone();
            self.traits
                .jobs
                .run(move || {
                    let done = job(&at).map_err(|error| {
                        io::Error::new(
                            error.kind(),
                            format!("cannot {verb} {}: {error}", at.display()),
                        )
                    });
                    drop(lock);
                    done
                })
                .await
        })
    }
}

/// The entries of a directory, sorted by name, because the system's order is arbitrary and must not
/// affect decisions. A link to a file or directory counts as such. Removing it removes only the
/// link, as in Kafka.
pub(crate) fn entries(at: &Path) -> io::Result<Vec<Entry>> {
    let mut entries = Vec::new();
    for entry in fs::read_dir(at)? {
        let entry = entry?;
        let mut kind = entry.file_type()?;
        if kind.is_symlink()
            && let Ok(behind) = fs::metadata(entry.path())
            && (behind.is_dir() || behind.is_file())
        {
            // for example, a log that was moved to another disk and is opened through a link
            kind = behind.file_type();
        }

        entries.push(match entry.file_name().into_string() {
            Ok(name) if kind.is_file() => Entry {
                name,
                kind: EntryKind::File,
            },
            Ok(name) if kind.is_dir() => Entry {
                name,
                kind: EntryKind::Directory,
            },
            Ok(name) => Entry {
                name,
                kind: EntryKind::Other,
            },
            // Milena has no such names, and the file cannot be opened by the converted name
            Err(name) => Entry {
                name: name.to_string_lossy().into_owned(),
                kind: EntryKind::Other,
            },
        });
    }

    entries.sort();
    Ok(entries)
}

impl Disk for HostDisk {
    fn open<'a>(&'a self, path: &'a str, how: Open) -> BoxFuture<'a, io::Result<Arc<dyn File>>> {
        let traits = self.traits.clone();
        self.on("open", path, move |at| {
            let mut options = OpenOptions::new();
            options.read(true);

            match how {
                Open::Read => &mut options,
                Open::Write => options.write(true).create(true),
                Open::New => options.write(true).create_new(true),
            };

            // without this flag, opening a pipe for reading would wait for a writer; regular files
            // are not affected
            options.custom_flags(rustix::fs::OFlags::NONBLOCK.bits() as i32);
            let file = options.open(at)?;
            let kind = file.metadata()?.file_type();
            if kind.is_dir() {
                return Err(io::ErrorKind::IsADirectory.into());
            }
            if kind.is_fifo() {
                return Err(io::Error::new(io::ErrorKind::InvalidData, "it is a pipe"));
            }

            Ok(Arc::new(HostFile::new(file, at.display().to_string(), traits)) as Arc<dyn File>)
        })
    }

    fn create_dir<'a>(&'a self, path: &'a str) -> BoxFuture<'a, io::Result<()>> {
        self.on("create the directory", path, |at| fs::create_dir(at))
    }

    fn list<'a>(&'a self, dir: &'a str) -> BoxFuture<'a, io::Result<Vec<Entry>>> {
        let is_root = dir.is_empty();
        self.on("list", dir, move |at| {
            let mut entries = entries(at)?;
            entries.retain(|entry| !(is_root && entry.name == LOCK_FILE));
            Ok(entries)
        })
    }

    fn rename<'a>(&'a self, from: &'a str, to: &'a str) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(async move {
            let to = self.locate(to)?;
            self.on("rename", from, move |from| fs::rename(from, to))
                .await
        })
    }

    fn remove<'a>(&'a self, path: &'a str) -> BoxFuture<'a, io::Result<()>> {
        self.on("remove", path, |at| fs::remove_file(at))
    }

    fn remove_dir<'a>(&'a self, path: &'a str) -> BoxFuture<'a, io::Result<()>> {
        self.on("remove the directory", path, |at| {
            if fs::symlink_metadata(at)?.is_symlink() {
                fs::remove_file(at)
            } else {
                fs::remove_dir(at)
            }
        })
    }

    fn sync_dir<'a>(&'a self, dir: &'a str) -> BoxFuture<'a, io::Result<()>> {
        self.on("sync the directory", dir, |at| {
            let opened = fs::File::open(at)?;
            if !opened.metadata()?.is_dir() {
                return Err(io::ErrorKind::NotADirectory.into());
            }
            rustix::fs::fsync(&opened).map_err(io::Error::from)
        })
    }

    fn sync_many<'a>(&'a self, files: &'a [Arc<dyn File>]) -> BoxFuture<'a, Vec<io::Result<()>>> {
        Box::pin(async move {
            let ours = |file: &Arc<dyn File>| file.as_any().downcast_ref::<HostFile>().cloned();
            let mine: Vec<Option<HostFile>> = files.iter().map(ours).collect();
            let group = mine.iter().flatten().cloned().collect();
            let mut synced = self.groups.sync(&self.traits.jobs, group).await.into_iter();
            let foreign = || {
                io::Error::new(
                    io::ErrorKind::InvalidInput,
                    "only files of this host can be synced",
                )
            };
            mine.iter()
                .map(|file| match file {
                    Some(_) => synced.next().expect("one result per file"),
                    None => Err(foreign()),
                })
                .collect()
        })
    }

    fn space<'a>(&'a self) -> BoxFuture<'a, io::Result<Space>> {
        self.on("ask for the space of", "", |at| {
            let stat = rustix::fs::statvfs(at)?;
            let bytes = |blocks: u64| blocks.saturating_mul(stat.f_frsize);
            Ok(Space {
                free: bytes(stat.f_bavail),
                total: bytes(stat.f_blocks),
            })
        })
    }

    fn path(&self) -> &str {
        &self.shown
    }
}
