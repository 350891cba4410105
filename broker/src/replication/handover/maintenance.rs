//! Has a broker in maintenance ask for a successor for each partition that it leads. Shell.

use std::rc::Rc;
use std::time::Duration;

use runtime::tasks;

use super::{CHECK_INTERVAL, REQUEST_TIME, is_silent, lacking_successors};
use crate::replication::isr_changes;
use crate::shard::Shard;

/// How often it looks for partitions that another broker could lead.
const INTERVAL: Duration = Duration::from_secs(1);
/// Longer than [`CHECK_INTERVAL`], and short enough that producers hardly notice a handover that is put off.
const WAITING_TIME: Duration = Duration::from_millis(200);

/// Called when the cluster's configs have changed.
pub(in crate::replication) fn check(shard: &Rc<Shard>) {
    if is_in_maintenance(shard) && !shard.replication.handovers.is_in_maintenance.replace(true) {
        tasks::spawn(run(Rc::clone(shard))).detach();
    }
}

fn is_in_maintenance(shard: &Shard) -> bool {
    controller::is_in_maintenance(&shard.image(), shard.settings.node_id)
}

/// Gives up every leadership that a broker outside maintenance can take, until the maintenance ends. That is not urgent, so
/// a leader goes on acknowledging while it would have to wait for a follower that hangs.
async fn run(shard: Rc<Shard>) {
    while is_in_maintenance(&shard) && !shard.stop.is_requested() {
        let (mut ready, mut pause) = (Vec::new(), INTERVAL);
        let mut pieces = shard.long_work.pieces();
        for (id, partition) in shard.partitions.all_open() {
            pieces.spend(1).await;
            let image = shard.image();
            let has_successor = |assignment| {
                controller::has_ready_successor(&image, assignment, shard.settings.node_id)
            };
            if !partition.is_led_here() || !image.partition(id).is_some_and(has_successor) {
                continue;
            }
            let lacking = lacking_successors(&shard, &partition);
            if lacking.is_empty() {
                partition.request_successor(REQUEST_TIME);
                ready.push(id);
            } else if !lacking
                .iter()
                .any(|(id, _)| is_silent(&shard, &partition, *id))
            {
                partition.extend_handover(WAITING_TIME);
                pause = CHECK_INTERVAL;
            }
        }
        isr_changes::request_successors(&shard, &ready).await;
        tasks::sleep(pause).await;
    }
    shard.replication.handovers.is_in_maintenance.set(false);
}
