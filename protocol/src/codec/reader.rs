//! Reads wire values from received bytes. Pure; no method panics, whatever the bytes are.
//!
//! `flexible` selects between the two forms of a length: a fixed integer (-1 is null), or an
//! unsigned varint that is one higher (0 is null).

use std::borrow::Cow;

use bytes::{Buf as _, Bytes};
use smol_str::SmolStr;

use super::{ARRAY_ELEMENTS_MAX, DecodeError, STRING_BYTES_MAX, TAGGED_FIELDS_MAX};
use crate::types::Uuid;

/// At most this many elements are reserved before the first one has been read.
const RESERVED_ELEMENTS_MAX: usize = 16;

/// The allocator's overhead per allocation.
const ALLOCATION_BYTES: usize = 16;

/// A cursor over received bytes. Byte fields are slices of the input, so they keep all of it alive.
#[derive(Debug, Clone)]
pub struct Reader {
    bytes: Bytes,
    position: usize,
    /// Memory that strings and arrays may still take.
    memory_left: usize,
    /// What each entry of an array counts in addition to its own size.
    entry_bytes: usize,
}

impl Reader {
    pub fn new(bytes: Bytes) -> Self {
        Self::with_memory(bytes, usize::MAX)
    }

    /// A reader that fails before the decoded strings and arrays take more than `memory_max` bytes.
    pub fn with_memory(bytes: Bytes, memory_max: usize) -> Self {
        Self {
            bytes,
            position: 0,
            memory_left: memory_max,
            entry_bytes: 0,
        }
    }

    /// Also counts `entry_bytes` for each entry of an array, before the array is read: the memory to serve it.
    #[must_use]
    pub fn with_entry_bytes(self, entry_bytes: usize) -> Self {
        Self {
            entry_bytes,
            ..self
        }
    }

    pub(crate) fn count_entries(&mut self, count: usize) -> Result<(), DecodeError> {
        let left = self.memory_left.checked_sub(count * self.entry_bytes);
        self.memory_left = left.ok_or(DecodeError::TooMuchMemory)?;
        Ok(())
    }

    pub(crate) fn allocates(&mut self, bytes: usize) -> Result<(), DecodeError> {
        let left = self.memory_left.checked_sub(bytes + ALLOCATION_BYTES);
        self.memory_left = left.ok_or(DecodeError::TooMuchMemory)?;
        Ok(())
    }

    /// The number of bytes not yet read.
    pub fn remaining(&self) -> usize {
        self.bytes.len() - self.position
    }

    /// The number of bytes read.
    pub fn position(&self) -> usize {
        self.position
    }

    pub fn is_empty(&self) -> bool {
        self.remaining() == 0
    }

    /// What has not yet been read, as a slice of the input.
    pub fn rest(&self) -> Bytes {
        self.bytes.slice(self.position..)
    }

    /// As [`Self::rest`]. An input that is not shared stays so, which saves an allocation.
    #[inline]
    pub fn into_rest(mut self) -> Bytes {
        self.bytes.advance(self.position);
        self.bytes
    }

    pub(crate) fn into_input(self) -> Bytes {
        self.bytes
    }

    /// A part of the whole input, by absolute positions.
    pub fn bytes_at(&self, range: std::ops::Range<usize>) -> Option<Bytes> {
        (range.start <= range.end && range.end <= self.bytes.len()).then(|| self.bytes.slice(range))
    }

    /// The next `length` bytes, as a slice of the input.
    pub fn slice(&mut self, length: usize) -> Result<Bytes, DecodeError> {
        self.require(length)?;
        let bytes = self.bytes.slice(self.position..self.position + length);
        self.position += length;
        Ok(bytes)
    }

    #[inline]
    pub fn skip(&mut self, length: usize) -> Result<(), DecodeError> {
        self.require(length)?;
        self.position += length;
        Ok(())
    }

    #[inline]
    fn require(&self, needed: usize) -> Result<(), DecodeError> {
        let remaining = self.remaining();
        if needed > remaining {
            return Err(DecodeError::UnexpectedEnd { needed, remaining });
        }
        Ok(())
    }

