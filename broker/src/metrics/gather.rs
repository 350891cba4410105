//! Copies a shard's metrics for a scrape. Long lists are copied in pieces, so that the shard serves
//! requests in between. Shell.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::path::PathBuf;
use std::rc::Rc;
use std::time::Duration;

use coordinator::group::Groups;
use coordinator::group::describe::GroupSummary;
use foldhash::HashMap;
use metadata::image::ClusterImage;
use protocol::api_key::ApiKey;
use protocol::list_offsets::{EARLIEST, LATEST};
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;
use runtime::histogram::DurationHistogram;
use runtime::ring::RingCounters;
use runtime::tasks;
use runtime::thread_times::ThreadTimes;
use storage::scheduler::SchedulerStatus;
use storage::store::WriteCounts;

use crate::api::describe_share_group_offsets;
use crate::api::list_offsets::leader_offsets;
use crate::maintenance::compaction::CleanerStatus;
use crate::metrics::meters::{CLIENTS_MAX, TopicCounts, truncate_name};
use crate::metrics::totals::ShardCounters;
use crate::partition::{Bounds, Partition};
use crate::shard::Shard;
use crate::shard::long_work::Pieces;
use crate::shard::stalls::StallKind;
use crate::share::dead_letters::counts::CountsByGroup;

/// Maximum committed offsets copied per shard. Further groups are copied without their offsets, or only counted if
/// they have no members.
const OFFSETS_MAX: usize = 100_000;
/// Timeout for data from other brokers. If it expires, the scrape omits some lags.
const REMOTE_TIMEOUT: Duration = Duration::from_secs(2);

/// The offsets and the size of a log.
#[derive(Debug, Clone, Copy)]
pub(super) struct LogStats {
    pub(super) bounds: Bounds,
    pub(super) size_bytes: u64,
}

/// The writes of one shard to a log directory.
#[derive(Debug)]
pub(super) struct DirectoryWork {
    pub(super) path: PathBuf,
    pub(super) counts: WriteCounts,
    /// The same for all shards.
    pub(super) scheduler: SchedulerStatus,
}

/// What one shard has done, and what it owns.
#[derive(Debug, Default)]
pub(super) struct ShardWork {
    pub(super) cpu_time: Duration,
    pub(super) mailbox_calls: u64,
    pub(super) moved_replicas: u64,
    pub(super) allocations: u64,
    pub(super) ring: RingCounters,
    pub(super) commits: u64,
    pub(super) turns: DurationHistogram,
    pub(super) commit_times: DurationHistogram,
    pub(super) stalled: [Duration; tasks::StallKind::ALL.len()],
    pub(super) write_budget_wait: Duration,
    pub(super) pace_wait: Duration,
    pub(super) directories: Vec<DirectoryWork>,
    pub(super) request_bytes: usize,
    pub(super) producer_bytes: usize,
    pub(super) evicted_producers: u64,
    pub(super) refused_producer_batches: u64,
    pub(super) leaders: usize,
    pub(super) replicas: usize,
}

/// The current values of one shard, for a scrape.
#[derive(Debug, Default)]
pub(super) struct ShardSnapshot {
    pub(super) work: ShardWork,
    pub(super) topics: HashMap<Uuid, TopicCounts>,
    pub(super) errors: HashMap<(ApiKey, i16), u64>,
    pub(super) outdated_requests: HashMap<ApiKey, u64>,
    pub(super) logs: Vec<(PartitionId, LogStats)>,
    /// Group ids are truncated and protocol types dropped, because clients choose both.
    pub(super) groups: Vec<GroupSummary>,
    /// The number of groups in each state.
    pub(super) group_states: BTreeMap<&'static str, usize>,
    /// High watermarks of partitions that this shard's groups consume and other brokers lead.
    pub(super) remote_high_watermarks: BTreeMap<PartitionId, i64>,
    pub(super) remote_start_offsets: BTreeMap<PartitionId, i64>,
    pub(super) share_lags: Vec<(String, Vec<(PartitionId, i64)>)>,
    pub(super) dead_letters: CountsByGroup,
    pub(super) software: HashMap<[String; 2], u64>,
    pub(super) replica_lag: i64,
    /// An estimate of what the new replicas of the partitions that this shard leads have yet to copy.
    pub(super) reassignment_bytes_left: f64,
    /// Number of stalled partitions per activity.
    pub(super) stalled: [usize; StallKind::ALL.len()],
    pub(super) cleaner: CleanerStatus,
    pub(super) since_cleaner_run: Duration,
    pub(super) copy_lag_bytes: u64,
    pub(super) failed_logs: usize,
    pub(super) transactional_ids: usize,
    pub(super) fetch_sessions: usize,
    pub(super) evicted_fetch_sessions: u64,
    pub(super) queued_tasks: usize,
    pub(super) queued_senders: usize,
}

