//! The aborted transactions of one segment, and Kafka's `.txnindex` file of them. Pure.
//!
//! A transaction is listed in the segment that holds its marker, in marker order. The lowest first
//! offset stays in memory when the entries are dropped, so a reader can skip indexes that cannot
//! affect it.

use std::collections::BTreeSet;

use bytes::{Buf as _, BufMut as _};
use foldhash::HashMap;
use protocol::records::BatchHeader;

use crate::log::producer_state::producer::Producer;
use crate::log::producer_state::producers::{Ended, Producers};
use crate::log::producer_state::transactions::TransactionEnd;
use crate::units::to_usize;

/// Kafka's format: a version, then four numbers.
pub const ENTRY_BYTES: usize = 34;
const VERSION: i16 = 0;

/// An aborted transaction: the producer's records between these offsets were never committed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AbortedTransaction {
    pub producer_id: i64,
    pub first_offset: i64,
    /// The offset of the abort marker.
    pub last_offset: i64,
    /// The last stable offset after this marker. No later entry begins before it.
    pub last_stable_offset: i64,
}

impl AbortedTransaction {
    fn encode(&self, bytes: &mut Vec<u8>) {
        bytes.put_i16(VERSION);
        bytes.put_i64(self.producer_id);
        bytes.put_i64(self.first_offset);
        bytes.put_i64(self.last_offset);
        bytes.put_i64(self.last_stable_offset);
    }
}

/// The size and the checksum of a file, such as a transaction index.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Digest {
    pub bytes: u64,
    /// `None` until a file that no snapshot describes has been read.
    pub crc: Option<u32>,
}

impl Default for Digest {
    fn default() -> Self {
        Self {
            bytes: 0,
            crc: Some(0),
        }
    }
}

impl Digest {
    pub(crate) fn of(file: &[u8]) -> Self {
        Self::default().followed_by(file)
    }

    pub(in crate::log) fn of_size(bytes: u64) -> Self {
        Self { bytes, crc: None }
    }

    pub(in crate::log) fn followed_by(self, more: &[u8]) -> Self {
        Self {
            bytes: self.bytes + more.len() as u64,
            crc: self.crc.map(|crc| crc32c::crc32c_append(crc, more)),
        }
    }

    pub(crate) fn matches(self, found: Self) -> bool {
        self.bytes == found.bytes && (self.crc.is_none() || self.crc == found.crc)
    }
}

/// Finds the aborted transactions in a scan of a log.
#[derive(Debug, Default)]
pub(in crate::log) struct OpenTransactions {
    by_producer: HashMap<i64, i64>,
    first_offsets: BTreeSet<i64>,
}

impl OpenTransactions {
    /// Adds the transaction that this batch aborts, if any, to `aborted`.
    pub(in crate::log) fn note(
        &mut self,
        header: &BatchHeader,
        batch: &[u8],
        aborted: &mut AbortedIndex,
    ) {
        let producer_id = header.producer_id;
        if !header.is_control() {
            if header.is_transactional() {
                let first_offset = self
                    .by_producer
                    .entry(producer_id)
                    .or_insert(header.base_offset);
                self.first_offsets.insert(*first_offset);
            }
            return;
        }
        let Some(first_offset) = self.by_producer.remove(&producer_id) else {
            return;
        };
        self.first_offsets.remove(&first_offset);
        if TransactionEnd::of_batch(batch, header).is_some_and(|end| !end.committed) {
            let open = self.first_offsets.first().copied();
            aborted.push(AbortedTransaction {
                producer_id,
                first_offset,
                last_offset: header.last_offset(),
                last_stable_offset: open.unwrap_or_else(|| header.next_offset()),
            });
        }
    }
}

/// The transaction index of one segment.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AbortedIndex {
    /// The number of entries before `entries`, which are only in the file.
    evicted: usize,
    /// Of all entries.
    digest: Digest,
    /// The file has not been compared with the digest yet.
    is_unread: bool,
    entries: Vec<AbortedTransaction>,
    /// The lowest first offset of any entry; `None` if there are no entries.
    lowest_first_offset: Option<i64>,
}

impl AbortedIndex {
    /// An index that is in a file and has not been read.
    pub(in crate::log) fn unread(digest: Digest) -> Self {
        if digest.bytes == 0 {
            return Self::default();
        }
        Self {
            evicted: to_usize(digest.bytes) / ENTRY_BYTES,
            digest,
            is_unread: true,
            entries: Vec::new(),
            lowest_first_offset: Some(i64::MIN),
        }
    }

