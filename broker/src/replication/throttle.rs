//! Replication throttles: the rates of a leader, of a follower and of moves between log directories. Each is one budget for the
//! whole broker, shared by its shards. Shell.

use std::cell::RefCell;
use std::time::Duration;

use protocol::partition_id::PartitionId;
use runtime::clock;
use security::quota::rate::Rate;

use crate::replication::sickness;
use crate::shard::Shard;

/// The rate that means no limit.
const UNLIMITED: u64 = i64::MAX as u64;
/// A waiting replica notices a changed rate after this time at the latest.
const DELAY_MAX: Duration = Duration::from_millis(100);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Traffic {
    /// What a leader sends for the replicas of `leader.replication.throttled.replicas`.
    Leader,
    /// What a follower fetches for the replicas of `follower.replication.throttled.replicas`.
    Follower,
    /// Copies between log directories.
    Move,
}

/// A shard's handles on the broker's budgets, by [`Traffic`], each with the rate that it was made for.
#[derive(Debug, Default)]
pub(crate) struct Throttles([RefCell<Option<(u64, Throttle)>>; 3]);

#[derive(Debug, Clone)]
pub(crate) struct Throttle {
    rate: Rate,
    /// How long the traffic of in-sync replicas counts against the rate.
    span: Duration,
}

/// Bytes that count against a throttle until this is dropped.
#[derive(Debug)]
pub(crate) struct Reservation {
    rate: Rate,
    bytes: f64,
}

/// The throttle at its current rate; `None` without a limit.
pub(crate) fn of(shard: &Shard, traffic: Traffic) -> Option<Throttle> {
    let settings = &shard.current_settings.borrow().replication;
    let (limit, window) = match traffic {
        Traffic::Leader => (settings.leader_rate, settings.quota_window),
        Traffic::Follower => (settings.follower_rate, settings.quota_window),
        Traffic::Move => (settings.move_rate, settings.move_quota_window),
    };
    let mut cached = shard.replication.throttles.0[traffic as usize].borrow_mut();
    // also when the limit is removed: that cancels the debt
    if cached.as_ref().map_or(UNLIMITED, |(made_for, _)| *made_for) != limit {
        #[expect(clippy::cast_precision_loss, reason = "a rate need not be exact")]
        let budget = (limit.max(1) as f64, traffic);
        let throttle = Throttle {
            rate: shard.clients.security.load().buckets.lock().rate(
                budget,
                window,
                clock::monotonic(),
            ),
            span: settings.quota_span,
        };
        *cached = Some((limit, throttle));
    }
    let (_, throttle) = cached.as_ref().filter(|_| limit < UNLIMITED)?;
    Some(throttle.clone())
}

/// Whether a throttle applies to this broker's replica of a partition. The topic's lists name the broker that throttles, never
/// its peer.
pub(super) fn covers(
    shard: &Shard,
    traffic: Traffic,
    PartitionId {
        topic_id: topic,
        index,
    }: PartitionId,
) -> bool {
    let (image, node_id) = (shard.image(), shard.settings.node_id);
    let Some(topic) = image.topic_by_id(topic) else {
        return false;
    };
    let config = shard.topic_config(&image, topic);
    match traffic {
        Traffic::Leader => config.throttled_at_leader.contains(index, node_id),
        Traffic::Follower => config.throttled_at_follower.contains(index, node_id),
        Traffic::Move => true,
    }
}

/// Whether this broker or `leader` may throttle the replication of a partition to this broker.
pub(super) fn may_delay(shard: &Shard, id: PartitionId, leader: i32) -> bool {
    let (image, node_id) = (shard.image(), shard.settings.node_id);
    let is_listed = image.topic_by_id(id.topic_id).is_some_and(|topic| {
        let config = shard.topic_config(&image, topic);
        config.throttled_at_leader.contains(id.index, leader)
            || config.throttled_at_follower.contains(id.index, node_id)
    });
    is_listed && !is_exempt(shard, id, node_id)
}

/// A member of the ISR is never delayed, or it would drop out. Nor is a replica that is kept out for being sick, or it could
/// not show that it is well. Their traffic still counts.
pub(super) fn is_exempt(shard: &Shard, id: PartitionId, broker: i32) -> bool {
    let image = shard.image();
    (image.partition(id)).is_some_and(|assignment| sickness::is_measured(shard, assignment, broker))
}

impl Throttle {
    /// How long to wait before checking again; `None` if the rate is not exceeded.
    pub(crate) fn delay(&self) -> Option<Duration> {
        let debt = self.rate.debt(clock::monotonic());
        (!debt.is_zero()).then_some(debt.min(DELAY_MAX))
    }

    /// Counts bytes that were transferred. In-sync replicas may exceed the rate for hours, so their debt is bounded.
    pub(crate) fn record(&self, bytes: usize, is_in_sync: bool) {
        let (mut bytes, now) = (amount(bytes), clock::monotonic());
        if is_in_sync {
            let room = self.span.saturating_sub(self.rate.debt(now));
            bytes = bytes.min(room.as_secs_f64() * self.rate.limit);
        }
        self.rate.take(bytes, now);
    }

    /// Counts bytes that are about to be requested, a second's worth at most.
    pub(super) fn reserve_for_request(&self, bytes_max: usize) -> Reservation {
        self.reserve(amount(bytes_max).min(self.rate.limit))
    }

    /// Counts bytes that were read and may not be sent.
    pub(super) fn reserve_for_response(&self, bytes: usize) -> Reservation {
        self.reserve(amount(bytes))
    }

    fn reserve(&self, bytes: f64) -> Reservation {
        self.rate.take(bytes, clock::monotonic());
        Reservation {
            rate: self.rate.clone(),
            bytes,
        }
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.rate.take(-self.bytes, clock::monotonic());
    }
}

#[expect(clippy::cast_precision_loss, reason = "a rate need not be exact")]
fn amount(bytes: usize) -> f64 {
    bytes as f64
}
