//! Aligned, pooled, reference-counted memory. Data from a socket waits in a log's tail and goes to
//! disk or to consumers without another copy. Shell; the unsafe code lives here.
//!
//! A block has one writer, which appends after `len`, and any number of slices of the bytes before
//! `len`. They never overlap, so neither needs a lock. Blocks may be freed on any thread and return
//! to their pool through lock-free queues. Idle memory above a limit is returned to the system.
#![expect(
    unsafe_code,
    reason = "raw memory shared by one appender and many readers"
)]

use std::alloc::{GlobalAlloc, Layout, System, handle_alloc_error};
use std::cell::RefCell;
use std::fmt;
use std::ops::{Deref, Range};
use std::ptr::{NonNull, null_mut};
use std::rc::Rc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock, Weak};

use bytes::Bytes;
use crossbeam_queue::SegQueue;

use crate::prefetch::prefetch;

/// Alignment of every block, and of direct file I/O.
pub const PAGE_BYTES: usize = 4096;
/// 4 KiB to 2 MiB: the largest request of a client with default settings has a little above 1 MiB.
const CLASS_COUNT: usize = 10;
const CLASS_BYTES_MAX: usize = PAGE_BYTES << (CLASS_COUNT - 1);
/// Blocks of at least this size are cut from chunks that huge pages can back.
const CHUNKED_BYTES_MIN: usize = 64 << 10;
const CHUNK_BYTES: usize = CLASS_BYTES_MAX;
/// A block of this class is a whole chunk.
const CHUNK_CLASS: usize = CLASS_COUNT - 1;
/// A copy of up to this size is over before a prefetch could help it.
const SHORT_COPY_BYTES: usize = 2 << 10;

/// The kernel's page size, which on arm64 may exceed [`PAGE_BYTES`].
pub fn system_page_bytes() -> usize {
    static BYTES: LazyLock<usize> = LazyLock::new(|| {
        // SAFETY: it only reads a value of the system.
        let bytes = unsafe { libc::sysconf(libc::_SC_PAGESIZE) };
        bytes.try_into().unwrap_or(PAGE_BYTES)
    });
    *BYTES
}

/// Uninitialised pages from the system, which are not resident until they are used. They bypass the
/// global allocator, whose memory may have been touched already, and would then be resident and no
/// longer get huge pages.
pub(crate) struct Pages {
    pub(crate) start: NonNull<u8>,
    layout: Layout,
}

// SAFETY: plain memory, whose owner governs access to each part of it.
unsafe impl Send for Pages {}
// SAFETY: as above.
unsafe impl Sync for Pages {}

impl Pages {
    pub(crate) fn new(bytes: usize) -> Self {
        assert!(bytes > 0, "an allocation is not empty");
        let align = if bytes >= CHUNK_BYTES {
            CHUNK_BYTES
        } else {
            PAGE_BYTES
        };
        #[expect(
            clippy::expect_used,
            reason = "a power of two and a size below isize::MAX"
        )]
        let layout = Layout::from_size_align(bytes, align).expect("a valid layout");
        let start = if is_mapped(layout) {
            map_chunk()
        } else {
            // SAFETY: the size is not zero.
            unsafe { System.alloc(layout) }
        };
        let Some(start) = NonNull::new(start) else {
            handle_alloc_error(layout)
        };
        if bytes >= CHUNK_BYTES && !cfg!(miri) {
            // SAFETY: the range is ours. Advice only: where huge pages are off it does nothing.
            unsafe { libc::madvise(start.as_ptr().cast(), bytes, libc::MADV_HUGEPAGE) };
        }
        Self { start, layout }
    }
}

impl Drop for Pages {
    fn drop(&mut self) {
        if is_mapped(self.layout) {
            // SAFETY: our own mapping, and the owner has no pointer into it left.
            unsafe { libc::munmap(self.start.as_ptr().cast(), CHUNK_BYTES) };
        } else {
            // SAFETY: allocated with this layout, and the owner has no pointer into it left.
            unsafe { System.dealloc(self.start.as_ptr(), self.layout) };
        }
    }
}

