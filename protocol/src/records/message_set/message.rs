//! Decodes the entries of a message set, from a slice or while it decompresses. Pure. Keys and values
//! are checked against the CRC and skipped, so a message takes no memory, however large it is.

use std::io::{self, BufRead};

use flate2::Crc;

use super::error::MessageSetError;
use crate::records::batch::{
    COMPRESSION_BITS, LOG_APPEND_TIME_BIT, LOG_OVERHEAD_BYTES, MAGIC, MAGIC_POSITION, NO_TIMESTAMP,
};
use crate::records::compression::{Compression, CompressionError};
use crate::records::error::BatchError;

/// The size of a v0 message without key and value.
const SIZE_MIN: usize = 14;
const CRC_BYTES: usize = 4;
const TIMESTAMP_BYTES: usize = 8;
/// The length that precedes a key or a value.
pub(super) const LENGTH_BYTES: usize = 4;

/// An entry with a valid CRC, without its key and value.
#[derive(Debug, Clone, Copy)]
pub(super) struct Message {
    pub(super) offset: i64,
    pub(super) magic: i8,
    attributes: i16,
    pub(super) timestamp: i64,
    /// `None` is null.
    pub(super) key_bytes: Option<usize>,
    pub(super) value_bytes: Option<usize>,
    /// The whole entry. As in Kafka, bytes after the value are ignored.
    pub(super) entry_bytes: usize,
}

impl Message {
    /// Decodes an entry that [`take_entry`] returned.
    pub(super) fn parse(entry: &[u8]) -> Result<Self, BatchError> {
        let message = MessageReader::new(Compression::None, entry).next_message()?;
        Ok(message.ok_or(MessageSetError::Truncated)?)
    }

    pub(super) fn codec(&self) -> Result<Compression, MessageSetError> {
        let id = self.attributes & COMPRESSION_BITS;
        Compression::from_id(id).ok_or(MessageSetError::UnknownCompression { id })
    }

    pub(super) fn has_log_append_time(&self) -> bool {
        self.magic > 0 && self.attributes & LOG_APPEND_TIME_BIT != 0
    }

    /// The position of the key's bytes in the entry.
    pub(super) fn key_position(&self) -> usize {
        let timestamp_bytes = if self.magic > 0 { TIMESTAMP_BYTES } else { 0 };
        LOG_OVERHEAD_BYTES + SIZE_MIN - LENGTH_BYTES + timestamp_bytes
    }

    /// The position of the value's bytes in the entry.
    pub(super) fn value_position(&self) -> usize {
        self.key_position() + self.key_bytes.unwrap_or(0) + LENGTH_BYTES
    }
}

/// The magic of the first entry or batch.
pub(super) fn magic_of(set: &[u8]) -> Option<i8> {
    set.get(MAGIC_POSITION).map(|magic| magic.cast_signed())
}

/// Takes the first entry, or record batch, off `rest`.
pub(super) fn take_entry<'a>(rest: &mut &'a [u8]) -> Result<&'a [u8], BatchError> {
    let front = rest.first_chunk().ok_or(MessageSetError::Truncated)?;
    let (_, size) = offset_and_size(*front)?;
    if let Some(magic) = magic_of(rest).filter(|magic| !(0..=MAGIC).contains(magic)) {
        return Err(BatchError::UnknownFormat { magic });
    }
    let entry = rest.split_off(..LOG_OVERHEAD_BYTES + size);
    Ok(entry.ok_or(MessageSetError::Truncated)?)
}

fn offset_and_size(front: [u8; LOG_OVERHEAD_BYTES]) -> Result<(i64, usize), MessageSetError> {
    let [offset @ .., a, b, c, d] = front;
    let size = i32::from_be_bytes([a, b, c, d]);
    match usize::try_from(size) {
        Ok(bytes @ SIZE_MIN..) => Ok((i64::from_be_bytes(offset), bytes)),
        Ok(_) | Err(_) => Err(MessageSetError::SizeTooSmall { size }),
    }
}

/// A position in a message set.
pub(super) struct MessageReader<R> {
    /// What `input` decompresses, for errors.
    codec: Compression,
    input: R,
}

impl<R: BufRead> MessageReader<R> {
    pub(super) fn new(codec: Compression, input: R) -> Self {
        Self { codec, input }
    }

