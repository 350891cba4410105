//! A leader finds the replicas that delay its partitions, and keeps the best ones in the ISR. Shell.
//!
//! `watch` measures the waits, which add up for each log directory, and `rules` compares them. The leader removes a sick
//! follower from the ISR, keeps it out for a quiet period, and tells it (`reports`). `disks::healing` then puts that broker's
//! other replicas in the directory on standby, and so it does with those of a leader that suspects itself.

pub(crate) mod reports;
mod rules;
mod watch;

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use metadata::image::directories::standby_id;
use metadata::image::{ClusterImage, PartitionImage};
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;
use runtime::clock;

use self::rules::{Replica, Replicas};
use self::watch::Watch;
use crate::partition::Partition;
use crate::shard::Shard;
use crate::watchdog::{Cause, Findings, QuietPeriod, RELAPSE_WITHIN, WAIT_MIN, Waits};

/// A follower is judged for as long after its last long wait as a member of the ISR.
const JUDGED_FOR: Duration = Duration::from_secs(2);
/// A follower that has not fetched for this long is down, or cannot reach its leader.
const SILENT_AFTER: Duration = Duration::from_secs(3);
/// A symptom takes 5 s or more to show. One that is confirmed this soon after a handover has come with the leadership.
const HANDOVER_JUDGED_FOR: Duration = Duration::from_secs(12);

/// A log directory of another broker, until that restarts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct FollowerId {
    broker: i32,
    epoch: i64,
    directory: Uuid,
}

impl FollowerId {
    fn of(image: &ClusterImage, assignment: &PartitionImage, broker: i32) -> Option<Self> {
        let (registration, assigned) = (image.brokers.get(&broker)?, assignment.directory(broker)?);
        let is_actual = registration.has_online(assigned);
        Some(Self {
            broker,
            epoch: registration.epoch,
            directory: if is_actual {
                assigned
            } else {
                standby_id(assigned)
            },
        })
    }
}

#[derive(Default)]
struct Follower {
    waits: Waits,
    waited_at: Duration,
    judged_until: Duration,
    /// It stays out of the ISR meanwhile, also if it cannot go on standby.
    quiet_period: QuietPeriod,
    /// What it is told meanwhile.
    verdict: i8,
}

impl Follower {
    fn record(&mut self, wait: Duration, is_in_isr: bool, now: Duration) {
        self.waits.record(wait, now);
        self.waited_at = now;
        if is_in_isr && wait >= WAIT_MIN {
            self.judged_until = now + JUDGED_FOR;
        }
    }
}

/// What one shard has found.
#[derive(Default)]
pub(crate) struct Sickness {
    followers: RefCell<BTreeMap<FollowerId, Follower>>,
    /// The log directories of this broker that the last round suspects.
    suspicions: RefCell<BTreeMap<usize, Cause>>,
    /// The last leader that went on standby and left a partition to this shard, and when.
    predecessor: Cell<Option<(FollowerId, Duration)>>,
    /// Those in flight, each with its verdict.
    reports: RefCell<BTreeSet<(FollowerId, i8)>>,
}

impl Sickness {
    /// Why this broker's replicas in a log directory seem to be sick. Only its peers can confirm that.
    pub(crate) fn suspicion(&self, directory: usize) -> Option<Cause> {
        self.suspicions.borrow().get(&directory).copied()
    }
}

pub(crate) fn is_enabled(shard: &Shard) -> bool {
    shard.current_settings.borrow().replication.has_sick_standby
}

fn findings_of(shard: &Shard, partition: &Partition) -> Arc<Findings> {
    shard.condition.directories[shard.disks.of(partition.log())].findings()
}

/// Whether this leader has found a follower sick, and its quiet period lasts.
pub(super) fn is_in_quiet_period(shard: &Shard, assignment: &PartitionImage, broker: i32) -> bool {
    let (image, followers) = (shard.image(), shard.replication.sickness.followers.borrow());
    let follower = FollowerId::of(&image, assignment, broker).and_then(|key| followers.get(&key));
    follower.is_some_and(|follower| follower.quiet_period.lasts(clock::latest()))
        && is_enabled(shard)
}

/// Such a replica joins only an ISR that has a use for it.
pub(super) fn is_kept_out(shard: &Shard, assignment: &PartitionImage, broker: i32) -> bool {
    is_in_quiet_period(shard, assignment, broker)
        || controller::is_on_standby(&shard.image(), assignment, broker)
}

