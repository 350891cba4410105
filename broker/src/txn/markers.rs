//! Writes markers into partitions, each on the shard that owns it. Shell.
//!
//! One message to each owning shard; there many markers enter at once, so that one commit makes
//! them durable together.

use std::rc::Rc;
use std::time::Duration;

use protocol::error_code::ErrorCode;
use runtime::clock;
use storage::journal::space::append_bytes;
use storage::log::Appended;
use storage::log::transactions::Marker;

use crate::coordinator;
use crate::group::Groups;
use crate::metadata::image::GROUP_OFFSETS_TOPIC;
use crate::partition::table::PartitionId;
use crate::partition::{ByPlace, InLog, Partition, Until, wait_for_all};
use crate::shard::owners::{by_owner, in_order, on_owners};
use crate::shard::{Shard, append_order};

/// What a marker takes of a journal, at most.
const MARKER_BYTES: u64 = 128;

/// How long the other replicas may take; then the coordinator tries again.
const REPLICATION_TIME: Duration = Duration::from_secs(10);

/// Markers that are appended without a pause.
const APPENDED_AT_ONCE: usize = 256;

/// A marker on its way, with its place among all of them.
type Placed = (usize, PartitionId, Marker);

/// Appends every marker; the results, in the same order, come when all are durable.
pub(crate) async fn write(
    shard: &Rc<Shard>,
    markers: Vec<(PartitionId, Marker)>,
) -> Vec<Result<(), ErrorCode>> {
    let markers = markers.into_iter().enumerate();
    let markers = markers.map(|(place, (id, marker))| (place, id, marker));
    let markers = by_owner(shard, markers, |(_, id, _)| *id);
    in_order(on_owners(shard, markers, write_here).await)
}

/// Runs on the owner.
async fn write_here(shard: Rc<Shard>, markers: Vec<Placed>) -> Vec<(usize, Result<(), ErrorCode>)> {
    let mut written = Vec::with_capacity(markers.len());
    let mut ready = Vec::with_capacity(markers.len());
    let mut pieces = shard.long_work.pieces();
    for (place, id, marker) in markers {
        pieces.spend(1).await;
        match shard.partition(id).await {
            Ok(partition) => ready.push((place, partition, marker)),
            Err(error) => written.push((place, Err(error))),
        }
    }
    let mut pending = Vec::new();
    let mut ready = ready.into_iter();
    while ready.len() > 0 {
        let piece: Vec<_> = ready.by_ref().take(APPENDED_AT_ONCE).collect();
        pieces.spend(piece.len()).await;
        pending.push(append(&shard, piece));
    }
    for appended in pending {
        for (place, result) in appended.await {
            written.push((place, result.map(drop)));
        }
    }
    written
}

/// Appends markers to open partitions; the future is done when they are durable.
fn append(
    shard: &Rc<Shard>,
    markers: Vec<(usize, Rc<Partition>, Marker)>,
) -> impl Future<Output = ByPlace<Appended>> + use<> {
    let room = markers.len() as u64 * append_bytes(MARKER_BYTES);
    append_order::enter(shard, room, move |shard| {
        let now_ms = clock::now_ms();
        let append = |(place, partition, marker): (usize, Rc<Partition>, Marker)| {
            let appended = if &*partition.log().id().topic == GROUP_OFFSETS_TOPIC {
                coordinator::append_marker::<Groups>(shard, &partition, &marker, now_ms)
            } else {
                partition.append_marker(&marker, now_ms)
            };
            (
                place,
                appended.map(|appended| InLog::new(partition, appended)),
            )
        };
        let appended = markers.into_iter().map(append).collect();
        wait_for_all(appended, Until::Committed(REPLICATION_TIME))
    })
}
