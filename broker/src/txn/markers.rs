//! Appends transaction markers to partitions, each on the shard that owns it. Shell.
//!
//! Each owning shard receives one message and appends many markers at once, so that one journal
//! commit makes all of them durable.

use std::rc::Rc;
use std::time::Duration;

use config::internal_topics::GROUP_OFFSETS_TOPIC;
use coordinator::group::Groups;
use protocol::error_code::ErrorCode;
use protocol::partition_id::PartitionId;
use runtime::{clock, tasks};
use storage::journal::space::append_bytes;
use storage::log::producer_state::transactions::Marker;

use crate::coordinator_runtime;
use crate::partition::{Access, Partition, PendingAppends, Until};
use crate::shard::append_order::Source;
use crate::shard::owners::{by_owner, in_order, on_owners};
use crate::shard::{Shard, append_order};

/// An upper bound for the journal space of one marker.
const MARKER_BYTES: u64 = 128;

/// The replication timeout, after which the coordinator retries the marker.
const REPLICATION_TIME: Duration = Duration::from_secs(10);
/// An owner that has not responded this long after the deadline is blocked, or its disk is.
const OWNER_TIME: Duration = Duration::from_millis(250);

/// The number of markers that are appended without yielding.
const APPENDED_AT_ONCE: usize = 256;

/// A marker to write, with its index in the caller's list.
type IndexedMarker = (usize, PartitionId, Marker);

/// Appends every marker. Returns the results in the same order once all are durable.
///
/// At the `deadline` the others fail with `REQUEST_TIMED_OUT`. None is appended afterwards, because it could then follow
/// its own retry, and end the producer's next transaction.
pub(crate) async fn write(
    shard: &Rc<Shard>,
    markers: Vec<(PartitionId, Marker)>,
    deadline: Option<Duration>,
) -> Vec<Result<(), ErrorCode>> {
    let count = markers.len();
    let written = write_on_owners(shard, markers, deadline);
    let Some(deadline) = deadline else {
        return written.await;
    };
    let written = tasks::until(deadline + OWNER_TIME, written).await;
    written.unwrap_or_else(|_| vec![Err(ErrorCode::RequestTimedOut); count])
}

async fn write_on_owners(
    shard: &Rc<Shard>,
    markers: Vec<(PartitionId, Marker)>,
    deadline: Option<Duration>,
) -> Vec<Result<(), ErrorCode>> {
    let is_marked = |moving| markers.iter().any(|(id, _)| *id == moving);
    shard.moves.wait_for(is_marked).await;
    let markers = markers.into_iter().enumerate();
    let markers = markers.map(|(index, (id, marker))| (index, id, marker));
    let markers = by_owner(shard, markers, |(_, id, _)| *id);
    let write = move |owner, markers| write_on_owner(owner, markers, deadline);
    in_order(on_owners(shard, markers, write).await)
}

/// Writes the markers of one shard. Runs on that shard.
async fn write_on_owner(
    shard: Rc<Shard>,
    markers: Vec<IndexedMarker>,
    deadline: Option<Duration>,
) -> Vec<(usize, Result<(), ErrorCode>)> {
    let mut written = Vec::with_capacity(markers.len());
    let mut ready = Vec::with_capacity(markers.len());
    let mut pieces = shard.long_work.pieces();
    for (index, id, marker) in markers {
        pieces.spend(1).await;
        match shard.replica_for(id, Access::Write).await {
            Ok(partition) => ready.push((index, partition, marker)),
            Err(error) => written.push((index, Err(error))),
        }
    }
    let mut pending = Vec::new();
    let mut ready = ready.into_iter();
    while ready.len() > 0 {
        let piece: Vec<_> = ready.by_ref().take(APPENDED_AT_ONCE).collect();
        pieces.spend(piece.len()).await;
        pending.push(append(&shard, piece, deadline));
    }
    for appended in pending {
        written.extend(appended.await);
    }
    written
}

/// Appends markers to open partitions. The future resolves when they are durable.
fn append(
    shard: &Rc<Shard>,
    markers: Vec<(usize, Rc<Partition>, Marker)>,
    deadline: Option<Duration>,
) -> impl Future<Output = Vec<(usize, Result<(), ErrorCode>)>> + use<> {
    let needs = |(_, partition, _): &(usize, Rc<Partition>, Marker)| {
        (
            partition.log().id().partition_id(),
            append_bytes(MARKER_BYTES),
        )
    };
    append_order::enter_each(
        shard,
        Source::Markers,
        markers,
        needs,
        move |shard, markers| {
            let now_ms = clock::now_ms();
            let left =
                deadline.map_or(REPLICATION_TIME, |at| at.saturating_sub(clock::monotonic()));
            let mut pending = PendingAppends::new(Until::Committed(left));
            pending.reserve(markers.len());
            let mut results = Vec::with_capacity(markers.len());
            for (index, partition, marker) in markers {
                let appended = if left.is_zero() {
                    Err(ErrorCode::RequestTimedOut)
                } else if &*partition.log().id().topic == GROUP_OFFSETS_TOPIC {
                    coordinator_runtime::append_marker::<Groups>(shard, &partition, &marker, now_ms)
                } else {
                    partition.append_marker(&marker, now_ms)
                };
                let result =
                    appended.map(|appended| pending.add(results.len(), partition, &appended));
                results.push((index, result));
            }
            async move {
                pending
                    .wait_for_all(|at, error| results[at].1 = Err(error))
                    .await;
                results
            }
        },
    )
}
