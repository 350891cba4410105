//! Handles writes to the metadata log when the disk is full. Shell.
//!
//! A controller can reject client requests, but it must persist votes and the leader's records. It therefore
//! stalls until there is space, and the rest of the quorum continues without it.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use storage::log::is_full;

use crate::executor;
use crate::log::blocking;

const RETRY_BACKOFF: Duration = Duration::from_millis(200);

#[derive(Debug)]
pub(crate) enum DiskFullPolicy {
    Fail,
    /// Retry until there is space or this stop flag is set.
    Wait(Arc<AtomicBool>),
}

impl DiskFullPolicy {
    /// Runs `write`, which must be safe to retry from the beginning after a failure at any point.
    pub(crate) async fn run<R: Send + 'static>(
        &self,
        write: impl Fn() -> io::Result<R> + Send + Sync + 'static,
    ) -> io::Result<R> {
        let write = Arc::new(write);
        let mut has_logged = false;
        loop {
            let write = Arc::clone(&write);
            let written = blocking::run(move || write()).await;
            let waits = matches!(self, Self::Wait(stopped) if !stopped.load(Ordering::Acquire));
            if !waits || !written.as_ref().is_err_and(is_full) {
                return written;
            }
            if !std::mem::replace(&mut has_logged, true) {
                tracing::error!(
                    "no space left for the metadata log: this controller waits until space is freed"
                );
            }
            executor::sleep(RETRY_BACKOFF).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::ErrorKind::{Other, StorageFull};

    use super::*;

    fn fails_once(kind: io::ErrorKind) -> impl Fn() -> io::Result<()> {
        let has_failed = AtomicBool::new(false);
        move || {
            if has_failed.swap(true, Ordering::Relaxed) {
                Ok(())
            } else {
                Err(kind.into())
            }
        }
    }

    #[test]
    fn only_a_full_disk_is_retried_and_only_until_shutdown() {
        let stopped = Arc::new(AtomicBool::new(false));
        let waiting = DiskFullPolicy::Wait(Arc::clone(&stopped));
        executor::create(Default::default()).unwrap().run(async {
            waiting.run(fails_once(StorageFull)).await.unwrap();
            waiting.run(fails_once(Other)).await.unwrap_err();
            stopped.store(true, Ordering::Release);
            waiting.run(fails_once(StorageFull)).await.unwrap_err();
        });
    }
}