/// Chunks are mapped directly, because the system's allocator would keep them after they are freed.
fn is_mapped(layout: Layout) -> bool {
    layout.size() == CHUNK_BYTES && !cfg!(miri)
}

/// Maps a chunk at a multiple of its size. Returns null on failure.
fn map_chunk() -> *mut u8 {
    let access = libc::PROT_READ | libc::PROT_WRITE;
    let flags = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS;
    // SAFETY: a new mapping, at an address that the kernel chooses.
    let mapped = unsafe { libc::mmap(null_mut(), 2 * CHUNK_BYTES, access, flags, -1, 0) };
    if mapped == libc::MAP_FAILED {
        return null_mut();
    }
    // The highest position adjoins the previous chunk, so the kernel merges their mappings.
    let after = mapped.addr() % CHUNK_BYTES;
    let start = mapped.wrapping_byte_add(CHUNK_BYTES - after);
    // SAFETY: the unused beginning of the new mapping.
    unsafe { libc::munmap(mapped, CHUNK_BYTES - after) };
    if after > 0 {
        // SAFETY: its unused end.
        unsafe { libc::munmap(start.wrapping_byte_add(CHUNK_BYTES), after) };
    }
    start.cast()
}

/// An unused block.
struct Free {
    start: NonNull<u8>,
    capacity: usize,
    /// The allocation that the block is, or was cut from.
    chunk: Arc<Pages>,
}

// SAFETY: no other pointer into a free block exists.
unsafe impl Send for Free {}

/// What a pool shares with its blocks, wherever they are.
struct Shared {
    idle_bytes_max: AtomicUsize,
    /// While the pool has no more than this, in use or idle, it frees nothing.
    retained_bytes: AtomicUsize,
    idle_bytes: AtomicUsize,
    allocated_bytes: AtomicUsize,
    returned: [SegQueue<Free>; CLASS_COUNT],
}

impl Shared {
    fn idle_bytes_max(&self) -> usize {
        self.idle_bytes_max.load(Ordering::Relaxed)
    }

    /// The idle chunks that are not freed, because they can become blocks of any size.
    fn stock_chunks(&self) -> usize {
        self.idle_bytes_max() / 4 / CHUNK_BYTES
    }

    fn retains_all(&self) -> bool {
        self.allocated_bytes.load(Ordering::Relaxed) <= self.retained_bytes.load(Ordering::Relaxed)
    }

    fn allocate(&self, bytes: usize) -> Arc<Pages> {
        self.allocated_bytes.fetch_add(bytes, Ordering::Relaxed);
        Arc::new(Pages::new(bytes))
    }

    fn allocate_idle(&self, bytes: usize) -> Arc<Pages> {
        self.idle_bytes.fetch_add(bytes, Ordering::Relaxed);
        self.allocate(bytes)
    }

    fn release(&self, block: Free) {
        let Some(class) = class_of(block.capacity) else {
            return self.discard(block);
        };
        let idle = self.idle_bytes.fetch_add(block.capacity, Ordering::Relaxed);
        if idle + block.capacity > self.idle_bytes_max() && !self.retains_all() {
            self.idle_bytes.fetch_sub(block.capacity, Ordering::Relaxed);
            self.discard(block);
        } else {
            self.returned[class].push(block);
        }
    }

    /// Returns a block to the system, even if other blocks of its chunk stay in use.
    fn discard(&self, block: Free) {
        let Free {
            start,
            capacity,
            chunk,
        } = block;
        self.allocated_bytes.fetch_sub(capacity, Ordering::Relaxed);
        if Arc::strong_count(&chunk) > 1 && is_mapped(chunk.layout) {
            // SAFETY: advice about our own mapping. The kernel would fill the gap for a huge page.
            unsafe {
                libc::madvise(
                    chunk.start.as_ptr().cast(),
                    CHUNK_BYTES,
                    libc::MADV_NOHUGEPAGE,
                )
            };
            // SAFETY: nothing points into the block, and it consists of whole pages of up to 64 KiB.
            unsafe { libc::madvise(start.as_ptr().cast(), capacity, libc::MADV_DONTNEED) };
        }
    }
}

