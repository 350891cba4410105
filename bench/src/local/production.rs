//! The production workload of `headline` and `scale`, sized for this machine. Pure.

use anyhow::Result;

use crate::workload::{Workload, presets};

/// The preset `production-throughput`. A large machine gets more clients and partitions, so that
/// every generator thread and every shard has work.
pub(super) fn workload(cores: usize, full: bool) -> Result<Workload> {
    let preset = presets::find("production-throughput", full)?;
    let cores = u32::try_from(cores)?;
    let partitions = preset.partitions_per_topic.max(cores + cores / 2);
    let outstanding = |batches: u32| batches * partitions / preset.partitions_per_topic;
    Ok(Workload {
        partitions_per_topic: partitions,
        producers_per_topic: preset.producers_per_topic.max(cores),
        consumer_per_subscription: preset.consumer_per_subscription.max(cores / 2),
        // As many batches per partition as in the preset, so that they are as full.
        outstanding: preset.outstanding.map(outstanding),
        ..preset
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_cores_run_the_preset_and_many_cores_a_wider_load() {
        let preset = presets::find("production-throughput", false).unwrap();
        assert_eq!(workload(2, false).unwrap(), preset);
        let wide = workload(128, false).unwrap();
        assert_eq!((wide.producers(), wide.partitions_per_topic), (128, 192));
        assert_eq!(wide.duration(), preset.duration());
        wide.check().unwrap();
    }
}
