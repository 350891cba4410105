//! Runs CPU-heavy work that cannot be split on a separate thread, one job at a time, so that the shard keeps
//! serving requests. The thread may run on any CPU of the process. Shell.

use std::io;

use runtime::thread_pool::ThreadPool;

use crate::shard::semaphore::Semaphore;

/// The threads of all shards. A job whose caller has given up keeps its thread, so the permits alone are no bound.
pub(crate) static THREADS: ThreadPool = ThreadPool::new("computing", 64);

#[derive(Debug)]
pub(crate) struct Computing {
    /// A single permit, which limits the shard to one thread.
    turn: Semaphore,
}

impl Default for Computing {
    fn default() -> Self {
        Self {
            turn: Semaphore::new(1),
        }
    }
}

impl Computing {
    /// Runs `work` after the jobs submitted before it.
    ///
    /// # Errors
    /// `work` has panicked.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> io::Result<T> {
        let _turn = self.turn.acquire(1).await;
        THREADS.run(work).await
    }
}

#[cfg(test)]
mod tests {
    use runtime::ring::{Ring, RingOptions};
    use runtime::tasks;

    use super::*;

    #[test]
    fn work_runs_on_a_thread_and_its_result_comes_back() {
        let ring = Ring::new(&RingOptions::default()).unwrap();
        let computing = Computing::default();
        let name = || std::thread::current().name().map(str::to_owned);
        let name = tasks::block_on(&ring, computing.run(name)).unwrap();
        assert_eq!(name.as_deref(), Some("computing"));
    }

    #[test]
    fn the_thread_of_a_pinned_shard_may_use_every_cpu_of_the_process() {
        let allowed_cpus = |status: &str| {
            let status = std::fs::read_to_string(status).unwrap();
            let line = status
                .lines()
                .find(|line| line.starts_with("Cpus_allowed_list"));
            line.unwrap().to_owned()
        };
        let shard = std::thread::spawn(move || {
            host::cores::dedicate_thread(host::cores::allowed().unwrap()[0]).unwrap();
            let ring = Ring::new(&RingOptions::default()).unwrap();
            let work = move || allowed_cpus("/proc/thread-self/status");
            tasks::block_on(&ring, Computing::default().run(work)).unwrap()
        });
        assert_eq!(shard.join().unwrap(), allowed_cpus("/proc/self/status"));
    }
}