    #[inline]
    fn fixed<const N: usize>(&mut self) -> Result<[u8; N], DecodeError> {
        let rest = self.bytes.get(self.position..).unwrap_or_default();
        let Some(value) = rest.first_chunk::<N>() else {
            return Err(DecodeError::UnexpectedEnd {
                needed: N,
                remaining: rest.len(),
            });
        };
        self.position += N;
        Ok(*value)
    }

    pub fn i8(&mut self) -> Result<i8, DecodeError> {
        self.fixed().map(i8::from_be_bytes)
    }

    pub fn i16(&mut self) -> Result<i16, DecodeError> {
        self.fixed().map(i16::from_be_bytes)
    }

    pub fn i32(&mut self) -> Result<i32, DecodeError> {
        self.fixed().map(i32::from_be_bytes)
    }

    pub fn i64(&mut self) -> Result<i64, DecodeError> {
        self.fixed().map(i64::from_be_bytes)
    }

    pub fn u16(&mut self) -> Result<u16, DecodeError> {
        self.fixed().map(u16::from_be_bytes)
    }

    pub fn u32(&mut self) -> Result<u32, DecodeError> {
        self.fixed().map(u32::from_be_bytes)
    }

    pub fn f64(&mut self) -> Result<f64, DecodeError> {
        self.fixed().map(f64::from_be_bytes)
    }

    /// Any byte but zero is true.
    pub fn bool(&mut self) -> Result<bool, DecodeError> {
        self.fixed::<1>().map(|byte| byte != [0])
    }

    pub fn uuid(&mut self) -> Result<Uuid, DecodeError> {
        self.fixed().map(Uuid::from_bytes)
    }

    /// At most five bytes and 32 bits; longer forms than needed are accepted.
    #[inline]
    pub fn unsigned_varint(&mut self) -> Result<u32, DecodeError> {
        if let Some(&byte @ ..0x80) = self.bytes.get(self.position) {
            self.position += 1;
            return Ok(byte.into());
        }
        self.long_unsigned_varint()
    }

    #[inline(never)]
    fn long_unsigned_varint(&mut self) -> Result<u32, DecodeError> {
        let value = self.unsigned(5)?;
        u32::try_from(value).map_err(|_| DecodeError::VarintTooLong)
    }

    /// At most ten bytes and 64 bits.
    pub fn unsigned_varlong(&mut self) -> Result<u64, DecodeError> {
        self.unsigned(10)
    }

    fn unsigned(&mut self, bytes_max: u32) -> Result<u64, DecodeError> {
        let mut value = 0_u64;
        for index in 0..bytes_max {
            let [byte] = self.fixed::<1>()?;
            let bits = u64::from(byte & 0x7f);
            if index == 9 && bits > 1 {
                return Err(DecodeError::VarintTooLong);
            }
            value |= bits << (7 * index);
            if byte & 0x80 == 0 {
                return Ok(value);
            }
        }
        Err(DecodeError::VarintTooLong)
    }

    /// Zigzag form.
    pub fn varint(&mut self) -> Result<i32, DecodeError> {
        let value = self.unsigned_varint()?;
        Ok((value >> 1).cast_signed() ^ -(value & 1).cast_signed())
    }

    /// Zigzag form.
    pub fn varlong(&mut self) -> Result<i64, DecodeError> {
        let value = self.unsigned_varlong()?;
        Ok((value >> 1).cast_signed() ^ -(value & 1).cast_signed())
    }

    fn compact_length(&mut self) -> Result<Option<usize>, DecodeError> {
        Ok(self
            .unsigned_varint()?
            .checked_sub(1)
            .map(|length| length as usize))
    }

    fn fixed_length(length: i64) -> Result<Option<usize>, DecodeError> {
        if length == -1 {
            return Ok(None);
        }
        usize::try_from(length)
            .map(Some)
            .map_err(|_| DecodeError::InvalidLength(length))
    }

    pub fn string(&mut self) -> Result<String, DecodeError> {
        self.nullable_string()?.ok_or(DecodeError::UnexpectedNull)
    }

