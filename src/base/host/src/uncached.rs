//! Writes past the page cache. They need aligned memory, so the bytes are copied to a buffer first.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::sync::Mutex;

use bytes::Bytes;

use crate::{locked, system};

type Buffer = &'static mut [u8];

/// Buffers of one size. There are as many as writes have ever run at once.
struct Pool {
    bytes: usize,
    unused: Mutex<Vec<Buffer>>,
}

/// Its size is the most bytes of one system call. A commit may find the disk busy with that many.
static LARGE: Pool = Pool::of(1 << 20);
/// Many small writes run at once, and must not take a megabyte each.
static SMALL: Pool = Pool::of(128 << 10);

/// Writes `pieces`, which add up to whole blocks, to a `file` that bypasses the cache. Blocks.
pub(crate) fn write(file: &File, offset: u64, pieces: &[Bytes]) -> io::Result<()> {
    let bytes: usize = pieces.iter().map(Bytes::len).sum();
    let pool = if bytes <= SMALL.bytes { &SMALL } else { &LARGE };

    let buffer = pool.take()?;
    let written = write_through(buffer, file, offset, pieces);
    locked(&pool.unused).push(buffer);
    written
}

fn write_through(
    buffer: &mut [u8],
    file: &File,
    mut offset: u64,
    pieces: &[Bytes],
) -> io::Result<()> {
    let mut filled = 0;
    for piece in pieces {
        let mut rest = &piece[..];
        while !rest.is_empty() {
            filled += io::Read::read(&mut rest, &mut buffer[filled..])?;
            if filled == buffer.len() {
                file.write_all_at(buffer, offset)?;
                offset += filled as u64;
                filled = 0;
            }
        }
    }
    file.write_all_at(&buffer[..filled], offset)
}

impl Pool {
    const fn of(bytes: usize) -> Pool {
        Pool {
            bytes,
            unused: Mutex::new(Vec::new()),
        }
    }

    fn take(&self) -> io::Result<Buffer> {
        let mut unused = locked(&self.unused);
        if unused.is_empty() {
            // A disk takes contiguous memory faster than scattered pages.
            let page = system::current().huge_page()?;
            unused.extend(page.chunks_mut(self.bytes));
        }
        Ok(unused.pop().expect("a page is not empty"))
    }
}
