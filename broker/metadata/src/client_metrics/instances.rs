//! A bounded table of client instances, which validates and rate-limits their telemetry requests. Pure: time is a
//! parameter.

use std::collections::VecDeque;
use std::collections::hash_map::RandomState;
use std::hash::BuildHasher;

use foldhash::HashMap;
use protocol::error_code::ErrorCode;
use protocol::records::Compression;
use protocol::types::Uuid;

use crate::client_metrics::subscriptions::ClientSubscription;
use crate::uuid::version_4;

/// The maximum number of instances on one shard. The oldest is evicted first.
const INSTANCES_MAX: usize = 16_384;
/// An id that Kafka reserves.
const RESERVED: Uuid = Uuid::from_u128(1);

#[derive(Clone, Copy, Debug, Default)]
struct Instance {
    subscribed_ms: Option<i64>,
    pushed_ms: Option<i64>,
    /// The client has marked a push as its last.
    terminating: bool,
    /// An error requires the client to get its subscription again, which it may do without waiting.
    must_resubscribe: bool,
}

/// The fields of a `PushTelemetry` request that validation needs.
#[derive(Clone, Copy, Debug)]
pub struct Push {
    pub id: Uuid,
    pub subscription_id: i32,
    pub terminating: bool,
    pub compression_type: i8,
    pub bytes: usize,
}

/// The client instances that one shard knows.
#[derive(Debug, Default)]
pub struct ClientInstances {
    known: HashMap<Uuid, Instance>,
    order: VecDeque<Uuid>,
    random: RandomState,
    ids_generated: u64,
}

impl ClientInstances {
    /// Generates an id for a client that has none.
    pub fn new_id(&mut self) -> Uuid {
        self.ids_generated += 1;
        let half = |part: u8| self.random.hash_one((self.ids_generated, part));
        version_4(half(0), half(1))
    }

    /// Records a `GetTelemetrySubscriptions` request.
    ///
    /// # Errors
    /// `THROTTLING_QUOTA_EXCEEDED`: the push interval has not passed since the client's last request.
    pub fn record_subscription(
        &mut self,
        id: Uuid,
        interval_ms: i32,
        now_ms: i64,
    ) -> Result<(), ErrorCode> {
        let instance = self.instance(id);
        let last = instance.subscribed_ms.max(instance.pushed_ms);
        if !instance.must_resubscribe && !has_passed(last, interval_ms, now_ms) {
            return Err(ErrorCode::ThrottlingQuotaExceeded);
        }
        instance.subscribed_ms = Some(now_ms);
        instance.must_resubscribe = false;
        Ok(())
    }

    /// Validates and records a `PushTelemetry` request.
    ///
    /// # Errors
    /// Kafka's error code for the reason why the push is rejected.
    pub fn record_push(
        &mut self,
        push: Push,
        wanted: &ClientSubscription,
        bytes_max: usize,
        now_ms: i64,
    ) -> Result<(), ErrorCode> {
        if push.id == Uuid::ZERO || push.id == RESERVED {
            return Err(ErrorCode::InvalidRequest);
        }
        let instance = self.instance(push.id);
        if instance.terminating {
            return Err(ErrorCode::InvalidRequest);
        }
        // The first push after a subscription request may come early, so that clients do not all push at once.
        let is_first = instance.subscribed_ms > instance.pushed_ms;
        if is_first || has_passed(instance.pushed_ms, wanted.interval_ms, now_ms) {
            instance.pushed_ms = Some(now_ms);
        } else if !push.terminating {
            return Err(ErrorCode::ThrottlingQuotaExceeded);
        }
        instance.terminating = push.terminating;
        if push.subscription_id != wanted.subscription_id {
            instance.must_resubscribe = true;
            return Err(ErrorCode::UnknownSubscriptionId);
        }
        if Compression::from_id(push.compression_type.into()).is_none() {
            instance.must_resubscribe = true;
            return Err(ErrorCode::UnsupportedCompressionType);
        }
        if push.bytes > bytes_max {
            return Err(ErrorCode::TelemetryTooLarge);
        }
        Ok(())
    }

