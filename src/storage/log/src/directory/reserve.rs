//! Reserved disk space: a file at the root of a log directory. It is deleted when the disk is full,
//! so that the metadata log and the work that frees space can continue, and created again when there
//! is space. In between, the topics in the directory are read-only; otherwise they would use up the
//! released space. The reserve must not be released for anything else.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::{BufMut, Bytes};
use milena_machine::mix_bits;
use milena_probe::{always, reachable, sometimes};
use milena_runtime::sync::Mutex;
use milena_runtime::{Disk, File, Open, Runtime, io};

use super::tail_space::TailSpace;
use crate::files::remove_if_present;
use crate::is_no_space;

/// The name of the file. Kafka ignores unknown files at the root of a log directory.
pub const RESERVE: &str = ".milena-reserve";
/// The size of the file: enough for thousands of metadata records.
pub const RESERVE_BYTES: u64 = 1 << 20;
/// The size of one write.
const PIECE: usize = 64 << 10;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum State {
    /// No reserve was requested yet.
    None,
    /// The file exists.
    Held,
    /// The reserve was released, or there was no space for it.
    Released,
}

/// The reserve of one log directory. Clones share it.
#[derive(Clone)]
pub struct Reserve {
    disk: Arc<dyn Disk>,
    /// Held while the file is created or removed.
    state: Arc<Mutex<State>>,
    /// Every append asks this, so it takes no lock.
    is_released: Arc<AtomicBool>,
    tails: Arc<TailSpace>,
}

impl fmt::Debug for Reserve {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Reserve({})", self.disk.path())
    }
}

impl Reserve {
    /// The reserve of a directory before [`Reserve::fill`] is called: nothing is read-only, and
    /// there is nothing to release.
    pub fn new(runtime: &Runtime, disk: &Arc<dyn Disk>) -> Reserve {
        Reserve {
            disk: disk.clone(),
            state: Arc::new(Mutex::new(State::None)),
            is_released: Arc::default(),
            tails: Arc::new(TailSpace::new(runtime)),
        }
    }

    /// The space that busy logs have reserved. It is given back first.
    pub fn tails(&self) -> &Arc<TailSpace> {
        &self.tails
    }

    /// Whether the disk was full and may still be. Then only data that the cluster cannot work
    /// without may be written.
    pub fn is_released(&self) -> bool {
        self.is_released.load(Ordering::Acquire)
    }

    /// Creates the file if it is missing and the disk has at least twice its size free. Returns
    /// whether the file exists. Fails if the disk does.
    pub async fn fill(&self) -> io::Result<bool> {
        let mut state = self.state.lock().await;
        if *state == State::Held {
            return Ok(true);
        }

        let made = self.make().await;
        let held = matches!(made, Ok(true));
        let after = if held { State::Held } else { State::Released };
        let before = std::mem::replace(&mut *state, after);
        self.is_released.store(!held, Ordering::Release);

        let directory = self.disk.path();
        match before {
            State::Released if held => {
                reachable!("log: a full disk has space again");
                tracing::warn!(directory, "the disk has space again: topics are writable");
            }
            State::None if !held => {
                tracing::warn!(directory, "the disk is almost full: topics are read-only");
            }
            _ => {}
        }

        made
    }

    /// Deletes the file because the disk is full, unless the tails give back as much. Returns whether
    /// any space was released.
    pub async fn release(&self) -> bool {
        if self.reclaim_from_tails().await >= RESERVE_BYTES {
            return true;
        }

        let mut state = self.state.lock().await;
        if *state != State::Held {
            return false;
        }

        reachable!("log: the reserve was released");
        tracing::warn!(
            directory = self.disk.path(),
            "the disk is full: topics are read-only until there is space; free some, or shorten \
             the retention of topics"
        );
        *state = State::Released;
        self.is_released.store(true, Ordering::Release);

        let directory = self.disk.path();
        if let Err(error) = self.disk.remove(RESERVE).await {
            tracing::warn!(directory, %error, "the reserve could not be released");
            return false;
        }

        // A file system need not give the blocks to another file before their removal is durable.
        if let Err(error) = self.disk.sync_dir("").await {
            tracing::warn!(directory, %error, "the removal of the reserve could not be synced");
            return false;
        }
        true
    }

