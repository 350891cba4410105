//! File operations on the ring: open, read, write, sync, allocate, and directory changes. Falls
//! back to blocking system calls where the kernel has no ring operation.

use std::ffi::CString;
use std::io;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::sync::Arc;

use io_uring::types;

use super::action::{Action, FileAction, PathAction};
use super::features::Feature;
use super::polled::Share;
use super::vectors::Vectors;
use super::{Ring, is_transient, sys};
use crate::extent::{ExtentSlice, ExtentWriter, PAGE_BYTES};

/// An open file, for any ring of the process. Closed when the last clone and operation is gone.
#[derive(Debug, Clone)]
pub struct File {
    handle: Handle,
    direct: bool,
    pub(super) share: Share,
}

/// A real or a simulated file.
#[derive(Debug, Clone)]
pub(super) enum Handle {
    Kernel(Arc<OwnedFd>),
    Simulated(i32),
}

impl File {
    pub(super) fn raw(&self) -> types::Fd {
        types::Fd(self.descriptor().map_or(-1, |fd| fd.as_raw_fd()))
    }

    /// The kernel's descriptor; a simulated file has none.
    pub fn descriptor(&self) -> Option<BorrowedFd<'_>> {
        match &self.handle {
            Handle::Kernel(fd) => Some(fd.as_fd()),
            Handle::Simulated(_) => None,
        }
    }

    /// The simulation's number of the file.
    pub(super) fn simulated(&self) -> i32 {
        match &self.handle {
            Handle::Kernel(_) => -1,
            Handle::Simulated(number) => *number,
        }
    }

    /// Whether no operation is in flight on the file and no other handle to it exists.
    pub fn is_idle(&self) -> bool {
        match &self.handle {
            Handle::Kernel(fd) => Arc::strong_count(fd) == 1,
            Handle::Simulated(_) => true,
        }
    }

    /// Whether the file uses direct I/O, so that addresses, lengths and positions must be
    /// page-aligned.
    pub fn is_direct(&self) -> bool {
        self.direct
    }
}

#[derive(Debug, Clone, Copy, Default)]
#[expect(clippy::struct_excessive_bools, reason = "the flags of open(2), named")]
pub struct FileOptions {
    pub read: bool,
    pub write: bool,
    pub create: bool,
    /// Fails when the file exists.
    pub create_new: bool,
    pub direct: bool,
}

impl FileOptions {
    /// Reads an existing file.
    pub const READ: Self = Self {
        read: true,
        write: false,
        create: false,
        create_new: false,
        direct: false,
    };
    /// Writes an existing file.
    pub const WRITE: Self = Self {
        read: false,
        write: true,
        ..Self::READ
    };
    /// Reads and writes an existing file.
    pub const READ_WRITE: Self = Self {
        write: true,
        ..Self::READ
    };
    /// Writes a file, and creates it if it is missing. An existing file keeps its content.
    pub const CREATE: Self = Self {
        create: true,
        ..Self::WRITE
    };

    /// Returns the same options for I/O that bypasses the page cache.
    #[must_use]
    pub const fn direct(self) -> Self {
        Self {
            direct: true,
            ..self
        }
    }

    fn flags(self) -> i32 {
        let mut flags = match (self.read, self.write) {
            (true, true) => libc::O_RDWR,
            (false, true) => libc::O_WRONLY,
            (true | false, false) => libc::O_RDONLY,
        };
        flags |= libc::O_CLOEXEC;
        for (wanted, flag) in [
            (self.create, libc::O_CREAT),
            (self.create_new, libc::O_CREAT | libc::O_EXCL),
            (self.direct, libc::O_DIRECT),
        ] {
            flags |= if wanted { flag } else { 0 };
        }
        flags
    }
}

/// Returns `None` if an operation has failed because its file does not exist.
///
/// # Errors
/// Any other error of the operation.
pub fn if_there<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

/// How durable a write is when it is done.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WriteSync {
    None,
    /// The data, and what is needed to read it back.
    Data,
}

impl Ring {
    /// Opens a file. Waits if the process is out of descriptors or memory (see `shortage`). On a
    /// file system without direct I/O it uses the page cache; as always, only synced data is
    /// durable.
    ///
    /// # Errors
    /// As open(2).
    pub async fn open(&self, path: &Path, options: FileOptions) -> io::Result<File> {
        let opened = self.open_flags(path, options.flags()).await;
        let errno = opened.as_ref().err().and_then(io::Error::raw_os_error);
        if !options.direct || errno != Some(libc::EINVAL) {
            return opened;
        }
        // The failed call has already created the file.
        let buffered = FileOptions {
            direct: false,
            create: options.create || options.create_new,
            create_new: false,
            ..options
        };
        self.open_flags(path, buffered.flags()).await
    }

