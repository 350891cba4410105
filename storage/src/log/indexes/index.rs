//! The sparse index of one segment: from offset, position or timestamp to a batch boundary. Pure.
//!
//! An entry refers to the batch that begins at its position; its timestamp is the largest of all
//! batches *before* it. On disk each entry has a checksum seeded with the segment's base offset, so
//! a torn, foreign or stale entry ends the index instead of misdirecting a read.
//!
//! Only the newest entries stay in memory. The others are read from the file (`index_files`).

use protocol::records::BatchHeader;

/// Bytes of an entry on disk: offset delta 4, position 4, timestamp 8, checksum 4.
pub const ENTRY_BYTES: usize = 20;
/// The timestamp before any batch.
pub const NO_TIMESTAMP: i64 = -1;

/// The distance of the entries that replace a corrupt file. They all stay in memory.
pub(in crate::log) const REBUILT_INTERVAL_BYTES: u64 = 512 * 1024;

/// What a lookup searches for. It finds the last entry that the key follows.
#[derive(Debug, Clone, Copy)]
pub(in crate::log) enum IndexKey {
    /// The batch that holds this offset, relative to the segment's.
    Offset(u64),
    /// The end of a read, which may exceed neither value.
    Position { position: u64, offset_delta: u64 },
    /// The first batch that reaches this timestamp.
    Timestamp(i64),
}

impl IndexKey {
    #[inline]
    pub(in crate::log) fn follows(self, entry: &IndexEntry) -> bool {
        match self {
            Self::Offset(offset_delta) => u64::from(entry.offset_delta) <= offset_delta,
            Self::Position {
                position,
                offset_delta,
            } => u64::from(entry.position) <= position && Self::Offset(offset_delta).follows(entry),
            Self::Timestamp(timestamp) => entry.max_timestamp < timestamp,
        }
    }
}

/// A batch boundary of a segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct IndexEntry {
    /// Base offset of the batch at `position`, relative to the segment's.
    pub offset_delta: u32,
    pub position: u32,
    /// Largest timestamp before `position`.
    pub max_timestamp: i64,
}

impl IndexEntry {
    /// The implicit first entry of every segment. It is not stored.
    pub const START: Self = Self {
        offset_delta: 0,
        position: 0,
        max_timestamp: NO_TIMESTAMP,
    };

    fn encode(self, base_offset: i64, into: &mut Vec<u8>) {
        let begin = into.len();
        into.extend_from_slice(&self.offset_delta.to_be_bytes());
        into.extend_from_slice(&self.position.to_be_bytes());
        into.extend_from_slice(&self.max_timestamp.to_be_bytes());
        let crc = crc32c::crc32c_append(seed(base_offset), &into[begin..]);
        into.extend_from_slice(&crc.to_be_bytes());
    }

    fn decode(bytes: &[u8], seed: u32) -> Option<Self> {
        let (fields, stored) = bytes.split_at_checked(ENTRY_BYTES - 4)?;
        let crc = crc32c::crc32c_append(seed, fields);
        if stored != crc.to_be_bytes() {
            return None;
        }
        Some(Self {
            offset_delta: u32::from_be_bytes(fields[..4].try_into().ok()?),
            position: u32::from_be_bytes(fields[4..8].try_into().ok()?),
            max_timestamp: i64::from_be_bytes(fields[8..16].try_into().ok()?),
        })
    }
}

fn seed(base_offset: i64) -> u32 {
    crc32c::crc32c(&base_offset.to_be_bytes())
}

/// The entries of one segment. Offsets and positions increase, and timestamps never decrease.
#[derive(Debug, Clone, Default)]
pub struct Index {
    /// The number of entries before `entries`, which are only in the file.
    evicted: usize,
    /// What replaces those entries if the file is corrupt.
    rebuilt: Option<Vec<IndexEntry>>,
    entries: Vec<IndexEntry>,
    /// Where the batches seen so far end.
    end_position: u64,
    max_timestamp: Option<i64>,
}

