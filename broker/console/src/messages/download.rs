//! Returns a whole record, key or value as a file. Shell.

use std::collections::BTreeSet;

use admin::cluster::Cluster;
use admin::records::reader::Consumed;
use anyhow::{Context as _, Result, ensure};
use protocol::list_offsets::LATEST;
use schemas::{Decoder, Subject};
use serde::Deserialize;

use super::reading::{BATCH_BYTES_MAX, read_offsets};
use super::rendering::{decode_with_schema, has_all_headers};
use crate::api::Name;
use crate::response_limit::{check_size, to_json};

#[derive(Deserialize)]
pub(crate) struct Download {
    topic: Name,
    partition: i32,
    offset: i64,
    part: Part,
}

#[derive(Deserialize, Clone, Copy)]
#[serde(rename_all = "kebab-case")]
enum Part {
    /// As `millrace consume --json` prints it.
    Record,
    Key,
    Value,
    /// As JSON, by its schema.
    DecodedKey,
    DecodedValue,
}

impl Download {
    pub(crate) fn run(self, cluster: &mut Cluster, decoder: &Decoder) -> Result<Vec<u8>> {
        let Self {
            topic: Name(topic),
            partition,
            offset,
            part,
        } = self;
        let ends = cluster.offsets_at(&[(topic.clone(), partition)], LATEST)?;
        let mut wanted = BTreeSet::new();
        if ends.values().any(|end| (0..*end).contains(&offset)) {
            wanted.insert((partition, offset));
        }
        let mut file = None;
        read_offsets(cluster, &topic, wanted, &mut |consumed| {
            file = Some(part.of(consumed, decoder)?);
            Ok(())
        })?;
        file.with_context(|| format!("partition {partition} has no record at offset {offset}"))
    }
}

impl Part {
    fn of(self, consumed: &Consumed<'_>, decoder: &Decoder) -> Result<Vec<u8>> {
        let topic = &consumed.topic_partition.0;
        let (subject, bytes) = match self {
            Self::Key | Self::DecodedKey => (
                Subject::Key(topic),
                consumed.record.key.context("the key is null")?,
            ),
            Self::Value | Self::DecodedValue => (
                Subject::Value(topic),
                consumed.record.value.context("the value is null")?,
            ),
            Self::Record => {
                check_size(consumed.record.bytes.len())?;
                let record = consumed.json(BATCH_BYTES_MAX);
                ensure!(
                    has_all_headers(consumed, &record),
                    "the record's headers would take more than {} MiB of memory; use the command line",
                    BATCH_BYTES_MAX >> 20
                );
                return Ok(to_json(&record)?.into_bytes());
            }
        };
        if matches!(self, Self::DecodedKey | Self::DecodedValue) {
            return Ok(decode_with_schema(decoder, subject, bytes)?
                .text
                .into_bytes());
        }
        check_size(bytes.len())?;
        Ok(bytes.to_vec())
    }
}
