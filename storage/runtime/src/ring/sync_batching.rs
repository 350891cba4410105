//! Batches many concurrent syncs into one `syncfs`. Each separate sync costs a disk flush, which
//! would be most of the broker's work when thousands of partitions are flushed together. Shell.
//!
//! io_uring has no such operation, so a dedicated thread makes the call. Rings can share that
//! thread, so that one call serves all shards that are waiting.

use std::cell::{Cell, OnceCell};
use std::fs::{File, OpenOptions};
use std::io;
use std::os::fd::AsFd;
use std::os::unix::fs::MetadataExt;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use async_channel::{Receiver, Sender};

use super::{Ring, sys};

/// Fewer concurrent syncs are made individually, because `syncfs` also waits for unrelated writes.
/// The syncs of all rings that share the thread count.
const BATCH_SYNCS_MIN: usize = 8;
/// A ring's only sync is made individually: all shards save small files at the same intervals.
const RING_SYNCS_MIN: usize = 2;

/// The syncs of one ring.
#[derive(Debug, Default)]
pub(super) struct Syncs {
    in_flight: Cell<usize>,
    /// The device of the first directory.
    device: OnceCell<u64>,
    /// Disables batching: a sync of one file system does not cover files on another.
    has_several_devices: Cell<bool>,
    thread: OnceCell<SyncThread>,
}

/// A handle to the thread that syncs one file system. The thread ends with the last handle.
#[derive(Debug, Clone)]
pub struct SyncThread {
    device: u64,
    requests: Sender<Sender<bool>>,
    /// The syncs of all rings that use the thread, batched or not.
    in_flight: Arc<AtomicUsize>,
}

impl SyncThread {
    /// Starts a thread for the file system of this directory.
    ///
    /// # Errors
    /// No file can be made in the directory, or there can be no more threads.
    pub fn start(directory: &Path) -> io::Result<Self> {
        // Hold an unnamed file open: the kernel reports, once, any write failure since a descriptor
        // was opened.
        let mut options = OpenOptions::new();
        options.read(true).write(true).custom_flags(libc::O_TMPFILE);
        let file = options.open(directory)?;
        Self::start_with(directory.metadata()?.dev(), move || sync_file_system(&file))
    }

    fn start_with(
        device: u64,
        sync: impl Fn() -> io::Result<()> + Send + 'static,
    ) -> io::Result<Self> {
        let (requests, queue) = async_channel::unbounded();
        let run = move || run(sync, &queue);
        thread::Builder::new().name("syncs".into()).spawn(run)?;
        Ok(Self {
            device,
            requests,
            in_flight: Arc::default(),
        })
    }

    /// Waits for a `syncfs` that begins after this call, and returns whether it succeeded.
    async fn sync(&self) -> bool {
        let (done, synced) = async_channel::bounded(1);
        self.requests.send(done).await.is_ok() && synced.recv().await == Ok(true)
    }
}

impl Ring {
    /// Batches syncs on a thread that other rings use too, unless this ring has a thread already.
    pub fn share_sync_thread(&self, thread: SyncThread) {
        self.0.syncs.use_thread(thread);
    }
}

/// A guard that counts one sync in flight.
struct InFlight<'a> {
    of_ring: &'a Cell<usize>,
    of_all: &'a AtomicUsize,
}

impl Drop for InFlight<'_> {
    fn drop(&mut self) {
        self.of_ring.set(self.of_ring.get() - 1);
        self.of_all.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Syncs {
    /// Enables batching on the file system of this directory.
    pub(super) fn enable_batching(&self, directory: &Path) -> io::Result<()> {
        let device = directory.metadata()?.dev();
        self.add_device(device);
        if self.thread.get().is_none() && !self.has_several_devices.get() {
            self.use_thread(SyncThread::start(directory)?);
        }
        Ok(())
    }

    fn use_thread(&self, thread: SyncThread) {
        self.add_device(thread.device);
        self.thread.get_or_init(|| thread);
    }

    fn add_device(&self, device: u64) {
        if *self.device.get_or_init(|| device) != device {
            self.has_several_devices.set(true);
        }
    }

    /// If many syncs are in flight, waits for a `syncfs` that begins after this call. Otherwise, or
    /// if that fails, runs `individual_sync`, which reports the result for its own file.
    pub(super) async fn run(
        &self,
        individual_sync: impl Future<Output = io::Result<()>>,
    ) -> io::Result<()> {
        let thread = self.thread.get();
        let Some(thread) = thread.filter(|_| !self.has_several_devices.get()) else {
            return individual_sync.await;
        };
        let of_ring = self.in_flight.get() + 1;
        self.in_flight.set(of_ring);
        let of_all = thread.in_flight.fetch_add(1, Ordering::Relaxed) + 1;
        let _in_flight = InFlight {
            of_ring: &self.in_flight,
            of_all: &thread.in_flight,
        };
        if of_ring >= RING_SYNCS_MIN && of_all >= BATCH_SYNCS_MIN && thread.sync().await {
            return Ok(());
        }
        individual_sync.await
    }
}

/// Serves sync requests until the last handle is dropped or a sync fails. After a failure only individual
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

    use super::super::RingOptions;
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
    fn the_syncs_of_other_rings_count_unless_a_ring_has_only_one() {
        let thread = SyncThread::start_with(1, || Ok(())).unwrap();
        thread.in_flight.store(BATCH_SYNCS_MIN, Ordering::Relaxed);
        let syncs = Rc::<Syncs>::default();
        syncs.use_thread(thread);
        assert_eq!(alone_of(4, &syncs), 1);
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
        syncs.use_thread(SyncThread::start_with(0, fails_once).unwrap());
        assert_eq!(alone_of(200, &syncs), 200);
        assert_eq!(alone_of(200, &syncs), 200);
    }

    #[test]
    fn a_ring_with_a_second_file_system_leaves_the_shared_thread_to_the_others() {
        let thread = SyncThread::start_with(1, || Ok(())).unwrap();
        let (one, two) = (Rc::<Syncs>::default(), Rc::<Syncs>::default());
        one.use_thread(thread.clone());
        two.use_thread(thread);
        two.add_device(2);
        assert_eq!(alone_of(200, &two), 200);
        assert_eq!(alone_of(200, &one), BATCH_SYNCS_MIN - 1);
    }

    #[test]
    fn syncs_are_not_batched_without_syncfs() {
        assert_eq!(alone_of(200, &Rc::default()), 200);
        let syncs = Rc::<Syncs>::default();
        let missing = tempfile::tempdir().unwrap().path().join("missing");
        assert!(syncs.enable_batching(&missing).is_err());
    }
}
