//! One thread's io_uring, or epoll where that is forbidden (see `polled`): files, sockets, wake-ups. Shell.
//!
//! Operations are futures. The ring owns everything that the kernel uses until the completion
//! arrives (see `action`), so dropping a future is always safe. A simulator can replace the kernel
//! with a simulated disk and network (see `simulator`).

mod accept;
mod action;
mod buffers;
mod counters;
mod error;
mod features;
mod files;
mod kernel;
mod notify;
mod plain;
mod polled;
mod receive;
mod shortage;
mod simulator;
mod slots;
mod sockets;
mod sync_batching;
mod sys;
#[cfg(test)]
mod tests;
mod vectors;

use std::cell::{Cell, RefCell};
use std::fmt;
use std::future::Future;
use std::io;
use std::os::fd::{AsFd as _, BorrowedFd};
use std::path::Path;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

pub use self::accept::AcceptStream;
pub use self::buffers::RECEIVE_BUFFER_BYTES;
pub use self::counters::RingCounters;
pub use self::error::RingError;
pub use self::features::{Fallback, Feature, RingFeatures};
pub use self::files::{File, FileOptions, WriteSync, if_there};
pub use self::notify::Notifier;
pub use self::plain::{DirEntry, FileInfo};
pub use self::polled::divide_file_threads;
pub use self::receive::{Receiver, RecvChunk};
pub use self::shortage::descriptors_max;
pub use self::shortage::is_shortage;
pub use self::simulator::{Connecting, Request, SimulatedSocket, Simulator};
pub use self::sockets::{DetachedSocket, Listener, Socket};
pub use self::sync_batching::SyncThread;
pub(crate) use self::sys::reset_thread_affinity;
pub use self::vectors::SendPart;

use self::action::{Action, SocketAction, Yields};
use self::buffers::Buffers;
use self::files::Handle;
use self::kernel::Kernel;
use self::notify::Waking;
use self::polled::Polled;
use self::shortage::Shortage;
use self::slots::{Completion, Effect, OpId, Slots};
use self::sync_batching::Syncs;
use self::vectors::Outgoing;

#[derive(Debug, Clone)]
pub struct RingOptions {
    /// Submission queue length; four times as many completions.
    pub entries: u32,
    /// Receive buffers of [`RECEIVE_BUFFER_BYTES`], shared by all connections of the ring.
    pub small_buffers: u16,
    pub fallback: Fallback,
}

impl Default for RingOptions {
    fn default() -> Self {
        Self {
            entries: 1024,
            small_buffers: 256,
            fallback: Fallback::NONE,
        }
    }
}

/// The backend that executes operations.
#[expect(clippy::large_enum_variant, reason = "a ring has one, on the heap")]
enum Driver {
    Kernel(Kernel),
    Polled(Polled),
    Simulated(Rc<dyn Simulator>),
}

/// A ring, for the thread that made it; clones are handles to the same one.
#[derive(Clone)]
pub struct Ring(Rc<Inner>);

struct Inner {
    driver: Driver,
    slots: RefCell<Slots>,
    /// Memory for completions between the kernel's queue and their tasks.
    batch: Cell<Vec<(u64, Completion)>>,
    #[expect(clippy::vec_box, reason = "the boxes move into operations and back")]
    outgoing: RefCell<Vec<Box<Outgoing>>>,
    buffers: Option<Buffers>,
    notifier: Notifier,
    /// The rings that this one has sent messages to.
    peers: RefCell<Vec<Notifier>>,
    features: RingFeatures,
    syncs: Syncs,
    shortage: Shortage,
    event_armed: Cell<bool>,
    counters: RefCell<RingCounters>,
}

impl fmt::Debug for Ring {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let operations = self.0.slots.try_borrow().map(|slots| slots.len()).ok();
        f.debug_struct("Ring")
            .field("operations", &operations)
            .finish_non_exhaustive()
    }
}

