//! The task scheduler of one thread. Tasks are futures that never leave the thread, and run in
//! turns. A turn handles the ring's completions, polls the sources (the mailbox), fires timers,
//! runs the finishers ([`spawn_finisher`]), runs the other ready tasks for about as long, then the background
//! tasks ([`spawn_background`]), runs the
//! tasks that wait for the end of the turn (the journal's commit), and submits. The thread sleeps
//! only when nothing is runnable, and may yield its core first (`yield_policy`). Shell.

mod concurrent;
mod monitor;
mod simulated;
mod stall;
mod yield_policy;

use std::any::type_name_of_val;
use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::fmt;
use std::future::{Future, poll_fn};
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use crossbeam_queue::SegQueue;

pub use self::concurrent::{for_each, for_each_in_background};
pub use self::monitor::{monitor_turns, name_step, turn_lengths};
pub use self::simulated::SimulatedThread;
pub use self::stall::{Stall, StallKind};
use self::yield_policy::YieldPolicy;
use crate::clock;
use crate::event::Event;
use crate::prefetch::prefetch;
use crate::ring::{Notifier, Ring};
use crate::timers::{TimerId, Timers};

/// A task has a name, for the reports of stalls.
pub type Task<T> = async_task::Task<T, &'static str>;
type Runnable = async_task::Runnable<&'static str>;

/// Bounds how long completions wait for the tasks of one turn.
const POLLS_PER_TURN: usize = 1024;
/// Each may start a file operation, which costs the submitting thread more than the poll.
const BACKGROUND_POLLS_PER_TURN: usize = 32;
/// The time budget of the ready tasks in a turn, unless the finishers took longer. A large produce
/// request takes a few hundred microseconds, so without this limit a hundred of them would run for
/// each piece that is sent to a consumer.
const TURN_NANOS: u64 = 500_000;
/// The time after which the remaining finishers, or the tasks at the end of a turn, wait for the next one.
const FINISHING_NANOS: u64 = 2_000_000;
/// How much of a task's state is prefetched: what a connection's tasks use.
const STATE_BYTES: usize = 640;

/// The part of a thread's scheduler that wakers on other threads can reach.
struct SharedState {
    remote_wakeups: SegQueue<(Queue, Runnable)>,
    #[expect(
        clippy::disallowed_types,
        reason = "locked only by wake-ups from other threads"
    )]
    notifier: std::sync::Mutex<Option<Notifier>>,
}

impl SharedState {
    fn notify(&self) {
        let notifier = self.notifier.lock().map(|notifier| notifier.clone());
        if let Ok(Some(notifier)) = notifier {
            notifier.notify();
        }
    }
}

struct Local {
    shared: Arc<SharedState>,
    /// Ready tasks that finish work: they run before the others.
    finishers: RefCell<VecDeque<Runnable>>,
    ready: RefCell<VecDeque<Runnable>>,
    background: RefCell<VecDeque<Runnable>>,
    turn_end: RefCell<Vec<Waker>>,
    /// Notified when the thread is idle; `idle_times` counts how often.
    idle: Rc<Event>,
    idle_times: Cell<u64>,
    timers: RefCell<Timers>,
    running: Cell<bool>,
    /// Every task of a simulated thread.
    spawned: RefCell<Option<Vec<Waker>>>,
}

impl Local {
    /// Whether the next turn has work, even without outside events.
    fn has_work(&self) -> bool {
        !self.finishers.borrow().is_empty()
            || !self.ready.borrow().is_empty()
            || !self.background.borrow().is_empty()
            || !self.turn_end.borrow().is_empty()
    }
}

thread_local! {
    static LOCAL: Local = Local {
        shared: Arc::new(SharedState { remote_wakeups: SegQueue::new(), notifier: None.into() }),
        finishers: RefCell::default(),
        ready: RefCell::default(),
        background: RefCell::default(),
        turn_end: RefCell::default(),
        idle: Rc::default(),
        idle_times: Cell::new(0),
        timers: RefCell::default(),
        running: Cell::new(false),
        spawned: RefCell::new(None),
    };
}

