//! Stream sockets on the ring: connect, exact receives straight into an extent, vectored sends,
//! and what the send-a-file path needs.

use std::cell::RefCell;
use std::future::poll_fn;
use std::io::{self, IoSlice};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream, ToSocketAddrs};
use std::os::fd::{AsFd, AsRawFd, OwnedFd};
use std::rc::Rc;

use bytes::Bytes;
use io_uring::types;
use slab::Slab;

use super::Op;
use super::action::{Action, Address, SocketAction};
use super::files::File;
use super::simulator::{Request, SimulatedSocket};
use super::vectors::SendPart;
use super::{Driver, Ring, is_transient, sys};
use crate::extent::ExtentWriter;

/// A listening socket of one ring's thread.
#[derive(Debug, Clone)]
pub struct Listener(Rc<TcpListener>);

impl Listener {
    /// Listens, without sharing the port with other processes.
    ///
    /// # Errors
    /// As bind(2).
    pub fn bind(address: impl ToSocketAddrs) -> io::Result<Self> {
        TcpListener::bind(address).map(Self::from_std)
    }

    /// Takes over a listener.
    pub fn from_std(listener: TcpListener) -> Self {
        Self(Rc::new(listener))
    }

    /// Takes a connection from the backlog, or fails with `WouldBlock`.
    pub(super) fn accept_waiting(&self) -> io::Result<Socket> {
        self.0.set_nonblocking(true)?;
        let (stream, _) = self.0.accept()?;
        stream.set_nonblocking(true)?;
        Ok(Socket::from_accepted(stream.into()))
    }

    /// Sets the blocking mode. With io_uring, accept on a non-blocking listener returns EAGAIN
    /// instead of waiting; with epoll that is required.
    pub(super) fn prepare_for(&self, ring: &Ring) -> io::Result<()> {
        self.0
            .set_nonblocking(matches!(ring.0.driver, Driver::Polled(_)))
    }

    /// # Errors
    /// As getsockname(2).
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        self.0.local_addr()
    }

    pub(super) fn raw(&self) -> types::Fd {
        types::Fd(self.0.as_raw_fd())
    }
}

/// A connected socket of one ring's thread, in non-blocking mode. Closed when the last clone and
/// operation is gone.
#[derive(Debug, Clone)]
pub struct Socket(Handle);

#[derive(Debug, Clone)]
enum Handle {
    Kernel(Rc<TcpStream>),
    Simulated(Rc<dyn SimulatedSocket>),
}

/// A second handle of a connection, on its way to another thread.
#[derive(Debug)]
pub struct DetachedSocket(Detached);

#[derive(Debug)]
enum Detached {
    Kernel(TcpStream),
    Simulated(ParkedSocket),
}

/// The key of a simulated socket in `PARKED`. A simulation runs all its rings on one thread.
#[derive(Debug)]
struct ParkedSocket(usize);

thread_local! {
    static PARKED: RefCell<Slab<Rc<dyn SimulatedSocket>>> = RefCell::default();
}

impl Drop for ParkedSocket {
    fn drop(&mut self) {
        drop(PARKED.with_borrow_mut(|parked| parked.remove(self.0)));
    }
}

impl DetachedSocket {
    /// The socket for this thread.
    pub fn attach(self) -> Socket {
        match self.0 {
            Detached::Kernel(stream) => Socket(Handle::Kernel(Rc::new(stream))),
            Detached::Simulated(key) => {
                Socket::simulated(PARKED.with_borrow(|parked| Rc::clone(&parked[key.0])))
            }
        }
    }
}

impl Socket {
    /// Takes over a connected socket.
    ///
    /// # Errors
    /// As fcntl(2).
    pub fn from_std(stream: TcpStream) -> io::Result<Self> {
        stream.set_nonblocking(true)?;
        Ok(Self(Handle::Kernel(Rc::new(stream))))
    }

    /// One end of a connection that a simulation makes up.
    pub fn simulated(socket: Rc<dyn SimulatedSocket>) -> Self {
        Self(Handle::Simulated(socket))
    }

    pub(super) fn from_accepted(fd: OwnedFd) -> Self {
        Self(Handle::Kernel(Rc::new(fd.into())))
    }

    /// The socket for another thread; `None` while there are other clones of it or operations on it.
    pub fn into_std(self) -> Option<TcpStream> {
        match self.0 {
            Handle::Kernel(stream) => Rc::into_inner(stream),
            Handle::Simulated(_) => None,
        }
    }

    /// Makes a handle for another thread. The connection stays open until both are dropped.
    ///
    /// # Errors
    /// As dup(2).
    pub fn duplicate(&self) -> io::Result<DetachedSocket> {
        Ok(DetachedSocket(match &self.0 {
            Handle::Kernel(stream) => Detached::Kernel(stream.try_clone()?),
            Handle::Simulated(socket) => {
                let key = PARKED.with_borrow_mut(|parked| parked.insert(Rc::clone(socket)));
                Detached::Simulated(ParkedSocket(key))
            }
        }))
    }

