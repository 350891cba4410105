//! Lets one thread of the process at a time decompress a payload that needs much memory. Shell.
//!
//! A zstd frame of a few kilobytes can fill a window of 128 MiB, and a snappy block is decompressed as a whole. Payloads
//! of clients with default settings need neither.
#![expect(
    clippy::disallowed_types,
    reason = "a shard checks that the lock is free before it decompresses a large payload"
)]

use std::sync::{Mutex, MutexGuard, PoisonError};

/// A caller that limits the decompressed size to this never waits for another thread.
pub const SMALL_PAYLOAD_BYTES_MAX: usize = 4 << 20;

static TURN: Mutex<()> = Mutex::new(());

/// Whether the decompression of a large payload would block the calling thread now.
pub fn is_decompressing_large_payload() -> bool {
    TURN.try_lock().is_err()
}

/// The turn lasts from [`Self::take`] until this is dropped.
#[derive(Default)]
pub(super) struct LargePayloadTurn(Option<MutexGuard<'static, ()>>);

impl LargePayloadTurn {
    pub(super) fn take(&mut self) {
        self.0
            .get_or_insert_with(|| TURN.lock().unwrap_or_else(PoisonError::into_inner));
    }
}
