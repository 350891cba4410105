//! The connection between a coordinator and a worker: JSON messages, encrypted and authenticated
//! with keys that only holders of the shared secret can derive. Shell.
//!
//! Each side first sends [`MAGIC`] and a random nonce. The key of each direction is the HMAC of both
//! nonces under the secret. Every later frame is a length and a ChaCha20-Poly1305 ciphertext whose
//! nonce counts the frames. The coordinator's first frame is empty and proves that it has the
//! secret; the worker sends nothing encrypted before that.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{Shutdown, TcpStream};
use std::time::Duration;

use aws_lc_rs::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, MAX_TAG_LEN, Nonce, UnboundKey};
use aws_lc_rs::{hmac, rand};
use runtime::clock;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::secret::Secret;

const MAGIC: &[u8; 8] = b"MRBENCH1";
const NONCE_BYTES: usize = 32;
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// Both sides send several messages a second, so this much silence means that the peer is gone.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(10);
/// The largest message is the ledger, with about 150 bytes for each producer and partition.
const FRAME_BYTES_MAX: u32 = 2 << 30;

#[derive(Debug, thiserror::Error)]
pub(crate) enum ChannelError {
    #[error("the connection was closed")]
    Closed,
    #[error("no response within the timeout")]
    Timeout,
    #[error("the peer does not speak the protocol of millrace-bench workers")]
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
        if closed.contains(&error.kind()) {
            Self::Closed
        } else if [ErrorKind::WouldBlock, ErrorKind::TimedOut].contains(&error.kind()) {
            Self::Timeout
        } else {
            Self::Io(error)
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Coordinator,
    Worker,
}

/// One direction of a connection.
#[derive(Debug)]
struct Direction {
    stream: TcpStream,
    key: LessSafeKey,
    frames: u64,
}

#[derive(Debug)]
pub(super) struct Writer(Direction);

#[derive(Debug)]
pub(super) struct Reader(Direction);

/// Authenticates both sides to each other.
pub(super) fn open(
    mut stream: TcpStream,
    secret: &Secret,
    role: Role,
) -> Result<(Reader, Writer), ChannelError> {
    let deadline = clock::monotonic() + HANDSHAKE_TIMEOUT;
    stream.set_nodelay(true)?;
    stream.set_write_timeout(Some(SILENCE_TIMEOUT))?;
    let mut own_nonce = [0; NONCE_BYTES];
    rand::fill(&mut own_nonce).map_err(|_| io::Error::other("no random numbers"))?;
    stream.write_all(&[MAGIC.as_slice(), &own_nonce].concat())?;
    match read_before(&stream, deadline) {
        Ok(magic) if magic == *MAGIC => {}
        Ok(_) | Err(ChannelError::Closed) => return Err(ChannelError::OtherProtocol),
        Err(error) => return Err(error),
    }
    let peer_nonce: [u8; NONCE_BYTES] = read_before(&stream, deadline)?;
    let peer_role = match role {
        Role::Coordinator => Role::Worker,
        Role::Worker => Role::Coordinator,
    };
    let sending_key = key(secret, role, &own_nonce, &peer_nonce)?;
    let receiving_key = key(secret, peer_role, &peer_nonce, &own_nonce)?;
    let mut writer = Writer(Direction::new(stream.try_clone()?, sending_key));
    let mut reader = Reader(Direction::new(stream, receiving_key));
    if role == Role::Coordinator {
        writer.send_frame(Vec::new())?;
    }
    reader.receive_proof(deadline)?;
    if role == Role::Worker {
        writer.send_frame(Vec::new())?;
    }
    reader.0.stream.set_read_timeout(Some(SILENCE_TIMEOUT))?;
    Ok((reader, writer))
}

/// The key for the frames that `sender` sends.
fn key(
    secret: &Secret,
    sender: Role,
    sender_nonce: &[u8],
    receiver_nonce: &[u8],
) -> Result<LessSafeKey, ChannelError> {
    let label: &[u8] = match sender {
        Role::Coordinator => b"coordinator",
        Role::Worker => b"worker",
    };
    let secret = hmac::Key::new(hmac::HMAC_SHA256, secret.bytes());
    let derived = hmac::sign(&secret, &[label, sender_nonce, receiver_nonce].concat());
    let key = UnboundKey::new(&CHACHA20_POLY1305, derived.as_ref());
    Ok(LessSafeKey::new(key.map_err(io::Error::other)?))
}

/// Reads `N` bytes. A peer that sends them one by one cannot extend the deadline.
fn read_before<const N: usize>(
    mut stream: &TcpStream,
    deadline: Duration,
) -> Result<[u8; N], ChannelError> {
    let mut bytes = [0; N];
    for byte in bytes.chunks_mut(1) {
        let left = deadline.saturating_sub(clock::monotonic());
        if left.is_zero() {
            return Err(ChannelError::Timeout);
        }
        stream.set_read_timeout(Some(left))?;
        stream.read_exact(byte)?;
    }
    Ok(bytes)
}

impl Direction {
    fn new(stream: TcpStream, key: LessSafeKey) -> Self {
        Self {
            stream,
            key,
            frames: 0,
        }
    }

