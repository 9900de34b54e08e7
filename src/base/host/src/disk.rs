//! A log directory on the file system. Operations on file names run off the workers, because they
//! may wait for the file system's journal and are not on a hot path.

use std::fs::{self, OpenOptions};
use std::io;
use std::os::unix::fs::{FileTypeExt, OpenOptionsExt};
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use milena_runtime::{
    BoxFuture, Disk, DiskWork, Entry, EntryKind, File, Freeing, Open, Space, reworded,
};

use crate::file::{DiskTraits, HostFile};
use crate::jobs::DiskJobs;
use crate::lock::{DirectoryLock, LOCK_FILE};
use crate::spellings::{Effect, Spellings};
use crate::system::WholeFileSystem;
use crate::{removal, sync_group, system};

/// A mounted log directory.
pub(crate) struct HostDisk {
    /// The path as it was configured, for messages.
    shown: String,
    root: PathBuf,
    traits: Arc<DiskTraits>,
    /// `None` if its file system is never synced as a whole.
    whole: Option<Arc<dyn WholeFileSystem>>,
    /// Blocking jobs also hold this, so the directory stays locked until they end. An attached
    /// one has none.
    mount: Option<Arc<Mount>>,
}

/// The hold of this process on a log directory.
pub(crate) struct Mount {
    pub(crate) _lock: DirectoryLock,
    /// `None` if the file system tells cases apart.
    pub(crate) spellings: Option<Spellings>,
}

impl HostDisk {
    pub(crate) fn new(path: &str, mount: Option<Mount>) -> HostDisk {
        HostDisk {
            shown: path.to_owned(),
            root: PathBuf::from(path),
            traits: Arc::new(DiskTraits::new()),
            whole: system::current().whole_file_system(Path::new(path)),
            mount: mount.map(Arc::new),
        }
    }

    /// The file system path of `path`. The paths come from validated names, but one that would
    /// leave the directory is still rejected.
    pub(crate) fn locate(&self, path: &str) -> io::Result<PathBuf> {
        let is_inside = Path::new(path)
            .components()
            .all(|part| matches!(part, Component::Normal(_)));
        if !is_inside {
            let text = format!(
                "{path:?} is not a path inside the log directory {}",
                self.shown
            );
            return Err(io::Error::new(io::ErrorKind::InvalidInput, text));
        }

        Ok(self.root.join(path))
    }

    /// Runs `job` on the file system path of `path`, off the workers. An error names the operation
    /// and the path.
    fn run<'a, T: Send + 'static>(
        &'a self,
        verb: &'static str,
        path: &'a str,
        job: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
    ) -> BoxFuture<'a, io::Result<T>> {
        self.run_in(&self.traits.jobs, verb, path, Effect::Uses, job)
    }

    /// Like [`HostDisk::run`], as one of `jobs` and with any `effect`.
    fn run_in<'a, T: Send + 'static>(
        &'a self,
        jobs: &'a DiskJobs,
        verb: &'static str,
        path: &'a str,
        effect: Effect,
        job: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
    ) -> BoxFuture<'a, io::Result<T>> {
        Box::pin(async move {
            let located = self.locate(path)?;
            let path = path.to_owned();
            let mount = self.mount.clone();
            let work = move || {
                let result = match mount.as_ref().and_then(|mount| mount.spellings.as_ref()) {
                    Some(spellings) => spellings.guard(&path, &effect, || job(&located)),
                    None => job(&located),
                };
                drop(mount);

                result.map_err(|error| {
                    let text = format!("cannot {verb} {}: {error}", located.display());
                    reworded(&error, text)
                })
            };
            jobs.run(work).await
        })
    }

    fn open_with<'a>(
        &'a self,
        path: &'a str,
        mut options: OpenOptions,
    ) -> BoxFuture<'a, io::Result<Arc<dyn File>>> {
        let traits = self.traits.clone();
        self.run("open", path, move |path| {
            // The caller counts on the descriptors of the files that it has dropped.
            traits.closes.catch_up();

            // without this flag, opening a pipe for reading would wait for a writer; regular files
            // are not affected
            options.custom_flags(rustix::fs::OFlags::NONBLOCK.bits() as i32);
            let file = options.open(path)?;

            let kind = file.metadata()?.file_type();
            if kind.is_dir() {
                return Err(io::ErrorKind::IsADirectory.into());
            }
            if kind.is_fifo() {
                return Err(io::Error::new(io::ErrorKind::InvalidData, "it is a pipe"));
            }

            system::current().keep_access_time(&file);
            let file = HostFile::new(file, path.display().to_string(), traits);
            Ok(Arc::new(file) as Arc<dyn File>)
        })
    }
}

/// The entries of a directory, sorted by name, because the system's order is arbitrary and must not
/// affect decisions. A link to a file or directory counts as such. Removing it removes only the
/// link, as in Kafka.
pub(crate) fn entries(directory: &Path) -> io::Result<Vec<Entry>> {
    let mut entries = Vec::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let mut kind = entry.file_type()?;
        if kind.is_symlink()
            && let Ok(behind) = fs::metadata(entry.path())
            && (behind.is_dir() || behind.is_file())
        {
            // for example, a log that was moved to another disk and is opened through a link
            kind = behind.file_type();
        }

        let (name, kind) = match entry.file_name().into_string() {
            Ok(name) if kind.is_file() => (name, EntryKind::File),
            Ok(name) if kind.is_dir() => (name, EntryKind::Directory),
            Ok(name) => (name, EntryKind::Other),
            // Milena has no such names, and the file cannot be opened by the converted name
            Err(name) => (name.to_string_lossy().into_owned(), EntryKind::Other),
        };
        entries.push(Entry { name, kind });
    }

    entries.sort();
    Ok(entries)
}

