//! The tail of a busy log: the newest bytes of its active segment, which the file lacks. An append
//! only copies them here. They are written in one piece, when the segment is synced.
//!
//! # Rules
//!
//! 1. **A tail stands in for its file**, so every reader of the segment sees all its bytes. It refuses
//!    writes, and no disk can sync it, so nothing that overlooks it can succeed.
//! 2. **It is written before each sync** (`turn`). Otherwise the journal would free the only durable
//!    copy of its records.
//! 3. **Its space is reserved before the append.** The journal may acknowledge the records, and by
//!    the time that they are written, anyone may have filled the disk.
//! 4. **Only a log with a marker has one, and only if acknowledgements wait for commits.** A kill
//!    loses the tail. Then the journal has what was acknowledged, and the marker keeps Kafka out.
//! 5. **It ends before anything else changes the file**: a roll, a truncation, a deletion, a close.
//! 6. **A failed write fences the directory**, like a failed sync.

use std::any::Any;
use std::collections::VecDeque;
use std::ops::Range;
use std::os::fd::BorrowedFd;
use std::sync::Arc;
use std::{fmt, mem};

use bytes::{BufMut, Bytes};
use milena_probe::{always, buggify, reachable};
use milena_runtime::sync::Mutex;
use milena_runtime::{BoxFuture, File, Located, Sendable, Shared, UNCACHED_BLOCK, io};

use super::Journal;
use crate::read::readers::Readers;

/// Smaller appends are joined into pieces of this size.
const PIECE_BYTES: usize = 8 << 10;
/// The most pieces for one read, or one attempt to send.
const PIECES_AT_ONCE: usize = 64;
/// The most space that a log reserves ahead.
const AHEAD_BYTES_MAX: u64 = 16 << 20;

static ZEROES: [u8; UNCACHED_BLOCK as usize] = [0; _];

pub(crate) struct Tail {
    pub file: Arc<dyn File>,
    readers: Arc<Readers>,
    /// The unwritten bytes of all tails of the directory.
    all_unwritten: Shared<u64>,
    /// As [`Journal::busy_bytes`].
    busy_bytes: u64,
    state: Shared<State>,
    /// Held while the file is written, or its length is changed.
    writing: Mutex<()>,
}

/// Positions in the file: `began <= start <= written <= end <= reserved`.
#[derive(Default)]
struct State {
    began: u64,
    /// Memory has the bytes from here on. It keeps the last written block until that is full, because
    /// a write past the cache must repeat it.
    start: u64,
    written: u64,
    end: u64,
    reserved: u64,
    /// Consecutive bytes, each with its position.
    pieces: VecDeque<(u64, Bytes)>,
    /// The bytes between the pieces and `end`.
    newest: Vec<u8>,
    /// Whether a write has ended with zeroes.
    was_padded: bool,
}

impl Tail {
    /// An empty tail behind the `size` bytes of `file`.
    pub fn new(journal: &Journal, file: Arc<dyn File>, size: u64, readers: &Arc<Readers>) -> Tail {
        let state = State {
            began: size,
            start: size,
            written: size,
            end: size,
            reserved: size,
            ..State::default()
        };
        Tail {
            file,
            readers: readers.clone(),
            all_unwritten: journal.0.unwritten.clone(),
            busy_bytes: journal.busy_bytes(),
            state: journal.0.runtime.shared(state),
            writing: Mutex::new(()),
        }
    }

    /// `file` as a tail, if it is one.
    pub fn of(file: &Arc<dyn File>) -> Option<&Tail> {
        file.as_any().downcast_ref()
    }

    /// `file` itself, or the file for which it stands in.
    pub fn file_behind(file: &Arc<dyn File>) -> &Arc<dyn File> {
        Tail::of(file).map_or(file, |tail| &tail.file)
    }

