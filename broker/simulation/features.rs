//! What a seed adds to a basic plan. Each feature is drawn on its own, so that a seed stays cheap and many seeds cover the
//! combinations.

use std::num::NonZeroU32;
use std::time::Duration;

use super::clients::consumer::ConsumerConfig;
use super::clients::transaction::LAST_EPOCH;
use super::clients::transactional_producer;
use super::corruption::{Corruption, CorruptionKind};
use super::gray_faults::GrayFault;
use super::gray_phase::GrayPhase;
use super::host::{DiskFault, Stop};
use super::lasting_faults::{Condition, LastingFaults};
use super::plan::{
    AFTERMATH, EXPIRING, Fault, OUTPUT, Plan, Planned, RELAXED, ReplicaDamage, START, Setting,
    TABLE, TopicPlan, UNCLEAN, millis,
};
use super::random::Random;
use super::second_fault::{FaultKind, HealingStep, SecondFault, Target};
use super::settings::Timeouts;
use super::world::MachineId;

type Feature = fn(&mut Plan, &mut Random);

/// Each with its name, and the seeds of a thousand that have it. Later ones depend on the settings that earlier ones choose.
const FEATURES: &[(&str, u64, Feature)] = &[
    ("several-shards", 500, several_shards),
    ("scarce-resources", 300, scarce_resources),
    ("two-directories", 200, two_directories),
    ("stalled-transactions", 100, stalled_transactions),
    ("deleted-records", 250, deleted_records),
    ("compacted-topic", 150, compacted_topic),
    ("consumer-group", 150, consumer_group),
    ("replaced-process", 150, replaced_process),
    ("restored-snapshot", 150, restored_snapshot),
    ("damaged-replica", 250, damaged_replica),
    ("bad-disk", 200, bad_disk),
    ("outage", 200, outage),
    ("consumer-with-rack", 150, consumer_with_rack),
    ("consumer-without-epochs", 150, consumer_without_epochs),
    ("last-sequences", 300, last_sequences),
    ("last-epochs", 70, last_epochs),
    ("corruption", 300, corruption),
    ("random-direct-writes", 750, random_direct_writes),
    ("shard-moves", 400, shard_moves),
    ("small-disks", 250, small_disks),
    ("relaxed-topic", 250, relaxed_topic),
    ("unclean-elections", 250, unclean_elections),
    ("expiring-topic", 150, expiring_topic),
    ("quotas", 200, quotas),
    ("maintenance", 250, maintenance),
    ("lasting-faults", 250, lasting_faults),
    ("gray-faults", 150, gray_faults),
    ("gray-phase", 250, gray_phase),
];

/// Longer than a coordinator waits for its followers, and shorter than [`Timeouts::Long`].
const COORDINATOR_STALL: Duration = Duration::from_millis(6_500);
/// So small that sealed segments are read from their files.
const SMALL_TAIL_BYTES: usize = 4 << 10;
/// So slow that retention is due several times during a round.
const SLOW_CLEANER_BYTES_PER_SECOND: u32 = 1_500;

pub(crate) fn names() -> impl Iterator<Item = &'static str> {
    FEATURES.iter().map(|(name, ..)| *name)
}

/// Adds the features that the seed draws, or else exactly those that are named.
pub(crate) fn add(plan: &mut Plan, named: Option<&[&str]>) {
    let mut random = Random::new(plan.seed ^ 0xFEA7);
    for (name, permille, feature) in FEATURES {
        // a generator for each, so that a change to one leaves the others as they are
        let random = &mut random.fork();
        let is_drawn = random.chance(*permille);
        if named.map_or(is_drawn, |named| named.contains(name)) {
            plan.features.push(name);
            feature(plan, random);
        }
    }
    let are_known = named.is_none_or(|named| named.len() == plan.features.len());
    assert!(are_known, "an unknown feature is among {named:?}");
    plan.faults.sort_by_key(|planned| planned.at);
}

fn any_broker(plan: &Plan, random: &mut Random) -> MachineId {
    MachineId::try_from(random.between((1, plan.brokers.into()))).unwrap()
}

/// Adds a fault at a random time, and makes the plan long enough for its consequences.
fn add_fault(plan: &mut Plan, random: &mut Random, lasts: Duration, fault: Fault) {
    let latest = plan.end.saturating_sub(START + lasts).max(2 * START);
    let at = START + Duration::from_millis(random.below(millis(latest)));
    plan.end = plan.end.max(at + lasts + AFTERMATH);
    plan.faults.push(Planned { at, lasts, fault });
}

fn any_duration(random: &mut Random, choices_ms: &[u64]) -> Duration {
    Duration::from_millis(random.choose(choices_ms))
}

