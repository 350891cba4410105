//! After a crash, opens the partitions that had records in a journal, so that their files are repaired before a client
//! asks. A client that asks for one meanwhile does not wait for the others. Shell.

use std::rc::Rc;

use crate::shard::Shard;

/// Partitions that are opened together; requests have their turn between their steps.
const AT_ONCE: usize = 8;

/// Opens them, a few at a time.
pub(crate) async fn run(shard: Rc<Shard>) {
    let mut unsettled: Vec<_> = shard.disks.stores().flat_map(|it| it.unsettled()).collect();
    unsettled.retain(|id| shard.owner_of(*id) == shard.index);
    let open = move |id| {
        let shard = Rc::clone(&shard);
        async move {
            if !shard.stop.is_requested() {
                // what keeps it closed has been told
                drop(shard.replica(id).await);
            }
        }
    };
    runtime::tasks::for_each(unsettled, AT_ONCE, open).await;
}
