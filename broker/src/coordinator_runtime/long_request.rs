//! Handles a request that produces very many records. The request is processed in parts, each as a
//! piece of the shard's long work, and the response is sent when all parts are durable. Shell.

use std::pin::Pin;
use std::rc::Rc;

use coordinator::machine::{Decision, Now};
use futures_lite::future;
use protocol::error_code::ErrorCode;
use smallvec::SmallVec;

use super::Coordinated;
use super::running::Running;
use crate::shard::Shard;
use crate::shard::long_work::Pieces;

/// The number of request entries that are processed together.
pub(crate) const ENTRIES_PER_PART: usize = 500;

/// Splits the items of a request into parts of about [`ENTRIES_PER_PART`] entries. Returns at
/// least one part.
pub(crate) fn parts<T>(items: Vec<T>, entries: impl Fn(&T) -> usize) -> Vec<Vec<T>> {
    let (mut parts, mut part, mut size) = (Vec::new(), Vec::new(), 0);
    for item in items {
        if size >= ENTRIES_PER_PART {
            parts.push(std::mem::take(&mut part));
            size = 0;
        }
        size += entries(&item);
        part.push(item);
    }
    parts.push(part);
    parts
}

/// A part that has been decided. Resolves to its response once its records are durable.
type Part<'a, R> = Pin<Box<dyn Future<Output = Result<R, ErrorCode>> + 'a>>;

/// A request that is written in several parts, with the parts that were submitted so far.
pub(crate) struct LongRequest<'a, M: Coordinated, R> {
    running: &'a Rc<Running<M>>,
    shard: &'a Rc<Shard>,
    pieces: Pieces<'a>,
    parts: SmallVec<Part<'a, R>, 1>,
}

impl<'a, M: Coordinated, R: 'a> LongRequest<'a, M, R> {
    pub(crate) fn new(running: &'a Rc<Running<M>>, shard: &'a Rc<Shard>) -> Self {
        Self {
            running,
            shard,
            pieces: shard.long_work.pieces(),
            parts: SmallVec::new(),
        }
    }

    /// Decides and appends the next part, of `entries` entries, without waiting until it is
    /// durable.
    pub(crate) async fn part(
        &mut self,
        entries: usize,
        decide: impl FnOnce(&mut M, Now) -> Decision<M, R> + 'a,
    ) {
        self.pieces.spend(entries).await;
        let mut part = Box::pin(self.running.write(self.shard, decide));
        match future::poll_once(&mut part).await {
            Some(written) => self.parts.push(Box::pin(std::future::ready(written))),
            None => self.parts.push(part),
        }
    }

    /// Returns the responses of all parts once they are durable.
    ///
    /// # Errors
    /// A part could not be written. Other parts may have been written.
    pub(crate) async fn written(self) -> Result<Vec<R>, ErrorCode> {
        let mut responses = Vec::with_capacity(self.parts.len());
        for part in self.parts {
            responses.push(part.await?);
        }
        Ok(responses)
    }
}