impl Ring {
    /// Makes a ring for this thread.
    ///
    /// # Errors
    /// Setup failed. The error names the limit that was hit and how to raise it.
    pub fn new(options: &RingOptions) -> Result<Self, RingError> {
        if !options.fallback.allows(Feature::Uring) {
            return Self::polled(None);
        }
        let (kernel, features, buffers) = match Kernel::new(options) {
            Err(error) if error.is_unavailable() => return Self::polled(Some(error)),
            made => made?,
        };
        let notifier = kernel.with_fd(Notifier::new);
        let notifier = notifier.map_err(RingError::from_setup)?;
        Ok(Self::with(
            Driver::Kernel(kernel),
            notifier,
            features,
            buffers,
        ))
    }

    fn polled(fallback_reason: Option<RingError>) -> Result<Self, RingError> {
        let polled = Polled::new(fallback_reason).map_err(RingError::from_setup)?;
        let notifier = Notifier::new(polled.fd()).map_err(RingError::from_setup)?;
        Ok(Self::with(
            Driver::Polled(polled),
            notifier,
            RingFeatures::of_files(),
            None,
        ))
    }

    /// Why this ring fell back from io_uring to epoll, and how to enable io_uring.
    pub fn fallback_reason(&self) -> Option<&RingError> {
        match &self.0.driver {
            Driver::Polled(polled) => polled.fallback_reason.as_ref(),
            Driver::Kernel(_) | Driver::Simulated(_) => None,
        }
    }

    /// Makes a ring whose files and connections are a simulation's.
    ///
    /// # Errors
    /// There is no descriptor left for its notifier.
    pub fn simulated(simulator: Rc<dyn Simulator>) -> io::Result<Self> {
        let notifier = Notifier::new(sys::eventfd()?.as_fd())?;
        let features = RingFeatures::of_files();
        let driver = Driver::Simulated(simulator);
        Ok(Self::with(driver, notifier, features, None))
    }

    fn with(
        driver: Driver,
        notifier: Notifier,
        features: RingFeatures,
        buffers: Option<Buffers>,
    ) -> Self {
        Self(Rc::new(Inner {
            driver,
            slots: RefCell::default(),
            batch: Cell::default(),
            outgoing: RefCell::default(),
            buffers,
            notifier,
            peers: RefCell::default(),
            features,
            syncs: Syncs::default(),
            shortage: Shortage::default(),
            event_armed: Cell::new(false),
            counters: RefCell::default(),
        }))
    }

    /// Keeps a file, and thus its lock, open while any operation of this ring is in flight. This
    /// holds even after the process is killed, until the last write has completed.
    ///
    /// # Errors
    /// As `io_uring_register(2)`; a ring holds one file only.
    pub fn hold(&self, file: BorrowedFd<'_>) -> io::Result<()> {
        match &self.0.driver {
            Driver::Kernel(kernel) => kernel.hold(file),
            Driver::Polled(polled) => polled.hold(file),
            Driver::Simulated(_) => Ok(()),
        }
    }

    /// Sets the number of kernel threads for syncs and other blocking operations. The default, and
    /// the fixed value before Linux 5.15, is four per core.
    pub fn allow_threads(&self, count: u32) {
        if let Driver::Kernel(kernel) = &self.0.driver
            && let Err(error) = kernel.allow_threads(count)
        {
            tracing::debug!("failed to set the number of io_uring worker threads: {error}");
        }
    }

    /// Enables batching of many concurrent syncs into one sync of this directory's file system.
    ///
    /// # Errors
    /// The directory cannot be opened, or there can be no more threads.
    pub fn enable_sync_batching(&self, directory: &Path) -> io::Result<()> {
        match &self.0.driver {
            Driver::Kernel(_) | Driver::Polled(_) => self.0.syncs.enable_batching(directory),
            Driver::Simulated(_) => Ok(()),
        }
    }

    /// What the ring uses of the kernel.
    pub fn features(&self) -> RingFeatures {
        self.0.features
    }

    pub fn counters(&self) -> RingCounters {
        *self.0.counters.borrow()
    }

    /// Wakes this ring's thread.
    pub fn notifier(&self) -> Notifier {
        self.0.notifier.clone()
    }

    /// Wakes another ring's thread, with this ring's next submission where the kernel can do that.
    pub fn notify_ring(&self, target: &Notifier) {
        if !self.0.features.has(Feature::MsgRing) {
            return target.notify();
        }
        match target.mark_for(&self.0.notifier) {
            Waking::Needless => {}
            Waking::ByMessage => self.0.send_message(target),
            Waking::AtOnce => target.write_event(),
        }
    }

