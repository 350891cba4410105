//! The on-disk format of a journal: superblocks, commits and their entries. Pure: it encodes and
//! decodes bytes, and validates every number that it reads.
//!
//! A commit is one write: a header, then entries back to back, then zeros up to the next page. One
//! checksum covers all of it, so a commit is atomic. The incarnation, a random number for each
//! file, prevents user data from being mistaken for a commit.

use std::mem::offset_of;
use std::ops::Range;

use protocol::checksum::crc32c_append;
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;
use thiserror::Error;
use zerocopy::little_endian::{I32, I64, U32, U64};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned, transmute};

/// The size and alignment unit of every journal write.
pub const PAGE_BYTES: u64 = 4096;
/// The two superblock pages; the region of commits follows.
pub const SUPERBLOCKS_BYTES: u64 = 2 * PAGE_BYTES;
/// The size of a commit header.
pub const COMMIT_HEADER_BYTES: usize = size_of::<RawCommitHeader>();
/// The size of an entry header.
pub const ENTRY_HEADER_BYTES: usize = size_of::<RawEntryHeader>();

const PAGE: usize = crate::units::to_usize(PAGE_BYTES);
const SUPERBLOCK_MAGIC: u64 = u64::from_be_bytes(*b"MRJSUPER");
const COMMIT_MAGIC: u32 = u32::from_be_bytes(*b"MRJC");
const ENTRY_MAGIC: u32 = u32::from_be_bytes(*b"MRJE");
const FORMAT_VERSION: u32 = 1;
const COMMIT_CRC_COVERS_FROM: usize = offset_of!(RawCommitHeader, incarnation);
const FLAG_RELAXED: u32 = 1;
const FLAG_PREWRITTEN: u32 = 2;

/// [`Superblock`] as it is on disk. All three layouts are little-endian, without padding.
#[derive(FromBytes, IntoBytes, Immutable, KnownLayout, Unaligned)]
#[repr(C)]
struct RawSuperblock {
    magic: U64,
    version: U32,
    flags: U32,
    generation: U64,
    incarnation: U64,
    region_bytes: U64,
    live_start: U64,
    next_sequence: U64,
    crc: U32,
}

impl RawSuperblock {
    /// The checksum of the fields before `crc`.
    fn compute_crc(&self) -> u32 {
        crc32c::crc32c(&self.as_bytes()[..offset_of!(Self, crc)])
    }
}

/// [`CommitHeader`] as it is on disk.
#[derive(FromBytes, IntoBytes, Immutable, KnownLayout, Unaligned)]
#[repr(C)]
struct RawCommitHeader {
    magic: U32,
    /// Covers the rest of the header and the entries.
    crc: U32,
    incarnation: U64,
    sequence: U64,
    bytes: U32,
    entries_count: U32,
    earlier_in_flight: U32,
    reserved: [u8; 4],
}

/// [`EntryHeader`] as it is on disk.
#[derive(FromBytes, IntoBytes, Immutable, KnownLayout, Unaligned)]
#[repr(C)]
struct RawEntryHeader {
    magic: U32,
    partition: I32,
    topic_id: [u8; 16],
    segment_base: I64,
    append_position: U64,
    byte_position: U64,
    append_offset: I64,
    end_offset: I64,
    durable_offset: I64,
    bytes: U32,
    reserved: [u8; 4],
}

/// Why journal data is invalid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum FormatError {
    #[error("no superblock here")]
    NoSuperblock,
    #[error("superblock of format {version}, this version reads {FORMAT_VERSION}")]
    UnknownVersion { version: u32 },
    #[error("superblock says region of {region_bytes} bytes, which no journal has")]
    BadRegion { region_bytes: u64 },
    #[error("entry {index} of commit {sequence} is damaged although the checksum is right")]
    BadEntry { sequence: u64, index: u32 },
}

