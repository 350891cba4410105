//! Asks another replica what it has that a restarted leader lacks. Shell.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;

use futures_lite::future;
use host::logging::names::error_name;
use protocol::error_code::ErrorCode;
use protocol::fetch::{DEBUGGING_REPLICA_ID, LOG_END_REPLICA_ID};
use protocol::messages::fetch_request::FetchPartition;
use protocol::messages::fetch_response::PartitionData;
use protocol::records::BatchIter;
use runtime::{clock, tasks};

use super::rules::{self, Failure};
use crate::partition::Partition;
use crate::replication::out_of_range::OffsetLookup;
use crate::replication::plan::Position;
use crate::replication::response::{FetchAction, classify, is_failed_read, truncation_offset};
use crate::replication::update::{Change, Fetched};
use crate::replication::{peer_fetch, peers};
use crate::shard::Shard;

/// After a broker has failed to respond, the other partitions do not try it for this long, and for as long as that took.
const RETRY_PAUSE: Duration = Duration::from_secs(1);
const FENCING_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// A change that brings the leader's log closer to a peer's.
pub(super) struct Offer {
    /// The leader epoch of the peer's next records.
    pub(super) epoch: i32,
    pub(super) change: Change,
}

#[derive(Clone)]
pub(super) struct PeerError {
    pub(super) failure: Failure,
    pub(super) cause: String,
    /// When the failure began, if it is that of the whole broker.
    pub(super) since: Option<Duration>,
    /// That of a peer which has the leader's records, but cannot read the next ones. Otherwise -1.
    pub(super) high_watermark: i64,
}

impl PeerError {
    pub(super) fn new(failure: Failure, cause: impl std::fmt::Display) -> Self {
        Self {
            failure,
            cause: format!("{cause:#}"),
            since: None,
            high_watermark: -1,
        }
    }

    fn silent(cause: impl std::fmt::Display) -> Self {
        Self::new(Failure::Silent, cause)
    }
}

/// What the metadata says about a broker.
#[derive(Clone, Copy, PartialEq, Eq)]
struct BrokerState {
    is_active: bool,
    is_starting: bool,
}

impl BrokerState {
    fn of(shard: &Shard, id: i32) -> Self {
        let image = shard.image();
        Self {
            is_active: image.is_active(id),
            is_starting: image
                .brokers
                .get(&id)
                .is_some_and(|broker| broker.is_starting()),
        }
    }
}

struct Outage {
    state: BrokerState,
    error: PeerError,
    retry_at: Duration,
}

/// The brokers that do not respond. Thousands of partitions share one timeout.
#[derive(Default)]
pub(super) struct Outages(RefCell<BTreeMap<i32, Outage>>);

impl Outages {
    fn current(&self, peer: i32, state: BrokerState) -> Option<PeerError> {
        let outages = self.0.borrow();
        let outage = outages.get(&peer)?;
        (outage.state == state && clock::monotonic() < outage.retry_at)
            .then(|| outage.error.clone())
    }

    fn record(
        &self,
        peer: i32,
        state: BrokerState,
        mut error: PeerError,
        began: Duration,
    ) -> PeerError {
        let (mut outages, now) = (self.0.borrow_mut(), clock::monotonic());
        let earlier = outages.get(&peer).filter(|earlier| {
            earlier.error.failure == error.failure && began < earlier.retry_at + rules::WAIT_MAX
        });
        error.since = earlier.map_or(Some(began), |earlier| earlier.error.since);
        let outage = Outage {
            state,
            error: error.clone(),
            retry_at: now + now.saturating_sub(began) + RETRY_PAUSE,
        };
        outages.insert(peer, outage);
        error
    }
}

/// Returns `None` if the peer has nothing for a leader at the position `own`.
pub(super) async fn request(
    shard: &Shard,
    partition: &Partition,
    peer: i32,
    own: Position,
) -> Result<Option<Offer>, PeerError> {
    let outages = &shard.replication.lost_records.outages;
    let state = BrokerState::of(shard, peer);
    if let Some(error) = outages.current(peer, state) {
        return Err(error);
    }
    let began = clock::monotonic();
    let replica = PeerReplica {
        shard,
        partition,
        peer,
        own,
    };
    let offer = if state.is_active {
        let fenced = async {
            while shard.image().is_active(peer) {
                tasks::sleep(FENCING_CHECK_INTERVAL).await;
            }
            Err(PeerError::silent("the broker was fenced"))
        };
        future::or(replica.offer(), fenced).await
    } else if !peers::is_listening(shard, peer).await {
        Err(PeerError::new(Failure::Down, "the broker is fenced"))
    } else if state.is_starting {
        Err(PeerError::new(Failure::Starting, "the broker is starting"))
    } else {
        Err(PeerError::new(Failure::Listening, "the broker is fenced"))
    };
    match offer {
        Err(error) if error.failure.is_of_broker() => {
            Err(outages.record(peer, state, error, began))
        }
        responded => {
            outages.0.borrow_mut().remove(&peer);
            responded
        }
    }
}