    /// For addresses and options; `None` when it is simulated.
    pub fn stream(&self) -> Option<&TcpStream> {
        match &self.0 {
            Handle::Kernel(stream) => Some(stream),
            Handle::Simulated(_) => None,
        }
    }

    /// Sets `TCP_NODELAY`.
    ///
    /// # Errors
    /// As setsockopt(2).
    pub fn set_nodelay(&self) -> io::Result<()> {
        self.stream()
            .map_or(Ok(()), |stream| stream.set_nodelay(true))
    }

    /// Ends one direction or both: a receive of the socket ends too.
    ///
    /// # Errors
    /// As shutdown(2).
    pub fn shut_down(&self, how: Shutdown) -> io::Result<()> {
        match &self.0 {
            Handle::Kernel(stream) => stream.shutdown(how),
            Handle::Simulated(socket) => socket.shut_down(how),
        }
    }

    pub(super) fn raw(&self) -> types::Fd {
        types::Fd(self.stream().map_or(-1, AsRawFd::as_raw_fd))
    }

    /// Sends as much of the parts as the socket takes now. Unlike [`Ring::send`], it keeps none of
    /// them while the peer does not read.
    ///
    /// # Errors
    /// As sendmsg(2); `WouldBlock` when the socket is full: see [`Ring::writable`].
    pub fn send_now(&self, parts: &[SendPart], more: bool) -> io::Result<usize> {
        match &self.0 {
            Handle::Kernel(stream) => {
                let parts: Vec<_> = parts.iter().map(|part| IoSlice::new(part)).collect();
                sys::send_now(stream.as_fd(), &parts, more)
            }
            Handle::Simulated(socket) => {
                let send = |part: &SendPart| socket.send(part).map(|()| part.len());
                parts.iter().map(send).sum()
            }
        }
    }

    /// Receives what is there, without waiting.
    pub(super) fn receive_now(&self, into: &mut [u8]) -> io::Result<usize> {
        match &self.0 {
            Handle::Kernel(stream) => sys::receive_now(stream.as_fd(), into),
            Handle::Simulated(socket) => socket.receive(into),
        }
    }
}

impl Ring {
    /// Connects to an address.
    ///
    /// # Errors
    /// As connect(2).
    pub async fn connect(&self, address: SocketAddr) -> io::Result<Socket> {
        if let Driver::Simulated(simulator) = &self.0.driver {
            return simulator.connect(address).await.map(Socket::simulated);
        }
        let (storage, len) = sys::socket_address(&address);
        let socket = Socket::from_accepted(sys::stream_socket(i32::from(storage.ss_family))?);
        let address = Box::new(Address { storage, len });
        let action = Action::Socket(SocketAction::Connect {
            socket: socket.clone(),
            address,
        });
        self.run(action).await.0?;
        Ok(socket)
    }

    /// Receives exactly `len` bytes into the extent, behind what it holds; fewer only when the
    /// peer closed. A [`Receiver`](super::Receiver) of the socket must be paused.
    ///
    /// # Errors
    /// As recv(2).
    ///
    /// # Panics
    /// When the extent has no room.
    pub async fn recv_exact(
        &self,
        socket: &Socket,
        mut into: ExtentWriter,
        len: usize,
    ) -> io::Result<ExtentWriter> {
        const LEN_MAX: usize = 1 << 30;
        assert!(len <= into.remaining(), "no room for {len} bytes");
        if let Handle::Simulated(from) = &socket.0 {
            return receive_simulated(&**from, into, len).await;
        }
        let end = into.len() + len;
        while into.len() < end {
            #[expect(clippy::cast_possible_truncation, reason = "at most LEN_MAX")]
            let len = (end - into.len()).min(LEN_MAX) as u32;
            let action = Action::Socket(SocketAction::ReceiveInto {
                socket: socket.clone(),
                into,
                len,
            });
            let (result, _, action) = self.run(action).await;
            let Action::Socket(SocketAction::ReceiveInto {
                into: mut filled, ..
            }) = action
            else {
                unreachable!("a receive")
            };
            match result {
                Ok(0) => return Ok(filled),
                Ok(count) => super::grow(&mut filled, count, len),
                Err(error) if is_transient(&error) => {}
                Err(error) => return Err(error),
            }
            into = filled;
        }
        Ok(into)
    }