    /// Adds `pieces` at `range`, and returns the unwritten bytes of the whole directory. `None` if
    /// their space is not reserved.
    pub fn push(&self, range: Range<u64>, pieces: &[Bytes]) -> Option<u64> {
        let bytes = range.end - range.start;
        self.state.with_now(|state| {
            always!(range.start == state.end, "a tail ends with its segment");
            if range.end > state.reserved {
                return None;
            }

            // A copy, because the pieces would keep the memory of their whole request.
            state.newest.reserve(bytes as usize);
            for piece in pieces {
                state.newest.extend_from_slice(piece);
            }
            state.end = range.end;
            if state.newest.len() >= PIECE_BYTES {
                state.finish_piece();
            }

            self.all_unwritten.with_now(|all| {
                *all += bytes;
                Some(*all)
            })
        })
    }

    /// Makes sure that there is space for `bytes` more. The longer a log has been busy, the more it
    /// reserves beyond that.
    pub async fn make_room(&self, bytes: u64) -> io::Result<()> {
        let lacking = |state: &mut State| {
            let needed = state.end + bytes;
            let ahead = (2 * bytes).max((needed - state.began) / 4);
            let to = needed + ahead.clamp(self.busy_bytes, AHEAD_BYTES_MAX);
            (needed > state.reserved).then_some(state.reserved..to.next_multiple_of(UNCACHED_BLOCK))
        };
        let Some(range) = self.state.with(lacking).await else {
            return Ok(());
        };

        self.file.reserve(range.clone()).await?;
        let note = |state: &mut State| state.reserved = state.reserved.max(range.end);
        self.state.with(note).await;
        Ok(())
    }

    /// Writes all that was added before this call to the file.
    pub async fn write_out(&self) -> io::Result<()> {
        let _writing = self.writing.lock().await;
        let bytes = self.write_unwritten().await?;

        // Appends need not wait for their space if they go on at this rate. They handle a failure.
        let _ = self.make_room((2 * bytes).min(AHEAD_BYTES_MAX)).await;
        Ok(())
    }

    /// Leaves the file with exactly the bytes of its segment, and gives memory and space back. Returns
    /// whether a power loss could bring zeroes back behind them.
    pub async fn end(&self) -> io::Result<bool> {
        let _writing = self.writing.lock().await;
        self.write_unwritten().await?;

        let release = |state: &mut State| {
            always!(state.written == state.end, "only the writer ends its tail");
            state.forget_below(state.end);
            state.reserved = state.end;
            (state.end, state.was_padded)
        };
        let (end, was_padded) = self.state.with(release).await;
        self.file.set_len(end).await?;
        Ok(was_padded)
    }

    /// Returns the number of bytes that were unwritten.
    async fn write_unwritten(&self) -> io::Result<u64> {
        let has_readers = self.readers.are_expected();
        let plan = |state: &mut State| {
            // A write past the cache saves its work, but needs whole blocks and waits for the device.
            let gains = !has_readers && 4 * (state.end - state.start) >= self.busy_bytes;
            let is_uncached = state.start.is_multiple_of(UNCACHED_BLOCK)
                && (gains || buggify!("tail: any write bypasses the cache"));
            state.was_padded |= is_uncached;

            let uncached_from = is_uncached.then_some(state.start);
            let from = uncached_from.unwrap_or(state.written);
            let pieces = Vec::from_iter(state.slices(from..state.end));
            (state.written..state.end, uncached_from, pieces)
        };
        let (unwritten, uncached_from, mut pieces) = self.state.with(plan).await;
        let end = unwritten.end;
        let bytes = end - unwritten.start;
        if bytes == 0 {
            return Ok(0);
        }

        if let Some(from) = uncached_from {
            reachable!("tail: it was written past the cache");
            let padding = end.next_multiple_of(UNCACHED_BLOCK) - end;
            pieces.push(Bytes::from_static(&ZEROES[..padding as usize]));
            self.file.write_uncached_at(from, &pieces).await?;
        } else {
            self.file.write_at(unwritten.start, &pieces).await?;
            if bytes >= self.busy_bytes {
                // The disk can begin while other tails are still copied.
                self.file.start_write_back(unwritten);
            }
        }

        self.note_written(end);
        Ok(bytes)
    }

