//! What the thread that sends a broker's heartbeats shares with the broker's watchdog. Shell.

use std::future::poll_fn;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::task::Poll;
use std::time::Duration;

use atomic_waker::AtomicWaker;
use runtime::timeline::nanos;

/// The threads of a node that make no progress. Its broker asks to be fenced while there is one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BlockedThreads {
    pub shard: bool,
    pub controller: bool,
}

impl BlockedThreads {
    #[must_use]
    pub fn any(self) -> bool {
        self.shard || self.controller
    }
}

#[derive(Debug, Default)]
pub struct Liveness {
    is_shard_blocked: AtomicBool,
    is_controller_blocked: AtomicBool,
    blocked_changed: AtomicWaker,
    is_fenced: AtomicBool,
    last_heartbeat_nanos: AtomicU64,
}

impl Liveness {
    pub fn blocked(&self) -> BlockedThreads {
        BlockedThreads {
            shard: self.is_shard_blocked.load(Relaxed),
            controller: self.is_controller_blocked.load(Relaxed),
        }
    }

    pub fn set_blocked(&self, blocked: BlockedThreads) {
        if self.blocked() != blocked {
            self.is_shard_blocked.store(blocked.shard, Relaxed);
            self.is_controller_blocked
                .store(blocked.controller, Relaxed);
            self.blocked_changed.wake();
        }
    }

    /// Waits until the blocked threads meet a condition. Only one task may wait at a time.
    pub async fn until_blocked(&self, condition: impl Fn(BlockedThreads) -> bool) {
        poll_fn(|context| {
            self.blocked_changed.register(context.waker());
            if condition(self.blocked()) {
                Poll::Ready(())
            } else {
                Poll::Pending
            }
        })
        .await;
    }

    /// Records a response of the controller to a heartbeat.
    pub fn record_heartbeat(&self, is_fenced: bool, now: Duration) {
        self.last_heartbeat_nanos.store(nanos(now), Relaxed);
        self.set_fenced(is_fenced);
    }

    /// When the last heartbeat succeeded, on the monotonic clock.
    pub fn last_heartbeat(&self) -> Duration {
        Duration::from_nanos(self.last_heartbeat_nanos.load(Relaxed))
    }

    /// Whether another node has reported this broker as fenced. Its own metadata may not show that.
    pub fn is_fenced(&self) -> bool {
        self.is_fenced.load(Relaxed)
    }

    pub fn set_fenced(&self, is_fenced: bool) {
        self.is_fenced.store(is_fenced, Relaxed);
    }
}
