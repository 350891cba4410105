//! The coordinator's connections to its workers. Shell.

use std::io;
use std::net::{TcpStream, ToSocketAddrs};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::Duration;

use anyhow::{Result, anyhow};

use super::channel::{self, ChannelError, Reader, Writer};
pub(crate) use super::clock::error_between_workers;
use super::clock::{RoundTrip, WorkerClock};
use super::messages::{
    Assignment, Body, Greeting, Orders, Part, Request, Response, Totals, VERSION,
};
use super::secret::Secret;
use super::tls::Role;
use crate::client::connector::{Connector, security_protocol};
use crate::load::plan::{Control, Setup};
use crate::load::thread::Message;
use crate::measure::now;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// The round trips from which a clock's offset is estimated before the run.
const INITIAL_PINGS: usize = 16;
const PING_INTERVAL: Duration = Duration::from_millis(20);

/// The workers of a run.
#[derive(Debug, Clone)]
pub(crate) struct Workers {
    /// `host:port` of each.
    pub(crate) addresses: Vec<String>,
    pub(crate) secret: Secret,
}

#[derive(Debug, thiserror::Error)]
enum WorkerError {
    #[error("cannot connect: {0}")]
    Connect(io::Error),
    #[error(transparent)]
    Channel(#[from] ChannelError),
    #[error("it is busy with another run, or is listed twice")]
    Busy,
    #[error("it has version {0}, and the coordinator {VERSION}")]
    Version(String),
    #[error(
        "it connects to brokers with {worker}, and the coordinator with {coordinator}; \
         start it with the same --command-config"
    )]
    Security { worker: String, coordinator: String },
}

/// An authenticated connection to a worker that is reserved for this run.
#[derive(Debug)]
pub(crate) struct Reserved {
    reader: Reader,
    writer: Writer,
    clock: WorkerClock,
    pub(crate) cores: usize,
}

/// A worker's running load. Dropping it disconnects, which stops the load.
#[derive(Debug)]
pub(crate) struct Running(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    clock_error: AtomicU64,
    is_closed: AtomicBool,
}

impl Workers {
    /// Connects to all workers at the same time. The error names one that cannot take part.
    pub(crate) fn reserve(&self, connector: &Connector) -> Result<Vec<Reserved>> {
        thread::scope(|scope| {
            let mut connecting = Vec::new();
            for address in &self.addresses {
                let reserve = || Reserved::open(address, &self.secret, connector);
                connecting.push((address, scope.spawn(reserve)));
            }
            let reserved = connecting.into_iter().map(|(address, thread)| {
                let panicked = |_| Err(WorkerError::Connect(io::Error::other("panicked")));
                let reserved = thread.join().unwrap_or_else(panicked);
                reserved.map_err(|error| anyhow!("worker {address}: {error}"))
            });
            reserved.collect()
        })
    }
}

impl Reserved {
    fn open(address: &str, secret: &Secret, connector: &Connector) -> Result<Self, WorkerError> {
        let stream = connect(address).map_err(WorkerError::Connect)?;
        let (mut reader, mut writer) = channel::open(stream, secret, Role::Coordinator)?;
        let greeting: Greeting = reader.receive()?;
        if greeting.version != VERSION {
            return Err(WorkerError::Version(greeting.version));
        }
        let protocol = security_protocol(&connector.security);
        if greeting.security_protocol != protocol {
            return Err(WorkerError::Security {
                worker: greeting.security_protocol,
                coordinator: protocol.to_owned(),
            });
        }
        if greeting.is_busy {
            return Err(WorkerError::Busy);
        }
        let trips = (0..INITIAL_PINGS).map(|_| ping(&mut reader, &mut writer));
        let clock = WorkerClock::new(&trips.collect::<Result<Vec<_>, _>>()?);
        Ok(Self {
            reader,
            writer,
            clock,
            cores: greeting.cores,
        })
    }

    /// Starts the load of worker `index` out of `workers`. `deliver` gets its messages, and the
    /// reason if it is lost before its results have arrived.
    pub(crate) fn start(
        self,
        (index, workers): (usize, usize),
        threads: usize,
        setup: &Setup,
        control: &Arc<Control>,
        mut deliver: impl FnMut(Result<Message>) + Send + 'static,
    ) -> Running {
        let Self {
            mut reader,
            mut writer,
            mut clock,
            ..
        } = self;
        let part = Part {
            index,
            workers,
            threads,
            clock_offset: clock.offset,
        };
        let start = Request::Start(Box::new(Assignment::new(setup, part)));
        let shared = Arc::new(Shared::default());
        shared.clock_error.store(clock.error, Ordering::Relaxed);
        let running = Running(Arc::clone(&shared));
        let control = Arc::clone(control);
        thread::spawn(move || {
            let received = writer.send(&start).and_then(|()| {
                let (control_of_pings, shared_of_pings) =
                    (Arc::clone(&control), Arc::clone(&shared));
                thread::spawn(move || send_pings(writer, &control_of_pings, &shared_of_pings));
                receive_all(&mut reader, &mut clock, &control, &shared, &mut deliver)
            });
            shared.is_closed.store(true, Ordering::Relaxed);
            if let Err(error) = received {
                deliver(Err(error.into()));
            }
        });
        running
    }
}

impl Running {
    /// The largest possible error of the worker's clock against the coordinator's, in nanoseconds.
    pub(crate) fn clock_error(&self) -> u64 {
        self.0.clock_error.load(Ordering::Relaxed)
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.0.is_closed.store(true, Ordering::Relaxed);
    }
}

fn connect(address: &str) -> io::Result<TcpStream> {
    let mut last = io::Error::other("the host has no address");
    for resolved in address.to_socket_addrs()? {
        match TcpStream::connect_timeout(&resolved, CONNECT_TIMEOUT) {
            Ok(stream) => return Ok(stream),
            Err(error) => last = error,
        }
    }
    Err(last)
}

fn ping(reader: &mut Reader, writer: &mut Writer) -> Result<RoundTrip, ChannelError> {
    writer.send(&Request::Ping {
        sent: now(),
        orders: Orders::default(),
    })?;
    match reader.receive::<Response>()?.body {
        Body::Pong { sent, at_worker } => Ok(RoundTrip {
            sent,
            at_worker,
            received: now(),
        }),
        Body::Load(_) => Err(ChannelError::OtherProtocol),
    }
}

fn send_pings(mut writer: Writer, control: &Control, shared: &Shared) {
    while !shared.is_closed.load(Ordering::Relaxed) {
        let orders = Orders::of(control);
        let sent = now();
        if writer.send(&Request::Ping { sent, orders }).is_err() {
            // The receiving thread reads what has arrived, and then reports the failure.
            return;
        }
        thread::park_timeout(PING_INTERVAL);
    }
    writer.close();
}

/// Receives a worker's messages up to its results.
fn receive_all(
    reader: &mut Reader,
    clock: &mut WorkerClock,
    control: &Control,
    shared: &Shared,
    deliver: &mut impl FnMut(Result<Message>),
) -> Result<(), ChannelError> {
    let mut counted = Totals::default();
    loop {
        let Response { totals, body } = reader.receive()?;
        let received = now();
        totals.add_to(control, counted);
        counted = totals;
        match body {
            Body::Pong { sent, at_worker } => {
                clock.observe(&RoundTrip {
                    sent,
                    at_worker,
                    received,
                });
                shared.clock_error.store(clock.error, Ordering::Relaxed);
            }
            Body::Load(message) => {
                let is_last = matches!(message, Message::Done(_));
                deliver(Ok(message));
                if is_last {
                    return Ok(());
                }
            }
        }
    }
}
