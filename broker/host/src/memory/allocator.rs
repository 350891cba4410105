//! The global allocator, mimalloc. Shell.
//!
//! Its own crate always calls the functions for aligned memory, which take a slow path above 1 KiB.
#![expect(unsafe_code, reason = "calls the allocator")]

use std::alloc::{GlobalAlloc, Layout};

use mimalloc::MiMalloc;

/// Every block of mimalloc has this alignment.
const NATURAL_ALIGNMENT: usize = size_of::<usize>();

// SAFETY: this is the signature in `mimalloc.h`, and any thread may call the function at any time.
unsafe extern "C" {
    safe fn mi_malloc(bytes: usize) -> *mut u8;
}

#[derive(Debug)]
pub struct Allocator;

// SAFETY: all blocks are mimalloc's, and have the alignment of their layout.
unsafe impl GlobalAlloc for Allocator {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        if layout.align() <= NATURAL_ALIGNMENT {
            return mi_malloc(layout.size());
        }
        // SAFETY: the caller's promise.
        unsafe { MiMalloc.alloc(layout) }
    }

    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the caller's promise.
        unsafe { MiMalloc.alloc_zeroed(layout) }
    }

    #[inline]
    unsafe fn dealloc(&self, start: *mut u8, layout: Layout) {
        // SAFETY: the caller's promise.
        unsafe { MiMalloc.dealloc(start, layout) }
    }

    #[inline]
    unsafe fn realloc(&self, start: *mut u8, layout: Layout, bytes: usize) -> *mut u8 {
        // SAFETY: the caller's promise.
        unsafe { MiMalloc.realloc(start, layout, bytes) }
    }
}