struct Block {
    start: NonNull<u8>,
    capacity: usize,
    /// Taken when the block goes back.
    chunk: Option<Arc<Pages>>,
    shared: Arc<Shared>,
}

// SAFETY: bytes before the writer's `len` are only read; those behind it belong to the writer.
unsafe impl Send for Block {}
// SAFETY: as above.
unsafe impl Sync for Block {}

impl Drop for Block {
    fn drop(&mut self) {
        if let Some(chunk) = self.chunk.take() {
            self.shared.release(Free {
                start: self.start,
                capacity: self.capacity,
                chunk,
            });
        }
    }
}

/// The class whose blocks have exactly this capacity.
fn class_of(capacity: usize) -> Option<usize> {
    let class = capacity
        .trailing_zeros()
        .checked_sub(PAGE_BYTES.trailing_zeros())? as usize;
    (capacity.is_power_of_two() && class < CLASS_COUNT).then_some(class)
}

#[derive(Debug, Clone)]
pub struct PoolOptions {
    /// Free memory kept for reuse; what exceeds it goes back to the system.
    pub idle_bytes_max: usize,
}

/// One thread's allocator of extents.
#[derive(Clone)]
pub struct ExtentPool {
    shared: Arc<Shared>,
    /// Free lists, last in first out so that warm memory is reused first. Blocks from the return
    /// queues go on top.
    free: Rc<RefCell<[Vec<Free>; CLASS_COUNT]>>,
}

impl fmt::Debug for ExtentPool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ExtentPool")
            .field("allocated_bytes", &self.allocated_bytes())
            .finish()
    }
}

impl ExtentPool {
    #[expect(clippy::needless_pass_by_value, reason = "options are given away")]
    pub fn new(options: PoolOptions) -> Self {
        let shared = Arc::new(Shared {
            idle_bytes_max: AtomicUsize::new(options.idle_bytes_max),
            retained_bytes: AtomicUsize::new(0),
            idle_bytes: AtomicUsize::new(0),
            allocated_bytes: AtomicUsize::new(0),
            returned: Default::default(),
        });
        Self {
            shared,
            free: Rc::default(),
        }
    }

    /// An empty extent of at least `bytes` capacity (a power of two up to 2 MiB, whole pages above).
    pub fn allocate(&self, bytes: usize) -> ExtentWriter {
        let free = if bytes <= CLASS_BYTES_MAX {
            self.take(class_of(bytes.next_power_of_two().max(PAGE_BYTES)).unwrap_or(0))
        } else {
            let capacity = bytes.next_multiple_of(PAGE_BYTES);
            let chunk = self.shared.allocate(capacity);
            Free {
                start: chunk.start,
                capacity,
                chunk,
            }
        };
        let block = Block {
            start: free.start,
            capacity: free.capacity,
            chunk: Some(free.chunk),
            shared: Arc::clone(&self.shared),
        };
        ExtentWriter {
            block: Arc::new(block),
            len: 0,
        }
    }

    /// Bytes that this pool has from the system, in use or idle.
    pub fn allocated_bytes(&self) -> usize {
        self.shared.allocated_bytes.load(Ordering::Relaxed)
    }

    /// Bytes that are kept for reuse.
    pub fn idle_bytes(&self) -> usize {
        self.shared.idle_bytes.load(Ordering::Relaxed)
    }

    /// Changes the limit of idle memory. It applies only while the pool has more than
    /// `retained_bytes` from the system.
    pub fn set_limits(&self, idle_bytes_max: usize, retained_bytes: usize) {
        let shared = &self.shared;
        shared
            .idle_bytes_max
            .store(idle_bytes_max, Ordering::Relaxed);
        shared
            .retained_bytes
            .store(retained_bytes, Ordering::Relaxed);
    }

    /// Frees some of the idle memory that exceeds the limits. Returns whether there was any.
    pub fn trim(&self) -> bool {
        self.free_idle(&mut self.free.borrow_mut(), self.shared.idle_bytes_max()) > 0
    }