impl Index {
    /// Records an appended batch. Adds an entry if the batch is at least `interval_bytes` past the
    /// previous entry.
    ///
    /// # Panics
    /// The batch does not begin where the one before it ends.
    #[inline(always)]
    pub fn note(&mut self, batch: BatchLocation, interval_bytes: u64) {
        assert_eq!(
            batch.position, self.end_position,
            "batches are noted in order"
        );
        let last = self
            .entries
            .last()
            .map_or(0, |entry| u64::from(entry.position));
        if batch.position - last >= interval_bytes.max(1)
            && let (Ok(offset_delta), Ok(position)) = (
                u32::try_from(batch.offset_delta),
                u32::try_from(batch.position),
            )
        {
            self.entries.push(IndexEntry {
                offset_delta,
                position,
                max_timestamp: self.max_timestamp.unwrap_or(NO_TIMESTAMP),
            });
        }
        self.end_position += batch.bytes;
        let max_timestamp = batch.max_timestamp.max(NO_TIMESTAMP); // the lowest that an entry may have
        self.max_timestamp = self.max_timestamp.max(Some(max_timestamp));
    }

    /// The last boundary that `key` follows, or `None` if the file has to be searched.
    pub(in crate::log) fn find(&self, key: IndexKey) -> Option<IndexEntry> {
        // Most reads are at the end of the log.
        if let Some(last) = self.entries.last().filter(|last| key.follows(last)) {
            return Some(*last);
        }
        let last_of = |entries: &[IndexEntry]| {
            let count = entries.partition_point(|entry| key.follows(entry));
            entries[..count].last().copied()
        };
        last_of(&self.entries).or_else(|| match &self.rebuilt {
            Some(rebuilt) => Some(last_of(rebuilt).unwrap_or(IndexEntry::START)),
            None => (self.evicted == 0).then_some(IndexEntry::START),
        })
    }

    /// Drops entries that are among the first `saved`, and that no lookup from `position` on needs.
    /// It waits until they are half of all, so that each entry is moved about once.
    pub(in crate::log) fn evict(&mut self, position: u64, saved: usize) {
        let is_before = |entry: &IndexEntry| u64::from(entry.position) <= position;
        let unneeded = self.entries.partition_point(is_before).saturating_sub(1);
        let count = unneeded.min(saved.saturating_sub(self.evicted));
        if count == 0 || count < self.entries.len() / 2 {
            return;
        }
        if let Some(rebuilt) = &mut self.rebuilt {
            for entry in &self.entries[..count] {
                let last = rebuilt.last().map_or(0, |last| u64::from(last.position));
                if u64::from(entry.position) >= last + REBUILT_INTERVAL_BYTES {
                    rebuilt.push(*entry);
                }
            }
        }
        self.entries = self.entries[count..].to_vec();
        self.evicted += count;
    }

    /// Makes this the end of an index whose file has `evicted` entries before it.
    pub(in crate::log) fn after(self, evicted: usize) -> Self {
        Self { evicted, ..self }
    }

    pub(in crate::log) fn evicted_count(&self) -> usize {
        self.evicted
    }

    /// Lookups use these entries instead of the file from now on.
    pub(in crate::log) fn set_rebuilt(&mut self, mut entries: Vec<IndexEntry>) {
        if let Some(first) = self.entries.first() {
            entries.retain(|entry| entry.position < first.position);
        }
        entries.shrink_to_fit();
        self.rebuilt = Some(entries);
    }

    pub(in crate::log) fn is_rebuilt(&self) -> bool {
        self.rebuilt.is_some()
    }

    /// Largest timestamp of the segment; `None` while it is empty.
    #[must_use]
    pub fn max_timestamp(&self) -> Option<i64> {
        self.max_timestamp
    }

    /// The end of the last recorded batch.
    #[must_use]
    pub fn end_position(&self) -> u64 {
        self.end_position
    }

    /// The entries that are in memory.
    #[must_use]
    pub fn entries(&self) -> &[IndexEntry] {
        &self.entries
    }

