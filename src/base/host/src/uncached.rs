//! Writes past the page cache. They need aligned memory, so the bytes are copied to a buffer first.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::sync::Mutex;

use bytes::Bytes;

use crate::{locked, system};

/// The most bytes of one system call. A commit may find the disk busy with that many.
const BUFFER_BYTES: usize = 1 << 20;

type Buffer = &'static mut [u8];

/// The buffers that are not in use. There are as many as writes have ever run at once.
static BUFFERS: Mutex<Vec<Buffer>> = Mutex::new(Vec::new());

/// Writes `pieces`, which add up to whole blocks, to a `file` that bypasses the cache. Blocks.
pub(crate) fn write(file: &File, offset: u64, pieces: &[Bytes]) -> io::Result<()> {
    let buffer = take_buffer()?;
    let written = write_through(buffer, file, offset, pieces);
    locked(&BUFFERS).push(buffer);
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

fn take_buffer() -> io::Result<Buffer> {
    let mut buffers = locked(&BUFFERS);
    if buffers.is_empty() {
        // A disk takes contiguous memory faster than scattered pages.
        let page = system::current().huge_page()?;
        buffers.extend(page.chunks_mut(BUFFER_BYTES));
    }
    Ok(buffers.pop().expect("a page is not empty"))
}
