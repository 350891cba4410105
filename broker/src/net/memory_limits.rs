//! The sizes of the pools for requests, responses and fetch sessions. They derive from
//! `millrace.request.memory.bytes`, and the sessions also from `millrace.memory.bytes`. Pure.

use config::Settings;
use metadata::image::ClusterImage;

const MIB: usize = 1 << 20;
/// A lower setting limits only the bodies of requests, so that it refuses nothing that real clients send.
const BASIS_BYTES_MIN: usize = 32 * MIB;
/// Fetch sessions get this fraction of the memory limit, up to the next value for each shard.
const SESSIONS_DIVISOR: u64 = 12;
const SESSIONS_BYTES_MAX: usize = 64 * MIB;

/// What serving one element of a request's arrays takes, in addition to its decoded size.
pub(crate) const ENTRY_BYTES: usize = 256;
/// The same for a `Fetch`, whose partitions get a session entry, a watch and a result.
pub(crate) const FETCH_ENTRY_BYTES: usize = 1024;
/// What a request may take for each partition of the cluster: enough to list it with its topic and its replicas.
const CLUSTER_PARTITION_BYTES: usize = 2560;
/// What a response may take for each topic of the cluster: enough for its configs with their documentation.
const CLUSTER_TOPIC_BYTES: usize = 16 << 10;

/// The limits of one shard, unless a method says otherwise.
#[derive(Debug, Clone, Copy)]
pub(crate) struct MemoryLimits {
    setting: usize,
    shards: usize,
}

impl MemoryLimits {
    pub(crate) fn new(settings: &Settings, shards: usize) -> Self {
        let setting = usize::try_from(settings.limits.request_memory_bytes).unwrap_or(usize::MAX);
        Self { setting, shards }
    }

    fn basis(self) -> usize {
        self.setting.max(BASIS_BYTES_MIN)
    }

    fn share(self, divisor: usize) -> usize {
        (self.basis() / divisor / self.shards).max(MIB)
    }

    pub(crate) fn client_bodies(self) -> usize {
        self.setting / self.shards
    }

    /// Of each request class that only nodes send. These requests are few and small.
    pub(crate) fn reserved_bodies(self) -> usize {
        self.share(16)
    }

    /// When this is used up, the connections with the largest and oldest incomplete requests are closed.
    pub(crate) fn authentication_bodies(self) -> usize {
        self.share(8)
    }

    /// A larger body is charged to the broker's pool. Clients with default settings send a little above 1 MiB.
    pub(crate) fn shard_body_max(self) -> usize {
        self.client_bodies().max(2 * MIB)
    }

    /// A request that needs more to be decoded and served is charged to the broker's pool.
    pub(crate) fn shard_decoded_max(self) -> usize {
        self.share(4)
    }

    /// For the state of produces, and of the requests that wait behind another one of their connection.
    pub(crate) fn waiting_requests(self) -> usize {
        self.share(2)
    }

    /// For the batches that were recompressed or converted, and are not in their logs yet.
    pub(crate) fn conversions(self) -> usize {
        self.share(8)
    }

    /// The size of each of the broker's pools for large requests. A still larger request is served alone.
    pub(crate) fn broker_pool(self) -> usize {
        self.basis() / 4
    }

    /// Fetches without a session may take half as much again, and followers twice as much. Further consumers poll.
    pub(crate) fn fetch_sessions(self, memory_bytes: u64) -> usize {
        let total = usize::try_from(memory_bytes / SESSIONS_DIVISOR).unwrap_or(usize::MAX);
        (total / self.shards)
            .min(SESSIONS_BYTES_MAX)
            .max(self.share(2))
    }

    /// The fetches that poll take turns within this.
    pub(crate) fn uncached_fetches(self) -> usize {
        self.share(8)
    }

    /// The queued responses may take this much, and so may those that are being sent.
    pub(crate) fn unsent_responses(self) -> usize {
        self.share(4)
    }

    /// The most that one request may take to be decoded and served.
    pub(crate) fn request_max(self, image: &ClusterImage) -> usize {
        let whole_cluster = image.topics.partition_count() * CLUSTER_PARTITION_BYTES;
        self.basis().max(whole_cluster)
    }

    /// The largest response that describes what a request lists.
    pub(crate) fn response_max(self, image: &ClusterImage) -> usize {
        let all_configs = image.topics.len() * CLUSTER_TOPIC_BYTES;
        let frame_max = i32::MAX as usize - MIB;
        self.request_max(image).max(all_configs).min(frame_max)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pools_of_all_shards_take_at_most_six_and_a_half_times_the_setting() {
        for (mebibytes, shards) in [(32, 2), (64, 2), (256, 16), (2048, 64)] {
            let setting = mebibytes * MIB;
            let limits = MemoryLimits { setting, shards };
            let of_shard = limits.client_bodies()
                + limits.shard_body_max()
                + 3 * limits.reserved_bodies()
                + limits.authentication_bodies()
                + 2 * limits.shard_decoded_max()
                + limits.fetch_sessions(12 * setting as u64) * 3 / 2
                + limits.uncached_fetches()
                + limits.waiting_requests()
                + limits.conversions()
                + 2 * limits.unsent_responses();
            assert!(shards * of_shard + 3 * limits.broker_pool() <= 13 * setting / 2);
        }
    }

    #[test]
    fn a_low_setting_allows_a_fetch_of_thirty_thousand_partitions() {
        let (setting, shards) = (MIB, 16);
        let limits = MemoryLimits { setting, shards };
        let image = ClusterImage::empty("".into());
        assert!(limits.request_max(&image) > 30_000 * FETCH_ENTRY_BYTES);
    }
}
