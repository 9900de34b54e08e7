//! The file system for paths that come from requests. Every call resolves and checks its path anew,
//! because links can change while a directory is in use.

use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use milena_runtime::{BoxFuture, Disk, Entry, File, Open, PathRules, Space, Storage};
use rustix::fs::{AtFlags, Mode, mkdirat, renameat, unlinkat};
use tokio::task::spawn_blocking;

use crate::disk::{self, HostDisk};
use crate::file::{DiskTraits, HostFile};
use crate::jobs;
use crate::real_path::{PathError, RealPath};

/// The largest file that [`read_confined`] reads.
const READ_BYTES_MAX: u64 = 16 << 20;

/// The content of the file at `path`, if `rules` permit it. `None` if there is no such file. It
/// blocks. A file of more than 16 MiB is an error.
pub fn read_confined(path: &str, rules: &PathRules) -> io::Result<Option<Vec<u8>>> {
    use io::ErrorKind::{IsADirectory, NotADirectory, NotFound};

    let opened = RealPath::of(Path::new(path), rules).and_then(|real| real.open(Open::Read));
    let file = match opened {
        Ok(file) => file,
        Err(PathError::Forbidden(reason)) => {
            return Err(reason.into_error(format!("cannot read {path}")));
        }
        Err(PathError::System(error))
            if matches!(error.kind(), NotFound | NotADirectory | IsADirectory) =>
        {
            return Ok(None);
        }
        Err(PathError::System(error)) => return Err(error),
    };

    let mut bytes = Vec::new();
    file.take(READ_BYTES_MAX + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > READ_BYTES_MAX {
        return Err(io::Error::new(
            io::ErrorKind::FileTooLarge,
            "it is larger than 16 MiB",
        ));
    }
    Ok(Some(bytes))
}

/// The file system within rules.
pub(crate) struct ConfinedStorage(pub Arc<PathRules>);

impl ConfinedStorage {
    /// Runs `job` off the workers on the place that `path` leads to, if the rules permit it.
    async fn run(
        &self,
        verb: &str,
        path: &str,
        job: impl FnOnce(RealPath<'_>) -> io::Result<()> + Send + 'static,
    ) -> io::Result<()> {
        let rules = self.0.clone();
        let owned_path = PathBuf::from(path);
        let work = move || -> Result<(), PathError> {
            let real = RealPath::of(&owned_path, &rules)?;
            Ok(job(real)?)
        };
        jobs::ended(spawn_blocking(work))
            .await
            .map_err(|error| explain(error, verb, Path::new(path)))
    }
}

impl Storage for ConfinedStorage {
    fn mount<'a>(&'a self, path: &'a str) -> BoxFuture<'a, io::Result<Arc<dyn Disk>>> {
        Box::pin(async move { Err(only_attached(path)) })
    }

    fn peek<'a>(&'a self, path: &'a str) -> BoxFuture<'a, io::Result<Option<Vec<Entry>>>> {
        Box::pin(async move { Err(only_attached(path)) })
    }

    fn attach<'a>(
        &'a self,
        path: &'a str,
        create: bool,
    ) -> BoxFuture<'a, io::Result<Arc<dyn Disk>>> {
        Box::pin(async move {
            if create {
                self.run("create the directory", path, |real| {
                    real.create_directories()
                })
                .await?;
            }

            let disk = ConfinedDisk {
                rules: self.0.clone(),
                traits: Arc::new(DiskTraits::new()),
                plain: HostDisk::new(path, None),
            };
            Ok(Arc::new(disk) as Arc<dyn Disk>)
        })
    }

    fn check_path<'a>(&'a self, path: &'a str) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(self.run("use", path, |_| Ok(())))
    }
}

fn only_attached(path: &str) -> io::Error {
    io::Error::new(
        io::ErrorKind::Unsupported,
        format!("a confined storage can only attach {path}"),
    )
}

