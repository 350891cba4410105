//! Direct I/O, which bypasses the page cache. It is done in small pieces, because a journal write
//! may have to wait behind each one. Shell.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use runtime::thread_pool::ThreadPool;
use rustix::fs::{OFlags, fcntl_setfl};

pub(crate) const PAGE_BYTES: usize = 4096;
const PIECE_BYTES: usize = 256 << 10;

/// At a thread limit, a blocking task of Tokio would wait until another thread can be started.
static THREADS: ThreadPool = ThreadPool::new("tier", 16);

#[derive(Debug, Clone)]
pub(crate) struct DirectFile(Arc<File>);

impl DirectFile {
    pub(crate) fn new(file: File) -> Self {
        // Not every file system supports `O_DIRECT`.
        let (Ok(()) | Err(_)) = fcntl_setfl(&file, OFlags::DIRECT);
        Self(Arc::new(file))
    }

    /// `position` must be page-aligned.
    pub(crate) async fn read(&self, position: u64, bytes: usize) -> io::Result<Bytes> {
        let file = Arc::clone(&self.0);
        THREADS
            .run(move || {
                let mut pages = pages(bytes);
                let mut done = 0;
                while done < bytes {
                    let end = pages.len().min(done + PIECE_BYTES);
                    match file.read_at(&mut pages[done..end], position + done as u64)? {
                        0 => return Err(io::ErrorKind::UnexpectedEof.into()),
                        read => done += read,
                    }
                }
                Ok(pages.freeze().slice(..bytes))
            })
            .await?
    }

    /// `position` must be page-aligned. The last page is padded.
    pub(crate) async fn write(&self, position: u64, bytes: Bytes) -> io::Result<()> {
        let file = Arc::clone(&self.0);
        THREADS
            .run(move || {
                let mut pages = pages(PIECE_BYTES);
                for (piece, at) in bytes
                    .chunks(PIECE_BYTES)
                    .zip((position..).step_by(PIECE_BYTES))
                {
                    pages[..piece.len()].copy_from_slice(piece);
                    file.write_all_at(&pages[..piece.len().next_multiple_of(PAGE_BYTES)], at)?;
                }
                Ok(())
            })
            .await?
    }
}

fn pages(bytes: usize) -> BytesMut {
    let bytes = bytes.next_multiple_of(PAGE_BYTES);
    let mut memory = BytesMut::zeroed(bytes + PAGE_BYTES);
    memory
        .split_off(memory.as_ptr().align_offset(PAGE_BYTES))
        .split_to(bytes)
}
