//! A thread for library calls that may block, with a bounded queue. Shell.

use std::thread;

use async_channel::Sender;

use crate::Error;

/// When the queue is full, further callers wait.
const QUEUED_JOBS_MAX: usize = 16;

type Job = Box<dyn FnOnce() + Send>;

/// The thread ends when this is dropped.
#[derive(Debug)]
pub(crate) struct Worker {
    jobs: Sender<Job>,
}

impl Worker {
    pub(crate) fn start(name: &str) -> Result<Self, Error> {
        let (jobs, queue) = async_channel::bounded::<Job>(QUEUED_JOBS_MAX);
        let serve = move || {
            while let Ok(job) = queue.recv_blocking() {
                job();
            }
        };
        let started = thread::Builder::new().name(name.to_owned()).spawn(serve);
        started.map_err(|error| Error::new(format!("cannot start a thread: {error}")))?;
        Ok(Self { jobs })
    }

    /// Work whose caller has given up before its turn is skipped.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Error> {
        let ended = || Error::new("the Kerberos thread has ended");
        let (done, result) = async_channel::bounded(1);
        let job = move || {
            if !done.is_closed()
                && let Err(unsent) = done.try_send(work())
                && let Err(error) = unsent.into_inner()
            {
                // the caller has seen only its timeout
                tracing::warn!(cause = ?error.to_string(), "Kerberos call failed after its timeout");
            }
        };
        self.jobs.send(Box::new(job)).await.map_err(|_| ended())?;
        result.recv().await.map_err(|_| ended())?
    }
}
