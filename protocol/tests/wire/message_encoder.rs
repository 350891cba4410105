//! Encodes entries of message formats v0 and v1.

use protocol::records::{Compression, compress};

/// The fields of an entry. The timestamp is left out in v0.
#[derive(Clone, Copy, Default)]
pub(crate) struct Entry<'a> {
    pub(crate) offset: i64,
    pub(crate) magic: u8,
    pub(crate) attributes: u8,
    pub(crate) timestamp: i64,
    pub(crate) key: Option<&'a [u8]>,
    pub(crate) value: Option<&'a [u8]>,
}

impl Entry<'_> {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut body = vec![self.magic, self.attributes];
        if self.magic > 0 {
            body.extend(self.timestamp.to_be_bytes());
        }
        for field in [self.key, self.value] {
            let length = field.map_or(-1, |bytes| i32::try_from(bytes.len()).unwrap());
            body.extend(length.to_be_bytes());
            body.extend(field.unwrap_or_default());
        }
        framed(self.offset, &body)
    }

    /// Encodes this entry as the wrapper of `inner`.
    pub(crate) fn wrap(&self, codec: Compression, inner: &[u8]) -> Vec<u8> {
        let mut value = Vec::new();
        compress(codec, None, inner, &mut value).unwrap();
        let wrapper = Entry {
            attributes: self.attributes | u8::try_from(codec.id()).unwrap(),
            value: Some(&value),
            ..*self
        };
        wrapper.encode()
    }
}

/// An entry with the right size and CRC for `body`, which begins with the magic.
pub(crate) fn framed(offset: i64, body: &[u8]) -> Vec<u8> {
    let mut crc = flate2::Crc::new();
    crc.update(body);
    let size = i32::try_from(body.len() + 4).unwrap();
    let front = [size.to_be_bytes(), crc.sum().to_be_bytes()].concat();
    [&offset.to_be_bytes(), &front[..], body].concat()
}
