//! The receiving side of a TLS connection. Records are decrypted in place and read from the same buffer. Shell.

use std::io;
use std::ops::Range;

use runtime::extent::{ExtentPool, ExtentWriter};
use runtime::ring::{RECEIVE_BUFFER_BYTES, Receiver, Ring, Socket};
use tls::{Content, Opener, record_bytes};

use crate::net::read_half::{ReceiveError, Unread};

/// The maximum size of one receive while a large request arrives.
const RECEIVE_BYTES_MAX: usize = 256 * 1024;
/// The minimum overhead of a TLS record.
const RECORD_OVERHEAD_BYTES: usize = 21;
/// The maximum payload of a TLS record.
const RECORD_DATA_MAX: usize = 16 * 1024;

/// Receives and decrypts the TLS records of one connection.
pub(crate) struct TlsReadHalf {
    ring: Ring,
    pool: ExtentPool,
    socket: Socket,
    receiver: Receiver,
    is_sized: bool,
    opener: Opener,
    /// The received records, decrypted up to `next`. `None` when all are consumed.
    records: Option<ExtentWriter>,
    /// The unconsumed plaintext of the last decrypted record.
    data: Range<usize>,
    next: usize,
}

impl TlsReadHalf {
    /// `unread` holds the bytes that arrived with the handshake, or on another shard.
    pub(crate) fn new(
        ring: &Ring,
        pool: &ExtentPool,
        socket: &Socket,
        opener: Opener,
        unread: &Unread,
    ) -> Self {
        let mut read_half = Self {
            ring: ring.clone(),
            pool: pool.clone(),
            socket: socket.clone(),
            receiver: ring.receiver(socket),
            is_sized: false,
            opener,
            records: None,
            data: 0..0,
            next: 0,
        };
        let received = [&unread.plaintext[..], &unread.records].concat();
        if !received.is_empty() {
            read_half.append(&received);
            read_half.data = 0..unread.plaintext.len();
            read_half.next = unread.plaintext.len();
        }
        read_half
    }

    /// Stops receiving.
    pub(super) async fn detach(mut self: Box<Self>) -> io::Result<(Unread, Opener)> {
        let records = self.records.as_ref().map(ExtentWriter::as_slice);
        let mut unread = Unread {
            plaintext: self.available().to_vec(),
            records: records.unwrap_or_default()[self.next..].to_vec(),
        };
        self.receiver.drain(&mut unread.records).await?;
        Ok((unread, self.opener))
    }

    pub(crate) fn mode(&mut self) -> (&mut Receiver, &mut bool) {
        (&mut self.receiver, &mut self.is_sized)
    }

    pub(crate) fn available(&self) -> &[u8] {
        let records = self.records.as_ref();
        records.map_or(&[], |records| &records.as_slice()[self.data.clone()])
    }

    pub(crate) fn consume(&mut self, bytes: usize) {
        self.data.start += bytes;
        let is_used = self.data.is_empty();
        if is_used
            && self
                .records
                .as_ref()
                .is_some_and(|records| records.len() == self.next)
        {
            self.release_buffer();
        }
    }

    fn release_buffer(&mut self) {
        self.records = None;
        (self.data, self.next) = (0..0, 0);
    }

    /// Decrypts records until one has data, receiving more if necessary. `wanted` is the number of plaintext bytes
    /// that the peer is known to send.
    pub(crate) async fn receive_more(&mut self, wanted: usize) -> Result<bool, ReceiveError> {
        loop {
            match self.decrypt_next()? {
                Some(Content::Data(_)) => return Ok(true),
                Some(Content::Nothing) => {}
                Some(Content::End) => return Ok(false),
                None => {
                    if !self.receive(wanted).await? {
                        return Ok(false);
                    }
                }
            }
        }
    }

    /// Decrypts the next record if it is complete.
    fn decrypt_next(&mut self) -> Result<Option<Content>, ReceiveError> {
        let Some(records) = &mut self.records else {
            return Ok(None);
        };
        let received = &mut records.as_mut_slice()[self.next..];
        let whole = record_bytes(received)?.filter(|bytes| *bytes <= received.len());
        let Some(bytes) = whole else {
            return Ok(None);
        };
        let content = self.opener.open(&mut received[..bytes])?;
        if let Content::Data(data) = &content {
            self.data = self.next + data.start..self.next + data.end;
        }
        self.next += bytes;
        Ok(Some(content))
    }

    async fn receive(&mut self, wanted: usize) -> Result<bool, ReceiveError> {
        if !self.is_sized {
            let chunk = self.receiver.chunk().await?;
            return Ok(chunk.map(|chunk| self.append(&chunk)).is_some());
        }
        if let Some(chunk) = self.receiver.buffered()? {
            self.append(&chunk);
            return Ok(true);
        }
        let to_come = self.min_bytes_to_come(wanted)?;
        if to_come < RECEIVE_BUFFER_BYTES {
            let chunk = self.receiver.once(RECEIVE_BUFFER_BYTES).await?;
            return Ok(chunk.map(|chunk| self.append(&chunk)).is_some());
        }
        let bytes = to_come.min(RECEIVE_BYTES_MAX);
        let records = self.with_room(bytes);
        let expected = records.len() + bytes;
        let records = self.ring.recv_exact(&self.socket, records, bytes).await?;
        let is_whole = records.len() == expected;
        self.records = Some(records);
        Ok(is_whole)
    }

    /// The minimum number of bytes that must still arrive to carry `wanted` bytes of plaintext.
    fn min_bytes_to_come(&self, wanted: usize) -> Result<usize, ReceiveError> {
        let all = |data: usize| data + data.div_ceil(RECORD_DATA_MAX) * RECORD_OVERHEAD_BYTES;
        let records = self.records.as_ref().map(ExtentWriter::as_slice);
        let partial_record = &records.unwrap_or_default()[self.next..];
        Ok(match record_bytes(partial_record)? {
            None => all(wanted).saturating_sub(partial_record.len()),
            Some(bytes) => {
                let behind = wanted.saturating_sub(bytes.saturating_sub(RECORD_OVERHEAD_BYTES));
                bytes.saturating_sub(partial_record.len()) + all(behind)
            }
        })
    }

    fn append(&mut self, received: &[u8]) {
        let mut records = self.with_room(received.len());
        records.append(received);
        self.records = Some(records);
    }

    /// Returns a buffer with room for `bytes` more after the incomplete record. A move drops the consumed records.
    fn with_room(&mut self, bytes: usize) -> ExtentWriter {
        match self.records.take() {
            Some(records) if records.remaining() >= bytes => records,
            Some(records) => {
                let partial_record = &records.as_slice()[self.next..];
                // Allocate for the whole record, so that it is not moved again for each chunk.
                let record = record_bytes(partial_record)
                    .ok()
                    .flatten()
                    .unwrap_or_default();
                let mut moved = self.pool.allocate(record.max(partial_record.len() + bytes));
                moved.append(partial_record);
                (self.data, self.next) = (0..0, 0);
                moved
            }
            None => self.pool.allocate(bytes),
        }
    }
}
