//! An allocator for decoders that allocate as much as an unchecked length in the input says, as
//! `kafka-protocol` does. Large allocations only reserve address space, so they do not abort the
//! test.

use std::alloc::{GlobalAlloc, Layout, System};

/// Allocations of at least this size only reserve address space.
const LARGE: usize = 1 << 28;

pub struct Reserve;

// SAFETY: small layouts use the system's allocator. Large ones use anonymous mappings, which are
// page-aligned, zeroed and disjoint, and are unmapped with the length of their creation.
unsafe impl GlobalAlloc for Reserve {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        if layout.size() < LARGE {
            // SAFETY: the caller guarantees what the system's allocator needs.
            return unsafe { System.alloc(layout) };
        }

        let protection = libc::PROT_READ | libc::PROT_WRITE;
let flags = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_NORESERVE;

        // SAFETY: a new mapping does not affect other memory.
        let mapped = unsafe { libc::mmap(std::ptr::null_mut(), layout.size(), protection, flags, -1, 0) };
        if mapped == libc::MAP_FAILED { std::ptr::null_mut() } else { mapped.cast() }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        if layout.size() < LARGE {
            // SAFETY: the caller guarantees what the system's allocator needs.
            return unsafe { System.dealloc(pointer, layout) };
        }
        // SAFETY: `alloc` created this mapping with the same length.
        unsafe { libc::munmap(pointer.cast(), layout.size()) };
    }
}