    fn next_nonce(&mut self) -> Nonce {
        let mut nonce = [0; 12];
        nonce[4..].copy_from_slice(&self.frames.to_be_bytes());
        self.frames += 1;
        Nonce::assume_unique_for_key(nonce)
    }
}

impl Writer {
    pub(super) fn send(&mut self, message: &impl Serialize) -> Result<(), ChannelError> {
        self.send_frame(serde_json::to_vec(message)?)
    }

    fn send_frame(&mut self, mut frame: Vec<u8>) -> Result<(), ChannelError> {
        let nonce = self.0.next_nonce();
        let key = &self.0.key;
        key.seal_in_place_append_tag(nonce, Aad::empty(), &mut frame)
            .map_err(io::Error::other)?;
        let length = u32::try_from(frame.len()).ok();
        let length = length.filter(|length| *length <= FRAME_BYTES_MAX);
        frame.splice(..0, length.ok_or(ChannelError::TooLarge)?.to_be_bytes());
        Ok(self.0.stream.write_all(&frame)?)
    }

    /// Closes both directions, which also ends a read on another thread.
    pub(super) fn close(&self) {
        drop(self.0.stream.shutdown(Shutdown::Both));
    }
}

impl Reader {
    pub(super) fn receive<T: DeserializeOwned>(&mut self) -> Result<T, ChannelError> {
        let mut length = [0; size_of::<u32>()];
        self.0.stream.read_exact(&mut length)?;
        let length = u32::from_be_bytes(length);
        if length > FRAME_BYTES_MAX {
            return Err(ChannelError::TooLarge);
        }
        let mut frame = Vec::new();
        let mut body = (&self.0.stream).take(u64::from(length));
        if body.read_to_end(&mut frame)? < length as usize {
            return Err(ChannelError::Closed);
        }
        let message = self.decrypt(&mut frame).ok_or(ChannelError::Corrupt)?;
        Ok(serde_json::from_slice(message)?)
    }

    /// Receives the peer's empty first frame. A worker with another secret closes the connection.
    fn receive_proof(&mut self, deadline: Duration) -> Result<(), ChannelError> {
        const LENGTH_BYTES: usize = size_of::<u32>();
        let mut frame: [u8; LENGTH_BYTES + MAX_TAG_LEN] =
            match read_before(&self.0.stream, deadline) {
                Err(ChannelError::Closed) => return Err(ChannelError::Authentication),
                read => read?,
            };
        let proof = self.decrypt(&mut frame[LENGTH_BYTES..]);
        proof.map(drop).ok_or(ChannelError::Authentication)
    }

    fn decrypt<'a>(&mut self, frame: &'a mut [u8]) -> Option<&'a mut [u8]> {
        let nonce = self.0.next_nonce();
        self.0.key.open_in_place(nonce, Aad::empty(), frame).ok()
    }
}

#[cfg(test)]
mod tests {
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
        assert!(matches!(coordinator, Err(ChannelError::Authentication)));
        assert!(matches!(worker, Err(ChannelError::Authentication)));
    }

    #[test]
    fn another_protocol_is_rejected() {
        let (_stream, worker) = connect(|mut stream| {
            stream.write_all(b"GET / HTTP/1.1\r\n\r\n").unwrap();
            stream
        });
        assert!(matches!(worker, Err(ChannelError::OtherProtocol)));
    }

    #[test]
    fn messages_arrive_and_a_repeated_frame_is_rejected() {
        let (coordinator, worker) = connect_with(SECRET);
        let ((_, mut writer), (mut reader, _)) = (coordinator.unwrap(), worker.unwrap());
        writer.send(&"start").unwrap();
        assert_eq!(reader.receive::<String>().unwrap(), "start");
        writer.0.frames -= 1;
        writer.send(&"start").unwrap();
        let repeated = reader.receive::<String>();
        assert!(matches!(repeated, Err(ChannelError::Corrupt)));
    }
}