/// Assumes that the offsets of the log are spread evenly over its bytes.
fn reassignment_bytes_left(image: &ClusterImage, id: PartitionId, partition: &Partition) -> f64 {
    let topic = image.topic_by_id(id.topic_id);
    let assignment = topic.and_then(|topic| topic.partition(id.index));
    let Some(assignment) = assignment.filter(|assignment| assignment.is_reassigning()) else {
        return 0.0;
    };
    let log = partition.log();
    let (start, end) = (log.start_offset(), log.end_offset());
    let offsets_left = partition.with_followers(|followers, _| {
        let copying = (assignment.adding_replicas.iter()).filter(|id| !assignment.isr.contains(id));
        let copied_until =
            copying.map(|id| followers.end_offset_of(*id).unwrap_or(start).max(start));
        copied_until
            .map(|offset| (end - offset).max(0) as f64)
            .sum::<f64>()
    });
    offsets_left.unwrap_or(0.0) / (end - start).max(1) as f64 * log.size_bytes() as f64
}

pub(super) fn counters(shard: &Shard) -> ShardCounters {
    let mut meters = shard.meters.borrow_mut();
    if meters.clients.len() >= CLIENTS_MAX {
        meters
            .clients
            .retain(|_, usage| Rc::strong_count(usage) > 1);
    }
    ShardCounters {
        busy: ThreadTimes::read().busy(),
        requests: meters.requests.clone(),
        all_topics: meters.all_topics,
        connections: meters.connections.clone(),
        clients: meters
            .clients
            .iter()
            .map(|(client, usage)| (client.clone(), *usage.0.borrow()))
            .collect(),
        replica_fetches: meters.replica_fetches,
        received_from_leaders: meters.received_from_leaders,
        sent_to_followers: meters.sent_to_followers,
    }
}

pub(super) async fn snapshot(shard: Rc<Shard>) -> ShardSnapshot {
    let mut snapshot = snapshot_counters(&shard);
    let mut pieces = shard.long_work.pieces();
    snapshot.work = work_of(&shard, &mut pieces).await;
    let image = shard.image();
    for (id, partition) in shard.partitions.all_open() {
        pieces.spend(1).await;
        snapshot.failed_logs += usize::from(partition.log().has_failed());
        let stats = LogStats {
            bounds: partition.bounds(),
            size_bytes: partition.log().size_bytes(),
        };
        snapshot.logs.push((id, stats));
        snapshot.reassignment_bytes_left += reassignment_bytes_left(&image, id, &partition);
    }
    let slots = shard.clients.connections.borrow().capacity();
    for slot in 0..slots {
        pieces.spend(1).await;
        if let Some(connection) = shard.clients.connections.borrow().get(slot)
            && snapshot.software.len() < CLIENTS_MAX
        {
            let (name, version) = &*connection.client_software.borrow();
            let software = [name, version].map(|text| software_label(text));
            *snapshot.software.entry(software).or_default() += 1;
        }
    }
    add_groups(&shard, &mut snapshot).await;
    snapshot
}

async fn add_groups(shard: &Rc<Shard>, snapshot: &mut ShardSnapshot) {
    let (image, mut pieces) = (shard.image(), shard.long_work.pieces());
    let coordinators = shard.groups.coordinators.all_active();
    for coordinator in &coordinators {
        pieces.spend(coordinator.peek(Groups::len)).await;
        coordinator.peek(|groups| groups.count_states(&mut snapshot.group_states));
    }
    let mut offsets_left = OFFSETS_MAX;
    let mut remotely_led = BTreeSet::new();
    let is_remotely_led = |id: &PartitionId| {
        image
            .topic_by_id(id.topic_id)
            .and_then(|topic| topic.partition(id.index))
            .is_some_and(|partition| partition.leader != shard.settings.node_id)
    };
    let mut share_groups = Vec::new();
    // Abandoned groups must not displace the lag of those that run.
    let pass = |has_members| coordinators.iter().map(move |one| (one, has_members));
    for (coordinator, has_members) in pass(true).chain(pass(false)) {
        pieces.spend(coordinator.peek(Groups::len)).await;
        let mut last = None;
        while (has_members || offsets_left > 0)
            && let Some(mut group) = coordinator.peek(|groups| {
                groups.summary_after(last.as_deref(), has_members, offsets_left, &image)
            })
        {
            let partitions = group.offsets.len() + group.uncommitted.len();
            offsets_left = offsets_left.saturating_sub(partitions.max(1));
            let committed = group.offsets.iter().map(|offset| offset.0);
            let consumed = committed.chain(group.uncommitted.iter().copied());
            remotely_led.extend(consumed.filter(is_remotely_led));
            pieces.spend(2 + partitions).await;
            let id = mem::take(&mut group.listed.group_id);
            group.listed.group_id = truncate_name(&id).to_owned();
            group.listed.protocol_type = String::new();
            if group.listed.group_type == "share" {
                share_groups.push(id.clone());
            }
            last = Some(id);
            snapshot.groups.push(group);
        }
    }
    let remote_queries = async {
        let offsets_at = |timestamp| leader_offsets(shard, remotely_led.iter().copied(), timestamp);
        snapshot.remote_start_offsets = offsets_at(EARLIEST).await;
        snapshot.remote_high_watermarks = offsets_at(LATEST).await;
        for id in share_groups {
            let lags = describe_share_group_offsets::lags(shard, &id).await;
            snapshot
                .share_lags
                .push((truncate_name(&id).to_owned(), lags));
        }
    };
    let (Ok(()) | Err(_)) = tasks::timeout(REMOTE_TIMEOUT, Box::pin(remote_queries)).await;
}

