//! Page cache hints. Shell. They are only advice, so a failure costs only time.
#![expect(unsafe_code, reason = "posix_fadvise has no safe wrapper")]

use std::ops::Range;
use std::os::fd::AsRawFd as _;

use runtime::ring::File;

/// Disables readahead for this file. The kernel reads ahead up to 8 MiB per file, and the next
/// journal write would queue behind all of it. In an active segment it would also cache the zeros
/// beyond the end, which every direct write would have to invalidate.
pub(in crate::log) fn disable_readahead(file: &File) {
    advise(file, 0, 0, libc::POSIX_FADV_RANDOM);
}

/// Begins to read a range into the page cache, and does not wait for it.
pub(in crate::log) fn will_need(file: &File, range: &Range<u64>) {
    advise(
        file,
        range.start,
        range.end - range.start,
        libc::POSIX_FADV_WILLNEED,
    );
}

fn advise(file: &File, position: u64, bytes: u64, advice: i32) {
    if let (Some(fd), Ok(position), Ok(bytes)) =
        (file.descriptor(), position.try_into(), bytes.try_into())
    {
        // SAFETY: no pointers.
        unsafe { libc::posix_fadvise(fd.as_raw_fd(), position, bytes, advice) };
    }
}
