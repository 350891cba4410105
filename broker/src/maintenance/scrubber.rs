//! The thread that checks sealed segments for bit rot on behalf of all shards, one segment at a time and at a limited
//! rate. Shell.

use std::fs::File;

use async_channel::{Receiver, Sender};
use runtime::extent::{ExtentPool, PoolOptions};
use runtime::ring::{Ring, RingOptions};
use storage::scrub::{ScrubJob, ScrubResult, scrub};
use storage::throttle::{SharedRate, Throttle};

use crate::maintenance::background;

const LOWEST_PRIORITY: libc::c_int = 19;

/// Enough for one window of a segment; idle memory beyond this is released.
const IDLE_BYTES_MAX: usize = 2 << 20;

/// A segment to check.
pub(crate) struct Request {
    job: ScrubJob,
    done: Sender<ScrubResult>,
}

/// A shard's handle for submitting segments. The thread exits when all handles are dropped.
#[derive(Debug, Clone)]
pub(crate) struct Scrubber {
    requests: Sender<Request>,
}

impl Scrubber {
    /// # Errors
    /// As [`background::start`].
    pub(crate) fn start(
        ring: RingOptions,
        lock: File,
        bytes_per_second: f64,
    ) -> anyhow::Result<Self> {
        let (scrubber, queue) = Self::channel();
        background::start("scrubber", ring, lock, move |ring| {
            host::lower_thread_priority(LOWEST_PRIORITY);
            runtime::tasks::block_on(ring, serve(ring, &queue, bytes_per_second));
        })?;
        Ok(scrubber)
    }

    /// A handle, and its queue for [`serve`].
    pub(crate) fn channel() -> (Self, Receiver<Request>) {
        let (requests, queue) = async_channel::unbounded();
        (Self { requests }, queue)
    }

    /// Queues a segment and waits for the result. Returns `None` if the thread has exited.
    pub(crate) async fn check(&self, job: ScrubJob) -> Option<ScrubResult> {
        let (done, result) = async_channel::bounded(1);
        self.requests.send(Request { job, done }).await.ok()?;
        result.recv().await.ok()
    }
}

/// Checks segments until all handles are dropped.
pub(crate) async fn serve(ring: &Ring, requests: &Receiver<Request>, bytes_per_second: f64) {
    let pool = ExtentPool::new(PoolOptions {
        idle_bytes_max: IDLE_BYTES_MAX,
    });
    while let Ok(request) = requests.recv().await {
        // A new throttle for each segment, so that idle time does not accumulate credit.
        let mut throttle = Throttle::new(SharedRate::new(bytes_per_second));
        let result = scrub(ring, &pool, &request.job, &mut throttle).await;
        // a stopping shard does not wait for the result
        drop(request.done.send(result).await);
    }
}
