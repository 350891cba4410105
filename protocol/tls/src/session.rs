//! The two directions of an established TLS session: application data, key updates, alerts and
//! closure. Pure.

use std::cell::{Cell, RefCell};
use std::fmt;
use std::ops::Range;
use std::rc::Rc;

use rustls::ProtocolVersion;
use rustls::client::ClientConnectionData;
use rustls::kernel::KernelConnection;
use rustls::server::ServerConnectionData;

use crate::record::{self, ALERT, Cipher, DATA, HANDSHAKE, PLAIN_BYTES_MAX, RecordError};

/// The limit of RFC 8446 on AES-GCM records under one key. TLS 1.3 then updates the key.
const KEY_RECORDS_MAX: u64 = 1 << 24;
/// TLS 1.2 has no key update. Its connections are closed after 64 TiB, far below what the nonce
/// allows.
const CONNECTION_RECORDS_MAX: u64 = 1 << 32;
/// The limit on consecutive records without application data, which only cost CPU time.
const EMPTY_IN_A_ROW_MAX: u32 = 32;
/// Small parts are coalesced up to this size, so that the overhead of a record does not dominate.
const JOINED_BYTES_MAX: usize = 4096;

const CLOSE_NOTIFY: u8 = 0;
const USER_CANCELED: u8 = 90;
const NEW_SESSION_TICKET: u8 = 4;
const KEY_UPDATE: u8 = 24;

/// rustls' key schedule.
pub(crate) enum Schedule {
    Server(KernelConnection<ServerConnectionData>),
    Client(KernelConnection<ClientConnectionData>),
}

impl Schedule {
    fn version(&self) -> ProtocolVersion {
        match self {
            Self::Server(schedule) => schedule.protocol_version(),
            Self::Client(schedule) => schedule.protocol_version(),
        }
    }

    fn next_to_seal(&mut self) -> Option<Cipher> {
        let (sequence, secrets) = match self {
            Self::Server(schedule) => schedule.update_tx_secret(),
            Self::Client(schedule) => schedule.update_tx_secret(),
        }
        .ok()?;
        Cipher::new(self.version(), sequence, &secrets)
    }

    fn next_to_open(&mut self) -> Option<Cipher> {
        let (sequence, secrets) = match self {
            Self::Server(schedule) => schedule.update_rx_secret(),
            Self::Client(schedule) => schedule.update_rx_secret(),
        }
        .ok()?;
        Cipher::new(self.version(), sequence, &secrets)
    }
}

/// The state that both directions share.
pub(crate) struct Shared {
    schedule: RefCell<Schedule>,
    /// The peer has requested a key update, which must be sent before the next data.
    is_update_due: Cell<bool>,
}

impl Shared {
    pub(crate) fn new(schedule: Schedule) -> Rc<Self> {
        Rc::new(Self {
            schedule: RefCell::new(schedule),
            is_update_due: Cell::new(false),
        })
    }
}

/// The length of the first record in `received`, including its header. `None` until the header has
/// arrived.
///
/// # Errors
/// The record is longer than TLS allows.
pub fn record_bytes(received: &[u8]) -> Result<Option<usize>, RecordError> {
    record::length(received)
}

/// Encrypts outgoing data into records.
pub struct Sealer {
    cipher: Cipher,
    shared: Rc<Shared>,
}

impl fmt::Debug for Sealer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sealer").finish_non_exhaustive()
    }
}

impl Sealer {
    pub(crate) fn new(cipher: Cipher, shared: &Rc<Shared>) -> Self {
        let shared = Rc::clone(shared);
        Self { cipher, shared }
    }

    /// Encrypts the parts in order and appends the records to `out`. The caller must send all of
    /// `out`, in the order of the calls.
    ///
    /// # Errors
    /// The key has reached its usage limit, and the connection must be closed.
    pub fn seal<'a>(
        &mut self,
        parts: impl IntoIterator<Item = &'a [u8]>,
        out: &mut Vec<u8>,
    ) -> Result<(), RecordError> {
        let mut joined = Vec::new();
        for part in parts {
            if joined.len() + part.len() <= JOINED_BYTES_MAX {
                joined.extend_from_slice(part);
                continue;
            }
            self.seal_data(&joined, out)?;
            joined.clear();
            self.seal_data(part, out)?;
        }
        self.seal_data(&joined, out)
    }

    fn seal_data(&mut self, data: &[u8], out: &mut Vec<u8>) -> Result<(), RecordError> {
        for piece in data.chunks(PLAIN_BYTES_MAX) {
            self.renew_key(out)?;
            self.cipher.seal(DATA, piece, out)?;
        }
        Ok(())
    }

    fn renew_key(&mut self, out: &mut Vec<u8>) -> Result<(), RecordError> {
        let used = self.cipher.sequence();
        if !self.cipher.is_tls13() {
            return if used < CONNECTION_RECORDS_MAX {
                Ok(())
            } else {
                Err(RecordError::SequenceExhausted)
            };
        }
        if used < KEY_RECORDS_MAX && !self.shared.is_update_due.get() {
            return Ok(());
        }
        // The one-byte body is `update_not_requested`: the peer need not update its own key.
        self.cipher
            .seal(HANDSHAKE, &[KEY_UPDATE, 0, 0, 1, 0], out)?;
        let next = self.shared.schedule.borrow_mut().next_to_seal();
        self.cipher = next.ok_or(RecordError::NoNextKey)?;
        self.shared.is_update_due.set(false);
        Ok(())
    }

    /// Appends the final record: `close_notify`, or the fatal alert for `error`.
    pub fn end(&mut self, error: Option<RecordError>, out: &mut Vec<u8>) {
        const WARNING: u8 = 1;
        const FATAL: u8 = 2;
        let alert = match error.map(RecordError::alert) {
            None => [WARNING, CLOSE_NOTIFY],
            Some(Some(description)) => [FATAL, description],
            Some(None) => return,
        };
        // The connection is closing, so a failure to encrypt the alert loses no data.
        let _unsent = self.cipher.seal(ALERT, &alert, out).is_err();
    }
}

