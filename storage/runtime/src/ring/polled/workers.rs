//! The threads that make the calls on files, which all rings of the process share. Shell.
//!
//! Each log directory has an equal share of them, so a disk that hangs blocks only the threads of its own share.

use std::ffi::{CStr, OsStr};
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use crossbeam_queue::SegQueue;

use super::calls::Call;
use crate::ring::Notifier;
use crate::thread_pool::ThreadPool;

const STACK_BYTES: usize = 128 << 10;

static DIRECTORIES: OnceLock<Vec<(PathBuf, ThreadPool)>> = OnceLock::new();
/// The threads for files outside of the log directories, which are all files in a process that is no broker.
static ELSEWHERE: ThreadPool = pool(32);

const fn pool(threads_max: usize) -> ThreadPool {
    ThreadPool::new("files", threads_max).with_stack(STACK_BYTES)
}

/// Divides the file threads among the log directories. Only the first call has an effect, and it must precede the
/// creation of the rings.
pub fn divide_file_threads(directories: Vec<PathBuf>, threads_max: usize) {
    let share = (threads_max / directories.len().max(1)).max(1);
    let shares = directories.into_iter().map(|path| (path, pool(share)));
    DIRECTORIES.get_or_init(|| shares.collect());
}

fn directories() -> &'static [(PathBuf, ThreadPool)] {
    DIRECTORIES.get().map_or(&[], Vec::as_slice)
}

/// Identifies the threads that make the calls on a file.
#[derive(Debug, Clone, Copy)]
pub(in crate::ring) struct Share(Option<u16>);

impl Share {
    pub(in crate::ring) fn of(path: &CStr) -> Self {
        let path = Path::new(OsStr::from_bytes(path.to_bytes()));
        let numbered = (0..=u16::MAX).zip(directories());
        let containing = numbered.filter(|(_, (directory, _))| path.starts_with(directory));
        let innermost = containing.max_by_key(|(_, (directory, _))| directory.as_os_str().len());
        Self(innermost.map(|(index, _)| index))
    }

    fn pool(self) -> &'static ThreadPool {
        self.0
            .map_or(&ELSEWHERE, |index| &directories()[usize::from(index)].1)
    }
}

/// The results of one ring's calls.
pub(super) struct Workers {
    results: SegQueue<(u64, i32)>,
    /// Is notified of each result.
    pub(super) finished: Notifier,
}

impl Workers {
    /// Starts the first thread of each log directory, while the process can still have threads.
    pub(super) fn start(finished: Notifier) -> io::Result<Arc<Self>> {
        for (_, pool) in directories() {
            pool.start()?;
        }
        Ok(Arc::new(Self {
            results: SegQueue::new(),
            finished,
        }))
    }

    pub(super) fn begin(self: &Arc<Self>, user_data: u64, call: Call, share: Share) {
        let workers = Arc::clone(self);
        share.pool().submit(move || {
            workers.results.push((user_data, call.make()));
            workers.finished.notify();
        });
    }

    pub(super) fn has_result(&self) -> bool {
        !self.results.is_empty()
    }

    pub(super) fn take_result(&self) -> Option<(u64, i32)> {
        self.results.pop()
    }
}
