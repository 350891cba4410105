//! The log cleaner thread, which compacts logs for all shards, one round at a time. Shell.
//!
//! It is a separate thread with the lowest priority and a small ring, because decompressing and rebuilding batches
//! takes milliseconds at a time, which would delay requests on a shard. It reads sealed segments and writes new files
//! that nothing else uses yet. Each finished segment is sent to the shard that owns the log, which swaps it in for the
//! old segments and confirms.

use std::fs::File;

use async_channel::{Receiver, Sender};
use runtime::extent::{ExtentPool, PoolOptions};
use runtime::ring::{Ring, RingOptions};
use storage::compaction::clean::{CleanError, CleanJob, CleanedGroup, Round, clean};

use crate::maintenance::background;

/// Enough for the reads and writes of one round; idle memory beyond this is released.
const IDLE_BYTES_MAX: usize = 8 << 20;

/// A round to run.
pub(crate) struct Request {
    job: CleanJob,
    groups: Sender<CleanedGroup>,
    swapped: Receiver<bool>,
    done: Sender<Result<Round, CleanError>>,
}

/// A shard's handle for submitting rounds. The thread exits when all handles are dropped.
#[derive(Debug, Clone)]
pub(crate) struct Cleaner {
    requests: Sender<Request>,
}

impl Cleaner {
    /// Starts the thread. Its ring holds the data directory's lock, like the rings of the shards.
    ///
    /// # Errors
    /// As [`background::start`].
    pub(crate) fn start(ring: RingOptions, lock: File) -> anyhow::Result<Self> {
        let (cleaner, queue) = Self::channel();
        background::start("cleaner", ring, lock, move |ring| {
            runtime::tasks::block_on(ring, serve(ring, &queue));
        })?;
        Ok(cleaner)
    }

    /// A handle, and the queue that [`serve`] takes its rounds from.
    pub(crate) fn channel() -> (Self, Receiver<Request>) {
        let (requests, queue) = async_channel::unbounded();
        (Self { requests }, queue)
    }

    /// Runs a round. `swap` swaps each finished segment into the log, and returns whether it succeeded.
    ///
    /// # Errors
    /// As [`clean`].
    pub(crate) async fn run(
        &self,
        job: CleanJob,
        swap: impl AsyncFn(CleanedGroup) -> bool,
    ) -> Result<Round, CleanError> {
        let (groups, finished) = async_channel::bounded(1);
        let (swap_results, swapped) = async_channel::bounded(1);
        let (done, result) = async_channel::bounded(1);
        let request = Request {
            job,
            groups,
            swapped,
            done,
        };
        let sent = self.requests.send(request).await;
        sent.map_err(|_| CleanError::Superseded)?;
        while let Ok(group) = finished.recv().await {
            let confirmed = swap_results.send(swap(group).await).await;
            confirmed.map_err(|_| CleanError::Superseded)?;
        }
        result.recv().await.map_err(|_| CleanError::Superseded)?
    }
}

/// Runs rounds until every handle is dropped.
pub(crate) async fn serve(ring: &Ring, requests: &Receiver<Request>) {
    let pool = ExtentPool::new(PoolOptions {
        idle_bytes_max: IDLE_BYTES_MAX,
    });
    while let Ok(request) = requests.recv().await {
        let swap = async |group| {
            let sent = request.groups.send(group).await.is_ok();
            if sent && request.swapped.recv().await == Ok(true) {
                Ok(())
            } else {
                Err(CleanError::Superseded)
            }
        };
        let result = clean(ring, &pool, &request.job, swap).await;
        // a stopping shard does not wait for the result
        drop(request.done.send(result).await);
    }
}