    /// Hands the operations started so far to the kernel, and lets it deliver completions.
    pub fn submit(&self) {
        self.0.submit(0, None);
    }

    /// Handles the completions that are there: wakes their tasks. Returns how many there were.
    pub fn reap(&self) -> usize {
        self.0.reap()
    }

    /// Submits, then sleeps until a completion, a notification or the timeout.
    pub fn wait(&self, timeout: Option<Duration>) {
        let inner = &*self.0;
        if let Driver::Simulated(simulator) = &inner.driver {
            return simulator.pass(timeout);
        }
        if !inner.event_armed.replace(true) {
            let notifier = inner.notifier.clone();
            inner.start(
                Action::ReadEvent {
                    notifier,
                    into: Box::new(0),
                },
                true,
            );
        }
        if timeout == Some(Duration::ZERO) || !inner.notifier.fall_asleep() {
            inner.submit(0, None);
        } else {
            inner.submit(1, timeout);
            inner.counters.borrow_mut().wakeups += 1;
        }
        inner.notifier.wake_up();
    }

    /// Starts an operation.
    fn run(&self, action: Action) -> Op {
        let id = self.0.start(action, false);
        Op {
            ring: self.clone(),
            id,
            over: false,
        }
    }
}

impl Inner {
    fn start(&self, action: Action, abandoned: bool) -> OpId {
        let late = action.waits_for_others();
        let mut slots = self.slots.borrow_mut();
        let (id, action) = slots.insert(action, abandoned);
        match &self.driver {
            Driver::Kernel(kernel) => {
                kernel.begin(action.entry().user_data(id.user_data()), late);
            }
            Driver::Polled(polled) => polled.begin(id.user_data(), action),
            Driver::Simulated(simulator) => simulator.begin(id.user_data(), &action.request()),
        }
        id
    }

    fn send_message(&self, target: &Notifier) {
        let mut peers = self.peers.borrow_mut();
        let known = peers.iter().position(|peer| peer == target);
        let index = known.unwrap_or_else(|| {
            peers.push(target.clone());
            peers.len() - 1
        });
        match &self.driver {
            Driver::Kernel(kernel) => kernel.send_message(target, index),
            Driver::Polled(_) | Driver::Simulated(_) => target.write_event(),
        }
    }

    fn cancel(&self, id: OpId) {
        match &self.driver {
            Driver::Kernel(kernel) => kernel.cancel(id),
            Driver::Polled(polled) => polled.cancel(
                id.user_data(),
                self.slots.borrow_mut().action(id.user_data()),
            ),
            Driver::Simulated(_) => {}
        }
    }

    fn submit(&self, want: usize, timeout: Option<Duration>) {
        match &self.driver {
            Driver::Kernel(kernel) => kernel.submit(want, timeout),
            Driver::Polled(polled) => polled.submit(want, timeout),
            Driver::Simulated(simulator) => simulator.pass(Some(Duration::ZERO)),
        }
    }

    fn reap(&self) -> usize {
        let mut batch = self.batch.take();
        match &self.driver {
            Driver::Kernel(kernel) => kernel.take_completions(&mut batch),
            Driver::Polled(polled) => polled.take_completions(&mut batch),
            Driver::Simulated(simulator) => self.complete_due(&**simulator, &mut batch),
        }
        let count = batch.len();
        for (user_data, completion) in batch.drain(..) {
            let effect = self.slots.borrow_mut().complete(user_data, completion);
            match effect {
                Effect::Nothing | Effect::Wake(None) => {}
                Effect::Wake(Some(waker)) => waker.wake(),
                Effect::MessageFailed(index) => self.peers.borrow()[index].write_event(),
                Effect::Dispose(yields, completion, action) => {
                    self.dispose(yields, completion);
                    self.finish(action);
                }
            }
        }
        self.batch.set(batch);
        count
    }

    /// Lets the simulation carry out what is due.
    fn complete_due(&self, simulator: &dyn Simulator, batch: &mut Vec<(u64, Completion)>) {
        while let Some(user_data) = simulator.next_due() {
            let mut slots = self.slots.borrow_mut();
            let result = simulator.complete(user_data, slots.action(user_data).request());
            batch.push((user_data, Completion { result, flags: 0 }));
        }
    }

