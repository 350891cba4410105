//! Connections between machines: bytes arrive in order and late, or not at all during a network partition.
//! A machine whose process is gone responds with a reset, one without power not at all.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::future::poll_fn;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Shutdown, SocketAddr};
use std::rc::{Rc, Weak};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use runtime::ring::{Connecting, SimulatedSocket};

use super::cluster::CLIENTS;
use super::connections::Connections;
use super::gray_faults::SLOW_LINK_LATENCY;
use super::random::Random;
use super::world::{MachineId, World};

pub(crate) const PORT: u16 = 9092;
/// The keepalive ends a connection between nodes this long after its packets have stopped arriving.
const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(4);

/// How long packets take.
#[derive(Clone, Debug)]
pub(crate) struct NetworkLatency {
    /// In microseconds.
    pub(crate) usual: (u64, u64),
    /// So many of a thousand take longer.
    pub(crate) slow: u64,
    pub(crate) slow_by: (u64, u64),
}

impl NetworkLatency {
    pub(crate) fn low() -> Self {
        Self {
            usual: (100, 300),
            slow: 0,
            slow_by: (0, 0),
        }
    }

    pub(crate) fn draw(&self, random: &mut Random) -> Duration {
        let mut micros = random.between(self.usual);
        if random.chance(self.slow) {
            micros += random.between(self.slow_by);
        }
        Duration::from_micros(micros)
    }
}

pub(crate) fn address_of(machine: MachineId) -> IpAddr {
    Ipv4Addr::new(10, 0, 0, machine).into()
}

/// Takes a connection that another machine opens.
pub(crate) type Accept = Box<dyn Fn(Rc<dyn SimulatedSocket>, SocketAddr)>;

/// The listener of each machine.
#[derive(Default)]
pub(crate) struct Listeners {
    accepting: RefCell<Vec<(MachineId, Rc<Accept>)>>,
    /// Addresses that a replacement has taken over, with its machine.
    moved: RefCell<BTreeMap<IpAddr, MachineId>>,
    /// The machines whose watchdog has shut the listener down.
    refusing: RefCell<BTreeSet<MachineId>>,
    pub(crate) connections: Connections,
}

impl fmt::Debug for Listeners {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Listeners")
    }
}

impl Listeners {
    pub(crate) fn listen(&self, machine: MachineId, accept: Accept) {
        self.stop(machine);
        self.accepting.borrow_mut().push((machine, Rc::new(accept)));
    }

    pub(crate) fn set_refusing(&self, machine: MachineId, is_refusing: bool) {
        let mut refusing = self.refusing.borrow_mut();
        if is_refusing {
            refusing.insert(machine);
        } else {
            refusing.remove(&machine);
        }
    }

    pub(crate) fn stop(&self, machine: MachineId) {
        self.set_refusing(machine, false);
        let old = self
            .accepting
            .borrow()
            .iter()
            .position(|(at, _)| *at == machine);
        // outside of the borrow: it holds a broker
        let old = old.map(|at| self.accepting.borrow_mut().swap_remove(at));
        drop(old);
    }

    /// New connections to the address reach this machine; existing ones stay where they are.
    pub(crate) fn move_address(&self, address: IpAddr, to: MachineId) {
        self.moved.borrow_mut().insert(address, to);
    }

    pub(crate) fn machine_at(&self, address: IpAddr) -> Option<MachineId> {
        let moved = self.moved.borrow().get(&address).copied();
        match address {
            IpAddr::V4(ip) => moved.or_else(|| Some(ip.octets()[3])),
            IpAddr::V6(_) => None,
        }
    }

