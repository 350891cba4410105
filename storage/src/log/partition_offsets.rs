//! The file `partition.offsets`, with the offsets that cannot be derived from the segments: the log
//! start offset and the progress of compaction. Pure: it encodes and decodes a small text.
//!
//! The file is replaced atomically, and is durable before anything relies on it. It has a checksum,
//! because an older value would bring deleted records back.

use thiserror::Error;

use crate::log::directory::with_checksum;

/// The content of `partition.offsets`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct PartitionOffsets {
    /// Records before this offset are deleted, whether a segment still holds them or not.
    pub log_start: i64,
    /// Kafka's first dirty offset: everything before it has been compacted.
    pub first_dirty: i64,
    /// Below this offset, compaction may have left gaps. The journal is therefore not replayed into
    /// segments that begin before it.
    pub gaps_below: i64,
    /// From here to `log_start` the records are in the remote tier only. A file that has it is of version 1.
    pub tier_start: Option<i64>,
}

/// Why the file is invalid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum OffsetsFileError {
    #[error("partition offsets of version other than 0 and 1")]
    UnknownVersion,
    #[error("partition offsets are damaged")]
    Corrupt,
}

impl PartitionOffsets {
    /// The log start offset that clients see, including the remote tier.
    #[must_use]
    pub fn earliest(self) -> i64 {
        self.tier_start.unwrap_or(self.log_start)
    }

    /// Whether the remote tier has records before the first local segment, if there is one. A scan of
    /// the segments then finds neither all transactions nor all leader epochs.
    pub(crate) fn has_remote_before(self, first_base: Option<i64>) -> bool {
        self.tier_start
            .is_some_and(|start| first_base.is_none_or(|base| start < base))
    }

    /// The text of the file.
    #[must_use]
    pub fn to_text(self) -> String {
        let (version, tier) = match self.tier_start {
            Some(offset) => (1, format!("tier_start_offset: {offset}\n")),
            None => (0, String::new()),
        };
        let fields = format!(
            "version: {version}\nlog_start_offset: {}\nfirst_dirty_offset: {}\ngaps_below_offset: {}\n{tier}",
            self.log_start, self.first_dirty, self.gaps_below
        );
        with_checksum(&fields)
    }

    /// Reads what [`Self::to_text`] wrote.
    ///
    /// # Errors
    /// The version is unknown, or the text is not exactly what was written.
    pub fn from_text(text: &str) -> Result<Self, OffsetsFileError> {
        let mut lines = text.lines();
        match lines.next().and_then(|line| line.strip_prefix("version: ")) {
            Some("0" | "1") => {}
            Some(version) if version.parse::<u32>().is_ok() => {
                return Err(OffsetsFileError::UnknownVersion);
            }
            Some(_) | None => return Err(OffsetsFileError::Corrupt),
        }
        let mut field =
            |name: &str| -> Option<i64> { lines.next()?.strip_prefix(name)?.parse().ok() };
        let log_start = field("log_start_offset: ").ok_or(OffsetsFileError::Corrupt)?;
        let first_dirty = field("first_dirty_offset: ").ok_or(OffsetsFileError::Corrupt)?;
        let gaps_below = field("gaps_below_offset: ").ok_or(OffsetsFileError::Corrupt)?;
        let read = Self {
            log_start,
            first_dirty,
            gaps_below,
            tier_start: field("tier_start_offset: "),
        };
        let least = log_start.min(first_dirty).min(gaps_below);
        if read.to_text() == text && least >= 0 {
            Ok(read)
        } else {
            Err(OffsetsFileError::Corrupt)
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn offsets_round_trip(log_start in 0..i64::MAX, first_dirty in 0..i64::MAX, gaps_below in 0..i64::MAX) {
            let written = PartitionOffsets { log_start, first_dirty, gaps_below, tier_start: (first_dirty < log_start).then_some(first_dirty) };
            prop_assert_eq!(PartitionOffsets::from_text(&written.to_text()), Ok(written));
        }

        #[test]
        fn a_changed_byte_is_found(log_start in 0..i64::MAX, at: prop::sample::Index, flip in 1..128_u8) {
            let written = PartitionOffsets { log_start, first_dirty: 3, gaps_below: 5, tier_start: None }.to_text();
            let mut bytes = written.clone().into_bytes();
            let at = at.index(bytes.len());
            bytes[at] ^= flip;
            if let Ok(text) = std::str::from_utf8(&bytes) {
                prop_assert!(PartitionOffsets::from_text(text).is_err());
            }
            prop_assert!(PartitionOffsets::from_text(&written[..at]).is_err());
        }
    }

    #[test]
    fn another_version_is_named() {
        let text = PartitionOffsets::default().to_text();
        let newer = text.replace("version: 0", "version: 2");
        assert_eq!(
            PartitionOffsets::from_text(&newer),
            Err(OffsetsFileError::UnknownVersion)
        );
    }
}