    /// Whether the pool has fewer whole idle chunks than `bytes`, and than it keeps in stock.
    pub fn lacks_chunks(&self, bytes: usize) -> bool {
        let chunks =
            self.free.borrow()[CHUNK_CLASS].len() + self.shared.returned[CHUNK_CLASS].len();
        chunks < self.shared.stock_chunks().min(bytes / CHUNK_BYTES)
    }

    /// Adds one resident chunk to the idle memory. The kernel takes from 0.1 ms for that to 5 ms in a virtual machine.
    pub fn prefault(&self) {
        let chunks = &mut self.free.borrow_mut()[CHUNK_CLASS];
        let chunk = self.shared.allocate_idle(CHUNK_BYTES);
        for offset in (0..CHUNK_BYTES).step_by(PAGE_BYTES) {
            // SAFETY: the offset lies inside the new chunk.
            let page = unsafe { chunk.start.add(offset) };
            // SAFETY: nothing else points into the chunk.
            unsafe { page.write_volatile(0) };
        }
        chunks.insert(
            0,
            Free {
                start: chunk.start,
                capacity: CHUNK_BYTES,
                chunk,
            },
        );
    }

    fn take(&self, class: usize) -> Free {
        let free = &mut *self.free.borrow_mut();
        while let Some(block) = self.shared.returned[class].pop() {
            free[class].push(block);
        }
        if free[class].is_empty() {
            // Otherwise a workload with new sizes would find the limit used up by idle blocks of
            // other classes, and would allocate and free its blocks every time.
            self.free_idle(free, self.shared.idle_bytes_max() / 2);
            self.split_chunk(class, free);
        }
        #[expect(clippy::expect_used, reason = "split_chunk pushes at least one block")]
        let block = free[class].pop().expect("a free block");
        self.shared
            .idle_bytes
            .fetch_sub(block.capacity, Ordering::Relaxed);
        block
    }

    /// Frees up to a chunk's worth of the idle memory above `bytes_max`, and returns how much.
    fn free_idle(&self, free: &mut [Vec<Free>; CLASS_COUNT], bytes_max: usize) -> usize {
        let shared = &self.shared;
        let mut given_back = 0;
        while given_back < CHUNK_BYTES && self.idle_bytes() > bytes_max && !shared.retains_all() {
            let idle_bytes = |class: &usize| {
                let blocks = free[*class].len() + shared.returned[*class].len();
                let kept = if *class == CHUNK_CLASS {
                    shared.stock_chunks()
                } else {
                    0
                };
                blocks.saturating_sub(kept) * (PAGE_BYTES << class)
            };
            let fullest = (0..CLASS_COUNT).max_by_key(idle_bytes).unwrap_or_default();
            let returned = shared.returned[fullest].pop();
            let Some(block) = returned.or_else(|| free[fullest].pop()) else {
                break;
            };
            given_back += block.capacity;
            shared
                .idle_bytes
                .fetch_sub(block.capacity, Ordering::Relaxed);
            shared.discard(block);
        }
        given_back
    }

    fn split_chunk(&self, class: usize, free: &mut [Vec<Free>; CLASS_COUNT]) {
        let capacity = PAGE_BYTES << class;
        let is_chunked =
            capacity >= CHUNKED_BYTES_MIN && self.shared.idle_bytes_max() >= CHUNK_BYTES;
        let bytes = if is_chunked { CHUNK_BYTES } else { capacity };
        let resident = is_chunked
            .then(|| {
                free[CHUNK_CLASS]
                    .pop()
                    .or_else(|| self.shared.returned[CHUNK_CLASS].pop())
            })
            .flatten();
        let chunk = resident.map_or_else(|| self.shared.allocate_idle(bytes), |block| block.chunk);
        for offset in (0..bytes).step_by(capacity).rev() {
            // SAFETY: the offset lies inside the chunk.
            let start = unsafe { chunk.start.add(offset) };
            free[class].push(Free {
                start,
                capacity,
                chunk: Arc::clone(&chunk),
            });
        }
    }
}

