//! Copies a shard's metrics for a scrape. Long lists are copied in pieces, so that the shard serves
//! requests in between. Shell.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::rc::Rc;
use std::time::Duration;

use coordinator::group::Groups;
use coordinator::group::describe::GroupSummary;
use foldhash::HashMap;
use host::thread_time;
use protocol::api_key::ApiKey;
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;
use runtime::tasks;

use crate::api::list_offsets::high_watermarks;
use crate::api::share_group_lag;
use crate::metrics::meters::{CLIENTS_MAX, short};
use crate::metrics::totals::Counted;
use crate::partition::Bounds;
use crate::shard::Shard;
use crate::shard::stalls::Activity;

/// Maximum committed offsets copied per shard. Further groups are counted without their offsets.
const OFFSETS_MAX: usize = 100_000;
/// Timeout for data from other brokers. If it expires, the scrape omits some lags.
const REMOTE_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub(super) struct Listed {
    pub(super) topics: HashMap<Uuid, [u64; 7]>,
    pub(super) errors: HashMap<(ApiKey, i16), u64>,
    /// The offsets and the size in bytes of each log.
    pub(super) logs: Vec<(PartitionId, (Bounds, u64))>,
    /// Group ids are truncated and protocol types dropped, because clients choose both.
    pub(super) groups: Vec<GroupSummary>,
    /// High watermarks of partitions that this shard's groups consume and other brokers lead.
    pub(super) other_ends: BTreeMap<PartitionId, i64>,
    pub(super) share_lags: Vec<(String, Vec<(PartitionId, i64)>)>,
    pub(super) software: HashMap<[String; 2], u64>,
    pub(super) replica_lag: i64,
    /// Number of stalled partitions per activity.
    pub(super) stalled: [usize; Activity::ALL.len()],
    pub(super) copy_lag_bytes: u64,
    pub(super) failed_logs: usize,
    pub(super) transactional_ids: usize,
    /// Number of cached and of evicted fetch sessions.
    pub(super) fetch_sessions: (usize, u64),
    pub(super) queued: (usize, usize),
}

pub(super) fn counted(shard: &Shard) -> Counted {
    let mut meters = shard.meters.borrow_mut();
    if meters.clients.len() >= CLIENTS_MAX {
        meters
            .clients
            .retain(|_, usage| Rc::strong_count(usage) > 1);
    }
    Counted {
        busy: thread_time(),
        requests: meters.requests.clone(),
        all_topics: meters.all_topics,
        connections: meters.connections.clone(),
        clients: meters
            .clients
            .iter()
            .map(|(client, usage)| (client.clone(), *usage.0.borrow()))
            .collect(),
        replica_fetches: meters.replica_fetches,
    }
}

pub(super) async fn listed(shard: Rc<Shard>) -> Listed {
    let mut listed = snapshot_counters(&shard);
    let mut pieces = shard.long_work.pieces();
    for (id, partition) in shard.partitions.all_open() {
        pieces.spend(1).await;
        listed.failed_logs += usize::from(partition.log().has_failed());
        listed
            .logs
            .push((id, (partition.bounds(), partition.log().size_bytes())));
    }
    let slots = shard.clients.connections.borrow().capacity();
    for slot in 0..slots {
        pieces.spend(1).await;
        if let Some(connection) = shard.clients.connections.borrow().get(slot)
            && listed.software.len() < CLIENTS_MAX
        {
            let (name, version) = &*connection.client_software.borrow();
            *listed
                .software
                .entry([name, version].map(|text| {
                    if text.is_empty() {
                        "unknown"
                    } else {
                        short(text)
                    }
                    .to_owned()
                }))
                .or_default() += 1;
        }
    }
    let (image, mut room, mut elsewhere) = (shard.image(), OFFSETS_MAX, BTreeSet::new());
    let is_elsewhere = |id: &PartitionId| {
        image
            .topic_by_id(id.0)
            .and_then(|topic| topic.partition(id.1))
            .is_some_and(|partition| partition.leader != shard.settings.node_id)
    };
    let mut share_groups = Vec::new();
    for coordinator in shard.groups.coordinators.all_active() {
        let mut last = None;
        while let Some(mut group) =
            coordinator.look(|groups: &Groups| groups.summary_after(last.as_deref(), room))
        {
            room -= group.offsets.len();
            let consumed = group.offsets.iter().map(|offset| offset.0);
            elsewhere.extend(consumed.filter(is_elsewhere));
            pieces.spend(2 + group.offsets.len()).await;
            let id = mem::take(&mut group.listed.group_id);
            group.listed.group_id = short(&id).to_owned();
            group.listed.protocol_type = String::new();
            if group.listed.group_type == "share" {
                share_groups.push(id.clone());
            }
            last = Some(id);
            listed.groups.push(group);
        }
    }
    let from_others = async {
        listed.other_ends = high_watermarks(&shard, elsewhere.into_iter()).await;
        for id in share_groups {
            let lags = share_group_lag::lags(&shard, &id).await;
            listed.share_lags.push((short(&id).to_owned(), lags));
        }
    };
    let (Ok(()) | Err(_)) = tasks::timeout(REMOTE_TIMEOUT, Box::pin(from_others)).await;
    listed
}

fn snapshot_counters(shard: &Shard) -> Listed {
    let mut meters = shard.meters.borrow_mut();
    meters.replica_lags.retain(|id, lag| {
        *lag > 0
            && shard
                .partitions
                .get(*id)
                .is_some_and(|partition| !partition.is_led_here())
    });
    Listed {
        topics: meters.topics.clone(),
        errors: meters.errors.clone(),
        replica_lag: meters.replica_lags.values().copied().max().unwrap_or(0),
        stalled: shard.stalls.counts(),
        copy_lag_bytes: shard.tiering.lag_bytes(shard),
        failed_logs: shard.partitions.failed(),
        transactional_ids: shard
            .transactions
            .coordinators
            .all_active()
            .iter()
            .map(|coordinator| coordinator.look(|state| state.id_count()))
            .sum(),
        fetch_sessions: shard.fetches.sessions.borrow().counts(),
        queued: tasks::queued(),
        ..Listed::default()
    }
}
