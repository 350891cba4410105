//! Handles writes to the metadata log when the disk is full. Shell.
//!
//! A controller can reject client requests, but it must persist votes and the leader's records. It therefore
//! stalls until there is space, and the rest of the quorum continues without it.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use storage::log::is_full;

use crate::driver::queue::ControlHandle;
use crate::log::blocking;

const RETRY: Duration = Duration::from_millis(200);

#[derive(Debug)]
pub enum WhenFull {
    Fail,
    /// Retry until there is space or the control thread is stopped.
    Wait(ControlHandle),
}

impl WhenFull {
    /// Runs `write`, which must be safe to retry from the beginning after a failure at any point.
    pub async fn run<R: Send + 'static>(
        &self,
        write: impl Fn() -> io::Result<R> + Send + Sync + 'static,
    ) -> io::Result<R> {
        let write = Arc::new(write);
        let mut has_logged = false;
        loop {
            let write = Arc::clone(&write);
            let written = blocking::run(move || write()).await;
            let waits = matches!(self, Self::Wait(control) if !control.is_stopped());
            if !waits || !written.as_ref().is_err_and(is_full) {
                return written;
            }
            if !std::mem::replace(&mut has_logged, true) {
                tracing::error!(
                    "no space left for the metadata log: this controller waits until there is"
                );
            }
            crate::driver::executor::sleep(RETRY).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::ErrorKind::{Other, StorageFull};
    use std::sync::atomic::{AtomicBool, Ordering};

    use super::*;
    use crate::channel;
    use crate::driver::executor;

    fn fails_once(kind: io::ErrorKind) -> impl Fn() -> io::Result<()> {
        let has_failed = AtomicBool::new(false);
        move || match has_failed.swap(true, Ordering::Relaxed) {
            true => Ok(()),
            false => Err(kind.into()),
        }
    }

    #[test]
    fn a_write_waits_for_space_until_the_stop_and_for_nothing_else() {
        let (control, _queue) = channel();
        let waiting = WhenFull::Wait(control.clone());
        executor::make(Default::default()).unwrap().run(async {
            waiting.run(fails_once(StorageFull)).await.unwrap();
            waiting.run(fails_once(Other)).await.unwrap_err();
            control.stop();
            waiting.run(fails_once(StorageFull)).await.unwrap_err();
        });
    }
}