/// The index of the topic that transactions write to, which is added if the plan lacks it.
fn output_topic(plan: &mut Plan) -> usize {
    let found = plan.topics.iter().position(|topic| topic.name == OUTPUT);
    found.unwrap_or_else(|| {
        plan.topics.push(TopicPlan::output());
        plan.topics.len() - 1
    })
}

/// Makes sure that each partition of that topic has a transactional producer, and returns its index.
fn add_transactions(plan: &mut Plan, random: &mut Random) -> usize {
    if plan.workload.transactional.is_empty() {
        plan.workload.transactional = vec![true, random.chance(500)];
    }
    output_topic(plan)
}

fn several_shards(plan: &mut Plan, random: &mut Random) {
    plan.tuning.shards = random.choose(&[2, 2, 3, 4]);
    plan.tuning.disk_writes_per_second = NonZeroU32::new(random.choose(&[0, 0, 200, 1_000]));
}

fn random_direct_writes(plan: &mut Plan, _: &mut Random) {
    plan.tuning.direct_writes_seed = Some(plan.seed);
}

fn shard_moves(plan: &mut Plan, random: &mut Random) {
    if plan.tuning.shards == 1 {
        several_shards(plan, random);
    }
    add_transactions(plan, random);
    plan.tuning.shard_moves_interval = Some(any_duration(random, &[50, 200, 500]));
}

fn scarce_resources(plan: &mut Plan, random: &mut Random) {
    plan.tuning.mailbox_messages = random.choose(&[2, 4]);
    plan.tuning.request_memory_bytes = random.choose(&[None, Some(4 << 10)]);
    plan.tuning.fetch_sessions = random.choose(&[None, Some(0), Some(2)]);
    plan.workload.has_bursts = true;
}

/// The administrator moves replicas between them.
fn two_directories(plan: &mut Plan, _: &mut Random) {
    plan.tuning.directories = 2;
    plan.workload.moves_between_directories = true;
}

/// A paused broker stays in the ISR until the coordinators' writes have timed out.
fn stalled_transactions(plan: &mut Plan, random: &mut Random) {
    plan.tuning.timeouts = Timeouts::Long;
    plan.workload.transactional = (0..4).map(|_| random.chance(250)).collect();
    output_topic(plan);
    // with these timeouts most other faults would keep a partition without a leader until the end
    plan.faults.truncate(usize::from(random.chance(300)));
    let broker = any_broker(plan, random);
    add_fault(plan, random, COORDINATOR_STALL, Fault::Pause { broker });
}

fn deleted_records(plan: &mut Plan, random: &mut Random) {
    plan.workload.deletes_records = true;
    plan.tuning.has_maintenance = true;
    plan.topics[0].has_short_segments = random.chance(500);
}

fn compacted_topic(plan: &mut Plan, _: &mut Random) {
    plan.tuning.has_maintenance = true;
    plan.topics.push(TopicPlan::with_one_partition(TABLE, 1));
}

fn consumer_group(plan: &mut Plan, _: &mut Random) {
    plan.workload.group_members = 2;
}

fn replaced_process(plan: &mut Plan, random: &mut Random) {
    let broker = any_broker(plan, random);
    let lasts = plan.tuning.timeouts.session() + any_duration(random, &[700, 1_000, 2_000]);
    add_fault(plan, random, lasts, Fault::Replace { broker });
}

fn restored_snapshot(plan: &mut Plan, random: &mut Random) {
    let broker = any_broker(plan, random);
    let age = any_duration(random, &[300, 1_000, 2_000]);
    add_fault(plan, random, age, Fault::RestoreSnapshot { broker });
    // the broker is started again once it is fenced
    let killed_at = plan.faults.last().unwrap().at + age;
    let started_at = killed_at + plan.tuning.timeouts.session();
    plan.end = plan.end.max(started_at + AFTERMATH);
}

fn damaged_replica(plan: &mut Plan, random: &mut Random) {
    let broker = any_broker(plan, random);
    let damage = random.choose(&[
        ReplicaDamage::Deleted,
        ReplicaDamage::CorruptMetadata,
        ReplicaDamage::DeletedAndRepaired,
        ReplicaDamage::CorruptAndRepaired,
    ]);
    plan.topics[0].has_short_segments |= damage == ReplicaDamage::CorruptAndRepaired;
    let lasts = any_duration(random, &[500, 1_500, 3_000]);
    add_fault(plan, random, lasts, Fault::DamageReplica { broker, damage });
}

fn disk_fault(plan: &Plan, random: &mut Random, broker: MachineId) -> Fault {
    Fault::Disk {
        broker,
        directory: usize::try_from(random.below(plan.tuning.directories as u64)).unwrap(),
        fault: random.choose(&[DiskFault::Failed, DiskFault::Full, DiskFault::Hung]),
    }
}

