//! The memory allocator of the binary.
//!
//! Much of what one thread allocates, another one frees. mimalloc does that without a lock. But it is
//! slow to give large buffers back: the cache of remote reads took almost twice as much memory as
//! with glibc. So in a node, glibc keeps those. A persistent query would lose a fifth of its speed.

#![expect(unsafe_code, reason = "an allocator has no safe interface")]

use std::alloc::{GlobalAlloc, Layout, System};
use std::ffi::{c_int, c_long};
use std::sync::OnceLock;

use libmimalloc_sys::mi_malloc;
use mimalloc::MiMalloc;

const LARGE_BYTES: usize = 256 << 10;

#[global_allocator]
static ALLOCATOR: BySize = BySize;

/// Settled at the first large allocation at the latest, and never changed. Tests use both allocators.
static LARGE_TO_SYSTEM: OnceLock<bool> = OnceLock::new();

struct BySize;

/// Has an effect only before the first large allocation.
pub fn leave_large_buffers_to_glibc() {
    // musl would map and unmap each of them.
    LARGE_TO_SYSTEM.get_or_init(|| cfg!(target_env = "gnu"));
}

/// Makes both allocators return freed memory to the system at once. A busy node otherwise keeps about
/// 40 MiB more. It costs page faults, so it is for small containers. Call it before any thread starts.
pub fn keep_nothing_for_later() {
    /// `mi_option_purge_delay` in `mimalloc.h`. The crate has no name for it.
    const PURGE_DELAY: c_int = 15;
    unsafe extern "C" {
        fn mi_option_set(option: c_int, value: c_long);
    }

    // SAFETY: both calls only store a number, and no other thread allocates yet.
    unsafe {
        mi_option_set(PURGE_DELAY, 0);

        // By default glibc raises this size to that of the largest block that was freed.
        #[cfg(target_env = "gnu")]
        libc::mallopt(libc::M_MMAP_THRESHOLD, LARGE_BYTES as c_int);
    }
}

fn is_for_system(size: usize) -> bool {
    size >= LARGE_BYTES && *LARGE_TO_SYSTEM.get_or_init(|| cfg!(test))
}

// SAFETY: callers name a block with the size that it has, so it always returns to the allocator that
// it came from. Their other promises are passed on unchanged.
unsafe impl GlobalAlloc for BySize {
    #[inline(always)]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        if is_for_system(layout.size()) {
            unsafe { System.alloc(layout) }
        } else if layout.align() <= align_of::<usize>() {
            // Every block of mimalloc is aligned to a word. `MiMalloc` always calls
            // `mi_malloc_aligned`, which takes a slow path for many sizes.
            unsafe { mi_malloc(layout.size()).cast() }
        } else {
            unsafe { MiMalloc.alloc(layout) }
        }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        if is_for_system(layout.size()) {
            unsafe { System.alloc_zeroed(layout) }
        } else {
            unsafe { MiMalloc.alloc_zeroed(layout) }
        }
    }

    #[inline(always)]
    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        if is_for_system(layout.size()) {
            unsafe { System.dealloc(block, layout) }
        } else {
            unsafe { MiMalloc.dealloc(block, layout) }
        }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        match (is_for_system(layout.size()), is_for_system(size)) {
            (true, true) => unsafe { System.realloc(block, layout, size) },
            (false, false) => unsafe { MiMalloc.realloc(block, layout, size) },
            // SAFETY: the caller promises that `size` is valid with this alignment. The new block is
            // apart from the old one, and both have the bytes that are copied.
            _ => unsafe {
                let moved = self.alloc(Layout::from_size_align_unchecked(size, layout.align()));
                if !moved.is_null() {
                    moved.copy_from_nonoverlapping(block, layout.size().min(size));
                    self.dealloc(block, layout);
                }
                moved
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocks_of_any_size_have_their_alignment() {
        for align in [1, 8, 16, 64, 4096] {
            let layouts = (1..2000).map(|size| Layout::from_size_align(size, align).unwrap());

            // SAFETY: no size is zero, and each block is freed once, with its layout.
            let blocks: Vec<_> = layouts
                .map(|layout| (unsafe { BySize.alloc(layout) }, layout))
                .collect();
            for (block, layout) in blocks {
                assert!(std::hint::black_box(block).addr().is_multiple_of(align));
                unsafe { BySize.dealloc(block, layout) };
            }
        }
    }

    #[test]
    fn a_buffer_keeps_its_bytes_when_it_moves_between_the_allocators() {
        let expected: Vec<u8> = (0..=250).cycle().take(LARGE_BYTES - 1).collect();
        let mut buffer = expected.clone();

        buffer.reserve_exact(1);
        assert!(buffer == expected);
        buffer.shrink_to_fit();
        assert!(buffer == expected);
    }
}
