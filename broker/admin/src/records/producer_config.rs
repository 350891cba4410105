//! The Java producer's properties that our producer follows. Pure.

use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use protocol::records::Compression;

use crate::cluster::{Cluster, TIMEOUT_MS};

pub(super) const ACKS_NONE: i16 = 0;
pub(super) const ACKS_ALL: i16 = -1;

#[derive(Debug)]
pub(super) struct ProducerConfig {
    pub(super) acks: i16,
    pub(super) is_idempotent: bool,
    pub(super) compression: Compression,
    pub(super) batch_bytes: usize,
    pub(super) buffer_bytes: usize,
    pub(super) request_timeout_ms: i32,
    pub(super) retries: u32,
    pub(super) retry_backoff: Duration,
    /// How long to wait for the topic to exist.
    pub(super) block_max: Duration,
    pub(super) metadata_age_max: Duration,
}

impl ProducerConfig {
    pub(super) fn of(cluster: &Cluster) -> Result<Self> {
        let codec = cluster.property("compression.type").unwrap_or("none");
        let named = Compression::ALL
            .into_iter()
            .find(|known| known.name() == codec);
        let compression = named.or_else(|| (codec == "none").then_some(Compression::None));
        let acks = match cluster.property("acks").unwrap_or("all") {
            "0" => ACKS_NONE,
            "1" => 1,
            "-1" | "all" => ACKS_ALL,
            other => bail!("acks is {other:?}; expected all, -1, 0 or 1"),
        };
        let duration =
            |name, default_ms| cluster.number(name, default_ms).map(Duration::from_millis);
        let retry_timeout_ms = cluster.retry_timeout.as_millis().try_into()?;
        Ok(Self {
            acks,
            is_idempotent: acks == ACKS_ALL
                && cluster.property("enable.idempotence") != Some("false"),
            compression: compression
                .with_context(|| format!("{codec:?} is not a compression type"))?,
            batch_bytes: cluster.number("batch.size", 16_384)?,
            buffer_bytes: cluster.number("buffer.memory", 32 << 20)?,
            request_timeout_ms: cluster.number("request.timeout.ms", TIMEOUT_MS)?,
            retries: cluster.number("retries", u32::MAX)?,
            retry_backoff: duration("retry.backoff.ms", 0)?,
            block_max: duration("max.block.ms", retry_timeout_ms)?,
            metadata_age_max: duration("metadata.max.age.ms", 300_000)?,
        })
    }
}
