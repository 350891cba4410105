//! The log cleaner threads, which compact logs for all shards, each one round at a time. Shell.
//!
//! They are separate threads with a small ring, because decompressing and rebuilding batches
//! takes milliseconds at a time, which would delay requests on a shard. They read sealed segments and write new files
//! that nothing else uses yet. Each finished segment is sent to the shard that owns the log, which swaps it in for the
//! old segments and confirms. They have the priority of the shards, because with a lower one a busy broker compacts nothing.
//!
//! The first thread also hands out the rounds, and starts another thread when all are busy and `log.cleaner.threads`
//! allows it. A thread that a shard started would inherit the shard's core.

use std::fs::File;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use async_channel::{Receiver, Sender};
use runtime::extent::{ExtentPool, PoolOptions};
use runtime::ring::{Ring, RingOptions};
use storage::compaction::clean::{CleanError, CleanJob, CleanedGroup, Round, clean};

use crate::maintenance::background;

/// Enough for the reads and writes of one round; idle memory beyond this is released.
const IDLE_BYTES_MAX: usize = 8 << 20;

/// A shard's request for a thread.
pub(crate) struct Request {
    /// The number of rounds that may run at a time.
    threads_max: usize,
    grant: Sender<FreeThread>,
}

/// A thread that waits for one round. Dropping this releases it.
pub(crate) struct FreeThread(Sender<Work>);

/// A round to run.
struct Work {
    job: CleanJob,
    abandoned: Receiver<()>,
    groups: Sender<CleanedGroup>,
    swapped: Receiver<bool>,
    done: Sender<Result<Round, CleanError>>,
}

/// A shard's handle for submitting rounds. The threads exit when all handles are dropped.
#[derive(Debug, Clone)]
pub(crate) struct Cleaner {
    requests: Sender<Request>,
}

impl Cleaner {
    /// Starts the first thread. Its ring holds the data directory's lock, like the rings of the shards.
    ///
    /// # Errors
    /// As [`background::start`].
    pub(crate) fn start(options: RingOptions, lock: File) -> anyhow::Result<Self> {
        let (cleaner, queue) = Self::channel();
        background::start("cleaner", options.clone(), lock.try_clone()?, move |ring| {
            let start = |worker: Worker| worker.start(&options, &lock);
            runtime::tasks::block_on(ring, serve(ring, &queue, start));
        })?;
        Ok(cleaner)
    }

    /// A handle, and the queue that [`serve`] takes its rounds from.
    pub(crate) fn channel() -> (Self, Receiver<Request>) {
        let (requests, queue) = async_channel::unbounded();
        (Self { requests }, queue)
    }

    /// Waits until fewer than `threads_max` rounds are running. Returns `None` if the broker stops.
    pub(crate) async fn free_thread(&self, threads_max: usize) -> Option<FreeThread> {
        let (grant, granted) = async_channel::bounded(1);
        self.requests
            .send(Request { threads_max, grant })
            .await
            .ok()?;
        granted.recv().await.ok()
    }
}

impl FreeThread {
    /// Runs a round. `swap` swaps each finished segment into the log, and returns whether it succeeded. A message on
    /// `abandoned` frees the thread without a wait for the round's I/O, which may never complete.
    ///
    /// # Errors
    /// As [`clean`].
    pub(crate) async fn run(
        self,
        job: CleanJob,
        abandoned: Receiver<()>,
        swap: impl AsyncFn(CleanedGroup) -> bool,
    ) -> Result<Round, CleanError> {
        let (groups, finished) = async_channel::bounded(1);
        let (swap_results, swapped) = async_channel::bounded(1);
        let (done, result) = async_channel::bounded(1);
        let work = Work {
            job,
            abandoned,
            groups,
            swapped,
            done,
        };
        let sent = self.0.send(work).await;
        sent.map_err(|_| CleanError::Superseded)?;
        while let Ok(group) = finished.recv().await {
            let confirmed = swap_results.send(swap(group).await).await;
            confirmed.map_err(|_| CleanError::Superseded)?;
        }
        result.recv().await.map_err(|_| CleanError::Superseded)?
    }
}

/// Runs the first worker, and hands out rounds until every handle is dropped. `start` starts a further worker and
/// returns whether it could.
pub(crate) async fn serve(
    ring: &Ring,
    requests: &Receiver<Request>,
    mut start: impl FnMut(Worker) -> bool,
) {
    let (assign, assigned) = async_channel::unbounded();
    let (finish, finished) = async_channel::unbounded();
    let worker = Worker {
        assigned,
        finish,
        running: Arc::default(),
    };
    let threads_max = |request: &Request| request.threads_max;
    let add_worker = || start(worker.clone());
    let dispatching = dispatch(requests, (assign, finished), threads_max, add_worker);
    futures_lite::future::zip(dispatching, worker.run(ring)).await;
}

