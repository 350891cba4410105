//! The workers that scan journals and replay partitions: threads with a ring each, or tasks of the
//! calling thread. Shell.

use std::io;
use std::path::Path;
use std::pin::Pin;
use std::thread::{self, JoinHandle};

use async_channel::{Receiver, Sender};

use super::RecoveryOptions;
use runtime::extent::{ExtentPool, PoolOptions};
use runtime::ring::{Ring, SyncThread};
use runtime::tasks::{self, Task};

/// Workers on the calling thread. With two, one computes while the other waits for the disk.
const LOCAL_WORKERS: usize = 2;
/// Kernel threads of all rings together, for buffered writes and the syncs that are not batched.
const KERNEL_THREADS: u32 = 64;
/// The memory that a thread keeps for its next reads.
const POOL_BYTES: usize = 4 << 20;

type Job = Box<dyn FnOnce(Ring, ExtentPool) -> Pin<Box<dyn Future<Output = ()>>> + Send>;

pub(super) struct Workers<'a> {
    ring: &'a Ring,
    pool: &'a ExtentPool,
    /// If empty, jobs run on the calling thread.
    threads: Vec<(Sender<Job>, JoinHandle<()>)>,
}

impl<'a> Workers<'a> {
    /// Starts as many of the wanted threads as the system allows.
    pub(super) fn start(
        ring: &'a Ring,
        pool: &'a ExtentPool,
        data_dir: &Path,
        options: &RecoveryOptions,
    ) -> Self {
        let mut threads = Vec::new();
        if options.threads > 1 {
            let syncs = SyncThread::start(data_dir).inspect_err(log_unbatched).ok();
            for _ in 0..options.threads {
                match start_thread(options, syncs.clone()) {
                    Ok(thread) => threads.push(thread),
                    Err(error) => {
                        let started = threads.len();
                        tracing::warn!(
                            "cannot start more than {started} recovery threads: {error}"
                        );
                        break;
                    }
                }
            }
        }
        if threads.is_empty() {
            ring.allow_threads(KERNEL_THREADS);
            if let Err(error) = ring.enable_sync_batching(data_dir) {
                log_unbatched(&error);
            }
        }
        Self {
            ring,
            pool,
            threads,
        }
    }

    pub(super) fn count(&self) -> usize {
        match self.threads.len() {
            0 => LOCAL_WORKERS,
            threads => threads,
        }
    }

    /// Starts a job on the worker `number` modulo the count, beside its other jobs. The job must
    /// end by itself, because dropping the workers waits for it.
    pub(super) fn spawn<T: Send + 'static, W: Future<Output = T> + 'static>(
        &self,
        number: usize,
        job: impl FnOnce(Ring, ExtentPool) -> W + Send + 'static,
    ) -> Task<T> {
        let Some((jobs, _)) = self.threads.get(number % self.count()) else {
            return tasks::spawn(job(self.ring.clone(), self.pool.clone()));
        };
        let (done, result) = async_channel::bounded(1);
        let sent = jobs.try_send(Box::new(move |ring, pool| {
            // The caller may have stopped waiting.
            Box::pin(async move { drop(done.send(job(ring, pool).await).await) })
        }));
        assert!(sent.is_ok(), "a recovery thread outlives its queue");
        tasks::spawn(async move {
            let Ok(output) = result.recv().await else {
                panic!("a recovery thread panicked");
            };
            output
        })
    }

    /// Runs `work` for each item, for about `at_once` concurrently, and for at least one on each
    /// worker. The results are in the order of the items.
    pub(super) async fn map<I, T, W>(
        &self,
        items: Vec<I>,
        at_once: usize,
        work: fn(Ring, ExtentPool, I) -> W,
    ) -> Vec<T>
    where
        I: Send + 'static,
        T: Send + 'static,
        W: Future<Output = T> + 'static,
    {
        let at_once = at_once.div_ceil(self.count());
        let mut shares: Vec<Vec<_>> = (0..self.count()).map(|_| Vec::new()).collect();
        for (index, item) in items.into_iter().enumerate() {
            shares[index % self.count()].push((index, item));
        }
        let start = |(number, share): (usize, Vec<(usize, I)>)| {
            self.spawn(number, move |ring, pool| {
                tasks::for_each(share, at_once, move |(index, item)| {
                    let working = work(ring.clone(), pool.clone(), item);
                    async move { (index, working.await) }
                })
            })
        };
        let jobs: Vec<_> = shares.into_iter().enumerate().map(start).collect();
        let mut results = Vec::new();
        for job in jobs {
            results.extend(job.await);
        }
        results.sort_unstable_by_key(|(index, _)| *index);
        results.into_iter().map(|(_, result)| result).collect()
    }
}

impl Drop for Workers<'_> {
    fn drop(&mut self) {
        for (jobs, thread) in self.threads.drain(..) {
            drop(jobs);
            // A panic has been reported to the task that waited for the job.
            drop(thread.join());
        }
    }
}

fn log_unbatched(error: &io::Error) {
    tracing::debug!("cannot batch syncs; syncing files individually: {error}");
}

/// Starts a thread, and waits until it has its ring.
fn start_thread(
    options: &RecoveryOptions,
    syncs: Option<SyncThread>,
) -> io::Result<(Sender<Job>, JoinHandle<()>)> {
    let (jobs, queue) = async_channel::unbounded();
    let (report, started) = async_channel::bounded(1);
    let ring_options = options.ring.clone();
    let kernel_threads = KERNEL_THREADS.div_ceil(options.threads);
    let run = move || match Ring::new(&ring_options) {
        Ok(ring) => {
            drop(report);
            ring.allow_threads(kernel_threads);
            if let Some(syncs) = syncs {
                ring.share_sync_thread(syncs);
            }
            tasks::block_on(&ring, serve(&ring, &queue));
        }
        Err(error) => drop(report.send_blocking(error.to_string())),
    };
    let thread = thread::Builder::new().name("recovery".into()).spawn(run)?;
    match started.recv_blocking() {
        Ok(failure) => Err(io::Error::other(failure)),
        Err(async_channel::RecvError) => Ok((jobs, thread)),
    }
}

/// Runs jobs until the queue is closed and all have ended.
async fn serve(ring: &Ring, queue: &Receiver<Job>) {
    let pool = ExtentPool::new(PoolOptions {
        idle_bytes_max: POOL_BYTES,
    });
    let mut started = Vec::new();
    while let Ok(job) = queue.recv().await {
        started.push(tasks::spawn(job(ring.clone(), pool.clone())));
    }
    for job in started {
        job.await;
    }
}