    /// Cleans up a completed operation that no future waits for.
    fn finish(&self, action: Option<Action>) {
        match action {
            Some(Action::ReadEvent { .. }) => self.event_armed.set(false),
            Some(Action::Socket(SocketAction::Send { from, .. })) => self.reuse(from),
            Some(_) | None => {}
        }
    }

    /// Releases the descriptor or buffer of a completion that no future waits for.
    fn dispose(&self, yields: Yields, completion: Completion) {
        match yields {
            Yields::Count => {}
            Yields::Descriptor => {
                if completion.result >= 0 {
                    drop(self.handle(completion.result));
                }
            }
            Yields::Buffer => {
                let id = io_uring::cqueue::buffer_select(completion.flags);
                if let (Some(buffers), Some(id)) = (&self.buffers, id) {
                    buffers.lend();
                    buffers.take_back(id);
                }
            }
        }
    }

    /// Wraps the result of an open.
    fn handle(&self, result: i32) -> Handle {
        match &self.driver {
            Driver::Kernel(_) | Driver::Polled(_) => Handle::Kernel(Arc::new(sys::own(result))),
            Driver::Simulated(_) => Handle::Simulated(result),
        }
    }

    fn abandon(&self, id: OpId) {
        let abandoned = self.slots.borrow_mut().abandon(id);
        for completion in &abandoned.arrived {
            self.dispose(abandoned.yields, *completion);
        }
        if abandoned.cancel {
            self.cancel(id);
        }
    }

    fn outgoing(&self) -> Box<Outgoing> {
        self.outgoing
            .borrow_mut()
            .pop()
            .unwrap_or_else(|| Box::new(Outgoing::new()))
    }

    fn reuse(&self, mut outgoing: Box<Outgoing>) {
        const KEPT_MAX: usize = 1024;
        outgoing.clear();
        let mut kept = self.outgoing.borrow_mut();
        if kept.len() < KEPT_MAX {
            kept.push(outgoing);
        }
    }
}

impl Drop for Inner {
    /// Cancels the operations that could block forever and waits for the rest, so that the kernel
    /// no longer uses the memory that the slots own.
    fn drop(&mut self) {
        if matches!(self.driver, Driver::Simulated(_)) {
            return;
        }
        let ids: Vec<OpId> = self.slots.borrow().ids().collect();
        for id in ids {
            self.cancel(id);
        }
        while self.slots.borrow().len() > 0 {
            self.submit(1, None);
            self.reap();
        }
        if let (Driver::Kernel(kernel), Some(buffers)) = (&self.driver, &self.buffers)
            && let Err(error) = kernel.unregister(buffers)
        {
            tracing::error!("failed to unregister the io_uring receive buffers: {error}");
        }
    }
}

/// A single operation in flight.
struct Op {
    ring: Ring,
    id: OpId,
    over: bool,
}

impl Future for Op {
    type Output = (io::Result<usize>, Completion, Action);

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let polled = self.ring.0.slots.borrow_mut().poll(self.id, context);
        polled.map(|(completion, action)| {
            self.over = true;
            (count(completion), completion, action)
        })
    }
}

impl Drop for Op {
    fn drop(&mut self) {
        if !self.over {
            self.ring.0.abandon(self.id);
        }
    }
}

/// A completion's result as a count, or the error that it stands for.
fn count(completion: Completion) -> io::Result<usize> {
    usize::try_from(completion.result)
        .map_err(|_| io::Error::from_raw_os_error(completion.result.saturating_neg()))
}

/// Whether an error only means that the operation should be retried.
fn is_transient(error: &io::Error) -> bool {
    matches!(error.raw_os_error(), Some(libc::EINTR | libc::EAGAIN))
}

/// Extends the extent by the `count` bytes that the kernel wrote after its end, of `requested`
/// requested.
#[expect(unsafe_code, reason = "the length of memory that the kernel fills")]
fn grow(extent: &mut crate::extent::ExtentWriter, count: usize, requested: u32) {
    assert!(
        count <= requested as usize,
        "the kernel gave more than was asked for"
    );
    let len = extent.len() + count;
    // SAFETY: the kernel has written these bytes.
    unsafe { extent.set_len(len) };
}