/// Starts a task on this thread. Dropping the [`Task`] cancels it, unless it is detached.
///
/// The future is boxed, so that the task machinery of `async_task` (about 20 KB of unoptimized
/// code) is compiled once for each output type and not for each caller.
pub fn spawn<T: 'static>(future: impl Future<Output = T> + 'static) -> Task<T> {
    spawn_named(type_name_of_val(&future), Box::pin(future))
}

/// Like [`spawn`], for a future whose type does not say what it does.
pub fn spawn_named<T: 'static>(
    name: &'static str,
    future: Pin<Box<dyn Future<Output = T>>>,
) -> Task<T> {
    spawn_into(|local| &local.ready, name, future)
}

/// Like [`spawn`], for work that thousands of partitions may have at once. Such tasks have their own queue and their own
/// part of each turn, so requests do not wait behind them.
pub fn spawn_background<T: 'static>(future: impl Future<Output = T> + 'static) -> Task<T> {
    spawn_boxed(
        |local| &local.background,
        type_name_of_val(&future),
        Box::pin(future),
    )
}

fn spawn_boxed<T: 'static>(
    queue: Queue,
    name: &'static str,
    future: Pin<Box<dyn Future<Output = T>>>,
) -> Task<T> {
    spawn_into(queue, name, future)
}

/// Like [`spawn`], but stores the future in the task itself, where the scheduler prefetches it. For
/// tasks that exist in large numbers and run for every request, such as those of connections.
pub fn spawn_unboxed<T: 'static>(future: impl Future<Output = T> + 'static) -> Task<T> {
    spawn_into(|local| &local.ready, type_name_of_val(&future), future)
}

/// Starts a task that finishes work, such as sending responses. In every turn it runs before the
/// other tasks, which bring in new work. Each of its polls must be short. The future is stored as
/// by [`spawn_unboxed`].
pub fn spawn_finisher<T: 'static>(future: impl Future<Output = T> + 'static) -> Task<T> {
    spawn_into(|local| &local.finishers, type_name_of_val(&future), future)
}

/// The queue of a thread that a task waits in when it is ready.
type Queue = fn(&Local) -> &RefCell<VecDeque<Runnable>>;

fn spawn_into<T: 'static>(
    queue: Queue,
    name: &'static str,
    future: impl Future<Output = T> + 'static,
) -> Task<T> {
    let shared = LOCAL.with(|local| Arc::clone(&local.shared));
    let (runnable, task) = async_task::Builder::new().metadata(name).spawn_local(
        move |_| future,
        move |runnable| schedule(&shared, queue, runnable),
    );
    note_spawned(&runnable);
    runnable.schedule();
    task
}

fn note_spawned(runnable: &Runnable) {
    LOCAL.with(|local| {
        if let Some(spawned) = &mut *local.spawned.borrow_mut() {
            spawned.push(runnable.waker());
        }
    });
}

// In a function of its own: it runs on every wake-up, and on whatever thread wakes.
fn schedule(shared: &Arc<SharedState>, queue: Queue, runnable: Runnable) {
    let mut runnable = Some(runnable);
    let pushed = LOCAL.try_with(|local| {
        if Arc::ptr_eq(&local.shared, shared) {
            queue(local).borrow_mut().extend(runnable.take());
        }
    });
    if let (Some(runnable), Ok(()) | Err(_)) = (runnable, pushed) {
        shared.remote_wakeups.push((queue, runnable));
        shared.notify();
    }
}

/// Starts a task and submits its first operation on `ring` immediately, so that it is in flight
/// while the caller computes.
pub async fn start<T: 'static>(ring: &Ring, future: impl Future<Output = T> + 'static) -> Task<T> {
    let task = spawn(future);
    yield_now().await;
    ring.submit();
    task
}

/// The numbers of runnable tasks on this thread: ordinary ones, and finishers.
pub fn queued() -> (usize, usize) {
    LOCAL.with(|local| (local.ready.borrow().len(), local.finishers.borrow().len()))
}

