//! An outgoing response, made of memory buffers and ranges of segments. Pure; `sender` sends it.

use bytes::Bytes;
use protocol::api_key::ApiKey;
use protocol::codec::{Message, Writer};
use protocol::frame::{RequestHeader, ResponseHeader};
use storage::log::{LogPart, SegmentRange};

/// Responses that are ready are sent together up to this size.
const JOINED_BYTES_MAX: usize = 256 * 1024;
/// A response up to this size is copied behind the one before it.
const COPIED_BYTES_MAX: usize = 4096;
/// The initial buffer size. It fits most responses, so the buffer does not grow field by field.
const INITIAL_CAPACITY: usize = 256;

/// A part of a response, in order.
#[derive(Debug)]
pub(crate) enum Part {
    Bytes(Bytes),
    Records(SegmentRange),
}

impl Part {
    pub(super) fn bytes(&self) -> usize {
        match self {
            Self::Bytes(bytes) => bytes.len(),
            Self::Records(range) => range.bytes(),
        }
    }
}

impl From<LogPart> for Part {
    fn from(part: LogPart) -> Self {
        match part {
            LogPart::Segment(range) => Self::Records(range),
            LogPart::Remote(bytes) => Self::Bytes(bytes),
        }
    }
}

/// A whole response, length prefix included.
#[derive(Debug, Default)]
pub(crate) struct Response {
    /// Its first bytes, which for most responses are all.
    pub(crate) head: Vec<u8>,
    pub(crate) parts: Vec<Part>,
}

impl Response {
    /// Encodes a response with this body in the version of the request.
    pub(crate) fn of<M: Message>(key: ApiKey, request: &RequestHeader, body: &M) -> Self {
        Self::written(key, request, |writer| {
            body.encode(writer, request.api_version)
        })
    }

    /// As [`Response::of`], for a body written by hand.
    pub(crate) fn written(
        key: ApiKey,
        request: &RequestHeader,
        body: impl FnOnce(&mut Writer),
    ) -> Self {
        Self::sized(key, request, 0, body)
    }

    /// As [`Response::written`], with a buffer that has room for `more_bytes` from the start.
    pub(crate) fn sized(
        key: ApiKey,
        request: &RequestHeader,
        more_bytes: usize,
        body: impl FnOnce(&mut Writer),
    ) -> Self {
        let mut writer = Self::begin_sized(key, request, more_bytes);
        body(&mut writer);
        let bytes = writer.len() - size_of::<i32>();
        Self::finish(writer, bytes)
    }

    /// A writer that holds the length prefix (still zero) and the response header.
    pub(crate) fn begin(key: ApiKey, request: &RequestHeader) -> Writer {
        Self::begin_sized(key, request, 0)
    }

    fn begin_sized(key: ApiKey, request: &RequestHeader, more_bytes: usize) -> Writer {
        let mut writer = Writer::with_capacity(INITIAL_CAPACITY + more_bytes);
        writer.i32(0);
        let header = ResponseHeader {
            correlation_id: request.correlation_id,
        };
        header.encode(&mut writer, key, request.api_version);
        writer
    }

    /// The response whose first part is in `writer`; `bytes` is its length after the prefix.
    pub(crate) fn finish(mut writer: Writer, bytes: usize) -> Self {
        // a response is bounded by fetch.max.bytes and the size of the request
        writer.patch_i32(0, i32::try_from(bytes).unwrap_or(i32::MAX));
        Self {
            head: writer.into_vec(),
            parts: Vec::new(),
        }
    }

    /// Returns the header and body without the length prefix, to embed in another response. The response must not
    /// contain log records.
    pub(crate) fn unframed(self) -> Bytes {
        let bytes = |part: Part| match part {
            Part::Bytes(bytes) => Some(bytes),
            Part::Records(_) => None,
        };
        let mut pieces: Vec<Bytes> = self.into_parts().into_iter().filter_map(bytes).collect();
        let whole = match pieces.len() {
            1 => pieces.remove(0),
            _ => Bytes::from(pieces.concat()),
        };
        whole.slice(size_of::<i32>()..)
    }

    /// The memory that this response holds. Ranges of segments hold none.
    pub(crate) fn held_bytes(&self) -> usize {
        let held = self.parts.iter().map(|part| match part {
            Part::Bytes(bytes) => bytes.len(),
            Part::Records(_) => 0,
        });
        self.head.len() + held.sum::<usize>()
    }

    /// Whether the next response can be sent in the same step.
    pub(crate) fn has_room(&self) -> bool {
        self.head.len() + self.parts.iter().map(Part::bytes).sum::<usize>() < JOINED_BYTES_MAX
    }

    /// Adds the next response, so that both are sent together.
    pub(crate) fn append(&mut self, next: Self) {
        if self.parts.is_empty() && next.head.len() <= COPIED_BYTES_MAX {
            self.head.extend_from_slice(&next.head);
            self.parts = next.parts;
        } else {
            self.parts.extend(next.into_parts());
        }
    }

    pub(crate) fn into_parts(mut self) -> Vec<Part> {
        if !self.head.is_empty() {
            self.parts.insert(0, Part::Bytes(self.head.into()));
        }
        self.parts
    }
}