/// Assigns each request once fewer than its `threads_max` are running and a worker is free. One worker exists.
async fn dispatch<R>(
    requests: &Receiver<R>,
    (assign, finished): (Sender<R>, Receiver<()>),
    threads_max: impl Fn(&R) -> usize,
    mut add_worker: impl FnMut() -> bool,
) {
    let (mut workers, mut busy) = (1, 0);
    while let Ok(request) = requests.recv().await {
        while finished.try_recv().is_ok() {
            busy -= 1;
        }
        if busy == workers && workers < threads_max(&request) && add_worker() {
            workers += 1;
        }
        while busy >= workers.min(threads_max(&request)) && finished.recv().await.is_ok() {
            busy -= 1;
        }
        busy += 1;
        // the first worker outlives this loop
        drop(assign.send(request).await);
    }
}

/// What one cleaner thread needs.
#[derive(Clone)]
pub(crate) struct Worker {
    assigned: Receiver<Request>,
    finish: Sender<()>,
    /// The number of rounds that all workers are running.
    running: Arc<AtomicUsize>,
}

impl Worker {
    /// Runs rounds until no more are handed out.
    pub(crate) async fn run(&self, ring: &Ring) {
        let pool = ExtentPool::new(PoolOptions {
            idle_bytes_max: IDLE_BYTES_MAX,
        });
        while let Ok(request) = self.assigned.recv().await {
            let (submit, submitted) = async_channel::bounded(1);
            drop(request.grant.try_send(FreeThread(submit)));
            drop(request);
            if let Ok(work) = submitted.recv().await {
                self.run_round(ring, &pool, work).await;
            }
            // The dispatcher does not wait for this once the broker stops.
            let (Ok(()) | Err(_)) = self.finish.try_send(());
        }
    }

    async fn run_round(&self, ring: &Ring, pool: &ExtentPool, mut work: Work) {
        work.job.rounds_running = Arc::clone(&self.running);
        let swap = async |group| {
            let sent = work.groups.send(group).await.is_ok();
            if sent && work.swapped.recv().await == Ok(true) {
                Ok(())
            } else {
                Err(CleanError::Superseded)
            }
        };
        let abandonment = async {
            match work.abandoned.recv().await {
                Ok(()) => Err(CleanError::Superseded),
                Err(_) => std::future::pending().await,
            }
        };
        self.running.fetch_add(1, Ordering::Relaxed);
        let result =
            futures_lite::future::or(clean(ring, pool, &work.job, swap), abandonment).await;
        self.running.fetch_sub(1, Ordering::Relaxed);
        drop(work.done.try_send(result));
    }

    /// Starts a thread for this worker. Returns whether it could.
    fn start(self, options: &RingOptions, lock: &File) -> bool {
        let body = move |ring: &Ring| runtime::tasks::block_on(ring, self.run(ring));
        let lock = lock.try_clone().map_err(anyhow::Error::from);
        lock.and_then(|lock| background::start("cleaner", options.clone(), lock, body))
            .inspect_err(|error| {
                tracing::warn!(
                    "compaction continues with fewer threads than log.cleaner.threads: {error:#}"
                );
            })
            .is_ok()
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::pin::pin;
    use std::task::{Context, Waker};

    use super::*;

    #[test]
    fn workers_are_added_on_demand_and_no_more_rounds_run_than_allowed() {
        let (submit, requests) = async_channel::unbounded();
        let (assign, assigned) = async_channel::unbounded();
        let (finish, finished) = async_channel::unbounded();
        let (added, can_add) = (Cell::new(0), Cell::new(true));
        let add_worker = || {
            added.update(|count| count + usize::from(can_add.get()));
            can_add.get()
        };
        let threads_max = |request: &usize| *request;
        let mut dispatching = pin!(dispatch(
            &requests,
            (assign, finished),
            threads_max,
            add_worker
        ));
        // Returns the rounds that have been assigned and the workers that have been added.
        let mut step = |ended: usize, submitted: &[usize]| {
            (0..ended).for_each(|_| finish.try_send(()).unwrap());
            submitted
                .iter()
                .for_each(|limit| submit.try_send(*limit).unwrap());
            let context = &mut Context::from_waker(Waker::noop());
            assert!(dispatching.as_mut().poll(context).is_pending());
            (assigned.len(), added.get())
        };
        assert_eq!(step(0, &[3]), (1, 0));
        assert_eq!(step(1, &[3]), (2, 0), "the first worker is free again");
        assert_eq!(step(0, &[3, 3, 3]), (4, 2));
        assert_eq!(step(1, &[1]), (5, 2));
        assert_eq!(step(2, &[]), (5, 2), "the limit was lowered");
        assert_eq!(step(1, &[]), (6, 2));
        can_add.set(false);
        assert_eq!(step(0, &[8, 8, 8]), (8, 2), "no thread can be started");
        assert_eq!(step(1, &[]), (9, 2));
    }
}