/// Lets the other ready tasks run first.
pub async fn yield_now() {
    let mut yielded = false;
    poll_fn(|context| {
        if std::mem::replace(&mut yielded, true) {
            return Poll::Ready(());
        }
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

/// Resolves when the other ready tasks of this turn have run, just before the ring submits.
pub async fn turn_end() {
    let mut waited = false;
    poll_fn(|context| {
        if std::mem::replace(&mut waited, true) {
            return Poll::Ready(());
        }
        LOCAL.with(|local| local.turn_end.borrow_mut().push(context.waker().clone()));
        Poll::Pending
    })
    .await;
}

/// Resolves when this thread has nothing left to do, just before it sleeps.
pub async fn idle() {
    let times = || LOCAL.with(|local| local.idle_times.get());
    let before = times();
    let idle = LOCAL.with(|local| Rc::clone(&local.idle));
    idle.until(|| times() != before).await;
}

/// Resolves after `duration`, up to 10 ms later.
pub fn sleep(duration: Duration) -> Sleep {
    Sleep {
        deadline: clock::monotonic().saturating_add(duration),
        exact: false,
        timer: None,
    }
}

/// Resolves when the monotonic clock reaches `deadline`, as precisely as the kernel wakes this
/// thread. Unlike [`sleep`], it costs a wake-up of its own.
pub fn sleep_until(deadline: Duration) -> Sleep {
    Sleep {
        deadline,
        exact: true,
        timer: None,
    }
}

/// The future of [`sleep`] and [`sleep_until`].
#[derive(Debug)]
#[must_use = "futures do nothing unless polled"]
pub struct Sleep {
    deadline: Duration,
    exact: bool,
    timer: Option<TimerId>,
}

impl Future for Sleep {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        if clock::monotonic() >= self.deadline {
            return Poll::Ready(());
        }
        LOCAL.with(|local| {
            let mut timers = local.timers.borrow_mut();
            match self.timer {
                Some(timer) => timers.update(timer, context.waker()),
                None => {
                    let waker = context.waker().clone();
                    self.timer = Some(if self.exact {
                        timers.insert_exact(self.deadline, waker)
                    } else {
                        timers.insert(self.deadline, waker)
                    });
                }
            }
        });
        Poll::Pending
    }
}

impl Drop for Sleep {
    fn drop(&mut self) {
        let Some(timer) = self.timer else { return };
        // Outside the borrow: it may be the last reference to a task. At the thread's end the
        // timers may be gone before the tasks.
        drop(LOCAL.try_with(|local| local.timers.borrow_mut().remove(timer)));
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the time allowed has passed")]
pub struct Elapsed;

/// Waits for `future`, but not much longer than `duration`.
///
/// # Errors
/// [`Elapsed`] on timeout. The future is then dropped.
pub async fn timeout<F: Future>(duration: Duration, future: F) -> Result<F::Output, Elapsed> {
    before(sleep(duration), future).await
}

/// Waits for `future` until the monotonic clock has reached `deadline`, exactly.
///
/// # Errors
/// As [`timeout`].
pub async fn until<F: Future>(deadline: Duration, future: F) -> Result<F::Output, Elapsed> {
    before(sleep_until(deadline), future).await
}

async fn before<F: Future>(mut over: Sleep, future: F) -> Result<F::Output, Elapsed> {
    let mut future = pin!(future);
    poll_fn(|context| {
        if let Poll::Ready(output) = future.as_mut().poll(context) {
            return Poll::Ready(Ok(output));
        }
        Pin::new(&mut over).poll(context).map(|()| Err(Elapsed))
    })
    .await
}

/// The root future's waker.
struct Root {
    shared: Arc<SharedState>,
    woken: AtomicBool,
}

impl Wake for Root {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if self.woken.swap(true, Ordering::AcqRel) {
            return;
        }
        let here = LOCAL.try_with(|local| Arc::ptr_eq(&local.shared, &self.shared));
        if here != Ok(true) {
            self.shared.notify();
        }
    }
}

type Source = Box<dyn FnMut() -> bool>;

/// Drives one thread's ring and tasks.
pub struct Scheduler {
    ring: Ring,
    sources: Rc<RefCell<Vec<Source>>>,
}

impl fmt::Debug for Scheduler {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Scheduler")
            .field("ring", &self.ring)
            .finish_non_exhaustive()
    }
}

impl Scheduler {
    pub fn new(ring: Ring) -> Self {
        LOCAL.with(|local| {
            if let Ok(mut notifier) = local.shared.notifier.lock() {
                *notifier = Some(ring.notifier());
            }
        });
        Self {
            ring,
            sources: Rc::default(),
        }
    }

    /// Adds a source of outside work, such as a mailbox, which is polled once per turn. It takes a
    /// bounded amount of work and returns whether more is left, in which case the thread does not
    /// sleep. A producer calls [`Notifier::notify`] after adding work.
    pub fn add_source(&self, source: impl FnMut() -> bool + 'static) {
        self.sources.borrow_mut().push(Box::new(source));
    }

    /// Runs turns until `future` is done. Other tasks are left suspended.
    ///
    /// # Panics
    /// When called inside a task of the same thread.
    pub fn run_until<F: Future>(&self, future: F) -> F::Output {
        let _running = Running::begin();
        let mut future = pin!(future);
        let mut output = None;
        self.run_turns(&mut |context| {
            let poll = future.as_mut().poll(context);
            poll.map(|value| output = Some(value))
        });
        let Some(output) = output else {
            unreachable!("the turns end only when the future is ready");
        };
        output
    }

    /// Runs turns until `poll_root` is ready. Not generic, so that the loop is compiled once.
    fn run_turns(&self, poll_root: &mut dyn FnMut(&mut Context<'_>) -> Poll<()>) {
        let shared = LOCAL.with(|local| Arc::clone(&local.shared));
        let root = Arc::new(Root {
            shared,
            woken: AtomicBool::new(true),
        });
        let waker = Waker::from(Arc::clone(&root));
        let mut context = Context::from_waker(&waker);
        let mut yield_policy = YieldPolicy::default();
        // When the ready tasks of the last turn stopped, if the thread has not slept since.
        let mut stopped_at = None;
        monitor::end_sleep();
        loop {
            name_step("completions, timers and messages");
            self.ring.reap();
            let more = self.take_outside_work();
            if root.woken.swap(false, Ordering::AcqRel) && poll_root(&mut context).is_ready() {
                self.settle();
                return;
            }
            monitor::end_step();
            let mut tasks = run_finishers();
            let elsewhere = stopped_at.map_or(0, |at| clock::latest_nanos().saturating_sub(at));
            tasks += run_ready(elsewhere.clamp(TURN_NANOS, FINISHING_NANOS));
            stopped_at = Some(clock::latest_nanos());
            tasks += run_turn_end();
            let busy = more || root.woken.load(Ordering::Acquire) || LOCAL.with(Local::has_work);
            if busy {
                self.ring.submit();
            } else if yield_policy.after_turn(tasks) {
                self.ring.submit();
                yield_policy.record_yield(yield_core());
                self.ring.submit(); // takes in what has come meanwhile
            } else if wake_idle() {
                self.ring.submit();
            } else {
                monitor::end_turn();
                self.ring.wait(until_next_timer());
                monitor::end_sleep();
                stopped_at = None;
                continue;
            }
            name_step(monitor::KERNEL_STEP);
            monitor::end_step();
            monitor::end_turn();
        }
    }

    /// Completes the cancellation of operations that `future` dropped, because the scheduler may
    /// not run again.
    fn settle(&self) {
        self.ring.submit();
        self.ring.submit();
        self.ring.reap();
    }

    fn take_outside_work(&self) -> bool {
        LOCAL.with(|local| {
            while let Some((queue, runnable)) = local.shared.remote_wakeups.pop() {
                queue(local).borrow_mut().push_back(runnable);
            }
        });
        fire_timers();
        let mut more = false;
        for source in self.sources.borrow_mut().iter_mut() {
            more |= source();
        }
        more
    }
}

/// Runs `future` and this thread's tasks until `future` is done.
pub fn block_on<F: Future>(ring: &Ring, future: F) -> F::Output {
    Scheduler::new(ring.clone()).run_until(future)
}

/// Marks that this thread runs turns.
struct Running;

impl Running {
    fn begin() -> Self {
        let nested = LOCAL.with(|local| local.running.replace(true));
        assert!(!nested, "a scheduler already runs on this thread");
        Self
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        LOCAL.with(|local| local.running.set(false));
    }
}

/// Runs the finishers that are ready now, and returns their number.
fn run_finishers() -> usize {
    let ready = LOCAL.with(|local| local.finishers.borrow().len());
    run(&|local| &local.finishers, ready, FINISHING_NANOS)
}

/// Runs ready tasks for about `nanos`, and then background tasks. Returns their number.
fn run_ready(nanos: u64) -> usize {
    run(&|local| &local.ready, POLLS_PER_TURN, nanos)
        + run(
            &|local| &local.background,
            BACKGROUND_POLLS_PER_TURN,
            TURN_NANOS,
        )
}

/// Wakes the tasks that wait for the end of the turn, and runs them and the tasks they wake ahead
/// of the ready tasks that the turn had no time for. Returns how many ran.
fn run_turn_end() -> usize {
    if LOCAL.with(|local| local.turn_end.borrow().is_empty()) {
        return 0;
    }
    let mut left_over = LOCAL.with(|local| local.ready.take());
    wake_turn_end();
    let ran = run(&|local| &local.ready, POLLS_PER_TURN, FINISHING_NANOS) + run_finishers();
    LOCAL.with(|local| {
        let mut ready = local.ready.borrow_mut();
        while let Some(woken) = ready.pop_back() {
            left_over.push_front(woken);
        }
        *ready = left_over;
    });
    ran
}

/// Runs up to `polls_max` tasks of a queue until `nanos` have passed, and returns their number.
fn run(
    queue: &impl Fn(&Local) -> &RefCell<VecDeque<Runnable>>,
    polls_max: usize,
    nanos: u64,
) -> usize {
    let deadline = clock::latest_nanos().saturating_add(nanos);
    for ran in 0..polls_max {
        let Some(runnable) = LOCAL.with(|local| next_of(queue(local))) else {
            return ran;
        };
        name_step(runnable.metadata());
        runnable.run();
        if monitor::end_step() >= deadline {
            return ran + 1;
        }
    }
    polls_max
}

/// Takes the next task to run and prefetches the one after it. With many connections, a task's
/// state is usually not in the CPU cache.
fn next_of(queue: &RefCell<VecDeque<Runnable>>) -> Option<Runnable> {
    let mut ready = queue.borrow_mut();
    let next = ready.pop_front();
    if let Some(after_next) = ready.front() {
        let state: *const &str = after_next.metadata(); // lies at its beginning
        prefetch(state.cast(), 0..STATE_BYTES);
    }
    next
}

/// Yields the core to other threads, and returns how long that took.
fn yield_core() -> Duration {
    let begun = clock::monotonic();
    std::thread::yield_now();
    clock::monotonic().saturating_sub(begun)
}

fn wake_turn_end() {
    let mut wakers = LOCAL.with(|local| local.turn_end.take());
    for waker in wakers.drain(..) {
        waker.wake();
    }
    LOCAL.with(|local| {
        let mut waiting = local.turn_end.borrow_mut();
        if waiting.is_empty() {
            *waiting = wakers;
        }
    });
}

/// Wakes the tasks that wait for the thread to be idle. Returns whether there were any.
fn wake_idle() -> bool {
    LOCAL.with(|local| {
        local.idle_times.set(local.idle_times.get() + 1);
        local.idle.notify()
    })
}

fn fire_timers() {
    let now = clock::latest();
    while let Some(waker) = LOCAL.with(|local| local.timers.borrow_mut().pop_due(now)) {
        waker.wake();
    }
}

fn until_next_timer() -> Option<Duration> {
    let next = LOCAL.with(|local| local.timers.borrow().next())?;
    Some(next.saturating_sub(clock::latest()))
}
