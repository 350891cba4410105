//! Bounds the memory of the console's responses: each one, and all that clients have not read yet. Pure.

use std::io;
use std::sync::Arc;

use anyhow::anyhow;
use bytes::Bytes;
use serde_json::Value;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

const RESPONSE_BYTES_MAX: usize = 16 << 20;
const UNREAD_BYTES_MAX: usize = 64 << 20;
/// The limit on connections bounds responses up to this size, so they are always sent.
const SMALL_BYTES: usize = 128 << 10;

/// Escapes make JSON up to six times as long as its text, so the limit applies while it is written.
pub(crate) fn to_json(value: &Value) -> anyhow::Result<String> {
    let mut writer = Bounded(Vec::new());
    serde_json::to_writer(&mut writer, value).map_err(|_| {
        anyhow!(
            "the response is larger than {} MiB; use the command line",
            RESPONSE_BYTES_MAX >> 20
        )
    })?;
    writer.0.shrink_to_fit();
    Ok(String::from_utf8(writer.0)?)
}

struct Bounded(Vec<u8>);

impl io::Write for Bounded {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.0.len() + bytes.len() > RESPONSE_BYTES_MAX {
            return Err(io::ErrorKind::OutOfMemory.into());
        }
        self.0.extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The budget of large responses that wait for their clients.
pub(crate) struct Unread(Arc<Semaphore>);

struct Reserved {
    body: String,
    _permit: OwnedSemaphorePermit,
}

impl AsRef<[u8]> for Reserved {
    fn as_ref(&self) -> &[u8] {
        self.body.as_bytes()
    }
}

impl Unread {
    pub(crate) fn new() -> Self {
        Self(Arc::new(Semaphore::new(UNREAD_BYTES_MAX)))
    }

    /// The body counts against the budget until it is dropped. `None` if the budget is used up.
    pub(crate) fn reserve(&self, body: String) -> Option<Bytes> {
        if body.len() <= SMALL_BYTES {
            return Some(body.into());
        }
        let bytes = u32::try_from(body.len()).ok()?;
        let permit = Arc::clone(&self.0).try_acquire_many_owned(bytes).ok()?;
        Some(Bytes::from_owner(Reserved {
            body,
            _permit: permit,
        }))
    }
}
