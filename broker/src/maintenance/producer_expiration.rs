//! Removes the state of expired producers from the open replicas of a shard, leaders and followers alike. Shell.

use std::rc::Rc;

use runtime::{clock, tasks};

use crate::maintenance::wall_clock::{ClockState, WallClock};
use crate::shard::Shard;

/// Checks every `producer.id.expiration.check.interval.ms`, until the shard stops.
pub(crate) async fn run(shard: Rc<Shard>) {
    let mut wall_clock = WallClock::default();
    while !shard.stop.is_requested() {
        let now_ms = clock::now_ms();
        // After a jump of the clock, active producers appear idle.
        if wall_clock.check(now_ms, clock::monotonic()) == ClockState::Trusted {
            let mut pieces = shard.long_work.pieces();
            for (_, partition) in shard.partitions.all_open() {
                pieces.spend(1 + partition.log().producers_count()).await;
                partition.log().expire_producers(now_ms);
            }
        }
        tasks::sleep(shard.settings.producer_id_expiration_check_interval).await;
    }
}