/// The content of a decrypted record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Content {
    /// Application data, at this range of the record.
    Data(Range<usize>),
    /// No application data; the TLS layer has consumed the record.
    Nothing,
    /// The peer sent `close_notify`.
    End,
}

/// Decrypts incoming records.
pub struct Opener {
    cipher: Cipher,
    shared: Rc<Shared>,
    message: Message,
    empty_in_a_row: u32,
}

impl fmt::Debug for Opener {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Opener").finish_non_exhaustive()
    }
}

impl Opener {
    pub(crate) fn new(cipher: Cipher, shared: &Rc<Shared>) -> Self {
        Self {
            cipher,
            shared: Rc::clone(shared),
            message: Message::default(),
            empty_in_a_row: 0,
        }
    }

    /// Decrypts a complete record in place. [`record_bytes`] gives its length.
    ///
    /// # Errors
    /// The record is invalid or a fatal alert, and the connection must be closed.
    pub fn open(&mut self, record: &mut [u8]) -> Result<Content, RecordError> {
        let (kind, plain) = self.cipher.open(record)?;
        if kind == DATA && !plain.is_empty() {
            self.empty_in_a_row = 0;
            return Ok(Content::Data(plain));
        }
        self.empty_in_a_row += 1;
        if self.empty_in_a_row > EMPTY_IN_A_ROW_MAX {
            return Err(RecordError::Unexpected);
        }
        let plain = &record[plain];
        match kind {
            DATA => Ok(Content::Nothing),
            ALERT => match plain {
                [_, CLOSE_NOTIFY] => Ok(Content::End),
                [_, USER_CANCELED] if self.cipher.is_tls13() => Ok(Content::Nothing),
                [_, description] => Err(RecordError::Alert(*description)),
                _ => Err(RecordError::Unexpected),
            },
            HANDSHAKE if self.cipher.is_tls13() => {
                self.take_messages(plain)?;
                Ok(Content::Nothing)
            }
            _ => Err(RecordError::Unexpected),
        }
    }

    /// Processes post-handshake messages. Session tickets are skipped, because the nodes of a
    /// cluster rarely reconnect.
    fn take_messages(&mut self, mut bytes: &[u8]) -> Result<(), RecordError> {
        while let Some((first, rest)) = bytes.split_first() {
            if self.message.left > 0 {
                let skipped = self.message.left.min(bytes.len());
                self.message.left -= skipped;
                bytes = &bytes[skipped..];
                continue;
            }
            bytes = rest;
            self.message.header[self.message.known] = *first;
            self.message.known += 1;
            if self.message.known < self.message.header.len() {
                continue;
            }
            self.message.known = 0;
            let [kind, length @ ..] = self.message.header;
            let length = u32::from_be_bytes([0, length[0], length[1], length[2]]) as usize;
            let is_client = matches!(*self.shared.schedule.borrow(), Schedule::Client(_));
            match (kind, length, bytes) {
                // The next record uses the new key, so nothing may follow in this one.
                (KEY_UPDATE, 1, [request @ 0..=1]) => return self.update_key(*request == 1),
                (NEW_SESSION_TICKET, ..) if is_client => self.message.left = length,
                _ => return Err(RecordError::Unexpected),
            }
        }
        Ok(())
    }

    fn update_key(&mut self, is_update_requested: bool) -> Result<(), RecordError> {
        let next = self.shared.schedule.borrow_mut().next_to_open();
        self.cipher = next.ok_or(RecordError::NoNextKey)?;
        if is_update_requested {
            self.shared.is_update_due.set(true);
        }
        Ok(())
    }
}

/// Both directions of a session, on their way to another thread.
pub struct DetachedSession {
    sealing: Cipher,
    opening: Cipher,
    shared: Shared,
    message: Message,
    empty_in_a_row: u32,
}

impl fmt::Debug for DetachedSession {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DetachedSession").finish_non_exhaustive()
    }
}

impl DetachedSession {
    /// # Panics
    /// The two belong to different sessions.
    pub fn new(sealer: Sealer, opener: Opener) -> Self {
        drop(sealer.shared);
        let Some(shared) = Rc::into_inner(opener.shared) else {
            unreachable!("the two directions of one session")
        };
        Self {
            sealing: sealer.cipher,
            opening: opener.cipher,
            shared,
            message: opener.message,
            empty_in_a_row: opener.empty_in_a_row,
        }
    }

    /// Continues the session on this thread.
    pub fn attach(self) -> (Sealer, Opener) {
        let shared = Rc::new(self.shared);
        let sealer = Sealer::new(self.sealing, &shared);
        let opener = Opener {
            cipher: self.opening,
            shared,
            message: self.message,
            empty_in_a_row: self.empty_in_a_row,
        };
        (sealer, opener)
    }
}

/// A post-handshake message that continues in the next record.
#[derive(Default)]
struct Message {
    header: [u8; 4],
    known: usize,
    /// The bytes of its body that remain to be skipped.
    left: usize,
}
