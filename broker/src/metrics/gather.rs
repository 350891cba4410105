//! What a shard copies for a scrape: plain numbers, and long lists in pieces between its requests. Shell.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::rc::Rc;
use std::time::Duration;

use foldhash::HashMap;
use protocol::api_key::ApiKey;
use protocol::types::Uuid;
use runtime::tasks;

use crate::api::list_offsets::high_watermarks;
use crate::api::share_group_lag;
use crate::group::Groups;
use crate::group::describe::GroupSummary;
use crate::host::thread_time;
use crate::metrics::meters::{CLIENTS_MAX, short};
use crate::metrics::totals::Counted;
use crate::partition::Bounds;
use crate::partition::table::PartitionId;
use crate::shard::Shard;
use crate::shard::stalls::Activity;

/// Of one shard; further groups are counted, without their offsets.
const OFFSETS_MAX: usize = 100_000;
/// For what other brokers know. Without it a scrape has fewer lags.
const PATIENCE: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub(super) struct Listed {
    pub(super) topics: HashMap<Uuid, [u64; 7]>,
    pub(super) errors: HashMap<(ApiKey, i16), u64>,
    /// With their bytes.
    pub(super) logs: Vec<(PartitionId, (Bounds, u64))>,
    /// With shortened ids, and without protocol types: clients choose both.
    pub(super) groups: Vec<GroupSummary>,
    /// Of partitions that its groups read and other brokers lead.
    pub(super) other_ends: BTreeMap<PartitionId, i64>,
    pub(super) share_lags: Vec<(String, Vec<(PartitionId, i64)>)>,
    pub(super) software: HashMap<[String; 2], u64>,
    pub(super) replica_lag: i64,
    /// Partitions, by activity.
    pub(super) stalled: [usize; Activity::ALL.len()],
    pub(super) copy_lag_bytes: u64,
    pub(super) failed_logs: usize,
    pub(super) transactional_ids: usize,
    /// How many there are, and how many were evicted.
    pub(super) fetch_sessions: (usize, u64),
    pub(super) queued: (usize, usize),
}

pub(super) fn counted(shard: &Shard) -> Counted {
    let mut meters = shard.meters.borrow_mut();
    if meters.clients.len() >= CLIENTS_MAX {
        meters.clients.retain(|_, it| Rc::strong_count(it) > 1);
    }
    Counted {
        busy: thread_time(),
        requests: meters.requests.clone(),
        all_topics: meters.all_topics,
        connections: meters.connections.clone(),
        clients: meters
            .clients
            .iter()
            .map(|(who, it)| (who.clone(), *it.0.borrow()))
            .collect(),
        replica_fetches: meters.replica_fetches,
    }
}

pub(super) async fn listed(shard: Rc<Shard>) -> Listed {
    let mut listed = at_once(&shard);
    let mut pieces = shard.long_work.pieces();
    for (id, partition) in shard.partitions.all_open() {
        pieces.spend(1).await;
        listed.failed_logs += usize::from(partition.log().has_failed());
        listed
            .logs
            .push((id, (partition.bounds(), partition.log().size_bytes())));
    }
    let places = shard.clients.connections.borrow().capacity();
    for place in 0..places {
        pieces.spend(1).await;
        if let Some(connection) = shard.clients.connections.borrow().get(place)
            && listed.software.len() < CLIENTS_MAX
        {
            let (name, version) = &*connection.client_software.borrow();
            *listed
                .software
                .entry(
                    [name, version]
                        .map(|it| if it.is_empty() { "unknown" } else { short(it) }.to_owned()),
                )
                .or_default() += 1;
        }
    }
    let (image, mut room, mut elsewhere) = (shard.image(), OFFSETS_MAX, BTreeSet::new());
    let is_elsewhere = |id: &PartitionId| {
        image
            .topic_by_id(id.0)
            .and_then(|it| it.partition(id.1))
            .is_some_and(|it| it.leader != shard.settings.node_id)
    };
    let mut share_groups = Vec::new();
    for coordinator in shard.groups.coordinators.all_active() {
        let mut last = None;
        while let Some(mut group) =
            coordinator.look(|it: &Groups| it.summary_after(last.as_deref(), room))
        {
            room -= group.offsets.len();
            elsewhere.extend(group.offsets.iter().map(|it| it.0).filter(is_elsewhere));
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
    let (Ok(()) | Err(_)) = tasks::timeout(PATIENCE, Box::pin(from_others)).await;
    listed
}

fn at_once(shard: &Shard) -> Listed {
    let mut meters = shard.meters.borrow_mut();
    meters.replica_lags.retain(|id, lag| {
        *lag > 0
            && shard
                .partitions
                .get(*id)
                .is_some_and(|it| !it.is_led_here())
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
            .map(|it| it.look(|it| it.id_count()))
            .sum(),
        fetch_sessions: shard.fetches.sessions.borrow().counts(),
        queued: tasks::queued(),
        ..Listed::default()
    }
}
