//! What all machines of a simulation share: the clock, randomness, the messages in flight, and the first violation.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use super::coverage::Coverage;
use super::invariants::Violation;
use super::network::NetworkLatency;
use super::random::Random;

/// The first machine of a broker has the number of its node id; replacements get the next free numbers.
pub(crate) type MachineId = u8;

/// A closure that runs on the receiving machine when it arrives.
pub(crate) type Message = Box<dyn FnOnce()>;

/// A message to a dead or unreachable machine is retransmitted after this time, as packets are.
const RETRANSMIT_AFTER: Duration = Duration::from_millis(100);

#[derive(Default)]
pub(crate) struct MessageQueue {
    /// By the time of its arrival, and in the order sent.
    messages: BTreeMap<(Duration, u64), (MachineId, MachineId, Message)>,
    sent: u64,
}

pub(crate) struct World {
    now: Cell<Duration>,
    pub(crate) random: RefCell<Random>,
    pub(crate) network_latency: RefCell<NetworkLatency>,
    /// The machines whose connections with other brokers are slow.
    pub(crate) slow_links: RefCell<BTreeSet<MachineId>>,
    queue: RefCell<MessageQueue>,
    /// The links that are down, as sender and receiver.
    down_links: RefCell<BTreeSet<(MachineId, MachineId)>>,
    /// When bytes of a connection last arrived, by sender and receiver.
    arrivals: RefCell<BTreeMap<(MachineId, MachineId), Duration>>,
    /// Machines without power.
    powered_off: RefCell<BTreeSet<MachineId>>,
    pub(crate) have_faults_ended: Cell<bool>,
    pub(crate) coverage: Coverage,
    violation: RefCell<Option<Violation>>,
    /// Of everything that happened.
    digest: Cell<u64>,
}

impl fmt::Debug for World {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("World")
            .field("now", &self.now)
            .finish_non_exhaustive()
    }
}

impl World {
    pub(crate) fn new(random: Random, network_latency: NetworkLatency) -> Self {
        Self {
            now: Cell::new(Duration::ZERO),
            random: RefCell::new(random),
            network_latency: RefCell::new(network_latency),
            slow_links: RefCell::default(),
            queue: RefCell::default(),
            down_links: RefCell::default(),
            arrivals: RefCell::default(),
            powered_off: RefCell::default(),
            have_faults_ended: Cell::default(),
            coverage: Coverage::default(),
            violation: RefCell::default(),
            digest: Cell::default(),
        }
    }

    pub(crate) fn now(&self) -> Duration {
        self.now.get()
    }

    pub(crate) fn advance(&self, to: Duration) {
        self.now.set(self.now.get().max(to));
    }

    /// Notes that a machine does something now.
    pub(crate) fn record_event(&self, machine: u64) {
        let mixed = self.digest.get().rotate_left(7) ^ (machine << 56);
        let nanos = self.now().subsec_nanos();
        self.digest.set(
            mixed
                .wrapping_add(nanos.into())
                .wrapping_mul(0x9E37_79B9_7F4A_7C15),
        );
    }

    pub(crate) fn digest(&self) -> u64 {
        self.digest.get()
    }

    pub(crate) fn report(&self, name: &'static str, detail: String) {
        tracing::info!("{name} broken: {detail}");
        let violation = Violation { name, detail };
        self.violation.borrow_mut().get_or_insert(violation);
    }

    pub(crate) fn violation(&self) -> Option<Violation> {
        self.violation.borrow().clone()
    }

    /// Sends a message with a random latency.
    pub(crate) fn send(&self, from: MachineId, to: MachineId, message: Message) {
        let latency = self
            .network_latency
            .borrow()
            .draw(&mut self.random.borrow_mut());
        self.send_at(self.now() + latency, (from, to), message);
    }

    pub(crate) fn send_at(
        &self,
        at: Duration,
        (from, to): (MachineId, MachineId),
        message: Message,
    ) {
        let mut queue = self.queue.borrow_mut();
        queue.sent += 1;
        let number = queue.sent;
        queue.messages.insert((at, number), (from, to, message));
    }

    /// When the next message arrives.
    pub(crate) fn next_message_at(&self) -> Option<Duration> {
        let queue = self.queue.borrow();
        queue.messages.first_key_value().map(|((at, _), _)| *at)
    }

    /// Removes the next message. Returns `None` if its link is down and it is retransmitted.
    pub(crate) fn take_message(&self) -> Option<(MachineId, Message)> {
        let ((at, _), (from, to, message)) = self.queue.borrow_mut().messages.pop_first()?;
        if self.is_link_down(from, to) {
            self.send_at(at + RETRANSMIT_AFTER, (from, to), message);
            return None;
        }
        Some((to, message))
    }

    pub(crate) fn record_arrival(&self, link: (MachineId, MachineId)) {
        self.arrivals.borrow_mut().insert(link, self.now());
    }

    /// For how long no bytes have arrived from a sender at a receiver.
    pub(crate) fn silence(&self, link: (MachineId, MachineId)) -> Duration {
        self.now()
            - self
                .arrivals
                .borrow()
                .get(&link)
                .copied()
                .unwrap_or_default()
    }

    /// Drops the messages in flight from a machine.
    pub(crate) fn drop_messages_from(&self, from: MachineId) {
        let messages = std::mem::take(&mut self.queue.borrow_mut().messages);
        let (lost, kept) = messages
            .into_iter()
            .partition(|(_, (sender, ..))| *sender == from);
        self.queue.borrow_mut().messages = kept;
        let lost: BTreeMap<_, _> = lost;
        drop(lost);
    }

    /// Messages hold the world, which would never be freed. Dropping one with a socket sends another.
    pub(crate) fn drop_all_messages(&self) {
        while self.next_message_at().is_some() {
            drop(self.queue.take());
        }
    }

    pub(crate) fn is_link_down(&self, from: MachineId, to: MachineId) -> bool {
        let powered_off = self.powered_off.borrow();
        powered_off.contains(&to) || (from != to && self.down_links.borrow().contains(&(from, to)))
    }

    /// From now on nothing arrives that one machine sends to another.
    pub(crate) fn cut_link(&self, from: MachineId, to: MachineId) {
        self.down_links.borrow_mut().insert((from, to));
    }

    /// The two reach each other again.
    pub(crate) fn restore_link(&self, one: MachineId, other: MachineId) {
        let mut down_links = self.down_links.borrow_mut();
        down_links.remove(&(one, other));
        down_links.remove(&(other, one));
    }

    pub(crate) fn restore_all_links(&self) {
        self.down_links.borrow_mut().clear();
    }

    pub(crate) fn has_power(&self, machine: MachineId) -> bool {
        !self.powered_off.borrow().contains(&machine)
    }

    pub(crate) fn set_power(&self, machine: MachineId, is_on: bool) {
        let mut powered_off = self.powered_off.borrow_mut();
        if is_on {
            powered_off.remove(&machine);
        } else {
            powered_off.insert(machine);
        }
    }
}