    #[must_use]
    pub fn entries_count(&self) -> usize {
        self.evicted + self.entries.len()
    }

    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.entries_count() as u64 * ENTRY_BYTES as u64
    }

    /// Encodes the entries from number `first` on, which must be in memory.
    #[must_use]
    pub fn encode_from(&self, first: usize, base_offset: i64) -> Vec<u8> {
        let entries = self.entries.get(first - self.evicted..).unwrap_or_default();
        let mut bytes = Vec::with_capacity((entries.len() + 1) * ENTRY_BYTES);
        for entry in entries {
            entry.encode(base_offset, &mut bytes);
        }
        bytes
    }

    /// The entry that ends the index of a sealed segment: its end, and its largest timestamp.
    #[must_use]
    pub fn encode_end(&self, end_offset: i64, base_offset: i64) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(ENTRY_BYTES);
        let end = IndexEntry {
            offset_delta: u32::try_from(end_offset - base_offset).unwrap_or(u32::MAX),
            position: u32::try_from(self.end_position).unwrap_or(u32::MAX),
            max_timestamp: self.max_timestamp.unwrap_or(NO_TIMESTAMP),
        };
        end.encode(base_offset, &mut bytes);
        bytes
    }

    /// Decodes entries while they are valid, increasing and before `end_position`. The result ends
    /// at its last entry, so the caller must record the batches from there on again.
    #[must_use]
    pub fn decode(bytes: &[u8], base_offset: i64, end_position: u64) -> Self {
        let mut index = Self::default();
        let mut last = IndexEntry::START;
        let seed = seed(base_offset);
        for stored in bytes.as_chunks::<ENTRY_BYTES>().0 {
            let Some(entry) = IndexEntry::decode(stored, seed) else {
                break;
            };
            let rises = entry.position > last.position
                && entry.offset_delta > last.offset_delta
                && entry.max_timestamp >= last.max_timestamp;
            if !rises || u64::from(entry.position) >= end_position {
                break;
            }
            index.entries.push(entry);
            last = entry;
        }
        index.end_position = u64::from(last.position);
        index.max_timestamp = (last.position > 0).then_some(last.max_timestamp);
        index
    }

    /// Reads the index of a sealed segment of `segment_bytes`; `None` when it does not end with
    /// the entry that sealing wrote.
    #[must_use]
    pub fn decode_sealed(bytes: &[u8], base_offset: i64, segment_bytes: u64) -> Option<Self> {
        let (entries, end) = bytes.split_at_checked(bytes.len().checked_sub(ENTRY_BYTES)?)?;
        let end = IndexEntry::decode(end, seed(base_offset))?;
        if u64::from(end.position) != segment_bytes {
            return None;
        }
        let mut index = Self::decode(entries, base_offset, segment_bytes);
        if index.entries.len() * ENTRY_BYTES != entries.len() {
            return None;
        }
        index.end_position = segment_bytes;
        index.max_timestamp = Some(end.max_timestamp);
        Some(index)
    }

    /// The entry that these bytes of an index file end with, if it is valid.
    pub(in crate::log) fn last_entry(bytes: &[u8], base_offset: i64) -> Option<IndexEntry> {
        let at = bytes.len().checked_sub(ENTRY_BYTES)?;
        IndexEntry::decode(&bytes[at..], seed(base_offset))
    }

    /// The end offset of a sealed segment, according to the last entry of its index file.
    #[must_use]
    pub fn sealed_end(bytes: &[u8], base_offset: i64, segment_bytes: u64) -> Option<i64> {
        let end = Self::last_entry(bytes, base_offset)?;
        let is_end = u64::from(end.position) == segment_bytes;
        is_end.then(|| base_offset + i64::from(end.offset_delta))
    }
}

/// The position of a batch and the fields that the index needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BatchLocation {
    /// Base offset relative to the segment's.
    pub offset_delta: u64,
    pub position: u64,
    pub bytes: u64,
    pub max_timestamp: i64,
}