/// # Safety
/// `to` must be valid for writes of `from.len()` bytes, and must not overlap `from`.
#[inline]
unsafe fn copy(from: &[u8], to: *mut u8) {
    if from.len() <= SHORT_COPY_BYTES {
        // SAFETY: the caller's promise.
        unsafe { to.copy_from_nonoverlapping(from.as_ptr(), from.len()) };
    } else {
        // SAFETY: the caller's promise.
        unsafe { copy_to_cold_memory(from, to) };
    }
}

/// Copies to memory that is not in the CPU cache. The processor must fetch a line before writing
/// it, and starts too late by itself; prefetching one piece ahead cuts the time for a batch to two
/// thirds.
///
/// # Safety
/// As [`copy`].
unsafe fn copy_to_cold_memory(mut from: &[u8], mut to: *mut u8) {
    prefetch(to, 0..SHORT_COPY_BYTES);
    while let Some((piece, rest)) = from.split_at_checked(SHORT_COPY_BYTES) {
        let next = to.wrapping_add(SHORT_COPY_BYTES);
        // Beyond the end, this loads the memory of the next append.
        prefetch(next, 0..SHORT_COPY_BYTES);
        // SAFETY: the piece's destination is within the caller's memory.
        unsafe { to.copy_from_nonoverlapping(piece.as_ptr(), piece.len()) };
        (from, to) = (rest, next);
    }
    // SAFETY: as above.
    unsafe { to.copy_from_nonoverlapping(from.as_ptr(), from.len()) };
}

/// The unique appender of one block.
pub struct ExtentWriter {
    block: Arc<Block>,
    len: usize,
}

impl fmt::Debug for ExtentWriter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let capacity = self.capacity();
        f.debug_struct("ExtentWriter")
            .field("len", &self.len)
            .field("of", &capacity)
            .finish()
    }
}

impl ExtentWriter {
    pub fn capacity(&self) -> usize {
        self.block.capacity
    }

