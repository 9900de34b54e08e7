//! Writes that go past the page cache (`O_DIRECT`), for a file that is synced often and not read.
//!
//! The bytes are first copied into one huge page. That gives them the alignment that such a write
//! needs, and the disk gets one piece of memory instead of one for each 4 KiB.

use std::os::unix::fs::FileExt;
use std::sync::{Mutex, PoisonError};
use std::{fs, io};

use bytes::Bytes;
use milena_runtime::UNCACHED_BLOCK;
use rustix::fs::{AtFlags, OFlags, StatxFlags, fcntl_getfl, fcntl_setfl, statx};

use crate::system::UncachedWriter;

const HUGE_PAGE: usize = 2 << 20;

/// Writes to one file, one write at a time.
pub(super) struct DirectWriter {
    /// As long as two huge pages, so that it contains one. The rest is never used.
    memory: Mutex<Vec<u8>>,
}

impl DirectWriter {
    /// Switches `file` to direct writes. `None` if it stays as it is, because the system does not
    /// confirm that it takes them in units of [`UNCACHED_BLOCK`].
    pub(super) fn switch_on(file: &fs::File) -> Option<DirectWriter> {
        // The alignments are 0 without support, and before Linux 6.1.
        let status = statx(file, "", AtFlags::EMPTY_PATH, StatxFlags::DIOALIGN).ok()?;
        let fits = |alignment: u32| UNCACHED_BLOCK.is_multiple_of(u64::from(alignment));
        if !fits(status.stx_dio_offset_align) || !fits(status.stx_dio_mem_align) {
            return None;
        }

        let flags = fcntl_getfl(file).ok()?;
        fcntl_setfl(file, flags | OFlags::DIRECT).ok()?;

        let mut memory = vec![0; 2 * HUGE_PAGE];
        ask_for_huge_page(aligned_part(&mut memory));
        Some(DirectWriter {
            memory: Mutex::new(memory),
        })
    }
}

impl UncachedWriter for DirectWriter {
    fn write(&self, file: &fs::File, mut offset: u64, pieces: &[Bytes]) -> io::Result<()> {
        let mut memory = self.memory.lock().unwrap_or_else(PoisonError::into_inner);
        let page = aligned_part(&mut memory);

        for part in pieces.iter().flat_map(|piece| piece.chunks(HUGE_PAGE)) {
            let copy = &mut page[..part.len()];
            copy.copy_from_slice(part);
            file.write_all_at(copy, offset)?;
            offset += part.len() as u64;
        }
        Ok(())
    }
}

fn aligned_part(memory: &mut [u8]) -> &mut [u8] {
    let start = memory.as_ptr().align_offset(HUGE_PAGE);
    &mut memory[start..][..HUGE_PAGE]
}

/// Drops any small pages behind `page`, so that its next use gets a huge one. If the system refuses,
/// writes are only a little slower.
#[expect(unsafe_code, reason = "madvise has no safe interface")]
fn ask_for_huge_page(page: &mut [u8]) {
    for advice in [libc::MADV_HUGEPAGE, libc::MADV_DONTNEED] {
        // SAFETY: these are whole pages that are borrowed exclusively. At most they become zeroes.
        unsafe { libc::madvise(page.as_mut_ptr().cast(), page.len(), advice) };
    }
}
