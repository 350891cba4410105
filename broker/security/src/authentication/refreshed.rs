//! An external value that a dedicated thread refreshes, so that no shard ever waits for it. Shell.

use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, SyncSender};
use std::thread;
use std::time::Duration;

use anyhow::Context as _;
use arc_swap::ArcSwap;
use runtime::clock;

/// Minimum interval between early refreshes, because clients can trigger them.
const EARLY_INTERVAL: Duration = Duration::from_mins(1);
const DELAY_MIN: Duration = Duration::from_millis(100);
/// A backoff of zero would never grow.
const BACKOFF_MIN: Duration = Duration::from_millis(1);

/// Exponential backoff: each delay is twice the previous one.
#[derive(Clone, Copy, Debug)]
pub(super) struct Backoff {
    pub(super) first: Duration,
    pub(super) max: Duration,
}

/// A value that is refreshed in the background. The thread ends when this is dropped.
#[derive(Debug)]
pub(super) struct Refreshed<T> {
    value: Arc<ArcSwap<T>>,
    early: SyncSender<()>,
}

impl<T: Send + Sync + 'static> Refreshed<T> {
    /// Blocks until the first value arrives. `fetch` returns a value and the time until the next
    /// refresh. `name` is used in messages.
    pub(super) fn start(
        name: String,
        backoff: Backoff,
        fetch: impl Fn() -> anyhow::Result<(T, Duration)> + Send + 'static,
    ) -> anyhow::Result<Self> {
        let (first, mut delay) = with_retries(backoff, &fetch).with_context(|| name.clone())?;
        let value = Arc::new(ArcSwap::from_pointee(first));
        let (shared, (early, requests)) = (Arc::clone(&value), mpsc::sync_channel(1));
        thread::Builder::new()
            .name(String::from("refresh"))
            .spawn(move || {
                let mut early_from = Duration::ZERO;
                while wait(&requests, delay.max(DELAY_MIN), &mut early_from) {
                    match with_retries(backoff, &fetch) {
                        Ok((fresh, next)) => {
                            shared.store(Arc::new(fresh));
                            delay = next;
                        }
                        Err(error) => {
                            tracing::warn!("failed to refresh {name}: {error:#}; the previous value stays in use");
                            delay = backoff.max;
                        }
                    }
                }
            })?;
        Ok(Self { value, early })
    }

    pub(super) fn get(&self) -> Arc<T> {
        self.value.load_full()
    }

    pub(super) fn refresh_early(&self) {
        let _ = self.early.try_send(()); // fails if a request is already pending
    }
}

/// Waits until the next refresh is due. Returns false if the owner was dropped.
fn wait(requests: &Receiver<()>, delay: Duration, early_from: &mut Duration) -> bool {
    let (mut due, mut is_early) = (clock::monotonic() + delay, false);
    while let Some(left) = due.checked_sub(clock::monotonic()) {
        match requests.recv_timeout(left) {
            Ok(()) => (due, is_early) = (due.min(*early_from), true),
            Err(RecvTimeoutError::Timeout) => break,
            Err(RecvTimeoutError::Disconnected) => return false,
        }
    }
    if is_early {
        *early_from = clock::monotonic() + EARLY_INTERVAL;
    }
    true
}

/// Retries until `backoff.max` has passed.
fn with_retries<T>(backoff: Backoff, fetch: impl Fn() -> anyhow::Result<T>) -> anyhow::Result<T> {
    let (deadline, mut delay) = (
        clock::monotonic() + backoff.max,
        backoff.first.max(BACKOFF_MIN),
    );
    loop {
        match fetch() {
            #[expect(clippy::disallowed_methods, reason = "never on a shard")]
            Err(_) if clock::monotonic() + delay < deadline => thread::sleep(delay),
            fetched => return fetched,
        }
        delay *= 2;
    }
}
