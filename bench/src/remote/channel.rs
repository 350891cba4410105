//! The connection between a coordinator and a worker: JSON messages over TLS, each after its length. Shell.
//!
//! Both sides send [`MAGIC`] before the handshake, so that the port of another service gives an error at once.

use std::io::{self, BufRead as _, BufReader, ErrorKind, Read, Write};
use std::net::{Shutdown, TcpStream};
use std::sync::{Arc, MutexGuard};
use std::time::Duration;

use runtime::clock;
use rustls::Connection;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::secret::Secret;
use super::tls::{self, Role};

const MAGIC: &[u8; 8] = b"MRBENCH2";
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// Both sides send several messages a second, so this much silence means that the peer is gone.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(10);
/// The largest message is the ledger, with about 150 bytes for each producer and partition.
const FRAME_BYTES_MAX: u32 = 2 << 30;
/// What one TLS record holds. A large message is encrypted in such pieces, so that it does not block the reader.
const PIECE_BYTES: usize = 16 << 10;

#[derive(Debug, thiserror::Error)]
pub(crate) enum ChannelError {
    #[error("the connection was closed")]
    Closed,
    #[error("no response within the timeout")]
    Timeout,
    #[error(
        "the peer does not speak the protocol of millrace-bench workers, or has another version"
    )]
    OtherProtocol,
    #[error("authentication failed: the shared secrets differ")]
    Authentication,
    #[error("a message was changed in transit")]
    Corrupt,
    #[error("a message is larger than {FRAME_BYTES_MAX} bytes")]
    TooLarge,
    #[error("a message cannot be read; use the same version on all machines: {0}")]
    Json(#[from] serde_json::Error),
    #[error("{0}")]
    Io(io::Error),
}

impl From<io::Error> for ChannelError {
    fn from(error: io::Error) -> Self {
        let closed = [
            ErrorKind::UnexpectedEof,
            ErrorKind::ConnectionReset,
            ErrorKind::BrokenPipe,
        ];
        let of_tls = error.get_ref().and_then(|inner| inner.downcast_ref());
        if of_tls.is_some_and(tls::is_rejection) {
            Self::Authentication
        } else if of_tls == Some(&rustls::Error::DecryptError) {
            Self::Corrupt
        } else if closed.contains(&error.kind()) {
            Self::Closed
        } else if [ErrorKind::WouldBlock, ErrorKind::TimedOut].contains(&error.kind()) {
            Self::Timeout
        } else {
            Self::Io(error)
        }
    }
}

#[expect(
    clippy::disallowed_types,
    reason = "the reader and the writer have a thread each, and neither holds it while it waits for the socket"
)]
type Session = std::sync::Mutex<Connection>;

#[derive(Debug)]
pub(super) struct Writer {
    stream: TcpStream,
    session: Arc<Session>,
}

#[derive(Debug)]
pub(super) struct Reader {
    stream: BufReader<TcpStream>,
    session: Arc<Session>,
}

/// Authenticates both sides to each other.
pub(super) fn open(
    stream: TcpStream,
    secret: &Secret,
    role: Role,
) -> Result<(Reader, Writer), ChannelError> {
    stream.set_nodelay(true)?;
    stream.set_write_timeout(Some(SILENCE_TIMEOUT))?;
    let mut handshake = WithDeadline {
        stream: &stream,
        deadline: clock::monotonic() + HANDSHAKE_TIMEOUT,
    };
    handshake.write_all(MAGIC)?;
    let mut magic = [0; MAGIC.len()];
    match handshake.read_exact(&mut magic).map_err(ChannelError::from) {
        Ok(()) if magic == *MAGIC => {}
        Ok(()) | Err(ChannelError::Closed) => return Err(ChannelError::OtherProtocol),
        Err(error) => return Err(error),
    }
    let mut connection = tls::connection(secret, role).map_err(io::Error::other)?;
    while connection.is_handshaking() {
        connection.complete_io(&mut handshake)?;
    }
    stream.set_read_timeout(Some(SILENCE_TIMEOUT))?;
    let session = Arc::new(Session::new(connection));
    let reader = Reader {
        stream: BufReader::new(stream.try_clone()?),
        session: Arc::clone(&session),
    };
    Ok((reader, Writer { stream, session }))
}

/// A peer that sends its bytes one by one cannot extend the deadline.
struct WithDeadline<'a> {
    stream: &'a TcpStream,
    deadline: Duration,
}

impl Read for WithDeadline<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let left = self.deadline.saturating_sub(clock::monotonic());
        if left.is_zero() {
            return Err(ErrorKind::TimedOut.into());
        }
        self.stream.set_read_timeout(Some(left))?;
        self.stream.read(buffer)
    }
}

impl Write for WithDeadline<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.stream.write(bytes)
    }

    /// After a failure rustls writes only once, and its alert may be the last of several buffers.
    fn write_vectored(&mut self, buffers: &[io::IoSlice<'_>]) -> io::Result<usize> {
        self.stream.write_vectored(buffers)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.stream.flush()
    }
}

fn lock(session: &Session) -> io::Result<MutexGuard<'_, Connection>> {
    session
        .lock()
        .map_err(|_| io::Error::other("the connection's other thread panicked"))
}

