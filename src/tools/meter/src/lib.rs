//! Measures the memory that a piece of work needs, for tests, benches and fuzz targets. The
//! allocator counts the memory of each thread. It does not see allocations by C code. Production
//! programs must not use this crate.
//!
//! A test enables it with `#[global_allocator] static METER: Meter = Meter;`.
#![allow(unsafe_code, reason = "a counting allocator wraps the system's")]

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;

/// The system allocator with counters.
#[derive(Clone, Copy, Debug)]
pub struct Meter;

thread_local! {
    static HELD: Cell<isize> = const { Cell::new(0) };
    static PEAK: Cell<isize> = const { Cell::new(0) };
    static CALLS: Cell<usize> = const { Cell::new(0) };
}

fn count(change: isize) {
    // a thread that ends frees memory after its counters are gone
    let _ = HELD.try_with(|held| {
        held.set(held.get() + change);
        let _ = PEAK.try_with(|peak| peak.set(peak.get().max(held.get())));
        let _ = CALLS.try_with(|calls| calls.set(calls.get() + usize::from(change > 0)));
    });
}

// SAFETY: every call is passed to the system allocator unchanged. `realloc` uses the default method
// of the trait, which allocates the new block before it frees the old one. So both count for a
// moment, which is the worst case for the system allocator.
unsafe impl GlobalAlloc for Meter {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        count(layout.size() as isize);
        // SAFETY: the caller upholds the contract of `alloc`.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        count(-(layout.size() as isize));
        // SAFETY: the caller upholds the contract of `dealloc`.
        unsafe { System.dealloc(pointer, layout) }
    }
}

/// The memory that a piece of work used.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Cost {
    /// The peak number of bytes allocated by this thread during the work.
    pub peak: usize,
    /// The number of bytes that are still allocated after it, which is the size of the result.
    pub kept: usize,
    /// The number of allocations.
    pub calls: usize,
}

/// The number of allocations by this thread so far, for work that is not one call.
pub fn allocations() -> usize {
    CALLS.with(Cell::get)
}

/// Runs `work` and measures its memory. Panics unless [`Meter`] is the global allocator, because
/// otherwise every measurement would be zero.
pub fn cost<T>(work: impl FnOnce() -> T) -> (T, Cost) {
    let probe = CALLS.with(Cell::get);
    drop(std::hint::black_box(Box::new(0u8)));
    assert!(
        CALLS.with(Cell::get) > probe,
        "`Meter` is not this program's global allocator"
    );

    let before = HELD.with(Cell::get);
    let calls = CALLS.with(Cell::get);
    PEAK.with(|peak| peak.set(before));
    let result = work();
    let beyond = |now: isize| usize::try_from(now - before).unwrap_or(0);
    let cost = Cost {
        peak: beyond(PEAK.with(Cell::get)),
        kept: beyond(HELD.with(Cell::get)),
        calls: CALLS.with(Cell::get) - calls,
    };
    (result, cost)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[global_allocator]
    static METER: Meter = Meter;

    #[test]
    fn peak_and_remaining_memory_are_measured() {
        let (left, cost) = cost(|| {
            drop(std::hint::black_box(vec![0u8; 1000]));
            std::hint::black_box(vec![0u8; 300])
        });

        assert_eq!(
            cost,
            Cost {
                peak: 1000,
                kept: 300,
                calls: 2
            }
        );

        drop(left);
    }

    #[test]
    fn a_growing_buffer_counts_twice() {
        let (_, cost) = cost(|| {
            let mut bytes = Vec::<u8>::with_capacity(1000);
            bytes.push(1);
            bytes.reserve_exact(1999);
            std::hint::black_box(bytes)
        });
        assert_eq!((cost.peak, cost.kept), (3000, 2000));
    }
}