    /// Ends all tails, and returns how many bytes that has freed.
    async fn reclaim_from_tails(&self) -> u64 {
        let before = self.disk.space().await;
        self.tails.reclaim().await;
        match (before, self.disk.space().await) {
            (Ok(before), Ok(after)) => after.free.saturating_sub(before.free),
            _ => 0,
        }
    }

    /// Releases the reserve if `done` failed because of a full disk. Returns whether a retry is
    /// useful.
    pub async fn release_if_full<T: Sync>(&self, done: &io::Result<T>) -> bool {
        done.as_ref().is_err_and(is_no_space) && self.release().await
    }

    /// Writes the first block of the file again and syncs it, which shows how fast the disk is
    /// without taking any space. Does nothing while there is no reserve.
    pub async fn probe(&self) -> io::Result<()> {
        // An open file would keep its space after a release.
        let state = self.state.lock().await;
        if *state != State::Held {
            return Ok(());
        }

        let file = self.disk.open(RESERVE, Open::Write).await?;
        file.write_at(0, &[Bytes::from_static(&[0; 4096])]).await?;
        self.disk.sync(&file).await
    }

    async fn make(&self) -> io::Result<bool> {
        match self.disk.open(RESERVE, Open::Read).await {
            Ok(file) if is_complete(&file).await? => return self.unshare().await.map(|()| true),
            Ok(_) => self.disk.remove(RESERVE).await?,
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }

        if self.disk.space().await?.free < 2 * RESERVE_BYTES {
            return Ok(false);
        }

        let Err(error) = self.write().await else {
            return Ok(true);
        };
        sometimes!(
            "log: the disk filled up while the reserve was made",
            is_no_space(&error)
        );

        // an incomplete reserve only wastes space
        remove_if_present(&self.disk, RESERVE).await?;

        if is_no_space(&error) {
            Ok(false)
        } else {
            Err(error)
        }
    }

    /// A reserve that shares its blocks with a copy of the directory would release nothing.
    async fn unshare(&self) -> io::Result<()> {
        let file = self.disk.open(RESERVE, Open::Write).await?;

        // This fails where the file system cannot promise space, or has too little.
        let _ = file.reserve(0..RESERVE_BYTES).await;
        Ok(())
    }

    async fn write(&self) -> io::Result<()> {
        let file = self.disk.open(RESERVE, Open::New).await?;
        let mut written = 0;
        while written < RESERVE_BYTES {
            file.write_at(written, &[noise(written)]).await?;
            written += PIECE as u64;
        }

        always!(
            written == RESERVE_BYTES,
            "the size of the reserve is a multiple of the write size"
        );
        self.disk.sync(&file).await
    }
}

/// The piece of the file at `position`. Holes and zeroes would reserve next to nothing on a file
/// system that compresses, and equal pieces on one that shares blocks.
fn noise(position: u64) -> Bytes {
    let mut piece = Vec::with_capacity(PIECE);
    while piece.len() < PIECE {
        piece.put_u64(mix_bits(position + piece.len() as u64));
    }
    piece.into()
}

/// Whether `file` takes the space of a reserve. Earlier releases filled it with zeroes.
async fn is_complete(file: &Arc<dyn File>) -> io::Result<bool> {
    if file.len().await? != RESERVE_BYTES {
        return Ok(false);
    }

    let mut end = [0_u8; 8];
    let position = RESERVE_BYTES - end.len() as u64;
    file.read_exact_at(position, &mut end).await?;
    Ok(end != [0; 8])
}
