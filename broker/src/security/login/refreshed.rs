//! A value from outside that a thread of its own keeps fresh, so that no shard ever waits for it. Shell.

use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, SyncSender};
use std::thread;
use std::time::Duration;

use anyhow::Context as _;
use arc_swap::ArcSwap;
use runtime::clock;

/// Clients can ask for an early refresh, so the source is asked for one no more often than this.
const EARLY_INTERVAL: Duration = Duration::from_secs(60);
const PAUSE_MIN: Duration = Duration::from_millis(100);

/// The waits after failures: each is twice the one before.
#[derive(Clone, Copy, Debug)]
pub(super) struct Backoff {
    pub(super) first: Duration,
    pub(super) most: Duration,
}

/// See the module. The thread ends when this is dropped.
#[derive(Debug)]
pub(super) struct Refreshed<T> {
    value: Arc<ArcSwap<T>>,
    early: SyncSender<()>,
}

impl<T: Send + Sync + 'static> Refreshed<T> {
    /// Waits for the first value. `fetch` gives one, and the time until the next; `name` is for messages.
    pub(super) fn start(
        name: String,
        backoff: Backoff,
        fetch: impl Fn() -> anyhow::Result<(T, Duration)> + Send + 'static,
    ) -> anyhow::Result<Self> {
        let (first, mut pause) = patiently(backoff, &fetch).with_context(|| name.clone())?;
        let value = Arc::new(ArcSwap::from_pointee(first));
        let (shared, (early, asked)) = (Arc::clone(&value), mpsc::sync_channel(1));
        thread::Builder::new()
            .name(String::from("refresh"))
            .spawn(move || {
                let mut early_from = Duration::ZERO;
                while wait(&asked, pause.max(PAUSE_MIN), &mut early_from) {
                    match patiently(backoff, &fetch) {
                        Ok((fresh, next)) => {
                            shared.store(Arc::new(fresh));
                            pause = next;
                        }
                        Err(error) => {
                            tracing::warn!("{name}: {error:#}; what it gave before stays in use");
                            pause = backoff.most;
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
        let _ = self.early.try_send(()); // or somebody has asked already
    }
}

/// Until the next refresh is due; false when nobody wants one any more.
fn wait(asked: &Receiver<()>, pause: Duration, early_from: &mut Duration) -> bool {
    let (mut due, mut is_early) = (clock::monotonic() + pause, false);
    while let Some(left) = due.checked_sub(clock::monotonic()) {
        match asked.recv_timeout(left) {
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

/// Tries until `backoff.most` has passed.
fn patiently<T>(backoff: Backoff, fetch: impl Fn() -> anyhow::Result<T>) -> anyhow::Result<T> {
    let (deadline, mut pause) = (
        clock::monotonic() + backoff.most,
        backoff.first.max(PAUSE_MIN),
    );
    loop {
        match fetch() {
            #[expect(clippy::disallowed_methods, reason = "never on a shard")]
            Err(_) if clock::monotonic() + pause < deadline => thread::sleep(pause),
            fetched => return fetched,
        }
        pause *= 2;
    }
}