    async fn open_flags(&self, path: &Path, flags: i32) -> io::Result<File> {
        let name = c_path(path)?;
        let open = async || {
            let action = PathAction::Open {
                path: name.clone(),
                flags,
                mode: 0o644,
            };
            let (result, completion, _) = self.run(Action::Path(action)).await;
            result.map(|_| File {
                handle: self.0.handle(completion.result),
                direct: flags & libc::O_DIRECT != 0,
                share: Share::of(&name),
            })
        };
        self.retry_on_shortage(open).await
    }

    /// Writes all the slices, one after the other, from `position` on.
    ///
    /// # Errors
    /// As pwritev2(2). After an error any part may have been written.
    ///
    /// # Panics
    /// When the file is direct and something is not whole pages.
    pub async fn write_at(
        &self,
        file: &File,
        data: impl IntoIterator<Item = ExtentSlice>,
        position: u64,
        sync: WriteSync,
    ) -> io::Result<()> {
        let range = |slice: &ExtentSlice| (slice.disk_start(), slice.disk_len());
        let mut from = Box::new(Vectors::new(data, range));
        if file.direct {
            assert_pages(position, from.parts().iter().map(range));
        }
        let flags = match sync {
            WriteSync::None => 0,
            WriteSync::Data => libc::RWF_DSYNC,
        };
        let mut position = position;
        while !from.is_done() {
            let file = file.clone();
            let (result, _, action) = self
                .run(Action::File(FileAction::Write {
                    file,
                    from,
                    position,
                    flags,
                }))
                .await;
            let Action::File(FileAction::Write { from: left, .. }) = action else {
                unreachable!("a write")
            };
            from = left;
            let written = from.take_written(result)?;
            position += written;
            let mut counters = self.0.counters.borrow_mut();
            counters.writes += 1;
            counters.written_bytes += written;
        }
        Ok(())
    }

