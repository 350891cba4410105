//! Checks that the work of a cluster ends: leaders stay where they are, and rounds of compaction complete.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use protocol::partition_id::PartitionId;

use super::clients::{Client, producer};
use super::cluster::Cluster;
use super::phases::RECOVERY_MAX;
use super::plan::EXPIRING;

/// Longer than the interval of the controller's periodic elections.
const STILL_FOR: Duration = Duration::from_millis(3_200);
/// The first rounds may have begun before retention was due.
const ROUNDS: usize = 4;

impl Cluster<'_> {
    pub(crate) fn check_epochs_stand_still(&mut self) {
        let last_change = Cell::new((0, self.env.world.now()));
        self.wait_for("EpochsStandStill", RECOVERY_MAX, |cluster| {
            let (image, now) = (cluster.env.controller.image(), cluster.env.world.now());
            let partitions = image.topics.iter().flat_map(|topic| &topic.partitions);
            let epochs: i32 = partitions.map(|partition| partition.leader_epoch).sum();
            if last_change.get().0 != epochs {
                last_change.set((epochs, now));
            }
            (now < last_change.get().1 + STILL_FOR).then(|| "leaders still change".to_owned())
        });
    }

    /// A producer keeps retention due meanwhile.
    pub(crate) fn check_compaction_completes(&mut self) {
        let Some(topic) = self.env.controller.image().topic(EXPIRING).cloned() else {
            return;
        };
        let id = PartitionId::new(topic.id, 0);
        let is_done = Rc::new(Cell::new(false));
        let (client, stops) = (Client::new(&self.context, EXPIRING), Rc::clone(&is_done));
        self.spawn_client(producer::write_steadily(
            client,
            EXPIRING.to_owned(),
            move |_| stops.get(),
        ));
        let cleaned_to = RefCell::new(BTreeMap::<i32, Vec<i64>>::new());
        self.wait_for("CompactionCompletes", RECOVERY_MAX, |cluster| {
            let mut cleaned_to = cleaned_to.borrow_mut();
            for broker in &topic.partitions[0].replicas {
                let offsets = cleaned_to.entry(*broker).or_default();
                offsets.extend(
                    cluster
                        .replica(*broker, id)
                        .map(|partition| partition.log().compacted_below()),
                );
                offsets.dedup();
            }
            let is_behind = cleaned_to.values().any(|offsets| offsets.len() <= ROUNDS);
            is_behind.then(|| format!("the brokers have compacted up to {cleaned_to:?}"))
        });
        is_done.set(true);
    }
}