impl Disk for HostDisk {
    fn open<'a>(&'a self, path: &'a str, how: Open) -> BoxFuture<'a, io::Result<Arc<dyn File>>> {
        let mut options = OpenOptions::new();
        options.read(true);
        match how {
            Open::Read => &mut options,
            Open::Write => options.write(true).create(true),
            Open::New => options.write(true).create_new(true),
        };
        self.open_with(path, options)
    }

    fn reopen<'a>(&'a self, path: &'a str, how: Open) -> BoxFuture<'a, io::Result<Arc<dyn File>>> {
        let mut options = OpenOptions::new();
        options.read(true).write(how != Open::Read);
        self.open_with(path, options)
    }

    fn create_dir<'a>(&'a self, path: &'a str) -> BoxFuture<'a, io::Result<()>> {
        let create = |path: &Path| fs::create_dir(path);
        let jobs = &self.traits.jobs;
        self.run_in(jobs, "create the directory", path, Effect::Creates, create)
    }

    fn list<'a>(&'a self, dir: &'a str) -> BoxFuture<'a, io::Result<Vec<Entry>>> {
        let is_root = dir.is_empty();
        self.run("list", dir, move |path| {
            let mut entries = entries(path)?;
            entries.retain(|entry| !(is_root && entry.name == LOCK_FILE));
            Ok(entries)
        })
    }

    fn rename<'a>(&'a self, from: &'a str, to: &'a str) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(async move {
            let effect = Effect::RenamesTo(to.to_owned());
            let to = self.locate(to)?;
            let rename = move |from: &Path| fs::rename(from, to);
            self.run_in(&self.traits.jobs, "rename", from, effect, rename)
                .await
        })
    }

    fn remove<'a>(&'a self, path: &'a str) -> BoxFuture<'a, io::Result<()>> {
        let closes = self.traits.closes.clone();
        self.run("remove", path, move |path| {
            // A file that the caller has dropped must not keep its space.
            closes.catch_up();
            fs::remove_file(path)
        })
    }

    fn remove_slowly<'a>(&'a self, path: &'a str) -> BoxFuture<'a, io::Result<Option<Freeing>>> {
        let traits = self.traits.clone();
        self.run("remove", path, move |path| {
            traits.closes.catch_up();
            let Some(file) = removal::remove_name(path)? else {
                return Ok(None);
            };

            // Closing the file frees whatever is left, also after an error.
            let shrink = move || drop(removal::shrink(&file));
            let freeing: Freeing = Box::pin(async move { traits.jobs.run(shrink).await });
            Ok(Some(freeing))
        })
    }

    fn remove_dir<'a>(&'a self, path: &'a str) -> BoxFuture<'a, io::Result<()>> {
        let remove = |path: &Path| {
            if fs::symlink_metadata(path)?.is_symlink() {
                fs::remove_file(path)
            } else {
                fs::remove_dir(path)
            }
        };
        let jobs = &self.traits.jobs;
        self.run_in(jobs, "remove the directory", path, Effect::Removes, remove)
    }

    fn sync_dir<'a>(&'a self, dir: &'a str) -> BoxFuture<'a, io::Result<()>> {
        let syncs = &self.traits.syncs;
        self.run_in(syncs, "sync the directory", dir, Effect::Uses, |path| {
            let opened = fs::File::open(path)?;
            if !opened.metadata()?.is_dir() {
                return Err(io::ErrorKind::NotADirectory.into());
            }
            system::sync_all(&opened)
        })
    }

    fn sync_many<'a>(&'a self, files: &'a [Arc<dyn File>]) -> BoxFuture<'a, Vec<io::Result<()>>> {
        if let [file] = files
            && let Some(file) = file.as_any().downcast_ref::<HostFile>()
        {
            return Box::pin(async move { vec![file.sync_alone().await] });
        }

        Box::pin(async move {
            let host_files: Vec<Option<&HostFile>> = files
                .iter()
                .map(|file| file.as_any().downcast_ref())
                .collect();
            let group = host_files.iter().flatten().copied().cloned().collect();
            let mut synced = sync_group::sync(&self.traits.syncs, self.whole.clone(), group)
                .await
                .into_iter();

            let mut results = Vec::with_capacity(files.len());
            for file in host_files {
                results.push(match file {
                    Some(_) => synced.next().expect("one result per file"),
                    None => Err(io::Error::new(
                        io::ErrorKind::InvalidInput,
                        "only files of this host can be synced",
                    )),
                });
            }
            results
        })
    }

    fn space<'a>(&'a self) -> BoxFuture<'a, io::Result<Space>> {
        self.run("ask for the space of", "", |path| {
            let stat = rustix::fs::statvfs(path)?;
            if stat.f_blocks == 0 {
                return Ok(Space::UNKNOWN);
            }

            let bytes = |blocks: u64| blocks.saturating_mul(stat.f_frsize);
            Ok(Space {
                free: bytes(stat.f_bavail),
                total: bytes(stat.f_blocks),
            })
        })
    }

    fn file_system<'a>(&'a self) -> BoxFuture<'a, Option<&'static str>> {
        let asked = self.run("ask for the file system of", "", |path| {
            Ok(system::current().file_system_name(path))
        });
        Box::pin(async move { asked.await.ok()? })
    }

    fn work(&self) -> Option<DiskWork> {
        Some(self.traits.work.clone())
    }

    fn path(&self) -> &str {
        &self.shown
    }
}