    pub fn len(&self) -> usize {
        self.len
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    #[inline]
    pub fn remaining(&self) -> usize {
        self.block.capacity - self.len
    }

    /// Copies as much of `bytes` as fits and says how much that was.
    #[inline]
    pub fn append(&mut self, bytes: &[u8]) -> usize {
        let count = bytes.len().min(self.remaining());
        let to = self.spare();
        // SAFETY: `count` bytes fit behind `len`, where only this writer reads or writes.
        unsafe { copy(&bytes[..count], to) };
        self.len += count;
        count
    }

    #[inline]
    pub fn as_slice(&self) -> &[u8] {
        // SAFETY: bytes before `len` are initialised, and not written while slices may exist.
        unsafe { std::slice::from_raw_parts(self.block.start.as_ptr(), self.len) }
    }

    /// Loads the memory for the next short append into the CPU cache.
    #[inline]
    pub fn prefetch_spare(&mut self) {
        const BYTES: usize = 512;
        prefetch(self.spare(), 0..BYTES);
    }

    /// The bytes before `len`, to change in place.
    ///
    /// # Panics
    /// When a slice of this extent exists.
    pub fn as_mut_slice(&mut self) -> &mut [u8] {
        assert!(
            Arc::get_mut(&mut self.block).is_some(),
            "the extent has slices"
        );
        // SAFETY: initialised bytes of a block with no other reference.
        unsafe { std::slice::from_raw_parts_mut(self.block.start.as_ptr(), self.len) }
    }

    /// A shared view of bytes already written.
    ///
    /// # Panics
    /// When the range is not within `len`.
    pub fn slice(&self, range: Range<usize>) -> ExtentSlice {
        assert!(
            range.start <= range.end && range.end <= self.len,
            "{range:?} of {}",
            self.len
        );
        let len = range.end - range.start;
        ExtentSlice {
            block: Arc::clone(&self.block),
            start: range.start,
            len,
            pad: 0,
        }
    }

    /// As [`Self::slice`], without keeping the block alive.
    #[inline]
    pub fn weak_slice(&self, range: Range<usize>) -> WeakSlice {
        WeakSlice {
            block: Arc::downgrade(&self.block),
            range: part_of(&(0..self.len), &range),
        }
    }

    /// Zeroes from `len` to the end of its page, so that [`Self::padded_slice`] may cover it.
    pub fn zero_page_tail(&mut self) {
        let pad = self.len.next_multiple_of(PAGE_BYTES) - self.len;
        let to = self.spare();
        // SAFETY: capacity is whole pages, so the rest of the page lies in the block's spare part.
        unsafe { to.write_bytes(0, pad) };
    }

    /// A view of whole pages for a direct write: it starts and ends on a page of the extent. Its
    /// bytes are those within `len`; a write also takes the rest of the last page, zeroed before
    /// with [`Self::zero_page_tail`]. Bytes appended while the write is in flight may reach the
    /// disk too, so the content after the end of this slice is unspecified.
    ///
    /// # Panics
    /// When the range does not start on a page, or ends neither on a page nor at `len`.
    pub fn padded_slice(&self, range: Range<usize>) -> ExtentSlice {
        assert!(
            range.start.is_multiple_of(PAGE_BYTES),
            "a padded slice starts on a page"
        );
        let mut slice = self.slice(range.start..range.end.min(self.len));
        let end = range.end.next_multiple_of(PAGE_BYTES);
        assert!(
            range.end == end || range.end == self.len,
            "a padded slice ends on a page or at the extent's length"
        );
        assert!(
            end <= self.len.next_multiple_of(PAGE_BYTES),
            "pages that were never written"
        );
        slice.pad = end - range.start - slice.len;
        slice
    }

    /// Ends writing.
    pub fn freeze(self) -> ExtentSlice {
        ExtentSlice {
            block: self.block,
            start: 0,
            len: self.len,
            pad: 0,
        }
    }

    /// Where the next byte goes. Only `remaining()` bytes from here are the writer's.
    pub(crate) fn spare(&mut self) -> *mut u8 {
        // SAFETY: `len` never exceeds the capacity.
        unsafe { self.block.start.as_ptr().add(self.len) }
    }

    /// # Safety
    /// The bytes up to `len` have been written.
    pub(crate) unsafe fn set_len(&mut self, len: usize) {
        assert!(len <= self.block.capacity, "the extent ends before {len}");
        self.len = len;
    }
}

/// A view of written bytes of an extent that may be freed meanwhile.
#[derive(Debug, Clone)]
pub struct WeakSlice {
    block: Weak<Block>,
    range: Range<usize>,
}

impl WeakSlice {
    /// The bytes, unless the extent has been freed.
    #[inline]
    pub fn upgrade(&self) -> Option<ExtentSlice> {
        Some(ExtentSlice {
            block: self.block.upgrade()?,
            start: self.range.start,
            len: self.range.len(),
            pad: 0,
        })
    }

    /// As [`ExtentSlice::slice`].
    #[must_use]
    pub fn slice(&self, range: Range<usize>) -> Self {
        Self {
            block: Weak::clone(&self.block),
            range: part_of(&self.range, &range),
        }
    }
}

#[inline]
fn part_of(whole: &Range<usize>, part: &Range<usize>) -> Range<usize> {
    assert!(
        part.start <= part.end && part.end <= whole.len(),
        "{part:?} of {}",
        whole.len()
    );
    whole.start + part.start..whole.start + part.end
}

/// A shared view of written bytes of an extent; cheap to clone and to send to another thread.
#[derive(Clone)]
pub struct ExtentSlice {
    block: Arc<Block>,
    start: usize,
    len: usize,
    /// Bytes after the slice that a direct write takes along.
    pad: usize,
}

impl fmt::Debug for ExtentSlice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ExtentSlice")
            .field("start", &self.start)
            .field("len", &self.len)
            .finish()
    }
}

impl Deref for ExtentSlice {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        // SAFETY: the range was within the writer's `len` when the slice was made, so its bytes
        // are initialised and never written while the slice exists.
        unsafe { std::slice::from_raw_parts(self.disk_start(), self.len) }
    }
}

