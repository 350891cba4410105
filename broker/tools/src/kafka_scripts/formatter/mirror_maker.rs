//! The formatters of `MirrorMaker`'s internal topics. Pure.

use anyhow::{Context as _, Result};
use bytes::Bytes;
use protocol::codec::Reader;

#[derive(Debug, Clone, Copy)]
pub(in crate::kafka_scripts) enum MirrorRecords {
    Checkpoints,
    Heartbeats,
    OffsetSyncs,
}

impl MirrorRecords {
    pub(super) fn line(self, key: Option<&[u8]>, value: Option<&[u8]>) -> Result<String> {
        let mut key = Reader::new(Bytes::copy_from_slice(key.context("the key is null")?));
        let mut value = Reader::new(Bytes::copy_from_slice(value.context("the value is null")?));
        Ok(match self {
            Self::Checkpoints => {
                value.i16()?; // the version
                format!(
                    "Checkpoint{{consumerGroupId={}, topicPartition={}-{}, upstreamOffset={}, downstreamOffset={}, metadata={}}}\n",
                    key.string()?,
                    key.string()?,
                    key.i32()?,
                    value.i64()?,
                    value.i64()?,
                    value.string()?
                )
            }
            Self::Heartbeats => {
                value.i16()?; // the version
                format!(
                    "Heartbeat{{sourceClusterAlias={}, targetClusterAlias={}, timestamp={}}}\n",
                    key.string()?,
                    key.string()?,
                    value.i64()?
                )
            }
            Self::OffsetSyncs => format!(
                "OffsetSync{{topicPartition={}-{}, upstreamOffset={}, downstreamOffset={}}}\n",
                key.string()?,
                key.i32()?,
                value.i64()?,
                value.i64()?
            ),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_offset_sync_names_its_partition_and_both_offsets() {
        let key = [0, 1, b't', 0, 0, 0, 3];
        let value = [7_i64.to_be_bytes(), 5_i64.to_be_bytes()].concat();
        let line = MirrorRecords::OffsetSyncs.line(Some(&key), Some(&value));
        assert_eq!(
            line.unwrap(),
            "OffsetSync{topicPartition=t-3, upstreamOffset=7, downstreamOffset=5}\n"
        );
    }
}