    fn of(&self, machine: MachineId) -> Option<Rc<Accept>> {
        if self.refusing.borrow().contains(&machine) {
            return None;
        }
        let listening = self.accepting.borrow();
        let found = listening.iter().find(|(at, _)| *at == machine);
        found.map(|(_, accept)| Rc::clone(accept))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum End {
    Closed,
    Reset,
}

#[derive(Debug)]
enum Segment {
    Bytes(Vec<u8>),
    End(End),
}

/// One direction of a connection.
#[derive(Debug)]
struct Pipe {
    link: (MachineId, MachineId),
    in_flight: RefCell<VecDeque<Segment>>,
    /// When the last of them arrives.
    last_at: Cell<Duration>,
    arrived: RefCell<VecDeque<u8>>,
    end: Cell<Option<End>>,
    reader: RefCell<Option<Waker>>,
    /// The reading end is closed.
    is_reader_closed: Cell<bool>,
    /// No segment arrives any more.
    is_dropping: Cell<bool>,
}

impl Pipe {
    fn new(from: MachineId, to: MachineId) -> Rc<Self> {
        Rc::new(Self {
            link: (from, to),
            in_flight: RefCell::default(),
            last_at: Cell::default(),
            arrived: RefCell::default(),
            end: Cell::default(),
            reader: RefCell::default(),
            is_reader_closed: Cell::default(),
            is_dropping: Cell::default(),
        })
    }

    fn finish(&self, end: End) {
        if end == End::Reset {
            self.arrived.borrow_mut().clear();
        }
        // a reset overrides a close
        if self.end.get() != Some(End::Reset) {
            self.end.set(Some(end));
        }
        self.wake();
    }

    fn wake(&self) {
        if let Some(reader) = self.reader.take() {
            reader.wake();
        }
    }
}

/// One end of a connection.
pub(crate) struct Socket {
    world: Rc<World>,
    incoming: Rc<Pipe>,
    outgoing: Rc<Pipe>,
}

impl fmt::Debug for Socket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Socket").field(&self.outgoing.link).finish()
    }
}

impl Socket {
    fn pair(world: &Rc<World>, one: MachineId, other: MachineId) -> (Rc<Self>, Rc<Self>) {
        let (there, back) = (Pipe::new(one, other), Pipe::new(other, one));
        let end = |incoming: &Rc<Pipe>, outgoing: &Rc<Pipe>| {
            Rc::new(Self {
                world: Rc::clone(world),
                incoming: Rc::clone(incoming),
                outgoing: Rc::clone(outgoing),
            })
        };
        (end(&back, &there), end(&there, &back))
    }

    fn put(&self, segment: Segment) {
        put(&self.world, &self.outgoing, &self.incoming, segment);
    }

    pub(crate) fn machine(&self) -> MachineId {
        self.outgoing.link.0
    }

    pub(crate) fn peer(&self) -> MachineId {
        self.outgoing.link.1
    }

    /// Silently drops the packets in both directions. Call this on the accepting end. A client has only its request timeout.
    pub(crate) fn drop_packets(&self) {
        self.world.coverage.count("connections dropped silently");
        for pipe in [&self.incoming, &self.outgoing] {
            pipe.is_dropping.set(true);
            if self.peer() != CLIENTS {
                self.fail_reader(pipe, KEEPALIVE_TIMEOUT);
            }
        }
    }

    /// Resets the connection from outside the thread that owns this end.
    pub(crate) fn reset(&self) {
        self.put(Segment::End(End::Reset));
        self.fail_reader(&self.incoming, Duration::ZERO);
    }

    /// The kernel of the machine that reads a pipe ends the connection after a delay.
    fn fail_reader(&self, pipe: &Rc<Pipe>, delay: Duration) {
        let (_, reader) = pipe.link;
        let pipe = Rc::clone(pipe);
        let fail = Box::new(move || pipe.finish(End::Reset));
        self.world
            .send_at(self.world.now() + delay, (reader, reader), fail);
    }
}

/// Sends a segment behind those before it.
fn put(world: &Rc<World>, pipe: &Rc<Pipe>, back: &Rc<Pipe>, segment: Segment) {
    pipe.in_flight.borrow_mut().push_back(segment);
    let latency = world
        .network_latency
        .borrow()
        .draw(&mut world.random.borrow_mut());
    let (ends, slow_links) = (<[_; 2]>::from(pipe.link), world.slow_links.borrow());
    let is_slow = !ends.contains(&CLIENTS) && ends.iter().any(|end| slow_links.contains(end));
    let at = (world.now() + latency + SLOW_LINK_LATENCY * is_slow.into()).max(pipe.last_at.get());
    pipe.last_at.set(at);
    let (shared_world, pipe, back) = (Rc::clone(world), Rc::clone(pipe), Rc::clone(back));
    world.send_at(
        at,
        pipe.link,
        Box::new(move || arrive(&shared_world, &pipe, &back)),
    );
}

