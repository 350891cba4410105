//! Batches many concurrent syncs into one `syncfs`. Each separate sync costs a disk flush, which
//! would be most of the broker's work when thousands of partitions are flushed together. Shell.
//!
//! io_uring has no such operation, so a dedicated thread makes the call.

use std::cell::{Cell, OnceCell};
use std::fs::{File, OpenOptions};
use std::io;
use std::os::fd::AsFd;
use std::os::unix::fs::MetadataExt;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::thread;

use async_channel::{Receiver, Sender};

use super::sys;

/// Fewer concurrent syncs are made individually, because `syncfs` also waits for unrelated writes.
const BATCH_SYNCS_MIN: usize = 8;

/// The syncs of one ring.
#[derive(Debug, Default)]
pub(super) struct Syncs {
    in_flight: Cell<usize>,
    /// The device of the first directory.
    device: OnceCell<u64>,
    thread: OnceCell<Sender<Sender<bool>>>,
}

/// A guard that counts one sync in flight.
struct InFlight<'a>(&'a Cell<usize>);

impl Drop for InFlight<'_> {
    fn drop(&mut self) {
        self.0.set(self.0.get() - 1);
    }
}

impl Syncs {
    /// Enables batching on the file system of this directory.
    pub(super) fn enable_batching(&self, directory: &Path) -> io::Result<()> {
        let device = directory.metadata()?.dev();
        if *self.device.get_or_init(|| device) != device {
            // Disable batching permanently: a sync of one file system does not cover files on
            // another.
            self.thread
                .get_or_init(|| async_channel::unbounded().0)
                .close();
        }
        if self.thread.get().is_some() {
            return Ok(());
        }
        // Hold an unnamed file open: the kernel reports, once, any write failure since a descriptor
        // was opened.
        let mut options = OpenOptions::new();
        options.read(true).write(true).custom_flags(libc::O_TMPFILE);
        let file = options.open(directory)?;
        self.begin(move || sync_file_system(&file))
    }

    fn begin(&self, sync: impl Fn() -> io::Result<()> + Send + 'static) -> io::Result<()> {
        let (sender, requests) = async_channel::unbounded();
        let run = move || run(sync, &requests);
        thread::Builder::new().name("syncs".into()).spawn(run)?;
        drop(self.thread.set(sender));
        Ok(())
    }

    /// If many syncs are in flight, waits for a `syncfs` that begins after this call. Otherwise, or
    /// if that fails, runs `individual_sync`, which reports the result for its own file.
    pub(super) async fn run(
        &self,
        individual_sync: impl Future<Output = io::Result<()>>,
    ) -> io::Result<()> {
        self.in_flight.set(self.in_flight.get() + 1);
        let _in_flight = InFlight(&self.in_flight);
        if self.in_flight.get() >= BATCH_SYNCS_MIN && self.sync_in_batch().await {
            return Ok(());
        }
        individual_sync.await
    }

    async fn sync_in_batch(&self) -> bool {
        let Some(thread) = self.thread.get() else {
            return false;
        };
        let (done, synced) = async_channel::bounded(1);
        thread.send(done).await.is_ok() && synced.recv().await == Ok(true)
    }
}

/// Serves sync requests until the ring is dropped or a sync fails. After a failure only individual
/// syncs can show which files were affected, and the next `syncfs` would not report the error
/// again.
fn run(sync: impl Fn() -> io::Result<()>, requests: &Receiver<Sender<bool>>) {
    while let Ok(first) = requests.recv_blocking() {
        let mut waiting = vec![first];
        waiting.extend(std::iter::from_fn(|| requests.try_recv().ok()));
        let synced = sync();
        if let Err(error) = &synced {
            tracing::warn!("syncfs failed; syncing files individually from now on: {error}");
            requests.close();
            waiting.extend(std::iter::from_fn(|| requests.try_recv().ok()));
        }
        for done in waiting {
            // The caller may have stopped waiting.
            let _sent = done.try_send(synced.is_ok());
        }
    }
}

/// Calls `syncfs` and then syncs a file. Some file systems write names after they flush the disk,
/// skip the flush if they have nothing to write, or do not report that they were shut down; the
/// file sync covers all three.
fn sync_file_system(file: &File) -> io::Result<()> {
    sys::sync_file_system(file.as_fd())?;
    file.sync_all()
}

#[cfg(test)]
mod tests {
    use std::rc::Rc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::super::{Ring, RingOptions};
    use super::*;
    use crate::tasks;

    /// How many of so many syncs at once are made alone.
    fn alone_of(count: usize, syncs: &Rc<Syncs>) -> usize {
        let individual_sync = Rc::new(Cell::new(0));
        let (syncs, counted) = (Rc::clone(syncs), Rc::clone(&individual_sync));
        let sync = move |()| {
            let (syncs, individual_sync) = (Rc::clone(&syncs), Rc::clone(&counted));
            async move {
                let counting = async {
                    tasks::yield_now().await;
                    individual_sync.set(individual_sync.get() + 1);
                    Ok(())
                };
                syncs.run(counting).await.unwrap();
            }
        };
        let ring = Ring::new(&RingOptions::default()).unwrap();
        tasks::block_on(&ring, async {
            tasks::for_each(vec![(); count], count, sync).await;
        });
        individual_sync.get()
    }

    #[test]
    fn many_concurrent_syncs_are_batched() {
        let directory = tempfile::tempdir().unwrap();
        let syncs = Rc::<Syncs>::default();
        syncs.enable_batching(directory.path()).unwrap();
        assert_eq!(alone_of(200, &syncs), BATCH_SYNCS_MIN - 1);
    }

    #[test]
    fn few_syncs_are_not_batched() {
        let directory = tempfile::tempdir().unwrap();
        let syncs = Rc::<Syncs>::default();
        syncs.enable_batching(directory.path()).unwrap();
        assert_eq!(alone_of(BATCH_SYNCS_MIN - 1, &syncs), BATCH_SYNCS_MIN - 1);
    }

    /// The next sync of the file system would succeed, whatever was lost with this one.
    #[test]
    fn a_failure_disables_batching() {
        let syncs = Rc::<Syncs>::default();
        let calls = AtomicUsize::new(0);
        let fails_once = move || match calls.fetch_add(1, Ordering::Relaxed) {
            0 => Err(io::ErrorKind::Other.into()),
            _ => Ok(()),
        };
        syncs.begin(fails_once).unwrap();
        assert_eq!(alone_of(200, &syncs), 200);
        assert_eq!(alone_of(200, &syncs), 200);
    }

    #[test]
    fn syncs_are_not_batched_without_syncfs() {
        assert_eq!(alone_of(200, &Rc::default()), 200);
        let syncs = Rc::<Syncs>::default();
        let missing = tempfile::tempdir().unwrap().path().join("missing");
        assert!(syncs.enable_batching(&missing).is_err());
    }
}