    fn note_written(&self, end: u64) {
        self.state.with_now(|state| {
            self.all_unwritten
                .with_now(|all| *all -= end - state.written);
            state.written = end;
            state.forget_below(end - end % UNCACHED_BLOCK);
        });
    }
}

impl State {
    fn finish_piece(&mut self) {
        if !self.newest.is_empty() {
            let piece = mem::take(&mut self.newest).into_boxed_slice();
            let position = self.end - piece.len() as u64;
            self.pieces.push_back((position, piece.into()));
        }
    }

    /// The bytes of `range`, as far as there are any.
    fn slices(&mut self, range: Range<u64>) -> impl Iterator<Item = Bytes> {
        always!(range.start >= self.start, "the range is in memory");
        self.finish_piece();

        let Range { start, end } = range;
        let is_before = |(position, piece): &(u64, Bytes)| position + piece.len() as u64 <= start;
        self.pieces
            .range(self.pieces.partition_point(is_before)..)
            .take_while(move |(position, _)| *position < end)
            .map(move |(position, piece)| {
                let from = start.saturating_sub(*position) as usize;
                piece.slice(from..piece.len().min((end - position) as usize))
            })
    }

    fn forget_below(&mut self, start: u64) {
        always!(start <= self.written, "only written bytes leave the memory");
        self.start = self.start.max(start);

        while self
            .pieces
            .front()
            .is_some_and(|(position, _)| *position < start)
        {
            let (position, piece) = self.pieces.pop_front().expect("there is one");
            let forgotten = (start - position) as usize;
            if forgotten < piece.len() {
                let rest = Bytes::copy_from_slice(&piece[forgotten..]);
                self.pieces.push_front((start, rest));
            }
        }
    }
}

impl File for Tail {
    fn read_at<'a>(
        &'a self,
        offset: u64,
        mut buffer: &'a mut [u8],
    ) -> BoxFuture<'a, io::Result<usize>> {
        Box::pin(async move {
            match self.locate(offset, buffer.len()) {
                Located::InFile(len) => self.file.read_at(offset, &mut buffer[..len]).await,
                Located::InMemory(pieces) => {
                    for piece in &pieces {
                        buffer.put_slice(piece);
                    }
                    Ok(pieces.iter().map(Bytes::len).sum())
                }
            }
        })
    }

    fn locate(&self, offset: u64, len: usize) -> Located {
        self.state.with_now(|state| {
            if offset < state.start {
                return Located::InFile(len.min((state.start - offset) as usize));
            }

            reachable!("tail: it was read");
            let slices = state.slices(offset..offset + len as u64);
            Located::InMemory(slices.take(PIECES_AT_ONCE).collect())
        })
    }

    fn len<'a>(&'a self) -> BoxFuture<'a, io::Result<u64>> {
        Box::pin(async move {
            let (written, end) = self.state.with(|state| (state.written, state.end)).await;

            // The scrubber must notice a file that was cut short.
            let len = self.file.len().await?;
            Ok(if len < written { len } else { end })
        })
    }

    fn write_at<'a>(&'a self, _: u64, _: &'a [Bytes]) -> BoxFuture<'a, io::Result<()>> {
        unreachable!("a tail ends before its file is changed")
    }

    fn set_len<'a>(&'a self, _: u64) -> BoxFuture<'a, io::Result<()>> {
        unreachable!("a tail ends before its file is changed")
    }

    fn fd(&self) -> Option<BorrowedFd<'_>> {
        None
    }

    fn sendable(&self) -> Sendable {
        match self.file.sendable() {
            Sendable::Itself => Sendable::Open(self.file.clone()),
            behind => behind,
        }
    }

    fn as_any(&self) -> &dyn Any {
        self
    }
}

impl fmt::Debug for Tail {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Tail({:?})", self.file)
    }
}
