//! Locks a log directory for this process in the same way as Kafka: with a POSIX record lock on the
//! file `.lock`, so that Milena and Kafka exclude each other.
//!
//! Such a lock belongs to the process, and closing any descriptor of the file releases it. So the
//! directories that this process has locked are also stored in a set, which is checked before the
//! file is opened. In addition, the directory itself is locked, in case the file `.lock` is
//! deleted.

use std::collections::BTreeSet;
use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};

use rustix::fs::{FlockOperation, fcntl_lock, flock};
use rustix::io::Errno;

/// The name of Kafka's lock file. `Disk::list` does not return it.
pub(crate) const LOCK_FILE: &str = ".lock";

/// The device and inode, because a directory can have several paths.
type DirectoryIdentity = (u64, u64);

static HELD: Mutex<BTreeSet<DirectoryIdentity>> = Mutex::new(BTreeSet::new());

/// A locked directory. It is unlocked when this is dropped. As in Kafka, the file stays.
#[derive(Debug)]
pub(crate) struct DirectoryLock {
    file: Option<File>,
    _directory: File,
    identity: DirectoryIdentity,
}

/// Locks the existing directory at `path`. `ResourceBusy`: it is already locked.
pub(crate) fn lock(path: &Path) -> io::Result<DirectoryLock> {
    let metadata = std::fs::metadata(path)?;
    let identity = (metadata.dev(), metadata.ino());
    let directory = File::open(path)?;
    if !held().insert(identity) {
        return Err(busy("this process has already locked it"));
    }

    // from here on, dropping `lock` removes the entry from the set
    let mut lock = DirectoryLock {
        file: None,
        _directory: directory,
        identity,
    };

    // if the file system cannot lock directories, only Kafka's lock is used
    let locked = flock(&lock._directory, FlockOperation::NonBlockingLockExclusive);
    if locked == Err(Errno::WOULDBLOCK) {
        return Err(busy("another process has locked it"));
    }

    let file = OpenOptions::new()
        .read(true)
        .write(true)
        .create(true)
        .truncate(false)
        .open(path.join(LOCK_FILE))?;
    match fcntl_lock(&file, FlockOperation::NonBlockingLockExclusive) {
        Ok(()) => {
            lock.file = Some(file);
            Ok(lock)
        }
        // POSIX allows both error codes
        Err(Errno::AGAIN | Errno::ACCESS) => Err(busy("another process has locked it")),
        Err(error) => Err(error.into()),
    }
}

fn busy(reason: &str) -> io::Error {
    io::Error::new(io::ErrorKind::ResourceBusy, reason)
}

impl Drop for DirectoryLock {
    fn drop(&mut self) {
        // release the file lock first, so that the directory can be locked as soon as it is no
        // longer in the set
        drop(self.file.take());
        held().remove(&self.identity);
    }
}

fn held() -> MutexGuard<'static, BTreeSet<DirectoryIdentity>> {
    HELD.lock().unwrap_or_else(PoisonError::into_inner)
}