    /// Sends all the parts. With `more`, the kernel may wait for the next send to fill a packet.
    /// Only one send per socket may be in flight.
    ///
    /// # Errors
    /// As sendmsg(2).
    pub async fn send(
        &self,
        socket: &Socket,
        parts: impl IntoIterator<Item = SendPart>,
        more: bool,
    ) -> io::Result<()> {
        if let Handle::Simulated(socket) = &socket.0 {
            return parts.into_iter().try_for_each(|part| socket.send(&part));
        }
        let mut from = self.0.outgoing();
        from.fill(parts);
        while !from.is_done() {
            let socket = socket.clone();
            let (result, _, action) = self
                .run(Action::Socket(SocketAction::Send { socket, from, more }))
                .await;
            let Action::Socket(SocketAction::Send { from: left, .. }) = action else {
                unreachable!("a send")
            };
            from = left;
            match result {
                Ok(count) => from.advance(count),
                Err(error) if is_transient(&error) => {}
                Err(error) => {
                    self.0.reuse(from);
                    return Err(error);
                }
            }
        }
        self.0.reuse(from);
        Ok(())
    }

    /// Sends one buffer, as [`Self::send`] does. With epoll nothing is gained by waiting for the end of the turn, so it is
    /// sent at once.
    ///
    /// # Errors
    /// As sendmsg(2).
    pub async fn send_buffer(&self, socket: &Socket, bytes: Vec<u8>) -> io::Result<()> {
        let (result, bytes) = match (&self.0.driver, socket.stream()) {
            (Driver::Kernel(_), Some(_)) => {
                let socket = socket.clone();
                let (result, _, action) = self
                    .run(Action::Socket(SocketAction::SendBuffer { socket, bytes }))
                    .await;
                let Action::Socket(SocketAction::SendBuffer { bytes, .. }) = action else {
                    unreachable!("a send")
                };
                (result, bytes)
            }
            (Driver::Polled(_), Some(stream)) => (
                sys::send_now(stream.as_fd(), &[IoSlice::new(&bytes)], false),
                bytes,
            ),
            (Driver::Simulated(_), _) | (_, None) => (Ok(0), bytes),
        };
        let sent = match result {
            Err(error) if is_transient(&error) => 0,
            result => result?,
        };
        if sent == bytes.len() {
            return Ok(());
        }
        // Boxed to keep the futures of connections small.
        Box::pin(self.send(socket, [Bytes::from(bytes).slice(sent..).into()], false)).await
    }

    /// Resolves when the socket takes bytes, or has failed.
    ///
    /// # Errors
    /// As poll(2).
    pub async fn writable(&self, socket: &Socket) -> io::Result<()> {
        self.poll(socket, libc::POLLOUT).await.0.map(drop)
    }

    pub(super) async fn readable(&self, socket: &Socket) -> io::Result<()> {
        if let Handle::Simulated(socket) = &socket.0 {
            poll_fn(|context| socket.poll_readable(context)).await;
            return Ok(());
        }
        self.poll(socket, libc::POLLIN).await.0.map(drop)
    }

    fn poll(&self, socket: &Socket, events: i16) -> Op {
        let action = Action::Socket(SocketAction::Poll {
            socket: socket.clone(),
            events: u32::from(events.cast_unsigned()),
        });
        self.run(action)
    }

    /// sendfile now, as much as the socket takes; the range should be in the page cache.
    ///
    /// # Errors
    /// As sendfile(2); `WouldBlock` when the socket is full: see [`Self::writable`].
    pub fn send_file_now(
        &self,
        socket: &Socket,
        file: &File,
        position: u64,
        bytes: usize,
    ) -> io::Result<usize> {
        match (&socket.0, &self.0.driver) {
            (Handle::Kernel(stream), _) => {
                let file = file.descriptor().ok_or(io::ErrorKind::Unsupported)?;
                sys::send_file(stream.as_fd(), file, position, bytes)
            }
            (Handle::Simulated(socket), Driver::Simulated(simulator)) => {
                let mut sent = vec![0; bytes];
                let read = simulator.call(Request::Read {
                    file: file.simulated(),
                    into: &mut sent,
                    position,
                });
                let read = usize::try_from(read).map_err(|_| io::Error::from_raw_os_error(-read));
                let read = read?;
                socket.send(&sent[..read]).map(|()| read)
            }
            (Handle::Simulated(_), Driver::Kernel(_) | Driver::Polled(_)) => {
                Err(io::ErrorKind::Unsupported.into())
            }
        }
    }
}

/// Receives exactly `len` bytes, unless the peer closes.
async fn receive_simulated(
    from: &dyn SimulatedSocket,
    mut into: ExtentWriter,
    len: usize,
) -> io::Result<ExtentWriter> {
    let mut missing = vec![0; len];
    while !missing.is_empty() {
        match from.receive(&mut missing) {
            Ok(0) => break,
            Ok(count) => {
                into.append(&missing[..count]);
                missing.truncate(missing.len() - count);
            }
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                poll_fn(|context| from.poll_readable(context)).await;
            }
            Err(error) => return Err(error),
        }
    }
    Ok(into)
}