    fn instance(&mut self, id: Uuid) -> &mut Instance {
        if !self.known.contains_key(&id) {
            if self.order.len() == INSTANCES_MAX
                && let Some(first) = self.order.pop_front()
            {
                self.known.remove(&first);
            }
            self.order.push_back(id);
        }
        self.known.entry(id).or_default()
    }
}

fn has_passed(last_ms: Option<i64>, interval_ms: i32, now_ms: i64) -> bool {
    last_ms.is_none_or(|last_ms| now_ms.saturating_sub(last_ms) >= i64::from(interval_ms))
}

#[cfg(test)]
mod tests {
    use super::*;

    const ID: Uuid = Uuid::from_u128(77);

    fn wanted() -> ClientSubscription {
        ClientSubscription {
            subscription_id: 5,
            interval_ms: 1_000,
            metrics: Vec::new(),
        }
    }

    fn push() -> Push {
        Push {
            id: ID,
            subscription_id: 5,
            terminating: false,
            compression_type: 0,
            bytes: 10,
        }
    }

    fn record_push(instances: &mut ClientInstances, push: Push, now_ms: i64) -> Option<ErrorCode> {
        instances.record_push(push, &wanted(), 100, now_ms).err()
    }

    #[test]
    fn requests_within_the_push_interval_are_throttled() {
        let mut instances = ClientInstances::default();
        let throttled = Some(ErrorCode::ThrottlingQuotaExceeded);
        assert_eq!(instances.record_subscription(ID, 1_000, 0), Ok(()));
        assert_eq!(
            instances.record_subscription(ID, 1_000, 999).err(),
            throttled
        );
        assert_eq!(
            record_push(&mut instances, push(), 500),
            None,
            "the first comes early"
        );
        assert_eq!(record_push(&mut instances, push(), 1_400), throttled);
        assert_eq!(record_push(&mut instances, push(), 1_500), None);
        let last = Push {
            terminating: true,
            ..push()
        };
        assert_eq!(
            record_push(&mut instances, last, 1_501),
            None,
            "the last one too"
        );
        let invalid = Some(ErrorCode::InvalidRequest);
        assert_eq!(record_push(&mut instances, push(), 9_000), invalid);
    }

    #[test]
    fn each_invalid_push_has_its_error_code() {
        let wrong = |change: fn(&mut Push)| {
            let mut push = push();
            change(&mut push);
            record_push(&mut ClientInstances::default(), push, 0)
        };
        assert_eq!(
            wrong(|push| push.id = Uuid::ZERO),
            Some(ErrorCode::InvalidRequest)
        );
        assert_eq!(
            wrong(|push| push.id = RESERVED),
            Some(ErrorCode::InvalidRequest)
        );
        let code = wrong(|push| push.subscription_id = 6);
        assert_eq!(code, Some(ErrorCode::UnknownSubscriptionId));
        let code = wrong(|push| push.compression_type = -1);
        assert_eq!(code, Some(ErrorCode::UnsupportedCompressionType));
        assert_eq!(
            wrong(|push| push.bytes = 101),
            Some(ErrorCode::TelemetryTooLarge)
        );
    }

    #[test]
    fn a_client_that_must_resubscribe_is_not_throttled() {
        let mut instances = ClientInstances::default();
        instances.record_subscription(ID, 1_000, 0).unwrap();
        let stale = Push {
            subscription_id: 6,
            ..push()
        };
        assert!(record_push(&mut instances, stale, 10).is_some());
        assert_eq!(instances.record_subscription(ID, 1_000, 20), Ok(()));
    }

    #[test]
    fn the_table_is_bounded() {
        let mut instances = ClientInstances::default();
        for number in 0..INSTANCES_MAX as u128 + 10 {
            instances
                .record_subscription(Uuid::from_u128(number), 1_000, 0)
                .unwrap();
        }
        assert_eq!(instances.known.len(), INSTANCES_MAX);
        assert_ne!(instances.new_id(), instances.new_id());
    }
}