    /// Reads up to `len` bytes at `position` and appends them; fewer only at the file's end.
    ///
    /// # Errors
    /// As pread(2).
    ///
    /// # Panics
    /// When the extent has no room, or the file is direct and something is not whole pages.
    pub async fn read_at(
        &self,
        file: &File,
        mut into: ExtentWriter,
        len: usize,
        position: u64,
    ) -> io::Result<ExtentWriter> {
        assert!(len <= into.remaining(), "no room for {len} bytes");
        if file.direct {
            assert_pages(position, [(into.spare().cast_const(), len)].into_iter());
        }
        let start = into.len();
        let end = into.len() + len;
        while into.len() < end {
            let at = position + (into.len() - start) as u64;
            let (result, filled) = self.read_once(file, into, end, at).await;
            into = filled;
            match result {
                Ok(0) => break,
                // A partial page means the end of the file, and a direct read cannot resume
                // unaligned.
                Ok(count) if file.direct && !count.is_multiple_of(PAGE_BYTES) => break,
                Ok(_) => {}
                Err(error) if is_transient(&error) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(into)
    }

    /// Appends up to `len` bytes at `position`, as far as that takes no wait for the disk. Some file
    /// systems return nothing; [`Self::read_at`] reads the rest and reports errors.
    pub fn read_cached(&self, file: &File, into: &mut ExtentWriter, len: usize, position: u64) {
        let len = read_len(len);
        if let Some(fd) = file.descriptor()
            && let Ok(count) = sys::read_cached(fd, into, len as usize, position)
        {
            super::grow(into, count, len);
            self.0.counters.borrow_mut().read_bytes += count as u64;
        }
    }

    /// Counts bytes that were sent from a file without being read first.
    pub fn count_read(&self, bytes: usize) {
        self.0.counters.borrow_mut().read_bytes += bytes as u64;
    }

    async fn read_once(
        &self,
        file: &File,
        into: ExtentWriter,
        end: usize,
        position: u64,
    ) -> (io::Result<usize>, ExtentWriter) {
        let len = read_len(end - into.len());
        let action = Action::File(FileAction::Read {
            file: file.clone(),
            into,
            len,
            position,
        });
        let (result, _, action) = self.run(action).await;
        let Action::File(FileAction::Read { mut into, .. }) = action else {
            unreachable!("a read")
        };
        if let Ok(count) = result {
            super::grow(&mut into, count, len);
            self.0.counters.borrow_mut().read_bytes += count as u64;
        }
        (result, into)
    }

    /// fdatasync.
    ///
    /// # Errors
    /// As fdatasync(2). Earlier writes must then be considered lost.
    pub async fn sync_data(&self, file: &File) -> io::Result<()> {
        self.sync(file, true).await
    }

    /// fsync.
    ///
    /// # Errors
    /// As fsync(2). Earlier writes must then be considered lost.
    pub async fn sync_all(&self, file: &File) -> io::Result<()> {
        self.sync(file, false).await
    }

    async fn sync(&self, file: &File, data_only: bool) -> io::Result<()> {
        self.0.syncs.run(self.sync_unbatched(file, data_only)).await
    }

    async fn sync_unbatched(&self, file: &File, data_only: bool) -> io::Result<()> {
        let file = file.clone();
        self.file_action(Action::File(FileAction::Sync { file, data_only }))
            .await
    }

    /// Reserves space, and makes the file as long as that.
    ///
    /// # Errors
    /// As fallocate(2).
    pub async fn allocate(&self, file: &File, position: u64, bytes: u64) -> io::Result<()> {
        let file = file.clone();
        self.file_action(Action::File(FileAction::Allocate {
            file,
            position,
            bytes,
        }))
        .await
    }

    /// Sets the file's length.
    ///
    /// # Errors
    /// As ftruncate(2).
    pub async fn truncate(&self, file: &File, len: u64) -> io::Result<()> {
        if self.features().has(Feature::Truncate) {
            return self
                .file_action(Action::File(FileAction::Truncate {
                    file: file.clone(),
                    len,
                }))
                .await;
        }
        sys::with_std(file, |file| file.set_len(len))
    }

    /// Whether this is the only descriptor of the file, in all processes. Not known of a simulated one.
    pub fn is_open_once(&self, file: &File) -> bool {
        file.descriptor().is_some_and(sys::is_open_once)
    }

    /// Makes one directory.
    ///
    /// # Errors
    /// As mkdir(2).
    pub async fn make_dir(&self, path: &Path) -> io::Result<()> {
        if self.features().has(Feature::MakeDir) {
            return self
                .file_action(Action::Path(PathAction::MakeDir {
                    path: c_path(path)?,
                }))
                .await;
        }
        std::fs::create_dir(path)
    }

    /// Renames a file or directory; what had the new name is gone.
    ///
    /// # Errors
    /// As rename(2).
    pub async fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        if self.features().has(Feature::PathOps) {
            let from = c_path(from)?;
            let to = c_path(to)?;
            return self
                .file_action(Action::Path(PathAction::Rename { from, to }))
                .await;
        }
        std::fs::rename(from, to)
    }

    /// Removes a file.
    ///
    /// # Errors
    /// As unlink(2).
    pub async fn unlink(&self, path: &Path) -> io::Result<()> {
        if self.features().has(Feature::PathOps) {
            return self
                .file_action(Action::Path(PathAction::Unlink {
                    path: c_path(path)?,
                    directory: false,
                }))
                .await;
        }
        std::fs::remove_file(path)
    }

    /// Removes a file that may be missing.
    ///
    /// # Errors
    /// As unlink(2), but for ENOENT.
    pub async fn unlink_if_there(&self, path: &Path) -> io::Result<()> {
        if_there(self.unlink(path).await).map(drop)
    }

    /// Removes an empty directory.
    ///
    /// # Errors
    /// As rmdir(2).
    pub async fn remove_dir(&self, path: &Path) -> io::Result<()> {
        if self.features().has(Feature::PathOps) {
            return self
                .file_action(Action::Path(PathAction::Unlink {
                    path: c_path(path)?,
                    directory: true,
                }))
                .await;
        }
        std::fs::remove_dir(path)
    }

    /// Makes what was created, renamed or removed in a directory durable.
    ///
    /// # Errors
    /// As open(2) and fsync(2).
    pub async fn sync_dir(&self, path: &Path) -> io::Result<()> {
        let flags = libc::O_RDONLY | libc::O_DIRECTORY | libc::O_CLOEXEC;
        let alone = async {
            let directory = self.open_flags(path, flags).await?;
            self.sync_unbatched(&directory, false).await
        };
        self.0.syncs.run(alone).await
    }

    async fn file_action(&self, action: Action) -> io::Result<()> {
        self.run(action).await.0.map(drop)
    }
}

/// What one read operation takes at most; a multiple of a page.
fn read_len(len: usize) -> u32 {
    const MAX: u32 = 1 << 30;
    u32::try_from(len).unwrap_or(MAX).min(MAX)
}

fn assert_pages(position: u64, ranges: impl Iterator<Item = (*const u8, usize)>) {
    let page = PAGE_BYTES as u64;
    assert!(
        position.is_multiple_of(page),
        "direct I/O at position {position}"
    );
    for (start, len) in ranges {
        assert!(
            start.addr().is_multiple_of(PAGE_BYTES),
            "direct I/O from inside a page"
        );
        assert!(len.is_multiple_of(PAGE_BYTES), "direct I/O of {len} bytes");
    }
}

fn c_path(path: &Path) -> io::Result<CString> {
    Ok(CString::new(path.as_os_str().as_bytes())?)
}