struct PeerReplica<'a> {
    shard: &'a Shard,
    partition: &'a Partition,
    peer: i32,
    own: Position,
}

impl PeerReplica<'_> {
    async fn offer(&self) -> Result<Option<Offer>, PeerError> {
        let data = self.fetch(self.own.end_offset, self.own.last_epoch).await?;
        match classify(&data) {
            FetchAction::Append => Ok(self.continuation(data)),
            FetchAction::Truncate { epoch, end_offset } => {
                let own_end = self.partition.log().end_offset_for_epoch(epoch);
                let offset = truncation_offset(own_end, epoch, end_offset, self.own.end_offset);
                self.truncation(offset).await
            }
            action @ (FetchAction::OutOfRange | FetchAction::Tiered) => {
                Box::pin(self.restart(action)).await
            }
            action @ (FetchAction::RetrySoon | FetchAction::BackOff) => {
                let failure = if action == FetchAction::RetrySoon {
                    Failure::Behind
                } else if data.error_code == ErrorCode::KafkaStorageError.code() {
                    Failure::Offline
                } else {
                    Failure::Rejected
                };
                let cause = format!("the broker responds {}", error_name(data.error_code));
                let mut error = PeerError::new(failure, cause);
                if is_failed_read(data.error_code) {
                    error.high_watermark = data.high_watermark;
                }
                Err(error)
            }
        }
    }

    /// The peer's offsets apply too, so that records which it has deleted do not return.
    fn continuation(&self, data: PartitionData) -> Option<Offer> {
        let has_deleted = data.log_start_offset > self.own.start_offset;
        let epoch = first_epoch(&data).or_else(|| has_deleted.then_some(-1))?;
        let fetched = Fetched {
            high_watermark: data.high_watermark,
            log_start_offset: data.log_start_offset,
            ..Fetched::without_offsets(data.records.unwrap_or_default())
        };
        let change = Change::Append(fetched);
        Some(Offer { epoch, change })
    }

    /// For a peer whose log differs from `offset` on. A backup may have records that its broker has truncated since.
    async fn truncation(&self, offset: i64) -> Result<Option<Offer>, PeerError> {
        let data = self.fetch(offset, -1).await?;
        if let action @ (FetchAction::OutOfRange | FetchAction::Tiered) = classify(&data) {
            return Box::pin(self.restart(action)).await;
        }
        let committed = self.partition.high_watermark().get();
        let epoch = first_epoch(&data).filter(|epoch| {
            rules::replaces_own_records(self.own, committed, offset, *epoch, data.high_watermark)
        });
        Ok(epoch.map(|epoch| Offer {
            epoch,
            change: Change::Truncate(offset),
        }))
    }

    /// For a peer whose local log may begin after the end of the leader's, as it does after an old backup.
    async fn restart(&self, action: FetchAction) -> Result<Option<Offer>, PeerError> {
        let connecting = peers::connect(self.shard, self.peer, "peer");
        let lookup = OffsetLookup {
            connection: &mut connecting.await.map_err(PeerError::silent)?,
            replica_id: DEBUGGING_REPLICA_ID,
            log: self.partition.log().id(),
            position: self.own,
        };
        let found = if action == FetchAction::Tiered {
            lookup.tiered().await
        } else {
            lookup.out_of_range().await
        };
        let (start, change) = match found.map_err(PeerError::silent)? {
            Some(change @ Change::Restart(start)) => (start, change),
            Some(change @ Change::RestartFromTier(tier)) => (tier.earliest_local, change),
            None if action == FetchAction::Tiered => {
                return Err(PeerError::new(
                    Failure::Ahead,
                    "it does not list its tiered offsets",
                ));
            }
            Some(_) | None => return Ok(None),
        };
        let data = self.fetch(start, self.own.last_epoch).await?;
        let epoch = self.own.last_epoch;
        // Then an unclean election has replaced the records of this peer.
        let is_older =
            matches!(classify(&data), FetchAction::Truncate { epoch: its, .. } if its < epoch);
        Ok((!is_older).then_some(Offer { epoch, change }))
    }

    /// A `last_fetched_epoch` of -1 skips the check for divergence.
    async fn fetch(
        &self,
        fetch_offset: i64,
        last_fetched_epoch: i32,
    ) -> Result<PartitionData, PeerError> {
        let from = FetchPartition {
            current_leader_epoch: self.own.leader_epoch,
            fetch_offset,
            last_fetched_epoch,
            ..Default::default()
        };
        let log = self.partition.log().id();
        let fetching = peer_fetch::fetch(self.shard, self.peer, LOG_END_REPLICA_ID, log, from);
        Box::pin(fetching).await.map_err(PeerError::silent)
    }
}

fn first_epoch(data: &PartitionData) -> Option<i32> {
    let (_, header, _) = BatchIter::new(data.records.as_deref()?).next()?;
    Some(header.partition_leader_epoch)
}
