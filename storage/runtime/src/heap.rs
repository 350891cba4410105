//! Counts the live bytes of the heap. Unlike resident memory, they fall as soon as something is freed. Shell.
//!
//! Each thread counts by itself, and adds to the shared total only in large steps, on request and when it ends.
#![expect(unsafe_code, reason = "wraps the global allocator")]

use std::alloc::{GlobalAlloc, Layout};
use std::cell::Cell;
use std::sync::atomic::{AtomicIsize, Ordering};

const STEP_BYTES: usize = 1 << 20;

static LIVE_BYTES: AtomicIsize = AtomicIsize::new(0);

thread_local! {
    static UNPUBLISHED: Unpublished = const { Unpublished(Cell::new(0)) };
    static ALLOCATIONS: Cell<u64> = const { Cell::new(0) };
}

struct Unpublished(Cell<isize>);

impl Drop for Unpublished {
    fn drop(&mut self) {
        publish(self.0.get());
    }
}

/// The bytes that are allocated through [`Counting`], to within 1 MiB for each thread.
pub fn live_bytes() -> u64 {
    u64::try_from(LIVE_BYTES.load(Ordering::Relaxed)).unwrap_or(0)
}

/// Adds what the calling thread has counted to [`live_bytes`]. The errors of many threads would otherwise exceed the total.
pub fn publish_thread() {
    UNPUBLISHED.with(|Unpublished(bytes)| publish(bytes.take()));
}

/// How often the calling thread has allocated or resized memory through [`Counting`].
pub fn thread_allocations() -> u64 {
    ALLOCATIONS.get()
}

#[cold]
fn publish(change: isize) {
    LIVE_BYTES.fetch_add(change, Ordering::Relaxed);
}

// A debug build optimizes this crate, but not the caller's.
#[cfg_attr(not(debug_assertions), inline)]
fn count(allocated: usize, freed: usize) {
    if allocated > 0 {
        ALLOCATIONS.set(ALLOCATIONS.get().wrapping_add(1));
    }
    let change = allocated.wrapping_sub(freed).cast_signed();
    let counted = UNPUBLISHED.try_with(|Unpublished(bytes)| {
        bytes.set(bytes.get().wrapping_add(change));
        if bytes.get().unsigned_abs() >= STEP_BYTES {
            publish(bytes.take());
        }
    });
    if counted.is_err() {
        publish(change);
    }
}

/// An allocator whose allocations count toward [`live_bytes`].
///
/// Its methods are not inlined, since a copy of the counter in every allocation and drop adds megabytes of code.
#[derive(Debug)]
pub struct Counting<A>(pub A);

// SAFETY: every call is passed on unchanged, and counting does not use the global allocator.
unsafe impl<A: GlobalAlloc> GlobalAlloc for Counting<A> {
    #[inline(never)]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        count(layout.size(), 0);
        // SAFETY: the caller's promise.
        unsafe { self.0.alloc(layout) }
    }

    #[inline(never)]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        count(layout.size(), 0);
        // SAFETY: the caller's promise.
        unsafe { self.0.alloc_zeroed(layout) }
    }

    #[inline(never)]
    unsafe fn dealloc(&self, start: *mut u8, layout: Layout) {
        count(0, layout.size());
        // SAFETY: the caller's promise.
        unsafe { self.0.dealloc(start, layout) }
    }

    #[inline(never)]
    unsafe fn realloc(&self, start: *mut u8, layout: Layout, bytes: usize) -> *mut u8 {
        count(bytes, layout.size());
        // SAFETY: the caller's promise.
        unsafe { self.0.realloc(start, layout, bytes) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_thread_publishes_in_steps_on_request_and_when_it_ends() {
        let thread = std::thread::spawn(|| {
            count(STEP_BYTES - 1, 0);
            assert_eq!(live_bytes(), 0);
            count(1, 0);
            count(0, 100);
            assert_eq!(live_bytes(), STEP_BYTES as u64);
            publish_thread();
            assert_eq!(live_bytes(), STEP_BYTES as u64 - 100);
            count(1, 0);
        });
        thread.join().unwrap();
        assert_eq!(live_bytes(), STEP_BYTES as u64 - 99);
    }
}
