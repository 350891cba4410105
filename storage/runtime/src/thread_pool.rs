//! A bounded pool of threads for blocking work. Shell.
//!
//! A pool keeps one thread for as long as the process runs, so its jobs still run when no further thread can be started.
//! The others end when they are idle. Only the pool's own threads start further ones, so no thread inherits the priority
//! of whichever caller happened to need it.
#![expect(
    clippy::disallowed_types,
    reason = "locked only to queue or take a job"
)]

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread::{self, Thread};
use std::time::Duration;
use std::{fmt, io};

use crate::clock;
use crate::ring::reset_thread_affinity;

/// A thread ends when it has had no job for this long.
const IDLE_TIME_MAX: Duration = Duration::from_secs(5);
/// The standard library's default.
const STACK_BYTES: usize = 2 << 20;

type Job = Box<dyn FnOnce() + Send>;

/// Jobs begin in the order of their submission.
pub struct ThreadPool {
    name: &'static str,
    threads_max: usize,
    stack_bytes: usize,
    state: Mutex<State>,
}

struct State {
    jobs: VecDeque<Job>,
    /// The last one gets the next job, so that the threads that the load does not need stay idle and end.
    parked: Vec<Thread>,
    /// This includes the threads that are starting.
    threads: usize,
    /// The threads that are running a job.
    busy: usize,
}

impl fmt::Debug for ThreadPool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("ThreadPool").field(&self.name).finish()
    }
}

impl ThreadPool {
    /// `name` is that of the threads.
    #[must_use]
    pub const fn new(name: &'static str, threads_max: usize) -> Self {
        Self {
            name,
            threads_max,
            stack_bytes: STACK_BYTES,
            state: Mutex::new(State {
                jobs: VecDeque::new(),
                parked: Vec::new(),
                threads: 0,
                busy: 0,
            }),
        }
    }

    #[must_use]
    pub const fn with_stack(mut self, bytes: usize) -> Self {
        self.stack_bytes = bytes;
        self
    }

    /// Starts the first thread, unless it runs already. Otherwise the first job does that.
    ///
    /// # Errors
    /// The process cannot have another thread.
    pub fn start(&'static self) -> io::Result<()> {
        let mut state = self.lock();
        if state.threads == 0 {
            self.spawn_thread()?;
            state.threads = 1;
        }
        Ok(())
    }

    /// Queues a job. If the pool has no thread and cannot start one, the caller runs the job.
    pub fn submit(&'static self, job: impl FnOnce() + Send + 'static) {
        let job: Job = Box::new(job);
        let mut state = self.lock();
        if state.threads == 0 {
            drop(state);
            if self.start().is_err() {
                return job();
            }
            state = self.lock();
        }
        state.jobs.push_back(job);
        let parked = state.parked.pop();
        drop(state);
        if let Some(thread) = parked {
            thread.unpark();
        }
    }

    /// Runs `work` as a job, and returns its result. The job also runs if this future is dropped after its first poll.
    ///
    /// # Errors
    /// `work` has panicked.
    pub async fn run<T: Send + 'static>(
        &'static self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> io::Result<T> {
        let (done, result) = async_channel::bounded(1);
        self.submit(move || drop(done.try_send(work())));
        result.recv().await.map_err(io::Error::other)
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn spawn_thread(&'static self) -> io::Result<()> {
        let builder = thread::Builder::new().name(self.name.into());
        let builder = builder.stack_size(self.stack_bytes);
        builder.spawn(|| self.serve()).map(drop)
    }

    fn serve(&'static self) {
        reset_thread_affinity();
        let mut state = self.lock();
        while let Some(job) = self.next_job(state) {
            job();
            state = self.lock();
            state.busy -= 1;
        }
    }

    /// Waits for a job, and starts a spare thread if this was the last free one. Returns `None` if this thread must end.
    fn next_job(&'static self, mut state: MutexGuard<'static, State>) -> Option<Job> {
        let mut idle_since = None;
        loop {
            if let Some(job) = state.jobs.pop_front() {
                state.busy += 1;
                if state.busy == state.threads && state.threads < self.threads_max {
                    state.threads += 1;
                    drop(state);
                    if self.spawn_thread().is_err() {
                        self.lock().threads -= 1;
                    }
                }
                return Some(job);
            }
            let now = clock::monotonic();
            let idle_time = now.saturating_sub(*idle_since.get_or_insert(now));
            let is_only_spare = state.threads - state.busy == 1;
            if idle_time >= IDLE_TIME_MAX && !is_only_spare {
                state.threads -= 1;
                return None;
            }
            let this = thread::current();
            let id = this.id();
            state.parked.push(this);
            drop(state);
            thread::park_timeout(IDLE_TIME_MAX);
            state = self.lock();
            state.parked.retain(|thread| thread.id() != id);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use super::*;

    #[test]
    fn a_pool_grows_to_its_bound_and_shrinks_to_one_thread() {
        static POOL: ThreadPool = ThreadPool::new("test", 3);
        let (begin, begun) = mpsc::channel();
        let (release, released) = async_channel::bounded::<()>(1);
        for _ in 0..10 {
            let begin = begin.clone();
            let released = released.clone();
            POOL.submit(move || {
                begin.send(()).unwrap();
                released.recv_blocking().unwrap_err();
            });
        }
        assert_eq!(begun.iter().take(3).count(), 3);
        assert_eq!(POOL.lock().threads, 3);
        assert_eq!(POOL.lock().jobs.len(), 7);
        drop(release);
        assert_eq!(begun.iter().take(7).count(), 7);
        let deadline = clock::monotonic() + 10 * IDLE_TIME_MAX;
        while POOL.lock().threads > 1 {
            assert!(clock::monotonic() < deadline, "idle threads do not end");
            thread::park_timeout(Duration::from_millis(50));
        }
        POOL.submit(move || begin.send(()).unwrap());
        begun.recv().unwrap();
    }
}