/// Called once for each segment. It delivers the oldest, which preserves their order.
fn arrive(world: &Rc<World>, pipe: &Rc<Pipe>, back: &Rc<Pipe>) {
    let Some(segment) = pipe.in_flight.borrow_mut().pop_front() else {
        return;
    };
    if pipe.is_dropping.get() {
        return;
    }
    match segment {
        Segment::Bytes(_) if pipe.is_reader_closed.get() => {
            if back.end.get() != Some(End::Reset) {
                put(world, back, pipe, Segment::End(End::Reset));
            }
        }
        Segment::Bytes(_) if pipe.end.get() == Some(End::Reset) => {}
        Segment::Bytes(bytes) => {
            world.record_arrival(pipe.link);
            pipe.arrived.borrow_mut().extend(bytes);
            pipe.wake();
        }
        Segment::End(end) => pipe.finish(end),
    }
}

impl SimulatedSocket for Socket {
    fn receive(&self, into: &mut [u8]) -> io::Result<usize> {
        let mut arrived = self.incoming.arrived.borrow_mut();
        if arrived.is_empty() {
            return match self.incoming.end.get() {
                Some(End::Closed) => Ok(0),
                Some(End::Reset) => Err(io::ErrorKind::ConnectionReset.into()),
                None => Err(io::ErrorKind::WouldBlock.into()),
            };
        }
        arrived.make_contiguous();
        io::Read::read(&mut *arrived, into)
    }

    fn poll_readable(&self, context: &mut Context<'_>) -> Poll<()> {
        let is_ready =
            !self.incoming.arrived.borrow().is_empty() || self.incoming.end.get().is_some();
        if is_ready {
            return Poll::Ready(());
        }
        *self.incoming.reader.borrow_mut() = Some(context.waker().clone());
        Poll::Pending
    }

    fn send(&self, bytes: &[u8]) -> io::Result<()> {
        if self.incoming.end.get() == Some(End::Reset) {
            return Err(io::ErrorKind::BrokenPipe.into());
        }
        if !bytes.is_empty() {
            self.put(Segment::Bytes(bytes.to_vec()));
        }
        Ok(())
    }

    fn shut_down(&self, how: Shutdown) -> io::Result<()> {
        if how != Shutdown::Write {
            self.incoming.finish(End::Closed);
        }
        if how != Shutdown::Read {
            self.put(Segment::End(End::Closed));
        }
        Ok(())
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        self.incoming.is_reader_closed.set(true);
        // a machine that lost its power sends nothing more
        if self.world.has_power(self.outgoing.link.0) {
            self.put(Segment::End(End::Closed));
        }
    }
}

/// A connection that is being opened.
#[derive(Default)]
struct PendingConnect {
    result: RefCell<Option<io::Result<Rc<Socket>>>>,
    waker: RefCell<Option<Waker>>,
}

/// Connects from one machine to another, which must have a listener.
pub(crate) fn connect(
    world: &Rc<World>,
    listeners: &Rc<Listeners>,
    from: MachineId,
    address: SocketAddr,
) -> Connecting {
    let Some(to) = listeners.machine_at(address.ip()) else {
        return Box::pin(std::future::ready(Err(
            io::ErrorKind::AddrNotAvailable.into()
        )));
    };
    let pending = Rc::new(PendingConnect::default());
    let (shared_world, listeners, weak_pending) = (
        Rc::clone(world),
        Rc::clone(listeners),
        Rc::downgrade(&pending),
    );
    let on_syn = move || {
        if !listeners.connections.is_allowed(from, to) {
            return;
        }
        let result = match listeners.of(to) {
            Some(accept) => {
                let (near, far) = Socket::pair(&shared_world, from, to);
                listeners.connections.add(&far);
                accept(far, SocketAddr::new(address_of(from), PORT));
                Ok(near)
            }
            None => Err(io::ErrorKind::ConnectionRefused.into()),
        };
        shared_world.send(
            to,
            from,
            Box::new(move || complete_connect(&weak_pending, result)),
        );
    };
    world.send(from, to, Box::new(on_syn));
    Box::pin(async move {
        poll_fn(|context| match pending.result.take() {
            Some(result) => Poll::Ready(result.map(|socket| socket as Rc<dyn SimulatedSocket>)),
            None => {
                *pending.waker.borrow_mut() = Some(context.waker().clone());
                Poll::Pending
            }
        })
        .await
    })
}

fn complete_connect(weak_pending: &Weak<PendingConnect>, result: io::Result<Rc<Socket>>) {
    let Some(pending) = weak_pending.upgrade() else {
        return; // given up
    };
    *pending.result.borrow_mut() = Some(result);
    if let Some(waker) = pending.waker.take() {
        waker.wake();
    }
}
