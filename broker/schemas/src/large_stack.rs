//! Runs work on a thread with a large stack. The libraries recurse as deeply as a schema or its data is nested, and a stack
//! overflow would end the process. Shell.

use std::cell::RefCell;
use std::sync::mpsc::{self, SendError, SyncSender};
use std::time::Duration;
use std::{io, thread};

use crate::decoding::DecodeError;

/// Only the pages in use take memory.
const STACK_BYTES: usize = 256 << 20;
/// An idle worker exits after this time, which frees those pages.
const IDLE_TIMEOUT: Duration = Duration::from_secs(1);

type Job = Box<dyn FnOnce() + Send>;

thread_local! {
    /// Each calling thread has its own worker, so that a slow schema delays no other caller.
    static WORKER: RefCell<Option<SyncSender<Job>>> = const { RefCell::new(None) };
}

/// Waits for the result. A panic becomes an error.
pub(crate) fn with_large_stack<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, DecodeError> + Send + 'static,
) -> Result<T, DecodeError> {
    let (reply, result) = mpsc::sync_channel(1);
    let job = Box::new(move || drop(reply.send(work())));
    WORKER
        .with_borrow_mut(|worker| submit(worker, job))
        .map_err(|error| DecodeError::new(format!("cannot start a thread: {error}")))?;
    result
        .recv()
        .map_err(|_| DecodeError::new("the decoder failed"))?
}

fn submit(worker: &mut Option<SyncSender<Job>>, job: Job) -> io::Result<()> {
    let first = match worker {
        Some(sender) => match sender.send(job) {
            Ok(()) => return Ok(()),
            Err(SendError(job)) => job,
        },
        None => job,
    };
    // Without a buffer, a worker that exits cannot take a job with it.
    let (sender, jobs) = mpsc::sync_channel::<Job>(0);
    let builder = thread::Builder::new().name("decode".to_owned());
    builder.stack_size(STACK_BYTES).spawn(move || {
        first();
        while let Ok(job) = jobs.recv_timeout(IDLE_TIMEOUT) {
            job();
        }
    })?;
    *worker = Some(sender);
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn jobs_share_a_thread_and_outlive_a_panic() {
        const JOBS: usize = 1000;
        let worker = || with_large_stack(|| Ok(thread::current().id())).unwrap();
        let workers: HashSet<_> = (0..JOBS).map(|_| worker()).collect();
        // A stalled machine may exceed the idle timeout now and then.
        assert!(workers.len() < JOBS / 100, "{workers:?}");
        let failed = with_large_stack::<()>(|| panic!("in a library"));
        assert_eq!(failed.unwrap_err().to_string(), "the decoder failed");
        assert!(!workers.contains(&worker()));
    }
}