/// Whether a replica is expected to keep up. Any other one catches up as fast as it may, however long that takes.
pub(super) fn is_measured(shard: &Shard, assignment: &PartitionImage, broker: i32) -> bool {
    assignment.isr.contains(&broker)
        || (is_kept_out(shard, assignment, broker) && !assignment.adding_replicas.contains(&broker))
}

/// Returns `None` unless this broker leads the partition.
fn replicas_of(shard: &Shard, id: PartitionId, partition: &Partition) -> Option<Replicas> {
    let (image, now, node_id) = (shard.image(), clock::latest(), shard.settings.node_id);
    let assignment = image
        .partition(id)
        .filter(|found| found.leader == node_id)?;
    let replica = |id, waits: &Waits| Replica {
        id,
        is_in_isr: assignment.isr.contains(&id),
        is_slow: waits.is_slow(now),
        is_late: waits.is_late(now),
        is_prompt: !waits.is_repeated(now) && !waits.is_recent(now),
        waits: waits.total(now),
    };
    let own = findings_of(shard, partition);
    let own = [&own.writes, &own.pauses].map(|waits| replica(node_id, waits));
    let mut all = Vec::from_iter(own.into_iter().max_by_key(|own| own.waits));
    let followers = shard.replication.sickness.followers.borrow();
    for &broker in assignment.replicas.iter().filter(|id| **id != node_id) {
        let counts = assignment.isr.contains(&broker) || is_kept_out(shard, assignment, broker);
        if counts && image.is_active(broker) {
            let known = followers.get(&FollowerId::of(&image, assignment, broker)?);
            let waits = known.map(|it| it.waits).unwrap_or_default();
            all.push(replica(broker, &waits));
        }
    }
    let min_isr = shard
        .topic_config(&image, image.topic_by_id(id.topic_id)?)
        .min_insync_replicas;
    let needed = (min_isr as usize).max(controller::ISR_SIZE_MIN);
    Some(Replicas { all, needed })
}

/// Whether a follower that is kept out is to join the ISR, because a member is no better.
pub(super) fn is_wanted(
    shard: &Shard,
    id: PartitionId,
    partition: &Partition,
    broker: i32,
) -> bool {
    is_enabled(shard) && replicas_of(shard, id, partition).is_some_and(|all| all.is_wanted(broker))
}

/// Whether this leader could leave the ISR if the replicas that are out were in it. Its successor sees to that.
pub(crate) fn is_replaceable(shard: &Shard, id: PartitionId, partition: &Partition) -> bool {
    replicas_of(shard, id, partition).is_some_and(|it| it.is_replaceable(&it.all[0]))
}

/// A follower that has not fetched from this leader has no waits, and would pass as the best.
fn is_comparable(partition: &Partition) -> bool {
    partition.with_followers(|followers, _| followers.have_members_fetched()) == Some(true)
}

/// Proposes to remove a sick follower from the ISR.
pub(super) fn shrink_isr(shard: &Rc<Shard>, id: PartitionId, partition: &Partition) -> Option<()> {
    let image = shard.image();
    let assignment = image.partition(id)?;
    let is_sick = |broker: &i32| is_kept_out(shard, assignment, *broker);
    assignment
        .isr
        .iter()
        .find(|broker| is_sick(broker) && is_enabled(shard))?;
    let replicas = replicas_of(shard, id, partition).filter(|_| is_comparable(partition))?;
    let mut members = replicas.followers_in_isr();
    let leaving = members.find(|member| is_sick(&member.id) && replicas.may_leave(member))?;
    let is_proposed = partition.with_followers(|followers, _| {
        followers.maybe_remove(leaving.id, assignment.partition_epoch)
    })?;
    is_proposed.then(|| shard.replication.isr_changes.enqueue(shard, id))
}

/// Called when this broker has been elected instead of `former`.
pub(super) fn took_over(shard: &Shard, assignment: &PartitionImage, former: i32) {
    let image = shard.image();
    if controller::is_on_standby(&image, assignment, former) {
        let key = FollowerId::of(&image, assignment, former);
        (shard.replication.sickness.predecessor).set(key.map(|key| (key, clock::monotonic())));
    }
}

