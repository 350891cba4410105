//! The three objects of a remote segment: its log file, its concatenated indexes, and a manifest
//! with the position of each index. Pure.

use std::collections::BTreeMap;
use std::ops::Range;

use anyhow::{Context as _, Result, ensure};
use bytes::Bytes;
use protocol::codec::Reader;
use protocol::partition_id::PartitionId;
use serde::Deserialize;
use serde_json::json;

use crate::segment::Segment;

pub(crate) const LOG: &str = "log";
pub(crate) const INDEXES: &str = "indexes";
pub(crate) const MANIFEST: &str = "rsm-manifest";
/// An empty object that exists only while the broker checks its permissions.
pub(crate) const PROBE: &str = "probe";
/// Tagged fields of the plugin's custom metadata.
const OBJECT_PREFIX_TAG: u32 = 1;
const OBJECT_KEY_TAG: u32 = 2;
/// The unit of downloads and of the cache.
pub(crate) const CHUNK_BYTES: usize = 4 << 20;
const INDEX_BYTES_MAX: usize = 64 << 20;

/// The indexes of a segment, in their order in the object. Each has the format of Kafka's file.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Index {
    Offset,
    Timestamp,
    Producers,
    Epochs,
    Aborted,
}

const NAMES: [&str; 5] = [
    "offset",
    "timestamp",
    "producerSnapshot",
    "leaderEpoch",
    "transaction",
];

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Manifest {
    segment_indexes: BTreeMap<String, Option<IndexLocation>>,
    compression: bool,
    encryption: Option<serde::de::IgnoredAny>,
}

#[derive(Deserialize)]
struct IndexLocation {
    position: u32,
    size: u32,
}

/// The prefix and the path in a segment's custom metadata have precedence, as in the plugin.
pub(crate) fn key(prefix: &str, segment: &Segment, suffix: &str) -> Result<String> {
    let PartitionId { topic_id, index } = segment.partition;
    let directory = format!("{}-{topic_id}/{index}/", segment.topic);
    let mut prefix = prefix.to_owned();
    let mut path = format!("{directory}{:020}-{}", segment.offsets.start, segment.id);
    if !segment.custom_metadata.is_empty() {
        let mut fields = Reader::new(Bytes::copy_from_slice(&segment.custom_metadata));
        for _ in 0..fields.unsigned_varint()? {
            let tag = fields.unsigned_varint()?;
            let length = fields.unsigned_varint()? as usize;
            let mut field = Reader::new(fields.slice(length)?);
            match tag {
                OBJECT_PREFIX_TAG => prefix = field.compact_string()?,
                OBJECT_KEY_TAG => path = field.compact_string()?,
                _ => {}
            }
        }
    }
    // a forged record must not expose or delete the objects of another partition
    ensure!(
        path.strip_prefix(&directory)
            .is_some_and(|name| !name.contains('/')),
        "its custom metadata names an object outside its partition"
    );
    Ok(format!("{prefix}{path}.{suffix}"))
}

pub(crate) fn manifest(segment: &Segment, indexes: &[Vec<u8>; 5]) -> String {
    let mut locations = serde_json::Map::new();
    let mut position = 0;
    for (name, index) in NAMES.into_iter().zip(indexes) {
        let location = json!({"position": position, "size": index.len()});
        locations.insert(
            name.to_owned(),
            (!index.is_empty()).then_some(location).into(),
        );
        position += index.len();
    }
    let chunks = json!({
        "type": "fixed", "originalChunkSize": CHUNK_BYTES, "transformedChunkSize": CHUNK_BYTES, "originalFileSize": segment.bytes,
        "finalTransformedChunkSize": (segment.bytes as usize).saturating_sub(1) % CHUNK_BYTES + 1,
    });
    json!({"version": "1", "chunkIndex": chunks, "segmentIndexes": locations, "compression": false})
        .to_string()
}

/// The byte range of an index within the indexes object.
pub(crate) fn index_range(manifest: &[u8], index: Index) -> Result<Range<usize>> {
    let manifest: Manifest = serde_json::from_slice(manifest).context("its manifest is corrupt")?;
    ensure!(
        !manifest.compression && manifest.encryption.is_none(),
        "the plugin has compressed or encrypted it"
    );
    let Some(Some(location)) = manifest.segment_indexes.get(NAMES[index as usize]) else {
        return Ok(0..0);
    };
    let position = location.position as usize;
    let size = location.size as usize;
    ensure!(size <= INDEX_BYTES_MAX, "it has an index of {size} bytes");
    Ok(position..position + size)
}

/// Looks up a relative offset in the offset index. Returns the position of a batch at or before the
/// one that has it.
pub(crate) fn position_of(index: &[u8], offset: i64) -> usize {
    value_before::<8>(index, |entry| i64::from(word(&entry[..4])) <= offset) as usize
}

/// Looks up a timestamp in the time index. Returns a relative offset before which all records are
/// older.
pub(crate) fn offset_before(index: &[u8], timestamp: i64) -> i64 {
    value_before::<12>(index, |entry| {
        entry
            .first_chunk()
            .is_some_and(|bytes| i64::from_be_bytes(*bytes) < timestamp)
    })
    .into()
}

fn value_before<const N: usize>(index: &[u8], is_before: impl Fn(&[u8; N]) -> bool) -> u32 {
    let entries = index.as_chunks().0;
    entries[..entries.partition_point(is_before)]
        .last()
        .map_or(0, |entry| word(entry))
}

fn word(bytes: &[u8]) -> u32 {
    bytes
        .last_chunk()
        .map_or(0, |last| u32::from_be_bytes(*last))
}