impl Writer {
    pub(super) fn send(&mut self, message: &impl Serialize) -> Result<(), ChannelError> {
        let mut frame = serde_json::to_vec(message)?;
        let length = u32::try_from(frame.len()).ok();
        let length = length.filter(|length| *length <= FRAME_BYTES_MAX);
        frame.splice(..0, length.ok_or(ChannelError::TooLarge)?.to_be_bytes());
        for piece in frame.chunks(PIECE_BYTES) {
            let records = self.encrypt(piece)?;
            self.stream.write_all(&records)?;
        }
        Ok(())
    }

    fn encrypt(&self, piece: &[u8]) -> io::Result<Vec<u8>> {
        let mut connection = lock(&self.session)?;
        connection.writer().write_all(piece)?;
        let mut records = Vec::new();
        while connection.wants_write() {
            connection.write_tls(&mut records)?;
        }
        Ok(records)
    }

    /// Closes both directions, which also ends a read on another thread.
    pub(super) fn close(&self) {
        drop(self.stream.shutdown(Shutdown::Both));
    }
}

impl Reader {
    pub(super) fn receive<T: DeserializeOwned>(&mut self) -> Result<T, ChannelError> {
        let mut length = [0; size_of::<u32>()];
        self.read_exact(&mut length)?;
        let length = u32::from_be_bytes(length);
        if length > FRAME_BYTES_MAX {
            return Err(ChannelError::TooLarge);
        }
        let mut message = Vec::new();
        if self
            .by_ref()
            .take(u64::from(length))
            .read_to_end(&mut message)?
            < length as usize
        {
            return Err(ChannelError::Closed);
        }
        Ok(serde_json::from_slice(&message)?)
    }
}

impl Read for Reader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let decrypted = lock(&self.session)?.reader().read(buffer);
            if !matches!(&decrypted, Err(error) if error.kind() == ErrorKind::WouldBlock) {
                return decrypted;
            }
            let mut received = self.stream.fill_buf()?;
            let mut connection = lock(&self.session)?;
            let taken = connection.read_tls(&mut received)?;
            self.stream.consume(taken);
            connection.process_new_packets().map_err(io::Error::other)?;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;
    use std::net::TcpListener;
    use std::thread;

    use super::*;

    type Opened = Result<(Reader, Writer), ChannelError>;

    const SECRET: &[u8] = b"0123456789abcdef";

    fn connect<T>(client: impl FnOnce(TcpStream) -> T) -> (T, Opened) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let stream = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let worker = thread::spawn(move || {
            let secret = Secret::new(SECRET).unwrap();
            open(listener.accept().unwrap().0, &secret, Role::Worker)
        });
        (client(stream), worker.join().unwrap())
    }

    fn connect_with(secret: &[u8]) -> (Opened, Opened) {
        connect(|stream| open(stream, &Secret::new(secret).unwrap(), Role::Coordinator))
    }

    #[test]
    fn both_sides_reject_another_secret() {
        let (coordinator, worker) = connect_with(b"0123456789abcdeF");
        assert_matches!(coordinator, Err(ChannelError::Authentication));
        assert_matches!(worker, Err(ChannelError::Authentication));
    }

    #[test]
    fn another_protocol_is_rejected() {
        let (_stream, worker) = connect(|mut stream| {
            stream.write_all(b"GET / HTTP/1.1\r\n\r\n").unwrap();
            stream
        });
        assert_matches!(worker, Err(ChannelError::OtherProtocol));
    }

    #[test]
    fn a_handshake_that_is_not_completed_times_out() {
        let (_stream, worker) = connect(|mut stream| {
            stream.write_all(MAGIC).unwrap();
            stream
        });
        assert_matches!(worker, Err(ChannelError::Timeout));
    }

    #[test]
    fn messages_arrive_and_a_repeated_record_is_rejected() {
        let (coordinator, worker) = connect_with(SECRET);
        let ((_, mut writer), (mut reader, _)) = (coordinator.unwrap(), worker.unwrap());
        let record = writer.encrypt(b"\0\0\0\x07\"start\"").unwrap();
        assert!(!record.windows(5).any(|bytes| bytes == b"start"));
        writer.stream.write_all(&record).unwrap();
        assert_eq!(reader.receive::<String>().unwrap(), "start");
        writer.stream.write_all(&record).unwrap();
        let repeated = reader.receive::<String>();
        assert_matches!(repeated, Err(ChannelError::Corrupt));
    }

    #[test]
    fn messages_larger_than_the_sockets_buffers_cross_each_other() {
        let (coordinator, worker) = connect_with(SECRET);
        let message = &"m".repeat(16 << 20);
        thread::scope(|scope| {
            for (mut reader, mut writer) in [coordinator.unwrap(), worker.unwrap()] {
                // A busy machine can take longer than `SILENCE_TIMEOUT` to serialize the message.
                let timeout = Some(Duration::from_mins(2));
                writer.stream.set_read_timeout(timeout).unwrap();
                writer.stream.set_write_timeout(timeout).unwrap();
                scope.spawn(move || writer.send(message).unwrap());
                scope.spawn(move || assert!(reader.receive::<String>().unwrap() == *message));
            }
        });
    }

    #[test]
    fn closing_ends_the_reads_of_both_sides() {
        let (coordinator, worker) = connect_with(SECRET);
        let ((own_reader, writer), (peer_reader, _)) = (coordinator.unwrap(), worker.unwrap());
        let reads = [own_reader, peer_reader]
            .map(|mut reader| thread::spawn(move || reader.receive::<String>()));
        writer.close();
        for read in reads {
            assert_matches!(read.join().unwrap(), Err(ChannelError::Closed));
        }
    }
}