fn bad_disk(plan: &mut Plan, random: &mut Random) {
    let broker = any_broker(plan, random);
    let fault = disk_fault(plan, random, broker);
    let lasts = any_duration(random, &[300, 2_000, 4_000]);
    add_fault(plan, random, lasts, fault);
}

/// Several disks reach their reserve, often at the same time.
fn small_disks(plan: &mut Plan, random: &mut Random) {
    for _ in 0..random.between((1, 3)) {
        let fault = Fault::Disk {
            broker: any_broker(plan, random),
            directory: 0,
            fault: DiskFault::BelowReserve,
        };
        let lasts = any_duration(random, &[2_000, 4_000, 6_000]);
        add_fault(plan, random, lasts, fault);
    }
}

fn relaxed_topic(plan: &mut Plan, random: &mut Random) {
    plan.topics.push(TopicPlan::with_one_partition(
        RELAXED,
        random.choose(&[1, 2]),
    ));
    if random.chance(500) {
        let loser = any_broker(plan, random);
        let lasts = plan.tuning.timeouts.session() + AFTERMATH;
        add_fault(plan, random, lasts, Fault::CrashAll { loser });
    }
}

fn unclean_elections(plan: &mut Plan, random: &mut Random) {
    plan.topics.push(TopicPlan::with_one_partition(
        UNCLEAN,
        random.choose(&[1, 2]),
    ));
}

fn expiring_topic(plan: &mut Plan, _: &mut Random) {
    plan.tuning.has_maintenance = true;
    plan.tuning.cleaner_bytes_per_second = Some(SLOW_CLEANER_BYTES_PER_SECOND);
    plan.topics.push(TopicPlan::with_one_partition(EXPIRING, 1));
}

fn quotas(plan: &mut Plan, _: &mut Random) {
    plan.workload.changed_settings.push(Setting::Quotas);
}

fn maintenance(plan: &mut Plan, _: &mut Random) {
    plan.workload.changed_settings.push(Setting::Maintenance);
}

fn outage(plan: &mut Plan, random: &mut Random) {
    let broker = any_broker(plan, random);
    let fault = match random.below(8) {
        0 => Fault::Crash {
            broker,
            stop: Stop::Power,
        },
        1 => Fault::Pause { broker },
        2 => Fault::Isolate { broker },
        _ => disk_fault(plan, random, broker),
    };
    plan.outage = Some((broker, fault));
}

/// Each lasts about as long as the watchdog takes to act, so that it ends before or after that.
fn gray_faults(plan: &mut Plan, random: &mut Random) {
    for _ in 0..random.between((1, 2)) {
        let (fault, lengths_ms) = random.choose(&[
            (GrayFault::SlowVolume, [5_000, 7_000]),
            (GrayFault::SlowLink, [5_000, 7_000]),
            (GrayFault::BlockedShards, [3_000, 9_000]),
            (GrayFault::CutFromController, [3_000, 5_000]),
            (GrayFault::Firewall, [2_000, 5_000]),
            (GrayFault::DroppedConnections, [1_000, 4_000]),
            (GrayFault::RepeatedPauses, [5_000, 7_000]),
        ]);
        let broker = any_broker(plan, random);
        let lasts = any_duration(random, &lengths_ms);
        add_fault(plan, random, lasts, Fault::Gray { broker, fault });
    }
}

fn gray_phase(plan: &mut Plan, random: &mut Random) {
    let leader = |fault| GrayPhase::OneBroker { fault, position: 0 };
    let follower = |fault| GrayPhase::OneBroker { fault, position: 1 };
    let phase = random.choose(&[
        leader(GrayFault::SlowVolume),
        follower(GrayFault::SlowVolume),
        leader(GrayFault::DroppedConnections),
        leader(GrayFault::RepeatedPauses),
        follower(GrayFault::BlockedShards),
        leader(GrayFault::BlockedShards),
        follower(GrayFault::CutFromController),
        leader(GrayFault::CutFromController),
        follower(GrayFault::RepeatedPauses),
        leader(GrayFault::Firewall),
        GrayPhase::AllVolumesSlow,
        leader(GrayFault::SlowLink),
        follower(GrayFault::SlowLink),
        follower(GrayFault::StallingVolume),
        GrayPhase::NoQuorum,
    ]);
    add_gray_phase(plan, phase);
}

/// Also gives the plan the topic and the timeouts that the phase needs.
pub(crate) fn add_gray_phase(plan: &mut Plan, phase: GrayPhase) {
    if plan.topics.iter().all(|topic| topic.replicas < 3) {
        output_topic(plan);
    }
    if matches!(phase, GrayPhase::OneBroker { fault, .. } if fault == GrayFault::Firewall) {
        plan.tuning.timeouts = plan.tuning.timeouts.max(Timeouts::LongLag);
    }
    plan.gray_phase = Some(phase);
}