/// Where the live region begins. Two pages alternate, so that a torn write leaves the older one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Superblock {
    /// Increases by one with every superblock written. The valid one with the higher generation
    /// wins.
    pub generation: u64,
    /// Random number of this file, repeated in each commit.
    pub incarnation: u64,
    /// The size of the commit region. The file may be shorter, because a lap uses only its front.
    pub region_bytes: u64,
    /// The logical position of the first live commit. It only increases; modulo `region_bytes` it
    /// is the offset in the region.
    pub live_start: u64,
    /// Sequence of the commit at `live_start`.
    pub next_sequence: u64,
    /// The writer acknowledged before commits were durable.
    pub relaxed: bool,
    /// The whole region has been written once: every commit is a plain overwrite.
    pub prewritten: bool,
}

impl Superblock {
    /// The page that holds this superblock.
    #[must_use]
    pub fn encode(&self) -> [u8; PAGE] {
        let mut flags = 0;
        if self.relaxed {
            flags |= FLAG_RELAXED;
        }
        if self.prewritten {
            flags |= FLAG_PREWRITTEN;
        }
        let mut raw = RawSuperblock {
            magic: SUPERBLOCK_MAGIC.into(),
            version: FORMAT_VERSION.into(),
            flags: flags.into(),
            generation: self.generation.into(),
            incarnation: self.incarnation.into(),
            region_bytes: self.region_bytes.into(),
            live_start: self.live_start.into(),
            next_sequence: self.next_sequence.into(),
            crc: U32::ZERO,
        };
        raw.crc.set(raw.compute_crc());
        let mut page = [0; PAGE];
        page[..size_of::<RawSuperblock>()].copy_from_slice(raw.as_bytes());
        page
    }

    /// Reads one superblock page.
    ///
    /// # Errors
    /// The page holds none, or one of another format.
    pub fn decode(page: &[u8]) -> Result<Self, FormatError> {
        let (raw, _) =
            RawSuperblock::ref_from_prefix(page).map_err(|_| FormatError::NoSuperblock)?;
        if raw.magic.get() != SUPERBLOCK_MAGIC || raw.crc.get() != raw.compute_crc() {
            return Err(FormatError::NoSuperblock);
        }
        let version = raw.version.get();
        if version != FORMAT_VERSION {
            return Err(FormatError::UnknownVersion { version });
        }
        let flags = raw.flags.get();
        let region_bytes = raw.region_bytes.get();
        if region_bytes == 0 || !region_bytes.is_multiple_of(PAGE_BYTES) {
            return Err(FormatError::BadRegion { region_bytes });
        }
        Ok(Self {
            generation: raw.generation.get(),
            incarnation: raw.incarnation.get(),
            region_bytes,
            live_start: raw.live_start.get(),
            next_sequence: raw.next_sequence.get(),
            relaxed: flags & FLAG_RELAXED != 0,
            prewritten: flags & FLAG_PREWRITTEN != 0,
        })
    }

    /// Returns the newest valid superblock of the two pages at the start of a journal.
    ///
    /// # Errors
    /// Neither page holds a superblock.
    pub fn newest(pages: &[u8]) -> Result<Self, FormatError> {
        let (first, second) = pages.split_at(pages.len().min(PAGE));
        match (Self::decode(first), Self::decode(second)) {
            (Ok(first), Ok(second)) if first.generation > second.generation => Ok(first),
            (_, Ok(second)) => Ok(second),
            (Ok(first), Err(_)) => Ok(first),
            (Err(error), Err(_)) => Err(error),
        }
    }

    /// Byte of the file at which this superblock is written.
    #[must_use]
    pub fn file_position(&self) -> u64 {
        (self.generation % 2) * PAGE_BYTES
    }
}

/// The header of a commit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CommitHeader {
    pub incarnation: u64,
    /// Rises by one from commit to commit.
    pub sequence: u64,
    /// Header and entries, without the padding.
    pub bytes: u32,
    pub entries_count: u32,
    /// How many commits before this one were not acknowledged when it was made.
    pub earlier_in_flight: u32,
}