    pub(crate) fn digest(&self) -> Digest {
        self.digest
    }

    /// Whether the file has what was written to it. If not, the next read compares it again.
    pub(in crate::log) fn verify(&mut self, file: Digest) -> bool {
        let is_intact = self.digest.matches(file) && file.bytes.is_multiple_of(ENTRY_BYTES as u64);
        if is_intact {
            self.digest = file;
        }
        self.is_unread = !is_intact;
        is_intact
    }

    /// How many entries of the file a read from this offset has to search; `None` if the file has to
    /// be verified first.
    pub(in crate::log) fn entries_to_search(&self, from: i64) -> Option<usize> {
        let first = self.entries.first();
        if first.is_some_and(|first| first.last_offset <= from) {
            return Some(0);
        }
        (!self.is_unread || self.evicted == 0).then_some(self.evicted)
    }

    /// Adds an aborted transaction; ignores a committed one.
    pub fn note(&mut self, ended: &Ended, last_stable_offset: i64) {
        if ended.committed {
            return;
        }
        self.push(AbortedTransaction {
            producer_id: ended.producer_id,
            first_offset: ended.first_offset,
            last_offset: ended.marker_offset,
            last_stable_offset,
        });
    }

    pub(crate) fn push(&mut self, entry: AbortedTransaction) {
        let mut encoded = Vec::with_capacity(ENTRY_BYTES);
        entry.encode(&mut encoded);
        self.digest = self.digest.followed_by(&encoded);
        self.push_decoded(entry);
    }

    fn push_decoded(&mut self, entry: AbortedTransaction) {
        let lowest = self.lowest_first_offset.unwrap_or(i64::MAX);
        self.lowest_first_offset = Some(lowest.min(entry.first_offset));
        self.entries.push(entry);
    }

    /// Drops entries that are among the first `saved`, and that no read from `offset` on needs. It
    /// waits until they are half of all, so that each entry is moved about once.
    pub(in crate::log) fn evict(&mut self, offset: i64, saved: usize) {
        let before = self
            .entries
            .partition_point(|entry| entry.last_offset <= offset);
        let count = before
            .saturating_sub(1)
            .min(saved.saturating_sub(self.evicted));
        if count > 0 && count >= self.entries.len() / 2 {
            self.entries = self.entries[count..].to_vec();
            self.evicted += count;
        }
    }

    /// The entries that are in memory.
    #[must_use]
    pub fn entries(&self) -> &[AbortedTransaction] {
        &self.entries
    }

    #[must_use]
    pub fn entries_count(&self) -> usize {
        self.evicted + self.entries.len()
    }

    /// Whether an entry may begin before an offset.
    #[must_use]
    pub fn may_begin_before(&self, offset: i64) -> bool {
        self.lowest_first_offset
            .is_some_and(|lowest| lowest < offset)
    }

    /// Adds the transactions in memory that overlap `from..upto` to `found`. Returns true if later
    /// segments cannot add any more.
    pub fn collect(&self, from: i64, upto: i64, found: &mut Vec<AbortedTransaction>) -> bool {
        let ended_before = self
            .entries
            .partition_point(|entry| entry.last_offset < from);
        for entry in &self.entries[ended_before..] {
            if entry.first_offset < upto {
                found.push(*entry);
            }
            if entry.last_stable_offset >= upto {
                return true;
            }
        }
        false
    }

    /// Encodes the entries from number `entry` on, which must be in memory.
    #[must_use]
    pub fn encode_from(&self, entry: usize) -> Vec<u8> {
        let entries = self.entries.get(entry - self.evicted..).unwrap_or_default();
        let mut bytes = Vec::with_capacity(entries.len() * ENTRY_BYTES);
        for entry in entries {
            entry.encode(&mut bytes);
        }
        bytes
    }

    /// Decodes consecutive entries of a file. Returns `None` if any is corrupt.
    #[must_use]
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let index = Self::decode_before(bytes, i64::MAX);
        (index.entries.len() == bytes.len() / ENTRY_BYTES).then_some(index)
    }

    /// Decodes the entries whose markers are before `end_offset`, which are known to be complete.
    /// After a crash, the rest of the file may hold anything, such as zeros.
    #[must_use]
    pub fn decode_before(bytes: &[u8], end_offset: i64) -> Self {
        let mut index = Self::default();
        let mut last_marker = -1;
        for bytes in bytes.as_chunks::<ENTRY_BYTES>().0 {
            let entry = decode_entry(bytes);
            let known = entry.filter(|entry| {
                let follows = entry.last_offset > last_marker;
                follows && entry.last_offset < end_offset
            });
            let Some(entry) = known else { break };
            last_marker = entry.last_offset;
            index.push_decoded(entry);
        }
        index.digest = Digest::of(&bytes[..index.entries.len() * ENTRY_BYTES]);
        index
    }
}