    pub fn nullable_string(&mut self) -> Result<Option<String>, DecodeError> {
        let length = Self::fixed_length(i64::from(self.i16()?))?;
        length.map(|length| self.text(length)).transpose()
    }

    pub fn compact_string(&mut self) -> Result<String, DecodeError> {
        self.compact_nullable_string()?
            .ok_or(DecodeError::UnexpectedNull)
    }

    pub fn compact_nullable_string(&mut self) -> Result<Option<String>, DecodeError> {
        let length = self.compact_length()?;
        length.map(|length| self.text(length)).transpose()
    }

    pub fn flex_string(&mut self, flexible: bool) -> Result<String, DecodeError> {
        if flexible {
            self.compact_string()
        } else {
            self.string()
        }
    }

    pub fn flex_nullable_string(&mut self, flexible: bool) -> Result<Option<String>, DecodeError> {
        if flexible {
            self.compact_nullable_string()
        } else {
            self.nullable_string()
        }
    }

    /// A nullable string that every request repeats. A short one takes no allocation.
    pub(crate) fn name(&mut self, flexible: bool) -> Result<Option<SmolStr>, DecodeError> {
        let length = if flexible {
            self.compact_length()?
        } else {
            Self::fixed_length(i64::from(self.i16()?))?
        };
        length.map(|length| self.text(length)).transpose()
    }

    /// Invalid UTF-8 is replaced, as Java clients and brokers do.
    fn text<T: for<'a> From<&'a str>>(&mut self, length: usize) -> Result<T, DecodeError> {
        if length > STRING_BYTES_MAX {
            return Err(DecodeError::StringTooLong(length));
        }
        self.require(length)?;
        self.allocates(length)?;
        let bytes = self
            .bytes
            .get(self.position..self.position + length)
            .unwrap_or_default();
        let text =
            str::from_utf8(bytes).map_or_else(|_| String::from_utf8_lossy(bytes), Cow::Borrowed);
        if text.len() > STRING_BYTES_MAX {
            // Each invalid byte became three. Reject a string that is now too long to send back.
            return Err(DecodeError::StringTooLong(text.len()));
        }
        self.position += length;
        Ok(T::from(&text))
    }

    pub fn bytes(&mut self) -> Result<Bytes, DecodeError> {
        self.nullable_bytes()?.ok_or(DecodeError::UnexpectedNull)
    }

    pub fn nullable_bytes(&mut self) -> Result<Option<Bytes>, DecodeError> {
        let length = Self::fixed_length(i64::from(self.i32()?))?;
        length.map(|length| self.slice(length)).transpose()
    }

    pub fn compact_bytes(&mut self) -> Result<Bytes, DecodeError> {
        self.compact_nullable_bytes()?
            .ok_or(DecodeError::UnexpectedNull)
    }

    pub fn compact_nullable_bytes(&mut self) -> Result<Option<Bytes>, DecodeError> {
        let length = self.compact_length()?;
        length.map(|length| self.slice(length)).transpose()
    }

    pub fn flex_bytes(&mut self, flexible: bool) -> Result<Bytes, DecodeError> {
        if flexible {
            self.compact_bytes()
        } else {
            self.bytes()
        }
    }

    pub fn flex_nullable_bytes(&mut self, flexible: bool) -> Result<Option<Bytes>, DecodeError> {
        if flexible {
            self.compact_nullable_bytes()
        } else {
            self.nullable_bytes()
        }
    }

    /// Reads the length of an array, or `None` for null. `element_bytes_min` is the minimum wire
    /// size of an element; a count that cannot fit in the remaining bytes is rejected.
    pub fn array_count(
        &mut self,
        flexible: bool,
        element_bytes_min: usize,
    ) -> Result<Option<usize>, DecodeError> {
        let length = if flexible {
            self.compact_length()?
        } else {
            Self::fixed_length(i64::from(self.i32()?))?
        };
        let Some(count) = length else { return Ok(None) };
        let remaining = self.remaining();
        if count > ARRAY_ELEMENTS_MAX || count > remaining / element_bytes_min.max(1) {
            return Err(DecodeError::TooManyElements { count, remaining });
        }
        Ok(Some(count))
    }