/// Begins or extends the quiet period of a log directory, unless its symptom has come with the leadership. Returns whether
/// it has.
pub(crate) fn confirm(shard: &Rc<Shard>, directory: usize, cause: Cause) -> bool {
    let (shared, now) = (&shard.condition.directories[directory], clock::monotonic());
    let may_be_load = cause != Cause::Unreachable && !shard.disks.all[directory].is_stalled();
    let predecessor = shard.replication.sickness.predecessor.take();
    let predecessor = predecessor.filter(|(_, at)| may_be_load && now < *at + HANDOVER_JUDGED_FOR);
    if let Some((former, _)) = predecessor {
        tracing::warn!(
            former_leader = former.broker,
            "the handover to this broker has not helped, so it keeps its partitions: {}",
            cause.description()
        );
        let wait = shared.findings().longest_wait(now);
        shared.update(|findings| findings.note_failed_handover(wait, now));
        reports::send(shard, former, reports::HANDOVER_FAILED, wait);
    }
    let findings = shared.findings();
    let is_sick = !(may_be_load && findings.do_handovers_fail(now));
    // Each replica of the directory gets here.
    if is_sick && now > findings.confirmed_at + WAIT_MIN {
        let lag_max = shard.settings.replication.lag_max;
        shared.update(|findings| findings.confirm(Some(cause), lag_max, now));
    }
    is_sick
}

/// Judges the followers of a partition, and returns why this broker's replica is a suspect.
fn judge(shard: &Rc<Shard>, id: PartitionId, partition: &Partition) -> Option<Cause> {
    let (image, now, own) = (
        shard.image(),
        clock::latest(),
        findings_of(shard, partition),
    );
    let symptom = own.symptom(now);
    let Some(replicas) = replicas_of(shard, id, partition).filter(|_| is_comparable(partition))
    else {
        return symptom.filter(|cause| *cause == Cause::Pauses);
    };
    // Among brokers at their limits, the whole backlog is at the one that is a little slower.
    let sick = replicas
        .followers_in_isr()
        .filter(|it| replicas.is_sick(it) && !own.is_overloaded(now));
    for replica in sick {
        let key = FollowerId::of(&image, image.partition(id)?, replica.id)?;
        let mut followers = shard.replication.sickness.followers.borrow_mut();
        let follower = followers.get_mut(&key)?;
        // If the leader's link may be the cause, the leader gets the time to find that out.
        let is_sure = replicas.has_prompt_follower() && own.sickness(now).is_none();
        let is_due = is_sure || follower.waits.has_long_been_slow(now);
        if is_due && now < follower.judged_until && !follower.quiet_period.lasts(now) {
            (follower.quiet_period).begin_or_extend(shard.settings.replication.lag_max, now);
            follower.verdict = if is_sure {
                reports::SICK
            } else {
                reports::SUSPECT
            };
            tracing::warn!(
                follower = replica.id, partition = %partition.log().id(),
                wait_ms = follower.waits.longest(now).as_millis(),
                "partitions wait for this follower alone; it leaves each ISR that can spare it"
            );
        }
    }
    shrink_isr(shard, id, partition);
    let is_silent = |it: &Replica| shard.condition.follower_silence(it.id, now) >= SILENT_AFTER;
    let has_slow_link =
        replicas.are_all_followers_late() && !replicas.all[1..].iter().any(is_silent);
    let symptom =
        symptom.filter(|cause| *cause == Cause::Pauses || replicas.is_sick(&replicas.all[0]));
    symptom.or_else(|| (has_slow_link && !own.is_overloaded(now)).then_some(Cause::SlowLink))
}

/// Runs until the shard stops.
pub(crate) async fn run(shard: Rc<Shard>) {
    let (sickness, mut watch) = (&shard.replication.sickness, Watch::default());
    while !shard.stop.is_requested() {
        watch.round(&shard).await;
        let suspicions = watch.partitions.keys().filter_map(|id| {
            let partition = shard.partitions.get(*id)?;
            Some((
                shard.disks.of(partition.log()),
                judge(&shard, *id, &partition)?,
            ))
        });
        sickness.suspicions.replace(suspicions.collect());
        let now = clock::monotonic();
        // A follower may then be out by mistake, and this leader cannot leave before it has returned.
        let has_slow_link = sickness
            .suspicions
            .borrow()
            .values()
            .any(|it| *it == Cause::SlowLink);
        sickness.followers.borrow_mut().retain(|key, follower| {
            if follower.waits.is_still_slow(now) && !has_slow_link {
                follower.quiet_period.extend(now);
                let is_sick = follower.quiet_period.lasts(now);
                let verdict = if is_sick {
                    follower.verdict
                } else {
                    reports::SLOW
                };
                reports::send(&shard, *key, verdict, follower.waits.longest(now));
            }
            now < follower.waited_at + RELAPSE_WITHIN
        });
    }
}
