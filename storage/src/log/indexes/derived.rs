//! What a snapshot records of the files that have no checksum of their own: the leader epoch
//! checkpoint and the transaction indexes. Pure.

use crate::log::indexes::aborted::Digest;
use crate::log::indexes::leader_epochs::LeaderEpochs;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DerivedFiles {
    pub epochs: LeaderEpochs,
    /// By base offset, for the segments that have aborted transactions.
    pub aborted: Vec<AbortedFile>,
}

/// The transaction index of one segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AbortedFile {
    pub base_offset: i64,
    /// Another size means that compaction has replaced the segment since. The same size does not rule that out.
    pub segment_bytes: u64,
    pub digest: Digest,
}

impl DerivedFiles {
    pub(crate) fn new(epochs: &LeaderEpochs, segments: impl Iterator<Item = AbortedFile>) -> Self {
        Self {
            epochs: epochs.clone(),
            aborted: segments.filter(|file| file.digest.bytes > 0).collect(),
        }
    }

    /// What is recorded of the transaction index of a segment with this size.
    pub(crate) fn digest_of(&self, base_offset: i64, segment_bytes: u64) -> Option<Digest> {
        let at = self
            .aborted
            .binary_search_by_key(&base_offset, |file| file.base_offset);
        let file = self.aborted[at.ok()?];
        (file.segment_bytes == segment_bytes).then_some(file.digest)
    }
}
