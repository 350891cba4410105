//! Gives hints to the page cache, and asks what it holds. Shell. A failure costs only time.
#![expect(unsafe_code, reason = "these calls have no safe wrapper")]

use std::num::NonZeroU64;
use std::ops::Range;
use std::os::fd::{AsRawFd as _, BorrowedFd};
use std::ptr;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use runtime::extent::system_page_bytes;
use runtime::ring::File;
use rustix::fs::{Advice, fadvise};

use crate::units::to_usize;

/// A process has 65,530 mappings by default, and its allocator needs them too.
const PROBES_MAX: usize = 8192;
/// The most pages that one call asks about.
const PROBED_PAGES_MAX: usize = 128;

static PROBES: AtomicUsize = AtomicUsize::new(0);

/// Finds out which pages of a file are in the page cache. Before Linux 6.5 that takes a mapping, which is never accessed.
#[derive(Debug)]
pub(in crate::log) struct Probe {
    address: usize,
    /// How much of the file it covers.
    pub(in crate::log) bytes: u64,
}

impl Probe {
    /// Covers the file at least up to `end`.
    pub(in crate::log) fn new(file: &File, end: u64) -> Option<Self> {
        let fd = file
            .descriptor()
            .filter(|_| PROBES.load(Relaxed) < PROBES_MAX)
            .filter(|fd| is_own(*fd))?
            .as_raw_fd();
        let bytes = end.next_power_of_two();
        // SAFETY: a new mapping without access, at an address that the kernel chooses.
        let mapped = unsafe {
            libc::mmap(
                ptr::null_mut(),
                to_usize(bytes),
                libc::PROT_NONE,
                libc::MAP_SHARED,
                fd,
                0,
            )
        };
        (mapped != libc::MAP_FAILED).then(|| {
            PROBES.fetch_add(1, Relaxed);
            Self {
                address: mapped.addr(),
                bytes,
            }
        })
    }

    /// The position of the first of these `pages` that is not cached, or else their end.
    pub(in crate::log) fn cached_end(&self, pages: &Range<u64>) -> u64 {
        let mut states = [0_u8; PROBED_PAGES_MAX];
        let end = pages
            .end
            .min(self.bytes)
            .min(pages.start + PROBED_PAGES_MAX as u64 * system_page_bytes() as u64);
        let start = ptr::without_provenance_mut(self.address + to_usize(pages.start));
        // SAFETY: `states` has a byte for each page, and the kernel does not access the pages themselves.
        let result = unsafe {
            libc::mincore(
                start,
                to_usize(end.saturating_sub(pages.start)),
                states.as_mut_ptr(),
            )
        };
        let cached = states
            .iter()
            .take_while(|state| result == 0 && *state & 1 == 1);
        pages.start + cached.count() as u64 * system_page_bytes() as u64
    }
}

impl Drop for Probe {
    fn drop(&mut self) {
        // SAFETY: our own mapping, into which nothing points.
        unsafe {
            libc::munmap(
                ptr::without_provenance_mut(self.address),
                to_usize(self.bytes),
            )
        };
        PROBES.fetch_sub(1, Relaxed);
    }
}

/// The kernel may report every page of another user's file as cached.
fn is_own(file: BorrowedFd<'_>) -> bool {
    // SAFETY: it only reads a value of the process.
    rustix::fs::fstat(file).is_ok_and(|status| status.st_uid == unsafe { libc::geteuid() })
}

/// Extends a range to whole pages of the kernel.
pub(in crate::log) fn pages_of(range: &Range<u64>) -> Range<u64> {
    let page = system_page_bytes() as u64;
    range.start - range.start % page..range.end.next_multiple_of(page)
}

/// The time of the file's last change, in seconds and nanoseconds.
pub(in crate::log) fn changed_at(file: &File) -> Option<(i64, i64)> {
    let status = rustix::fs::fstat(file.descriptor()?).ok()?;
    Some((status.st_ctime, status.st_ctime_nsec.cast_signed()))
}

/// Disables readahead for this file. The kernel reads ahead up to 8 MiB per file, and the next
/// journal write would queue behind all of it. In an active segment it would also cache the zeros
/// beyond the end, which every direct write would have to invalidate.
pub(in crate::log) fn disable_readahead(file: &File) {
    advise(file, 0, 0, Advice::Random);
}

/// Begins to read a range into the page cache, and does not wait for it.
pub(in crate::log) fn will_need(file: &File, range: &Range<u64>) {
    advise(file, range.start, range.end - range.start, Advice::WillNeed);
}

fn advise(file: &File, position: u64, bytes: u64, advice: Advice) {
    if let Some(fd) = file.descriptor() {
        let _only_a_hint = fadvise(fd, position, NonZeroU64::new(bytes), advice);
    }
}
