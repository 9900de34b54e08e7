//! The allocator through which the world sees memory.
#![allow(unsafe_code, reason = "an allocator that wraps another one")]

use std::alloc::{GlobalAlloc, Layout};

use super::{count_allocation, count_release};

/// Wraps the global allocator of a program that [counts costs](crate::Node::count_costs).
pub struct Counting<A>(A);

impl<A> Counting<A> {
    /// `inner` does the work.
    pub const fn new(inner: A) -> Counting<A> {
        Counting(inner)
    }
}

// SAFETY: each call goes to the inner allocator unchanged, and its caller upholds that contract.
unsafe impl<A: GlobalAlloc> GlobalAlloc for Counting<A> {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        counted(unsafe { self.0.alloc(layout) }, layout.size())
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        counted(unsafe { self.0.alloc_zeroed(layout) }, layout.size())
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, bytes: usize) -> *mut u8 {
        // Whether a block grows in place differs between runs, so it always counts as a new one.
        count_release(block as usize, layout.size());
        counted(unsafe { self.0.realloc(block, layout, bytes) }, bytes)
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        count_release(block as usize, layout.size());
        unsafe { self.0.dealloc(block, layout) }
    }
}

fn counted(block: *mut u8, bytes: usize) -> *mut u8 {
    if !block.is_null() {
        count_allocation(block as usize, bytes);
    }
    block
}