/// The message has the path as it was asked for, and does not tell where its links lead.
fn explain(error: PathError, verb: &str, path: &Path) -> io::Error {
    let attempt = format!("cannot {verb} {}", path.display());
    match error {
        PathError::Forbidden(reason) => reason.into_error(attempt),
        PathError::System(error) => io::Error::new(error.kind(), format!("{attempt}: {error}")),
    }
}

/// An attached directory.
struct ConfinedDisk {
    rules: Arc<PathRules>,
    traits: Arc<DiskTraits>,
    /// For the calls that neither show nor change content.
    plain: HostDisk,
}

impl ConfinedDisk {
    /// Runs `job` on the file system path of `path`, off the workers.
    fn run<'a, T: Send + 'static>(
        &'a self,
        verb: &'static str,
        path: &'a str,
        job: impl FnOnce(&Path, &PathRules) -> Result<T, PathError> + Send + 'static,
    ) -> BoxFuture<'a, io::Result<T>> {
        Box::pin(async move {
            let path = self.plain.locate(path)?;
            let rules = self.rules.clone();
            let work = move || job(&path, &rules).map_err(|error| explain(error, verb, &path));
            self.traits.jobs.run(work).await
        })
    }

    fn unlink<'a>(&'a self, path: &'a str, flags: AtFlags) -> BoxFuture<'a, io::Result<()>> {
        self.run("remove", path, move |path, rules| {
            let real = RealPath::of_entry(path, rules)?;
            let (directory, name) = real.parent()?;
            Ok(unlinkat(directory, name, flags)?)
        })
    }
}

impl Disk for ConfinedDisk {
    fn open<'a>(&'a self, path: &'a str, how: Open) -> BoxFuture<'a, io::Result<Arc<dyn File>>> {
        let traits = self.traits.clone();
        self.run("open", path, move |path, rules| {
            let file = RealPath::of(path, rules)?.open(how)?;
            let file = HostFile::new(file, path.display().to_string(), traits);
            Ok(Arc::new(file) as Arc<dyn File>)
        })
    }

    fn create_dir<'a>(&'a self, path: &'a str) -> BoxFuture<'a, io::Result<()>> {
        self.run("create the directory", path, |path, rules| {
            let real = RealPath::of_entry(path, rules)?;
            let (directory, name) = real.parent()?;
            Ok(mkdirat(directory, name, Mode::from_raw_mode(0o777))?)
        })
    }

    fn list<'a>(&'a self, dir: &'a str) -> BoxFuture<'a, io::Result<Vec<Entry>>> {
        // This gives only names. Each of them is checked when it is opened.
        self.run("list", dir, |path, rules| {
            let real = RealPath::of(path, rules)?;
            Ok(disk::entries(real.as_path())?)
        })
    }

    fn rename<'a>(&'a self, from: &'a str, to: &'a str) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(async move {
            let to = self.plain.locate(to)?;
            let rename = move |from: &Path, rules: &PathRules| -> Result<(), PathError> {
                let from = RealPath::of_entry(from, rules)?;
                let to = RealPath::of_entry(&to, rules)?;
                let (old_directory, old_name) = from.parent()?;
                let (new_directory, new_name) = to.parent()?;
                Ok(renameat(old_directory, old_name, new_directory, new_name)?)
            };
            self.run("rename", from, rename).await
        })
    }

    fn remove<'a>(&'a self, path: &'a str) -> BoxFuture<'a, io::Result<()>> {
        self.unlink(path, AtFlags::empty())
    }

    fn remove_dir<'a>(&'a self, path: &'a str) -> BoxFuture<'a, io::Result<()>> {
        self.unlink(path, AtFlags::REMOVEDIR)
    }

    fn sync_dir<'a>(&'a self, dir: &'a str) -> BoxFuture<'a, io::Result<()>> {
        self.plain.sync_dir(dir)
    }

    fn sync_many<'a>(&'a self, files: &'a [Arc<dyn File>]) -> BoxFuture<'a, Vec<io::Result<()>>> {
        self.plain.sync_many(files)
    }

    fn space<'a>(&'a self) -> BoxFuture<'a, io::Result<Space>> {
        self.plain.space()
    }

    fn path(&self) -> &str {
        self.plain.path()
    }
}
