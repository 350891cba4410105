//! Updates the metrics that follow from a change of the metadata image. Shell.

use host::process_metrics::ProcessMetric;
use metadata::delta::ImageChange;
use metadata::image::ClusterImage;

/// Counts ISR shrinks and expansions of the partitions that this broker leads.
pub(crate) fn count(before: &ClusterImage, change: &ImageChange, own: i32) {
    for (topic, index) in &change.partitions_changed {
        let before = before
            .topic_by_id(topic.id)
            .and_then(|previous| previous.partition(*index));
        let Some((before, now)) = before.zip(topic.partition(*index)) else {
            continue;
        };
        if now.leader == own {
            ProcessMetric::IsrShrinks.add(now.isr.len() < before.isr.len());
            ProcessMetric::IsrExpands.add(now.isr.len() > before.isr.len());
        }
    }
}