    /// An array whose elements `element` reads.
    pub fn array<T>(
        &mut self,
        flexible: bool,
        element_bytes_min: usize,
        element: impl FnMut(&mut Self) -> Result<T, DecodeError>,
    ) -> Result<Vec<T>, DecodeError> {
        self.nullable_array(flexible, element_bytes_min, element)?
            .ok_or(DecodeError::UnexpectedNull)
    }

    /// An array that may be null.
    pub fn nullable_array<T>(
        &mut self,
        flexible: bool,
        element_bytes_min: usize,
        mut element: impl FnMut(&mut Self) -> Result<T, DecodeError>,
    ) -> Result<Option<Vec<T>>, DecodeError> {
        let Some(count) = self.array_count(flexible, element_bytes_min)? else {
            return Ok(None);
        };
        let mut elements = Vec::new();
        for read in 0..count {
            if elements.len() == elements.capacity() {
                elements.reserve_exact(self.array_growth(count, read, size_of::<T>())?);
            }
            elements.push(element(self)?);
        }
        Ok(Some(elements))
    }

    /// By how many elements a full array grows: it doubles, but never beyond `count`. Kept out of
    /// [`Self::nullable_array`], which is compiled for each of some 300 element types.
    #[inline(never)]
    fn array_growth(
        &mut self,
        count: usize,
        read: usize,
        element_bytes: usize,
    ) -> Result<usize, DecodeError> {
        // Single bytes, such as acknowledgement types, are not served one by one.
        if read == 0 && element_bytes > 1 {
            self.count_entries(count)?;
        }
        let more = (count - read).min(read.max(RESERVED_ELEMENTS_MAX));
        self.allocates(more * element_bytes)?;
        Ok(more)
    }

    /// A structure that may be null: a negative byte, or another byte and the structure.
    pub fn nullable_struct<T>(
        &mut self,
        value: impl FnOnce(&mut Self) -> Result<T, DecodeError>,
    ) -> Result<Option<T>, DecodeError> {
        if self.i8()? < 0 {
            Ok(None)
        } else {
            value(self).map(Some)
        }
    }

    /// A nullable structure inside a tagged field: zero for null, or one and the structure.
    pub fn nullable_tagged_struct<T>(
        &mut self,
        value: impl FnOnce(&mut Self) -> Result<T, DecodeError>,
    ) -> Result<Option<T>, DecodeError> {
        if self.unsigned_varint()? == 0 {
            Ok(None)
        } else {
            value(self).map(Some)
        }
    }

    /// Skips a section of tagged fields without storing any.
    #[inline]
    pub fn skip_tagged_fields(&mut self) -> Result<(), DecodeError> {
        self.tagged_fields(|_, _| Ok(false))
    }

    /// Reads a section of tagged fields. `field` gets the tag, reads the value and returns true, or
    /// returns false for an unknown tag, which is then skipped. If a tag is repeated, the last
    /// value wins, as in Java.
    pub fn tagged_fields(
        &mut self,
        mut field: impl FnMut(&mut Self, u32) -> Result<bool, DecodeError>,
    ) -> Result<(), DecodeError> {
        match self.unsigned_varint()? {
            0 => Ok(()),
            count => self.read_tagged_fields(count, &mut field),
        }
    }

    /// Most sections are empty, so this is compiled once and not for each message.
    #[inline(never)]
    fn read_tagged_fields(
        &mut self,
        count: u32,
        field: &mut dyn FnMut(&mut Self, u32) -> Result<bool, DecodeError>,
    ) -> Result<(), DecodeError> {
        if count > TAGGED_FIELDS_MAX {
            return Err(DecodeError::TooManyTaggedFields(count));
        }
        for _ in 0..count {
            let tag = self.unsigned_varint()?;
            let size = self.unsigned_varint()? as usize;
            self.require(size)?;
            let start = self.position;
            if !field(self, tag)? {
                self.skip(size)?;
            }
            let read = self.position - start;
            if read != size {
                return Err(DecodeError::TaggedFieldSize { tag, size, read });
            }
        }
        Ok(())
    }
}
