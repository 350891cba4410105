//! After a crash, opens the partitions that had records in a journal, so that their files are repaired before the first
//! request. A request for one of them in the meantime does not wait for the others. Shell.

use std::rc::Rc;

use crate::coordinator_runtime::image_since;
use crate::shard::Shard;

/// The number of partitions that are opened concurrently. Requests are served between their steps.
const CONCURRENCY_MAX: usize = 8;

/// Opens the partitions, a few at a time.
pub(crate) async fn run(shard: Rc<Shard>) {
    image_since(&shard, 0).await; // the owners come with the first image
    let mut unsettled: Vec<_> = shard
        .disks
        .stores()
        .flat_map(|store| store.unsettled())
        .collect();
    unsettled.retain(|id| shard.owner_of(*id) == shard.index);
    let open = move |id| {
        let shard = Rc::clone(&shard);
        async move {
            if !shard.stop.is_requested() {
                // a failure to open has already been logged
                drop(shard.replica(id).await);
            }
        }
    };
    runtime::tasks::for_each(unsettled, CONCURRENCY_MAX, open).await;
}
