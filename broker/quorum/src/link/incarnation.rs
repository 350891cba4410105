//! Compares this broker process with earlier and later ones of the same node id: whether it has been replaced,
//! and whether the previous one shut down cleanly. Pure.

use metadata::image::ClusterImage;

/// The broker epoch of a process that has not registered.
pub const NO_EPOCH: i64 = -1;

/// The epoch of the process that has registered with this node id since this one did, in `own_epoch`. A replaced process
/// must not act on this image: the leaderships and ISR memberships in it are its successor's.
pub fn successor_epoch(image: &ClusterImage, node_id: i32, own_epoch: i64) -> Option<i64> {
    let registered = image.brokers.get(&node_id)?.epoch;
    (registered > own_epoch).then_some(registered)
}

/// The epoch in which the previous process shut down cleanly, from the marker of each log directory. The controller
/// keeps the broker eligible to lead only if that is the epoch of its latest registration, so an old copy of a cleanly
/// stopped directory does not count either.
pub(crate) fn clean_shutdown_epoch(markers: &[Option<i64>]) -> Option<i64> {
    let first = *markers.first()?;
    first.filter(|_| markers.iter().all(|marker| *marker == first))
}

#[cfg(test)]
mod tests {
    use controller::fixtures::cluster;

    use super::*;

    #[test]
    fn only_a_later_registration_replaces_a_process() {
        let image = cluster(2);
        let epoch = image.brokers[&2].epoch;
        assert_eq!(successor_epoch(&image, 2, epoch - 1), Some(epoch));
        assert_eq!(successor_epoch(&image, 2, epoch), None);
        assert_eq!(successor_epoch(&image, 2, epoch + 1), None);
        assert_eq!(successor_epoch(&image, 3, 0), None);
    }

    #[test]
    fn a_shutdown_is_clean_when_every_directory_has_the_same_marker() {
        assert_eq!(clean_shutdown_epoch(&[Some(7), Some(7)]), Some(7));
        assert_eq!(clean_shutdown_epoch(&[Some(7), None]), None);
        assert_eq!(clean_shutdown_epoch(&[None, Some(7)]), None);
        assert_eq!(clean_shutdown_epoch(&[Some(7), Some(5)]), None);
        assert_eq!(clean_shutdown_epoch(&[]), None);
    }
}