fn software_label(text: &str) -> String {
    let label = if text.is_empty() {
        "unknown"
    } else {
        truncate_name(text)
    };
    label.to_owned()
}

/// What a shard owns, and the number of its connections.
pub(super) async fn work_and_connections(shard: Rc<Shard>) -> (ShardWork, usize) {
    let work = work_of(&shard, &mut shard.long_work.pieces()).await;
    let connections = shard.clients.connections.borrow().len();
    (work, connections)
}

async fn work_of(shard: &Shard, pieces: &mut Pieces<'_>) -> ShardWork {
    let mut work = ShardWork {
        cpu_time: runtime::clock::thread_time(),
        turns: tasks::turn_lengths(),
        stalled: shard.load.stalls.totals(),
        mailbox_calls: shard.mailbox.calls(),
        moved_replicas: shard.moves.arrived.get(),
        allocations: runtime::heap::thread_allocations(),
        ring: shard.ring.counters(),
        ..ShardWork::default()
    };
    for store in shard.disks.stores() {
        let counts = store.write_counts();
        work.directories.push(DirectoryWork {
            path: store.data_dir().to_owned(),
            counts,
            scheduler: store.scheduler().status(),
        });
        work.pace_wait += counts.pace_wait;
        work.commits += counts.commits();
        work.commit_times.add(&store.commit_times());
        work.write_budget_wait += counts.budget_wait;
    }
    work.request_bytes = shard.clients.used_bytes();
    for store in shard.disks.stores() {
        work.producer_bytes += store.producer_bytes();
        work.evicted_producers += store.evicted_producers();
        work.refused_producer_batches += store.refused_producer_batches();
    }
    let (image, node_id) = (shard.image(), shard.settings.node_id);
    for topic in image.topics.iter() {
        let owned = shard.owned_of(topic);
        pieces.spend(1 + owned.len()).await;
        for partition in owned.iter().filter_map(|id| topic.partition(id.index)) {
            work.leaders += usize::from(partition.leader == node_id);
            work.replicas += usize::from(partition.replicas.contains(&node_id));
        }
    }
    work
}

fn snapshot_counters(shard: &Shard) -> ShardSnapshot {
    let mut meters = shard.meters.borrow_mut();
    meters.replica_lags.retain(|id, lag| {
        *lag > 0
            && shard
                .partitions
                .get(*id)
                .is_some_and(|partition| !partition.is_led_here())
    });
    let (fetch_sessions, evicted_fetch_sessions) = shard.fetches.sessions.borrow().counts();
    let (queued_tasks, queued_senders) = tasks::queued();
    ShardSnapshot {
        topics: meters.topics.clone(),
        errors: meters.errors.clone(),
        outdated_requests: meters.outdated_requests.clone(),
        replica_lag: meters.replica_lags.values().copied().max().unwrap_or(0),
        dead_letters: shard.shares.dead_letters.counts.borrow().clone(),
        stalled: shard.stalls.counts(),
        cleaner: meters.cleaner.clone(),
        since_cleaner_run: (meters.cleaner.last_run)
            .map_or(Duration::ZERO, |time| runtime::clock::monotonic() - time),
        copy_lag_bytes: shard.tiering.lag_bytes(shard),
        failed_logs: shard.partitions.failed(),
        transactional_ids: shard
            .transactions
            .coordinators
            .all_active()
            .iter()
            .map(|coordinator| coordinator.peek(|state| state.id_count()))
            .sum(),
        fetch_sessions,
        evicted_fetch_sessions,
        queued_tasks,
        queued_senders,
        ..ShardSnapshot::default()
    }
}