impl CommitHeader {
    /// Reads the header at the front of `page`; `None` when there is none of this file.
    #[must_use]
    pub fn parse(page: &[u8], incarnation: u64) -> Option<Self> {
        let (raw, _) = RawCommitHeader::ref_from_prefix(page).ok()?;
        let header = Self {
            incarnation: raw.incarnation.get(),
            sequence: raw.sequence.get(),
            bytes: raw.bytes.get(),
            entries_count: raw.entries_count.get(),
            earlier_in_flight: raw.earlier_in_flight.get(),
        };
        let is_valid = raw.magic.get() == COMMIT_MAGIC
            && header.incarnation == incarnation
            && header.bytes as usize >= COMMIT_HEADER_BYTES;
        is_valid.then_some(header)
    }

    /// Whether the commit of this sequence was durable before this one was written, so that no crash can have torn it.
    #[must_use]
    pub fn confirms(&self, sequence: u64) -> bool {
        sequence < self.sequence.saturating_sub(self.earlier_in_flight.into())
    }

    /// The space that the commit takes in the journal.
    #[must_use]
    pub fn padded_bytes(&self) -> u64 {
        u64::from(self.bytes).next_multiple_of(PAGE_BYTES)
    }

    /// The header with the checksum of itself and of `entries`, the bytes that follow it.
    #[must_use]
    pub fn encode<'a>(&self, entries: impl Iterator<Item = &'a [u8]>) -> [u8; COMMIT_HEADER_BYTES] {
        let mut raw = RawCommitHeader {
            magic: COMMIT_MAGIC.into(),
            crc: U32::ZERO,
            incarnation: self.incarnation.into(),
            sequence: self.sequence.into(),
            bytes: self.bytes.into(),
            entries_count: self.entries_count.into(),
            earlier_in_flight: self.earlier_in_flight.into(),
            reserved: [0; 4],
        };
        let header_crc = crc32c_append(0, &raw.as_bytes()[COMMIT_CRC_COVERS_FROM..]);
        raw.crc.set(entries.fold(header_crc, crc32c_append));
        transmute!(raw)
    }

    /// Whether `commit`, of at least [`Self::bytes`], has the right checksum.
    #[must_use]
    pub fn has_valid_crc(&self, commit: &[u8]) -> bool {
        let Ok((raw, _)) = RawCommitHeader::ref_from_prefix(commit) else {
            return false;
        };
        let Some(covered) = commit.get(COMMIT_CRC_COVERS_FROM..self.bytes as usize) else {
            return false;
        };
        crc32c_append(0, covered) == raw.crc.get()
    }
}

/// The header of an entry: which bytes of which segment it carries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EntryHeader {
    pub topic_id: Uuid,
    pub partition: i32,
    /// Base offset of the segment, which names its file.
    pub segment_base: i64,
    /// Byte of the segment at which the append began. What lies between this and
    /// `byte_position` went straight to the segment and may be missing there after a crash.
    pub append_position: u64,
    /// Byte of the segment at which the carried bytes begin.
    pub byte_position: u64,
    /// First offset of the append.
    pub append_offset: i64,
    /// The offset after the append.
    pub end_offset: i64,
    /// Everything before this offset was durable when the commit was made.
    pub durable_offset: i64,
    /// How many bytes the entry carries; may be zero.
    pub bytes: u32,
}

impl EntryHeader {
    #[must_use]
    pub fn encode(&self) -> [u8; ENTRY_HEADER_BYTES] {
        transmute!(RawEntryHeader {
            magic: ENTRY_MAGIC.into(),
            partition: self.partition.into(),
            topic_id: *self.topic_id.as_bytes(),
            segment_base: self.segment_base.into(),
            append_position: self.append_position.into(),
            byte_position: self.byte_position.into(),
            append_offset: self.append_offset.into(),
            end_offset: self.end_offset.into(),
            durable_offset: self.durable_offset.into(),
            bytes: self.bytes.into(),
            reserved: [0; 4],
        })
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let (raw, _) = RawEntryHeader::ref_from_prefix(bytes).ok()?;
        let entry = Self {
            topic_id: Uuid::from_bytes(raw.topic_id),
            partition: raw.partition.get(),
            segment_base: raw.segment_base.get(),
            append_position: raw.append_position.get(),
            byte_position: raw.byte_position.get(),
            append_offset: raw.append_offset.get(),
            end_offset: raw.end_offset.get(),
            durable_offset: raw.durable_offset.get(),
            bytes: raw.bytes.get(),
        };
        let is_in_range = entry.append_position <= entry.byte_position
            && entry.partition >= 0
            && entry.segment_base >= 0
            && entry.end_position() <= i64::MAX.cast_unsigned();
        (raw.magic.get() == ENTRY_MAGIC && is_in_range).then_some(entry)
    }