fn lasting_faults(plan: &mut Plan, random: &mut Random) {
    let conditions = [
        Condition::Healthy,
        Condition::InMaintenance,
        Condition::InMaintenance,
        Condition::Full,
    ];
    plan.topics[0].has_short_segments = true;
    plan.lasting_faults = Some(LastingFaults {
        is_leader_corrupt: random.chance(500),
        conditions: (0..plan.brokers)
            .map(|_| random.choose(&conditions))
            .collect(),
    });
}

fn consumer_with_rack(plan: &mut Plan, random: &mut Random) {
    plan.tuning.has_racks = true;
    let config = ConsumerConfig {
        rack_of: Some(any_broker(plan, random)),
        lacks_epochs: random.chance(300),
    };
    plan.workload.replica_consumers.push(config);
}

fn consumer_without_epochs(plan: &mut Plan, _: &mut Random) {
    plan.workload.replica_consumers.push(ConsumerConfig {
        rack_of: None,
        lacks_epochs: true,
    });
}

/// For a plan that has the idempotent producer.
fn last_sequences(plan: &mut Plan, random: &mut Random) {
    plan.workload.first_sequence = i32::MAX - i32::try_from(random.below(12)).unwrap();
}

fn last_epochs(plan: &mut Plan, random: &mut Random) {
    add_transactions(plan, random);
    plan.tuning.abort_interval = Some(Duration::from_millis(200));
    for number in 0..plan.workload.transactional.len() {
        let fault = Fault::SkipEpochs {
            transactional_id: transactional_producer::name(number),
            epoch: LAST_EPOCH - random.choose(&[0, 1, 1, 1, 2, 3]),
        };
        add_fault(plan, random, plan.end / 2, fault);
    }
}

/// A running broker has to heal a replica, mostly with a second fault at one of its steps.
fn corruption(plan: &mut Plan, random: &mut Random) {
    let kind = random.choose(&[
        CorruptionKind::RecordBit,
        CorruptionKind::BaseOffsetBit,
        CorruptionKind::DeletedIndexes,
        CorruptionKind::WholeReplica,
        CorruptionKind::WholeReplica,
    ]);
    let table = plan.topics.iter().position(|topic| topic.name == TABLE);
    let topic = match kind {
        CorruptionKind::DeletedIndexes => add_transactions(plan, random),
        CorruptionKind::RecordBit | CorruptionKind::WholeReplica => table.unwrap_or(0),
        // among the gaps of a compacted segment, a wrong offset can look right
        CorruptionKind::BaseOffsetBit => 0,
    };
    if kind == CorruptionKind::WholeReplica {
        consumer_without_epochs(plan, random);
    } else {
        plan.tuning.scrub_interval = Some(any_duration(random, &[1_500, 3_000]));
        plan.tuning.tail_bytes = SMALL_TAIL_BYTES;
    }
    let second_fault = second_fault(kind, random);
    let topic = &mut plan.topics[topic];
    topic.has_short_segments = true;
    if matches!(second_fault.kind, FaultKind::AddReplicas) {
        topic.replicas = 2;
    }
    let corruption = Corruption {
        topic: topic.name.clone(),
        kind,
        is_on_leader: random.chance(700),
        second_fault: random.chance(900).then_some(second_fault),
    };
    let at = START + Duration::from_millis(random.below(millis(plan.end - START) / 2));
    plan.corruption = Some((at, corruption));
}

/// Half of them are what the kind of corruption is most exposed to.
fn second_fault(kind: CorruptionKind, random: &mut Random) -> SecondFault {
    use HealingStep::{Copying, DeclaredLost, Detected, SettingAside, Undetected};
    let before_detection = |kind, random: &mut Random| SecondFault {
        kind,
        target: Target::CorruptReplica,
        ..SecondFault::draw(random, &[Undetected])
    };
    match (kind, random.chance(500)) {
        (CorruptionKind::RecordBit | CorruptionKind::BaseOffsetBit, true) => {
            before_detection(FaultKind::AddReplicas, random)
        }
        (CorruptionKind::RecordBit | CorruptionKind::BaseOffsetBit, false) => {
            SecondFault::draw(random, &[Undetected, Detected, Detected])
        }
        (CorruptionKind::DeletedIndexes, true) => {
            before_detection(FaultKind::ControlledShutdown, random)
        }
        (CorruptionKind::DeletedIndexes, false) => SecondFault::draw(random, &[Undetected]),
        (CorruptionKind::WholeReplica, true) => SecondFault::draw(random, &[SettingAside, Copying]),
        (CorruptionKind::WholeReplica, false) => {
            SecondFault::draw(random, &[Undetected, Undetected, Detected, DeclaredLost])
        }
    }
}
