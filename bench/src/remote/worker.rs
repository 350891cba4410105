//! `millrace-bench worker`: generates its part of the load for one coordinator after another. Shell.
//!
//! It opens no file and runs no command that a coordinator names. Its load stops when the
//! coordinator disconnects or falls silent.

use std::io::{self, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::mpsc::{self, Receiver, Sender};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use anyhow::Result;

use super::channel::{self, ChannelError, Reader, Writer};
use super::messages::{Assignment, Body, Greeting, Request, Response, Totals, VERSION};
use super::secret::Secret;
use super::tls::Role;
use crate::client::connector::security_protocol;
use crate::load::generator;
use crate::load::plan::{self, Control};
use crate::load::results::Results;
use crate::load::thread::Message;
use crate::measure::now;

/// Connections that are served at once, authenticated or not.
const CONNECTIONS_MAX: usize = 64;
/// How long a coordinator waits for the previous run to end, in steps of [`BACKOFF`].
const BUSY_ATTEMPTS: u32 = 60;
const BACKOFF: Duration = Duration::from_millis(50);

/// Called with the worker's own results at the end of each run.
pub(crate) type OnResults = Box<dyn Fn(&Results) + Send + Sync>;

pub(crate) struct Worker {
    secret: Secret,
    security: client::Security,
    on_results: OnResults,
    connections: AtomicUsize,
    is_busy: AtomicBool,
}

/// The load of the current run.
struct Load {
    clock_offset: i64,
    thread: JoinHandle<()>,
}

impl Worker {
    pub(crate) fn new(secret: Secret, security: client::Security, on_results: OnResults) -> Self {
        Self {
            secret,
            security,
            on_results,
            connections: AtomicUsize::new(0),
            is_busy: AtomicBool::new(false),
        }
    }

    /// Serves coordinators until the process is ended.
    pub(crate) fn serve(self, listener: &TcpListener) -> ! {
        let worker = Arc::new(self);
        loop {
            match listener.accept() {
                Ok((stream, peer)) => worker.accept(stream, peer),
                Err(error) => {
                    log(&format!("cannot accept a connection: {error}"));
                    thread::park_timeout(Duration::from_secs(1));
                }
            }
        }
    }

    fn accept(self: &Arc<Self>, stream: TcpStream, peer: SocketAddr) {
        if self.connections.load(Ordering::Relaxed) >= CONNECTIONS_MAX {
            return log(&format!("{peer}: rejected: too many connections"));
        }
        self.connections.fetch_add(1, Ordering::Relaxed);
        let worker = Arc::clone(self);
        thread::spawn(move || {
            if let Err(error) = worker.serve_connection(stream, peer) {
                log(&format!("{peer}: {error}"));
            }
            worker.connections.fetch_sub(1, Ordering::Relaxed);
        });
    }

    fn serve_connection(
        self: &Arc<Self>,
        stream: TcpStream,
        peer: SocketAddr,
    ) -> Result<(), ChannelError> {
        let (reader, mut writer) = channel::open(stream, &self.secret, Role::Worker)?;
        let is_reserved = self.reserve();
        let greeted = writer.send(&Greeting {
            version: VERSION.to_owned(),
            security_protocol: security_protocol(&self.security).to_owned(),
            is_busy: !is_reserved,
            cores: generator::cores(),
        });
        if is_reserved {
            if greeted.is_ok() {
                self.serve_run(reader, writer, peer);
            }
            self.is_busy.store(false, Ordering::Release);
        }
        greeted
    }

    fn reserve(&self) -> bool {
        (0..BUSY_ATTEMPTS).any(|_| {
            let was_busy = self.is_busy.swap(true, Ordering::Acquire);
            if was_busy {
                thread::park_timeout(BACKOFF);
            }
            !was_busy
        })
    }

    /// Follows the coordinator until it disconnects, and then stops the load.
    fn serve_run(self: &Arc<Self>, mut reader: Reader, writer: Writer, peer: SocketAddr) {
        let control = Arc::new(Control::default());
        let (out, bodies) = mpsc::channel();
        let of_writer = Arc::clone(&control);
        thread::spawn(move || send_all(writer, &bodies, &of_writer));
        let mut load: Option<Load> = None;
        let error = loop {
            match reader.receive() {
                Ok(Request::Ping { sent, orders }) => {
                    let at_worker = now();
                    drop(out.send(Body::Pong { sent, at_worker }));
                    if let Some(load) = &load {
                        orders.apply(&control, load.clock_offset);
                    }
                }
                Ok(Request::Start(assignment)) if load.is_none() => {
                    log(&format!("{peer}: starting a run"));
                    match self.start(*assignment, &control, out.clone()) {
                        Ok(started) => load = Some(started),
                        Err(why) => drop(out.send(Body::Load(Message::Failed(why.to_string())))),
                    }
                }
                Ok(Request::Start(_)) => break ChannelError::OtherProtocol,
                Err(error) => break error,
            }
        };
        let Some(load) = load else {
            return;
        };
        let was_ending = control.consumers_stop.load(Ordering::Relaxed);
        if !was_ending && !load.thread.is_finished() {
            log(&format!("{peer}: stopping the load: {error}"));
        }
        control.stop();
        drop(load.thread.join());
    }

    fn start(
        self: &Arc<Self>,
        assignment: Assignment,
        control: &Arc<Control>,
        out: Sender<Body>,
    ) -> Result<Load> {
        let part = assignment.part;
        let setup = Arc::new(assignment.into_setup(self.security.clone())?);
        let all_shares = plan::shares(&setup, part.workers * part.threads).into_iter();
        let shares = all_shares.skip(part.index).step_by(part.workers).collect();
        let worker = Arc::clone(self);
        let forward = move |mut message: Message| {
            if let Message::Done(results) = &mut message {
                (worker.on_results)(results);
                if results.last > 0 {
                    results.last = results.last.saturating_add_signed(part.clock_offset);
                }
            }
            // Sending fails only if the coordinator is gone.
            drop(out.send(Body::Load(message)));
        };
        Ok(Load {
            clock_offset: part.clock_offset,
            thread: generator::start(shares, &setup, control, forward),
        })
    }
}

fn send_all(mut writer: Writer, bodies: &Receiver<Body>, control: &Control) {
    for body in bodies {
        let totals = Totals::of(control);
        if writer.send(&Response { totals, body }).is_err() {
            break;
        }
    }
    writer.close();
}

fn log(line: &str) {
    // A closed standard error is not a failure.
    drop(writeln!(io::stderr(), "millrace-bench worker: {line}"));
}
