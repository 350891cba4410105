//! The control thread's executor: glommio, or the shards' runtime if io_uring is unavailable. Shell. glommio
//! can park while tasks are runnable. As a workaround, an OS thread periodically wakes a stored waker, which
//! limits such a stall to `WAKE_INTERVAL`. Latency queues make the problem likely and are not used. The preemption timer
//! is long because nothing here is on a hot path.

use std::cell::Cell;
use std::future::poll_fn;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::task::{Poll, Waker};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use glommio::{LocalExecutor, LocalExecutorBuilder, Placement, PoolPlacement};
use runtime::ring::{Fallback, Feature, Ring, RingOptions};
use runtime::tasks;

/// Registered three times; small enough for the usual limit of locked memory, 8 MiB.
const IO_MEMORY_BYTES: usize = 1 << 20;
const RING_DEPTH: usize = 128;
const PREEMPT_TIMER: Duration = Duration::from_millis(100);
/// The wakeup interval. Each wakeup costs about 250 us of CPU, which is nearly all that an idle broker uses.
const WAKE_INTERVAL: Duration = Duration::from_millis(250);

thread_local! { static IS_GLOMMIO: Cell<bool> = const { Cell::new(true) }; }

pub(crate) enum Executor {
    Glommio(LocalExecutor),
    Epoll(Ring),
}

impl Executor {
    pub(crate) fn run<T>(&self, task: impl Future<Output = T>) -> T {
        IS_GLOMMIO.set(matches!(self, Self::Glommio(_)));
        match self {
            Self::Glommio(executor) => executor.run(task),
            Self::Epoll(ring) => tasks::block_on(ring, task),
        }
    }
}

/// Whether this thread's executor is glommio.
pub(crate) fn is_glommio() -> bool {
    IS_GLOMMIO.get()
}

pub(crate) async fn sleep(time: Duration) {
    if is_glommio() {
        glommio::timer::sleep(time).await
    } else {
        tasks::sleep(time).await
    }
}

pub(crate) fn create(fallback: Fallback) -> Result<Executor, String> {
    let ring = Ring::new(&RingOptions {
        entries: 2,
        small_buffers: 1,
        fallback,
    })
    .map_err(|error| error.to_string())?;
    if !ring.features().has(Feature::Uring) {
        return Ok(Executor::Epoll(ring));
    }
    let made = LocalExecutorBuilder::new(Placement::Unbound)
        .name("control")
        .io_memory(IO_MEMORY_BYTES)
        .ring_depth(RING_DEPTH)
        .preempt_timer(PREEMPT_TIMER)
        .blocking_thread_pool_placement(PoolPlacement::Unbound(1))
        .make();
    made.map(Executor::Glommio).or_else(|error| {
        tracing::info!("the control thread falls back to epoll: {error}");
        create(Fallback::EPOLL)
    })
}

/// Periodically wakes the executor that created it, until it is dropped.
#[derive(Debug)]
pub(crate) struct PeriodicWaker {
    shared: Arc<WakerState>,
    thread: Option<JoinHandle<()>>,
}

#[derive(Debug, Default)]
struct WakerState {
    waker: OnceLock<Waker>,
    stopped: AtomicBool,
}

impl PeriodicWaker {
    /// Call this on the executor. `on_wake` runs there each time.
    pub(crate) fn start(on_wake: impl Fn() + 'static) -> std::io::Result<Self> {
        let shared = Arc::new(WakerState::default());
        let state = Arc::clone(&shared);
        let never_ready = poll_fn(move |context| {
            state.waker.get_or_init(|| context.waker().clone());
            on_wake();
            if state.stopped.load(Ordering::Acquire) {
                Poll::Ready(())
            } else {
                Poll::Pending
            }
        });
        glommio::spawn_local(never_ready).detach();
        let state = Arc::clone(&shared);
        let thread = thread::Builder::new()
            .name(String::from("control-poke"))
            .spawn(move || {
                while !state.stopped.load(Ordering::Acquire) {
                    thread::park_timeout(WAKE_INTERVAL);
                    if let Some(waker) = state.waker.get() {
                        waker.wake_by_ref();
                    }
                }
            })?;
        Ok(Self {
            shared,
            thread: Some(thread),
        })
    }
}

impl Drop for PeriodicWaker {
    fn drop(&mut self) {
        self.shared.stopped.store(true, Ordering::Release);
        if let Some(thread) = self.thread.take() {
            thread.thread().unpark();
            // A panic of the wakeup thread no longer matters.
            drop(thread.join());
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::rc::Rc;

    use super::*;

    #[test]
    fn a_sleeping_executor_is_woken_periodically() {
        let wakeups = create(Fallback::NONE).unwrap().run(async {
            let wakeups = Rc::new(Cell::new(0));
            let counter = Rc::clone(&wakeups);
            let periodic_waker =
                PeriodicWaker::start(move || counter.set(counter.get() + 1)).unwrap();
            glommio::timer::sleep(Duration::from_millis(1500)).await;
            drop(periodic_waker);
            wakeups.get()
        });
        assert!((3..=15).contains(&wakeups), "{wakeups} wakeups in 1.5 s");
    }
}