    /// Whether this is a note, which records only a durable offset and no append.
    #[must_use]
    pub fn is_note(&self) -> bool {
        self.append_offset == self.end_offset
    }

    /// The partition that the entry belongs to.
    #[must_use]
    pub fn partition_id(&self) -> PartitionId {
        PartitionId::new(self.topic_id, self.partition)
    }

    /// The whole append is in the entry.
    #[must_use]
    pub fn has_whole_append(&self) -> bool {
        self.append_position == self.byte_position
    }

    /// Byte of the segment after the carried ones.
    #[must_use]
    pub fn end_position(&self) -> u64 {
        self.byte_position.saturating_add(u64::from(self.bytes))
    }
}

/// Decodes the entries of a commit with a valid checksum, in order, each with the range of its data
/// in the commit.
///
/// # Errors
/// An entry is malformed, because of a bug in the writer or a checksum collision.
pub fn entries(
    commit: &[u8],
    header: &CommitHeader,
) -> Result<Vec<(EntryHeader, Range<usize>)>, FormatError> {
    let mut found = Vec::new();
    let commit = commit.get(..header.bytes as usize).unwrap_or_default();
    let mut next = COMMIT_HEADER_BYTES;
    for index in 0..header.entries_count {
        let bad = FormatError::BadEntry {
            sequence: header.sequence,
            index,
        };
        let entry = commit.get(next..).and_then(EntryHeader::decode);
        let entry = entry.ok_or(bad)?;
        let start = next + ENTRY_HEADER_BYTES;
        next = start + entry.bytes as usize;
        if next > commit.len() {
            return Err(bad);
        }
        found.push((entry, start..next));
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn superblock(generation: u64) -> Superblock {
        Superblock {
            generation,
            incarnation: 77,
            region_bytes: 64 * PAGE_BYTES,
            live_start: 3 * PAGE_BYTES,
            next_sequence: 9,
            relaxed: false,
            prewritten: true,
        }
    }

    fn entry(bytes: u32) -> EntryHeader {
        EntryHeader {
            topic_id: Uuid::from_bytes([7; 16]),
            partition: 3,
            segment_base: 1_000,
            append_position: 50,
            byte_position: 100,
            append_offset: 1_010,
            end_offset: 1_020,
            durable_offset: 1_005,
            bytes,
        }
    }

    fn commit(sequence: u64, carried: &[&[u8]]) -> Vec<u8> {
        let mut body = Vec::new();
        for bytes in carried {
            body.extend_from_slice(&entry(u32::try_from(bytes.len()).unwrap()).encode());
            body.extend_from_slice(bytes);
        }
        let header = CommitHeader {
            incarnation: 77,
            sequence,
            bytes: u32::try_from(COMMIT_HEADER_BYTES + body.len()).unwrap(),
            entries_count: u32::try_from(carried.len()).unwrap(),
            earlier_in_flight: 0,
        };
        let mut commit = header.encode([body.as_slice()].into_iter()).to_vec();
        commit.extend_from_slice(&body);
        commit
    }

    /// The examples of `FORMAT.md`, which pin the other layouts, have equal values in some of these
    /// fields. Here each byte of a field holds its own position.
    #[test]
    fn every_entry_field_is_at_its_position() {
        let mut bytes: Vec<u8> = (0..80).collect();
        bytes[..4].copy_from_slice(b"EJRM");
        bytes[76..].fill(0);
        let entry = EntryHeader {
            partition: 0x0706_0504,
            topic_id: Uuid::from_u128(0x0809_0a0b_0c0d_0e0f_1011_1213_1415_1617),
            segment_base: 0x1f1e_1d1c_1b1a_1918,
            append_position: 0x2726_2524_2322_2120,
            byte_position: 0x2f2e_2d2c_2b2a_2928,
            append_offset: 0x3736_3534_3332_3130,
            end_offset: 0x3f3e_3d3c_3b3a_3938,
            durable_offset: 0x4746_4544_4342_4140,
            bytes: 0x4b4a_4948,
        };
        assert_eq!(entry.encode(), bytes[..]);
        assert_eq!(EntryHeader::decode(&bytes), Some(entry));
        assert_eq!(EntryHeader::decode(&bytes[..79]), None);
    }

    #[test]
    fn the_newer_superblock_wins() {
        let pages = [superblock(4).encode(), superblock(5).encode()].concat();
        assert_eq!(Superblock::newest(&pages), Ok(superblock(5)));
        let pages = [superblock(6).encode(), superblock(5).encode()].concat();
        assert_eq!(Superblock::newest(&pages), Ok(superblock(6)));
    }

    #[test]
    fn a_torn_superblock_leaves_the_older_one() {
        let mut pages = [superblock(4).encode(), superblock(5).encode()].concat();
        pages[PAGE + 20] ^= 1;
        assert_eq!(Superblock::newest(&pages), Ok(superblock(4)));
        pages[20] ^= 1;
        assert_eq!(Superblock::newest(&pages), Err(FormatError::NoSuperblock));
        assert_eq!(Superblock::newest(&[]), Err(FormatError::NoSuperblock));
    }

    #[test]
    fn generations_alternate_between_the_pages() {
        assert_eq!(superblock(4).file_position(), 0);
        assert_eq!(superblock(5).file_position(), PAGE_BYTES);
    }

    #[test]
    fn a_commit_of_another_file_is_no_commit() {
        let bytes = commit(1, &[b"abc"]);
        assert!(CommitHeader::parse(&bytes, 77).is_some());
        assert_eq!(CommitHeader::parse(&bytes, 78), None);
        assert_eq!(CommitHeader::parse(&bytes[..20], 77), None);
    }

    proptest! {
        #[test]
        fn a_commit_returns_its_entries(carried in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..300), 0..8), sequence: u64) {
            let carried: Vec<&[u8]> = carried.iter().map(Vec::as_slice).collect();
            let bytes = commit(sequence, &carried);
            let header = CommitHeader::parse(&bytes, 77).unwrap();
            prop_assert!(header.has_valid_crc(&bytes));
            prop_assert_eq!(header.sequence, sequence);
            let found: Vec<&[u8]> = entries(&bytes, &header).unwrap().into_iter().map(|(_, carried)| &bytes[carried]).collect();
            prop_assert_eq!(found, carried);
        }

        #[test]
        fn a_flipped_bit_makes_a_commit_invalid(body in prop::collection::vec(any::<u8>(), 1..300), at: prop::sample::Index, bit in 0..8) {
            let mut bytes = commit(5, &[&body]);
            let at = at.index(bytes.len());
            bytes[at] ^= 1_u8 << bit;
            let whole = CommitHeader::parse(&bytes, 77).is_some_and(|header| header.has_valid_crc(&bytes));
            prop_assert!(!whole);
        }

        #[test]
        fn no_bytes_make_the_parser_panic(bytes in prop::collection::vec(any::<u8>(), 0..400), entries_count: u32) {
            let _superblock = Superblock::newest(&bytes);
            let header = CommitHeader { incarnation: 0, sequence: 0, bytes: u32::try_from(bytes.len()).unwrap(), entries_count, earlier_in_flight: 0 };
            let _whole = header.has_valid_crc(&bytes);
            let _entries = entries(&bytes, &header);
        }
    }
}