impl BatchLocation {
    pub(crate) fn of(header: &BatchHeader, segment_base: i64, position: u64) -> Self {
        Self {
            offset_delta: header.base_offset.abs_diff(segment_base),
            position,
            bytes: header.size_bytes() as u64,
            max_timestamp: header.max_timestamp,
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn filled(batches: &[(u64, u64, i64)], interval_bytes: u64) -> (Index, Vec<BatchLocation>) {
        let mut index = Index::default();
        let mut locations = Vec::new();
        let (mut offset_delta, mut position) = (0, 0);
        for (records, bytes, max_timestamp) in batches {
            let location = BatchLocation {
                offset_delta,
                position,
                bytes: *bytes,
                max_timestamp: *max_timestamp,
            };
            index.note(location, interval_bytes);
            locations.push(location);
            offset_delta += records;
            position += bytes;
        }
        (index, locations)
    }

    fn some_batches() -> impl Strategy<Value = Vec<(u64, u64, i64)>> {
        prop::collection::vec((1..50_u64, 61..3_000_u64, 0..1_000_i64), 1..80)
    }

    proptest! {
        #[test]
        fn lookup_by_offset_never_passes_the_batch(batches in some_batches(), interval in 0..8_000_u64) {
            let (index, locations) = filled(&batches, interval);
            for location in &locations {
                let entry = index.find(IndexKey::Offset(location.offset_delta)).unwrap();
                prop_assert!(u64::from(entry.position) <= location.position);
                prop_assert!(location.position - u64::from(entry.position) <= interval + 3_000);
                prop_assert!(locations.iter().any(|other| other.position == u64::from(entry.position)));
            }
        }

        #[test]
        fn lookup_by_timestamp_skips_nothing(batches in some_batches(), timestamp in 0..1_000_i64) {
            let (index, locations) = filled(&batches, 4_096);
            let from = u64::from(index.find(IndexKey::Timestamp(timestamp)).unwrap().position);
            prop_assert!(locations.iter().all(|location| location.position >= from || location.max_timestamp < timestamp));
        }

        #[test]
        fn eviction_keeps_what_is_unsaved_or_needed(batches in some_batches(), from: prop::sample::Index, saved in 0..80_usize) {
            let (whole, locations) = filled(&batches, 1_000);
            let (mut index, from) = (whole.clone(), from.get(&locations).position);
            index.evict(from, saved);
            prop_assert_eq!(index.entries_count(), whole.entries_count());
            prop_assert_eq!(index.encode_from(saved, 0), whole.encode_from(saved, 0));
            for location in &locations {
                let key = IndexKey::Offset(location.offset_delta);
                let is_in_file = index.find(key).is_none() && location.position < from;
                prop_assert!(is_in_file || index.find(key) == whole.find(key));
            }
        }

        #[test]
        fn stored_entries_round_trip(batches in some_batches(), base_offset: u32) {
            let (index, locations) = filled(&batches, 4_096);
            let base_offset = i64::from(base_offset);
            let mut bytes = index.encode_from(0, base_offset);
            let read = Index::decode(&bytes, base_offset, index.end_position());
            prop_assert_eq!(&read.entries, &index.entries);
            prop_assert!(Index::decode(&bytes, base_offset + 1, index.end_position()).entries.is_empty());
            prop_assert!(Index::decode_sealed(&bytes, base_offset, index.end_position()).is_none());
            let last = locations.last().unwrap();
            bytes.extend(index.encode_end(base_offset + i64::try_from(last.offset_delta).unwrap() + 1, base_offset));
            let sealed = Index::decode_sealed(&bytes, base_offset, index.end_position()).unwrap();
            prop_assert_eq!(&sealed.entries, &index.entries);
            prop_assert_eq!(sealed.max_timestamp(), index.max_timestamp());
        }

        #[test]
        fn a_corrupt_entry_ends_the_index(batches in some_batches(), at: prop::sample::Index) {
            let (index, _) = filled(&batches, 1_000);
            let mut bytes = index.encode_from(0, 9);
            if bytes.is_empty() {
                return Ok(());
            }
            let at = at.index(bytes.len());
            bytes[at] ^= 0x10;
            let read = Index::decode(&bytes, 9, index.end_position());
            prop_assert_eq!(read.entries.len(), at / ENTRY_BYTES);
        }

        #[test]
        fn a_decoded_index_continues_like_the_original(batches in some_batches(), split: prop::sample::Index) {
            let (index, locations) = filled(&batches, 2_000);
            let split = locations[split.index(locations.len())].position;
            let mut again = Index::decode(&index.encode_from(0, 0), 0, split);
            let end = again.end_position();
            for location in locations.iter().filter(|location| location.position >= end) {
                again.note(*location, 2_000);
            }
            // The entry at the end of the decoded part exists already.
            prop_assert_eq!(&again.entries, &index.entries);
            prop_assert_eq!(again.max_timestamp(), index.max_timestamp());
        }
    }
}