impl AsRef<[u8]> for ExtentSlice {
    fn as_ref(&self) -> &[u8] {
        self
    }
}

impl ExtentSlice {
    /// Bytes that [`Ring::write_at`](crate::ring::Ring::write_at) writes: the slice and its pad.
    pub fn disk_len(&self) -> usize {
        self.len + self.pad
    }

    /// The memory that it keeps alive.
    pub fn held_bytes(&self) -> usize {
        self.block.capacity
    }

    /// A part of this slice, without its pad.
    ///
    /// # Panics
    /// When the range is not within the slice.
    #[must_use]
    pub fn slice(&self, range: Range<usize>) -> Self {
        assert!(
            range.start <= range.end && range.end <= self.len,
            "{range:?} of {}",
            self.len
        );
        let start = self.start + range.start;
        Self {
            block: Arc::clone(&self.block),
            start,
            len: range.end - range.start,
            pad: 0,
        }
    }

    /// The same bytes as [`Bytes`], not copied.
    pub fn into_bytes(self) -> Bytes {
        Bytes::from_owner(self)
    }

    pub(crate) fn disk_start(&self) -> *const u8 {
        // SAFETY: `start` lies inside the block.
        unsafe { self.block.start.as_ptr().add(self.start) }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;
    use std::thread;

    use super::*;

    fn pool(idle_bytes_max: usize) -> ExtentPool {
        ExtentPool::new(PoolOptions { idle_bytes_max })
    }

    #[test]
    fn prefaulted_chunks_are_bounded_and_used_first() {
        let pool = pool(64 << 20);
        while pool.lacks_chunks(2 * CHUNK_BYTES) {
            pool.prefault();
        }
        assert_eq!(pool.idle_bytes(), 2 * CHUNK_BYTES);
        let _blocks = [256 << 10, 1 << 20].map(|bytes| pool.allocate(bytes));
        assert_eq!(pool.allocated_bytes(), 2 * CHUNK_BYTES);
        assert_eq!(pool.idle_bytes(), 2 * CHUNK_BYTES - (1280 << 10));
    }

    #[test]
    fn capacities_are_classes_then_whole_pages_and_aligned() {
        let pool = pool(64 << 20);
        for (bytes, capacity) in [
            (0, 4096),
            (1, 4096),
            (4097, 8192),
            (65_536, 65_536),
            (1_000_000, 1 << 20),
            ((1 << 20) + 1, 2 << 20),
            ((2 << 20) + 1, (2 << 20) + 4096),
        ] {
            let mut extent = pool.allocate(bytes);
            assert_eq!(extent.capacity(), capacity, "for {bytes}");
            assert_eq!(extent.spare().addr() % PAGE_BYTES, 0);
        }
    }

    #[test]
    fn slices_keep_their_bytes_while_the_writer_appends() {
        let mut extent = pool(1 << 20).allocate(8192);
        assert_eq!(extent.append(b"hello "), 6);
        let hello = extent.slice(0..5);
        assert_eq!(extent.append(&[b'x'; 9000]), 8192 - 6);
        assert_eq!(&*hello, b"hello");
        assert_eq!(&hello.slice(1..3).into_bytes()[..], b"el");
        assert_eq!(extent.remaining(), 0);
        assert_eq!(extent.freeze().len(), 8192);
    }

    #[test]
    fn idle_blocks_of_a_former_load_make_room_for_those_of_another_size() {
        let pool = pool(16 << 20);
        let blocks = |count, bytes| -> Vec<ExtentWriter> {
            (0..count).map(|_| pool.allocate(bytes)).collect()
        };
        drop(blocks(256, 64 << 10));
        drop(blocks(8, 1 << 20));
        // What was given back is taken again: nothing comes from the system.
        let allocated = pool.allocated_bytes();
        let again = blocks(8, 1 << 20);
        assert_eq!(pool.allocated_bytes(), allocated);
        assert!(allocated <= 16 << 20, "{allocated} bytes");
        drop(again);
    }

    #[test]
    fn padded_slice_writes_whole_pages_and_shows_only_its_bytes() {
        let mut extent = pool(0).allocate(16_384);
        extent.append(&[7; 5000]);
        extent.zero_page_tail();
        let all = extent.padded_slice(0..5000);
        assert_eq!((all.len(), all.disk_len()), (5000, 8192));
        let last = extent.padded_slice(4096..8192);
        assert_eq!((last.len(), last.disk_len()), (904, 4096));
    }

    #[test]
    #[should_panic(expected = "the extent has slices")]
    fn changing_bytes_that_a_slice_shows_is_rejected() {
        let mut extent = pool(0).allocate(10);
        extent.append(b"abc");
        let _slice = extent.slice(0..1);
        extent.as_mut_slice()[0] = b'x';
    }

    #[test]
    fn idle_memory_is_reused_and_what_exceeds_the_limit_is_released() {
        let pool = pool(16 << 10);
        let extents: Vec<_> = (0..8).map(|_| pool.allocate(4096)).collect();
        assert_eq!(pool.allocated_bytes(), 32 << 10);
        drop(extents);
        assert_eq!(pool.allocated_bytes(), 16 << 10);
        let again: Vec<_> = (0..4).map(|_| pool.allocate(4096)).collect();
        assert_eq!(pool.allocated_bytes(), 16 << 10);
        drop(again);
        drop(pool.allocate(2 << 20));
        assert!(pool.allocated_bytes() <= 16 << 10);
    }

    #[test]
    fn large_blocks_share_one_chunk() {
        let pool = pool(4 << 20);
        let first = pool.allocate(1 << 20);
        let second = pool.allocate(1 << 20);
        assert_eq!(pool.allocated_bytes(), 2 << 20);
        drop((first, second));
        let _third = pool.allocate(1 << 20);
        assert_eq!(pool.allocated_bytes(), 2 << 20);
    }

    #[test]
    fn blocks_freed_on_other_threads_come_back_with_their_bytes_untouched() {
        let rounds: u32 = if cfg!(miri) { 200 } else { 100_000 };
        let pool = pool(1 << 20);
        let readers: Vec<_> = (0..3)
            .map(|_| {
                let (sender, receiver) = mpsc::sync_channel::<(u32, ExtentSlice)>(64);
                let reader = thread::spawn(move || {
                    for (round, slice) in receiver {
                        assert_eq!(slice[..4], round.to_le_bytes());
                        assert_eq!(slice[slice.len() - 4..], round.to_le_bytes());
                    }
                });
                (sender, reader)
            })
            .collect();
        for round in 0..rounds {
            let mut extent = pool.allocate(if round % 7 == 0 { 8192 } else { 4096 });
            for (sender, _) in &readers {
                let start = extent.len();
                extent.append(&round.to_le_bytes());
                extent.append(&[0xee; 100]);
                extent.append(&round.to_le_bytes());
                sender
                    .send((round, extent.slice(start..extent.len())))
                    .unwrap();
            }
        }
        for (sender, reader) in readers {
            drop(sender);
            reader.join().unwrap();
        }
        assert!(
            pool.allocated_bytes() < 4 << 20,
            "{}",
            pool.allocated_bytes()
        );
    }

    #[test]
    fn lower_limits_free_the_idle_blocks_around_one_in_use() {
        let pool = pool(2 << 20);
        pool.set_limits(2 << 20, 8 << 20);
        let mut blocks: Vec<_> = (0..128).map(|_| pool.allocate(64 << 10)).collect();
        let mut kept = blocks.swap_remove(5);
        kept.append(&[7; 5000]);
        drop(blocks);
        assert_eq!(pool.allocated_bytes(), 8 << 20);
        pool.set_limits(0, 0);
        while pool.trim() {}
        assert_eq!(pool.allocated_bytes(), 64 << 10);
        assert_eq!(kept.as_slice(), [7; 5000]);
    }

    #[test]
    fn a_dropped_pool_frees_its_idle_blocks() {
        let pool = pool(1 << 20);
        drop(pool.allocate(4096));
        let shared = Arc::downgrade(&pool.shared);
        drop(pool);
        assert_eq!(shared.strong_count(), 0);
    }
}