    /// Returns `None` at the end of the set.
    pub(super) fn next_message(&mut self) -> Result<Option<Message>, BatchError> {
        if self.window()?.is_empty() {
            return Ok(None);
        }
        let (offset, size) = offset_and_size(self.array()?)?;
        let stored = u32::from_be_bytes(self.array()?);
        let mut body = Body {
            reader: self,
            left: size - CRC_BYTES,
            crc: Crc::new(),
        };
        let message = body.fields(offset, LOG_OVERHEAD_BYTES + size);
        // A wrong CRC explains invalid fields, so it is reported first.
        if let Ok(_)
        | Err(BatchError::MessageSet(
            MessageSetError::FieldOutside | MessageSetError::MixedMagic { .. },
        )) = &message
        {
            body.skip(body.left)?;
            let computed = body.crc.sum();
            if computed != stored {
                return Err(BatchError::WrongCrc { stored, computed });
            }
        }
        message.map(Some)
    }

    /// Passes the next `bytes` bytes to `sink`, in pieces.
    pub(super) fn pass(
        &mut self,
        mut bytes: usize,
        mut sink: impl FnMut(&[u8]) -> Result<(), BatchError>,
    ) -> Result<(), BatchError> {
        while bytes > 0 {
            let window = self.window()?;
            let taken = window.len().min(bytes);
            if taken == 0 {
                return Err(MessageSetError::Truncated.into());
            }
            sink(&window[..taken])?;
            self.input.consume(taken);
            bytes -= taken;
        }
        Ok(())
    }

    pub(super) fn skip(&mut self, bytes: usize) -> Result<(), BatchError> {
        self.pass(bytes, |_| Ok(()))
    }

    fn array<const BYTES: usize>(&mut self) -> Result<[u8; BYTES], BatchError> {
        let mut array = [0; BYTES];
        let mut filled = 0;
        self.pass(BYTES, |piece| {
            array[filled..filled + piece.len()].copy_from_slice(piece);
            filled += piece.len();
            Ok(())
        })?;
        Ok(array)
    }

    /// Empty only at the end of the set.
    fn window(&mut self) -> Result<&[u8], BatchError> {
        let codec = self.codec;
        let window = self.input.fill_buf();
        window.map_err(|error| decompression_error(codec, error))
    }
}

fn decompression_error(codec: Compression, error: io::Error) -> BatchError {
    match CompressionError::of(codec, error) {
        too_large @ CompressionError::TooLarge { .. } => too_large.into(),
        CompressionError::Malformed { .. } => MessageSetError::Undecodable { codec }.into(),
    }
}

/// The part of a message that its CRC covers.
struct Body<'a, R> {
    reader: &'a mut MessageReader<R>,
    left: usize,
    crc: Crc,
}

impl<R: BufRead> Body<'_, R> {
    fn fields(&mut self, offset: i64, entry_bytes: usize) -> Result<Message, BatchError> {
        let [magic, attributes] = self.array()?;
        let magic = magic.cast_signed();
        let timestamp = match magic {
            0 => NO_TIMESTAMP,
            1 => i64::from_be_bytes(self.array()?),
            _ => return Err(MessageSetError::MixedMagic { magic }.into()),
        };
        Ok(Message {
            offset,
            magic,
            attributes: attributes.into(),
            timestamp,
            key_bytes: self.skip_nullable()?,
            value_bytes: self.skip_nullable()?,
            entry_bytes,
        })
    }

    /// Skips a key or a value, and returns its length.
    fn skip_nullable(&mut self) -> Result<Option<usize>, BatchError> {
        let length = usize::try_from(i32::from_be_bytes(self.array()?)).ok();
        self.skip(length.unwrap_or(0))?;
        Ok(length)
    }

    fn skip(&mut self, bytes: usize) -> Result<(), BatchError> {
        self.claim(bytes)?;
        self.reader.pass(bytes, |piece| {
            self.crc.update(piece);
            Ok(())
        })
    }

    fn array<const BYTES: usize>(&mut self) -> Result<[u8; BYTES], BatchError> {
        self.claim(BYTES)?;
        let array = self.reader.array::<BYTES>()?;
        self.crc.update(&array);
        Ok(array)
    }

    fn claim(&mut self, bytes: usize) -> Result<(), MessageSetError> {
        let left = self.left.checked_sub(bytes);
        self.left = left.ok_or(MessageSetError::FieldOutside)?;
        Ok(())
    }
}
