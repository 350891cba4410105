//! A client that sends arbitrary bytes, and reads whole responses or detects a disconnect.

use std::cell::Cell;
use std::io::{self, ErrorKind, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::time::Duration;

use bytes::Bytes;
use protocol::codec::{Message, Reader, Request};
use protocol::frame::ResponseHeader;
use protocol::messages::PartitionProduceResponse;
use protocol::messages::fetch_response::PartitionData;
use rustls::ClientConnection;
use socket2::SockRef;

use crate::broker::TIMEOUT;
use crate::requests;
use crate::secured;

thread_local! {
    static OPEN: Cell<usize> = const { Cell::new(0) };
}

/// The number of connections that this test has open.
pub(crate) fn open_connections() -> usize {
    OPEN.get()
}

trait Duplex: Read + Write {}

impl<T: Read + Write> Duplex for T {}

/// One raw connection.
#[derive(Debug)]
pub(crate) struct Client {
    stream: TcpStream,
    tls: Option<ClientConnection>,
    /// Authentication is deferred to first use, because the broker may not accept the connection yet.
    needs_authentication: bool,
    correlation_id: i32,
}

impl Drop for Client {
    fn drop(&mut self) {
        OPEN.set(OPEN.get() - 1);
    }
}

/// The outcome of reading a response.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Reply {
    /// A frame, without its length.
    Frame(Bytes),
    Closed,
}

impl Client {
    pub(crate) fn connect(address: SocketAddr) -> Self {
        let stream = TcpStream::connect(address).unwrap();
        stream.set_nodelay(true).unwrap();
        stream.set_read_timeout(Some(TIMEOUT)).unwrap();
        stream.set_write_timeout(Some(TIMEOUT)).unwrap();
        OPEN.set(OPEN.get() + 1);
        Self {
            stream,
            tls: secured::is_enabled().then(secured::session),
            needs_authentication: secured::is_enabled(),
            correlation_id: 0,
        }
    }

    pub(crate) fn unauthenticated(address: SocketAddr) -> Self {
        let mut client = Self::connect(address);
        client.needs_authentication = false;
        client
    }

    /// The plaintext stream, above TLS if enabled. Authenticates on first use.
    fn plaintext(&mut self) -> Box<dyn Duplex + '_> {
        if std::mem::take(&mut self.needs_authentication) {
            drop(
                self.plaintext()
                    .write_all(&secured::authentication_requests()),
            );
            drop((self.reply(), self.reply()));
        }
        match &mut self.tls {
            Some(tls) => Box::new(rustls::Stream::new(tls, &mut self.stream)),
            None => Box::new(&self.stream),
        }
    }

    /// Sends raw bytes. Write errors are ignored: the next read shows whether the broker closed.
    pub(crate) fn send(&mut self, bytes: &[u8]) {
        if self.tls.is_some() {
            secured::record_sent(bytes);
        }
        drop(self.plaintext().write_all(bytes));
    }

    /// Sends one frame, with the correct length prefix.
    pub(crate) fn send_frame(&mut self, frame: &[u8]) {
        self.send(&requests::framed(frame));
    }

    /// Writes until a write blocks for `timeout`; returns the number of bytes sent.
    pub(crate) fn flood(&mut self, bytes: &[u8], timeout: Duration) -> usize {
        self.stream.set_write_timeout(Some(timeout)).unwrap();
        let mut sent = 0;
        while sent < bytes.len() {
            match self.plaintext().write(&bytes[sent..]) {
                Ok(count) => sent += count,
                Err(_) => break,
            }
        }
        sent
    }

    /// Reads the next response; panics on timeout.
    pub(crate) fn reply(&mut self) -> Reply {
        let mut length = [0; 4];
        match self.plaintext().read_exact(&mut length) {
            Ok(()) => {}
            Err(error) => return closed(&error),
        }
        let mut frame = vec![0; usize::try_from(i32::from_be_bytes(length)).unwrap()];
        match self.plaintext().read_exact(&mut frame) {
            Ok(()) => Reply::Frame(frame.into()),
            Err(error) => closed(&error),
        }
    }

    /// The next response's bytes.
    pub(crate) fn frame(&mut self) -> Bytes {
        match self.reply() {
            Reply::Frame(frame) => frame,
            Reply::Closed => panic!("connection closed without a response"),
        }
    }

    /// Asserts that the broker closes the connection without a response.
    #[track_caller]
    pub(crate) fn assert_closed(&mut self) {
        assert_eq!(self.reply(), Reply::Closed);
    }

    /// Half-closes the connection.
    pub(crate) fn finish_sending(&self) {
        drop(self.stream.shutdown(Shutdown::Write)); // or the broker has closed already
    }

    /// Closes the connection with a TCP reset.
    pub(crate) fn reset(self) {
        SockRef::from(&self.stream)
            .set_linger(Some(Duration::ZERO))
            .unwrap();
    }

    /// Sends a well-formed request and returns its response.
    #[track_caller]
    pub(crate) fn call<R: Request>(&mut self, version: i16, request: &R) -> R::Response {
        self.send_request(version, request);
        self.response::<R>(version)
    }

    /// Sends a request without waiting for its response.
    pub(crate) fn send_request<R: Request>(&mut self, version: i16, request: &R) {
        self.correlation_id += 1;
        self.send(&requests::encoded(self.correlation_id, version, request));
    }

    /// Reads exactly `count` raw bytes.
    pub(crate) fn read_bytes(&mut self, count: usize) -> Vec<u8> {
        let mut bytes = vec![0; count];
        self.plaintext().read_exact(&mut bytes).unwrap();
        bytes
    }

    /// Reads and decodes the next response.
    #[track_caller]
    pub(crate) fn response<R: Request>(&mut self, version: i16) -> R::Response {
        let mut reader = Reader::new(self.frame());
        ResponseHeader::decode(&mut reader, R::KEY, version).unwrap();
        R::Response::decode(&mut reader, version).unwrap()
    }

    /// Produces one batch to partition 0 of a topic, with acks=all.
    #[track_caller]
    pub(crate) fn produce(&mut self, topic: &str, batch: Bytes) -> PartitionProduceResponse {
        let mut response = self.call(9, &requests::produce(topic, -1, vec![(0, Some(batch))]));
        response.responses.remove(0).partition_responses.remove(0)
    }

    /// Fetches from partition 0 of a topic, without a session.
    #[track_caller]
    pub(crate) fn fetch(&mut self, topic: &str, offset: i64) -> PartitionData {
        let mut response = self.call(12, &requests::fetch(topic, offset));
        assert_eq!(response.error_code, 0, "{response:?}");
        response.responses.remove(0).partitions.remove(0)
    }
}

#[track_caller]
fn closed(error: &io::Error) -> Reply {
    let ends = [
        ErrorKind::UnexpectedEof,
        ErrorKind::ConnectionReset,
        ErrorKind::BrokenPipe,
    ];
    assert!(
        ends.contains(&error.kind()),
        "neither a response nor a close: {error}"
    );
    Reply::Closed
}