/// Adds the transactions of an index file that begin before `offset` to the producer state, so that
/// a scan from there finds the same entries. Their batches and markers supply the producer epochs.
pub(crate) fn restore_open_at(offset: i64, file: &[u8], producers: &mut Producers) {
    for entry in AbortedIndex::decode_before(file, i64::MAX).entries {
        if entry.first_offset < offset && producers.get(entry.producer_id).is_none() {
            let mut producer = Producer::new(0, 0);
            producer.txn_first_offset = Some(entry.first_offset);
            producers.restore(entry.producer_id, producer);
        }
    }
}

fn decode_entry(mut bytes: &[u8]) -> Option<AbortedTransaction> {
    let version = bytes.try_get_i16().ok()?;
    let entry = AbortedTransaction {
        producer_id: bytes.try_get_i64().ok()?,
        first_offset: bytes.try_get_i64().ok()?,
        last_offset: bytes.try_get_i64().ok()?,
        last_stable_offset: bytes.try_get_i64().ok()?,
    };
    // A transaction has at least one record before its marker.
    let is_whole = version == VERSION && (0..entry.last_offset).contains(&entry.first_offset);
    is_whole.then_some(entry)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn index(spans: &[(i64, i64, i64)]) -> AbortedIndex {
        let mut index = AbortedIndex::default();
        for (first_offset, marker_offset, last_stable_offset) in spans {
            let ended = Ended {
                producer_id: *first_offset,
                first_offset: *first_offset,
                marker_offset: *marker_offset,
                committed: false,
            };
            index.note(&ended, *last_stable_offset);
        }
        index
    }

    fn found(index: &AbortedIndex, from: i64, upto: i64) -> (Vec<i64>, bool) {
        let mut found = Vec::new();
        let complete = index.collect(from, upto, &mut found);
        (
            found.iter().map(|entry| entry.first_offset).collect(),
            complete,
        )
    }

    #[test]
    fn a_read_gets_the_transactions_that_touch_it() {
        let index = index(&[(10, 15, 16), (20, 30, 25), (25, 40, 41)]);
        assert_eq!(found(&index, 0, 10), (vec![], true));
        assert_eq!(found(&index, 0, 11), (vec![10], true));
        assert_eq!(found(&index, 16, 22), (vec![20], true));
        assert_eq!(found(&index, 26, 35), (vec![20, 25], true));
        assert_eq!(found(&index, 31, 50), (vec![25], false));
        assert!(index.may_begin_before(11) && !index.may_begin_before(10));
    }

    #[test]
    fn committed_transactions_are_not_listed() {
        let mut index = AbortedIndex::default();
        let ended = Ended {
            producer_id: 1,
            first_offset: 2,
            marker_offset: 3,
            committed: true,
        };
        index.note(&ended, 4);
        assert_eq!(index, AbortedIndex::default());
    }

    #[test]
    fn a_file_counts_up_to_the_recovery_point() {
        let index = index(&[(10, 15, 16), (20, 30, 25)]);
        let mut bytes = index.encode_from(0);
        assert_eq!(AbortedIndex::decode_before(&bytes, 31), index);
        let before = AbortedIndex::decode_before(&bytes, 30);
        assert_eq!(before.entries_count(), 1);
        assert_eq!(AbortedIndex::decode(&bytes), Some(index.clone()));
        bytes.extend([0; ENTRY_BYTES]);
        assert_eq!(AbortedIndex::decode_before(&bytes, 50), index);
        assert_eq!(AbortedIndex::decode(&bytes), None);
        bytes[1] = 9;
        assert_eq!(AbortedIndex::decode(&bytes), None);
    }

    proptest! {
        #[test]
        fn no_bytes_make_the_reader_panic(bytes in prop::collection::vec(any::<u8>(), 0..200), end: i64) {
            let _read = (AbortedIndex::decode(&bytes), AbortedIndex::decode_before(&bytes, end));
        }
    }
}
