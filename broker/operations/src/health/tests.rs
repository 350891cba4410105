//! Tests of the rules, on clusters of three combined nodes.

use std::collections::BTreeSet;
use std::sync::Arc;

use admin::broker_status::{
    BrokerStatus, Limit, LimitKind, SlowDirectory, StatusResponse, UnavailablePartitions, parse,
};
use metadata::image::{NO_LEADER, PartitionImage, TopicImage};
use protocol::messages::describe_quorum_response::{PartitionData, ReplicaState};
use protocol::types::Uuid;

use super::{
    Broker, BrokerDetails, BrokerState, ControllerState, Disk, Evidence, ProblemKind, QuorumCheck,
    Removal, Report, Throttle, Topic, obstacles_to,
};

const BEGAN_MS: i64 = 50_000;
const COMMITTED: i64 = 100;

/// A log end offset, and the time of the last fetch since the check began.
type Fetch = (i64, i64);
const CAUGHT_UP: Fetch = (COMMITTED, 900);
const STOPPED_JUST_BEFORE: Fetch = (COMMITTED, -50);

/// The first voter leads, and its time is the present.
fn described(voters: &[Fetch]) -> PartitionData {
    let replica = |(replica_id, (log_end_offset, ms)): (i32, &Fetch)| ReplicaState {
        replica_id,
        log_end_offset: *log_end_offset,
        last_fetch_timestamp: BEGAN_MS + ms,
        ..Default::default()
    };
    PartitionData {
        leader_id: 1,
        high_watermark: COMMITTED,
        current_voters: (1..).zip(voters).map(replica).collect(),
        ..Default::default()
    }
}

fn check_after(voters: &[Fetch]) -> QuorumCheck {
    let mut check = QuorumCheck::begin(described(&vec![(COMMITTED, 0); voters.len()]));
    check.update(described(voters));
    check
}

/// The first member of the ISR leads.
fn partition(replicas: &[i32], isr: &[i32]) -> PartitionImage {
    PartitionImage {
        leader: isr.first().copied().unwrap_or(NO_LEADER),
        replicas: replicas.to_vec(),
        isr: isr.to_vec(),
        ..PartitionImage::default()
    }
}

fn topic(name: &str, min_isr: usize, partitions: Vec<PartitionImage>) -> Topic {
    let image = TopicImage {
        name: name.into(),
        id: Uuid::ZERO,
        partitions: partitions.into_iter().collect(),
        internal: name.starts_with("__"),
    };
    Topic {
        image: Arc::new(image),
        min_isr: Some(min_isr),
        are_configs_denied: false,
        offline_replicas: Vec::new(),
        corrupt_replicas: BTreeSet::new(),
    }
}

fn cluster(topics: Vec<Topic>) -> Evidence {
    let broker = Broker {
        address: None,
        rack: None,
        state: BrokerState::Serving,
        error: None,
    };
    Evidence {
        brokers: (1..=3).map(|id| (id, broker.clone())).collect(),
        quorum: check_after(&[CAUGHT_UP; 3]).finish(),
        is_current: true,
        topics,
        ..Evidence::default()
    }
}

fn replicated() -> Evidence {
    cluster(vec![topic("t", 2, vec![partition(&[1, 2, 3], &[1, 2, 3])])])
}

fn problem_kinds(evidence: &Evidence) -> Vec<ProblemKind> {
    let problems = Report::new(evidence).problems;
    problems.iter().map(|problem| problem.kind).collect()
}

/// For each obstacle, whether it is unavoidable.
fn obstacles(evidence: &Evidence, node: i32) -> Vec<bool> {
    let obstacles = obstacles_to(evidence, &Removal::Process(node));
    obstacles
        .iter()
        .map(|obstacle| obstacle.is_unavoidable)
        .collect()
}

#[test]
fn a_voter_must_fetch_after_the_check_began() {
    let no_brokers = BTreeSet::new();
    assert!(check_after(&[CAUGHT_UP; 3]).is_complete(&no_brokers));
    assert!(!check_after(&[CAUGHT_UP; 3]).is_complete(&BTreeSet::from([4])));
    assert!(!check_after(&[CAUGHT_UP, CAUGHT_UP, STOPPED_JUST_BEFORE]).is_complete(&no_brokers));
    let later = (COMMITTED, 3_600);
    let parked_fetch = (COMMITTED, 400);
    let behind = (COMMITTED - 1, 3_500);
    let check = check_after(&[later, later, behind, STOPPED_JUST_BEFORE, parked_fetch]);
    assert!(check.is_complete(&no_brokers));
    let controllers = check.finish().unwrap().controllers;
    let states = Vec::from_iter(controllers.iter().map(|controller| controller.state.name()));
    assert_eq!(
        states,
        ["leader", "follower", "lagging", "missing", "missing"]
    );
}

#[test]
fn a_leader_without_a_majority_is_no_quorum() {
    let mut evidence = replicated();
    evidence.quorum = check_after(&[CAUGHT_UP, STOPPED_JUST_BEFORE, STOPPED_JUST_BEFORE]).finish();
    assert_eq!(problem_kinds(&evidence), [ProblemKind::NoQuorum]);
    assert_eq!(obstacles(&evidence, 3), [false]);
}

#[test]
fn old_fetches_do_not_count_if_the_leader_does_not_list_itself() {
    let check = QuorumCheck::begin(PartitionData {
        leader_id: 9,
        ..described(&[STOPPED_JUST_BEFORE; 2])
    });
    assert!(!check.is_complete(&BTreeSet::new()));
    assert_eq!(check.finish(), None);
}

#[test]
fn a_new_leader_begins_the_check_again() {
    let mut check = check_after(&[CAUGHT_UP; 3]);
    check.update(PartitionData {
        leader_epoch: 1,
        ..described(&[CAUGHT_UP; 3])
    });
    assert!(!check.is_complete(&BTreeSet::new()));
}

#[test]
fn a_missing_voter_protects_the_other_two() {
    let mut evidence = cluster(Vec::new());
    evidence.brokers.clear();
    evidence.quorum = check_after(&[CAUGHT_UP, CAUGHT_UP, STOPPED_JUST_BEFORE]).finish();
    assert_eq!(
        Report::new(&evidence).controllers[2].state,
        ControllerState::Missing
    );
    assert_eq!(problem_kinds(&evidence), [ProblemKind::VoterDown]);
    assert_eq!(obstacles(&evidence, 1), [false]);
    assert!(obstacles(&evidence, 3).is_empty());
}

#[test]
fn a_broker_that_is_not_serving_is_not_relied_on_while_the_isr_lists_it() {
    assert!(Report::new(&replicated()).is_healthy);
    assert!(obstacles(&replicated(), 1).is_empty());
    for state in [
        BrokerState::Unreachable,
        BrokerState::Stale,
        BrokerState::Stopping,
    ] {
        let mut evidence = replicated();
        evidence.brokers.get_mut(&3).unwrap().state = state;
        assert!(!Report::new(&evidence).is_healthy);
        assert_eq!(
            obstacles(&evidence, 1),
            [false, false],
            "the quorum and the partition"
        );
        assert!(obstacles(&evidence, 3).is_empty());
    }
}

#[test]
fn stale_metadata_is_neither_healthy_nor_safe() {
    let mut evidence = replicated();
    evidence.is_current = false;
    assert!(!Report::new(&evidence).is_healthy);
    assert_eq!(obstacles(&evidence, 1), [false]);
}

#[test]
fn the_worst_comes_first_and_internal_topics_last() {
    let short = || partition(&[1, 2, 3], &[1, 2]);
    let mut evidence = cluster(vec![
        topic("__consumer_offsets", 1, vec![short(); 50]),
        topic("a", 1, vec![short()]),
        topic("b", 3, vec![short()]),
        topic(
            "c",
            1,
            vec![short(), partition(&[3], &[3]), partition(&[1], &[1])],
        ),
    ]);
    evidence.brokers.get_mut(&3).unwrap().state = BrokerState::Unreachable;
    let report = Report::new(&evidence);
    let names = Vec::from_iter(report.topics.iter().map(|topic| topic.name.as_str()));
    assert_eq!(names, ["c", "b", "a", "__consumer_offsets"]);
    let indexes = Vec::from_iter(
        report.topics[0]
            .partitions
            .iter()
            .map(|partition| partition.index),
    );
    assert_eq!(indexes, [1, 0]);
    let expected = [
        ProblemKind::OfflinePartitions,
        ProblemKind::UnderMinIsr,
        ProblemKind::BrokerDown,
        ProblemKind::UnderReplicated,
    ];
    assert_eq!(problem_kinds(&evidence), expected);
    assert_eq!(
        report.problems[0].message,
        "offline: 1 partition of c. Their leaders do not respond: check that they are running, and can be reached at their advertised addresses"
    );
}

#[test]
fn a_partition_with_fewer_replicas_than_its_minimum_isr_is_a_notice() {
    let kinds = |min_isr, replicas: &[i32]| {
        let partitions = vec![partition(replicas, replicas)];
        problem_kinds(&cluster(vec![topic("t", min_isr, partitions)]))
    };
    assert_eq!(kinds(2, &[1]), [ProblemKind::TooFewReplicas]);
    assert_eq!(kinds(1, &[1]), []);
    assert_eq!(kinds(2, &[1, 2]), []);
}

#[test]
fn too_few_replicas_are_an_unavoidable_obstacle() {
    let with = |min_isr, partition| cluster(vec![topic("t", min_isr, vec![partition])]);
    assert_eq!(obstacles(&with(2, partition(&[1], &[1])), 1), [true]);
    assert!(obstacles(&with(2, partition(&[1], &[1])), 2).is_empty());
    assert_eq!(obstacles(&with(2, partition(&[1, 2], &[1, 2])), 1), [true]);
    assert_eq!(
        obstacles(&with(2, partition(&[1, 2], &[1])), 1),
        [false, false],
        "the quorum and the partition"
    );
    assert!(obstacles(&with(1, partition(&[1, 2], &[1, 2])), 1).is_empty());
    assert!(
        obstacles(&with(1, partition(&[1, 2], &[])), 1).is_empty(),
        "already offline"
    );
    let mut single = cluster(Vec::new());
    single.quorum = check_after(&[CAUGHT_UP]).finish();
    assert_eq!(obstacles(&single, 1), [true]);
}

#[test]
fn a_replica_that_a_partition_waits_for_must_stay() {
    let partitions = vec![
        partition(&[1, 2, 3], &[1]),
        partition(&[1, 2, 3], &[1, 2, 3]),
    ];
    assert_eq!(
        obstacles(&cluster(vec![topic("t", 2, partitions)]), 2),
        [false]
    );
}

#[test]
fn a_voter_whose_broker_has_left_every_isr_may_be_shutting_down() {
    let with = |partitions| cluster(vec![topic("t", 1, partitions)]);
    let left = || partition(&[1, 2, 3], &[1, 2]);
    assert_eq!(obstacles(&with(vec![left()]), 1), [false]);
    assert!(obstacles(&with(vec![left()]), 3).is_empty());
    let in_sync = partition(&[2, 3], &[2, 3]);
    assert!(obstacles(&with(vec![left(), in_sync]), 1).is_empty());
    let adding = PartitionImage {
        adding_replicas: vec![3],
        ..left()
    };
    assert!(obstacles(&with(vec![adding]), 1).is_empty());
}

#[test]
fn a_move_is_healthy_and_a_throttle_without_one_is_a_notice() {
    let moving = PartitionImage {
        adding_replicas: vec![3],
        ..partition(&[1, 2, 3], &[1, 2])
    };
    let mut evidence = cluster(vec![topic("t", 2, vec![moving])]);
    evidence.throttles.push(Throttle {
        resource_type: "broker",
        resource: "1".to_owned(),
        config: "leader.replication.throttled.rate".to_owned(),
        value: "1000".to_owned(),
    });
    assert!(problem_kinds(&evidence).is_empty());
    assert_eq!(Report::new(&evidence).moves.len(), 1);
    evidence.topics.clear();
    assert_eq!(problem_kinds(&evidence), [ProblemKind::IdleThrottle]);
    assert!(Report::new(&evidence).is_healthy);
}

#[test]
fn a_voter_is_removed_only_if_the_others_have_a_majority() {
    let removable = |voters: &[Fetch]| {
        let evidence = Evidence {
            quorum: check_after(voters).finish(),
            ..Evidence::default()
        };
        let ids = (1..).take(voters.len());
        Vec::from_iter(ids.filter(|id| obstacles_to(&evidence, &Removal::Voter(*id)).is_empty()))
    };
    let (up, down, lagging) = (CAUGHT_UP, STOPPED_JUST_BEFORE, (COMMITTED - 1, 900));
    assert!(removable(&[up]).is_empty() && removable(&[up, down]).is_empty());
    assert_eq!(removable(&[up, up]), [1, 2]);
    assert_eq!(removable(&[up, up, down]), [3]);
    assert_eq!(removable(&[up, up, lagging]), [3]);
    assert_eq!(removable(&[up, up, up, down]), [1, 2, 3, 4]);
    assert_eq!(removable(&[up, up, up, down, down]), [4, 5]);
}

#[test]
fn a_broker_is_unregistered_only_if_it_is_down_or_not_needed() {
    let mut evidence = cluster(vec![topic("t", 2, vec![partition(&[1, 2], &[1, 2])])]);
    let is_safe = |evidence: &Evidence, id| obstacles_to(evidence, &Removal::Broker(id)).is_empty();
    assert!(!is_safe(&evidence, 2) && is_safe(&evidence, 3));
    evidence.brokers.get_mut(&2).unwrap().state = BrokerState::Unreachable;
    assert!(!is_safe(&evidence, 2), "others may still reach it");
    evidence.brokers.get_mut(&2).unwrap().state = BrokerState::Fenced;
    assert!(is_safe(&evidence, 2) && !is_safe(&evidence, 1));
}

#[test]
fn replicas_are_removed_only_if_enough_of_the_others_serve() {
    // Broker 3 is dead.
    let is_safe = |min_isr, isr: &[i32], target: &[i32]| {
        let mut evidence = cluster(vec![topic("t", 1, vec![partition(&[1, 2, 3], isr)])]);
        evidence.topics[0].min_isr = min_isr;
        evidence.brokers.get_mut(&3).unwrap().state = BrokerState::Unreachable;
        let targets = [((String::from("t"), 0), target.to_vec())];
        obstacles_to(&evidence, &Removal::Replicas(targets.into())).is_empty()
    };
    let all = &[1, 2, 3];
    assert!(!is_safe(Some(1), all, &[3]) && is_safe(Some(1), all, &[1, 3]));
    assert!(!is_safe(Some(2), all, &[1, 3]) && is_safe(Some(2), all, &[1]));
    assert!(!is_safe(None, all, &[1, 3]) && is_safe(None, all, &[1, 2]));
    assert!(is_safe(Some(2), all, &[1, 3, 4]));
    assert!(is_safe(Some(2), &[1], &[1, 2]) && !is_safe(Some(1), &[1], &[2, 3]));
    assert!(!is_safe(Some(1), &[3], &[3]));
}

fn with_details(disks: Vec<Disk>, status: Option<BrokerStatus>) -> Evidence {
    let mut evidence = replicated();
    let details = BrokerDetails {
        disks,
        status,
        status_error: None,
    };
    evidence.details.insert(1, details);
    evidence
}

fn disk(total_mib: u64, free_mib: u64) -> Disk {
    Disk {
        directory: format!("/data/{free_mib}"),
        total_bytes: total_mib << 20,
        free_bytes: free_mib << 20,
    }
}

#[test]
fn a_disk_is_a_warning_near_its_reserve_and_critical_when_writes_are_rejected() {
    let mut status = BrokerStatus::default();
    status.health.disk_reserve_bytes = 256 << 20;
    status.health.full_directories = vec![String::from("/data/300")];
    let kinds = |disk| problem_kinds(&with_details(vec![disk], Some(status.clone())));
    assert_eq!(kinds(disk(1000, 300)), [ProblemKind::DiskFull]);
    assert_eq!(kinds(disk(1000, 350)), [ProblemKind::DiskFilling]);
    assert_eq!(kinds(disk(1_000_000, 2000)), [ProblemKind::DiskFilling]);
    assert!(kinds(disk(1000, 400)).is_empty() && kinds(disk(1_000_000, 3000)).is_empty());

    let of_kafka = with_details(vec![disk(1000, 500), disk(1000, 0), disk(10, 9)], None);
    assert_eq!(problem_kinds(&of_kafka), [ProblemKind::DiskFull]);
    assert_eq!(Report::new(&of_kafka).brokers[0].disk, Some(disk(1000, 0)));
    let brokers = Report::new(&of_kafka).brokers;
    assert!(brokers[0].has_full_disk && !brokers[1].has_full_disk);
    assert!(obstacles(&of_kafka, 2).is_empty());
}

#[test]
fn a_busy_broker_is_healthy_until_it_refuses_requests() {
    let limits = [LimitKind::Shard, LimitKind::DiskIops, LimitKind::Memory].map(|kind| Limit {
        kind,
        ..Limit::default()
    });
    let mut status = BrokerStatus {
        limits: limits.into(),
        ..BrokerStatus::default()
    };
    let busy = with_details(Vec::new(), Some(status.clone()));
    let notices = [ProblemKind::MemoryPressure, ProblemKind::DiskSaturated];
    assert_eq!(problem_kinds(&busy), notices);
    assert!(Report::new(&busy).is_healthy);
    status.health.is_memory_exhausted = true;
    let exhausted = with_details(Vec::new(), Some(status));
    assert_eq!(problem_kinds(&exhausted)[0], ProblemKind::MemoryExhausted);
    assert!(!Report::new(&exhausted).is_healthy && obstacles(&exhausted, 1).is_empty());
}

#[test]
fn an_advertised_address_must_suit_the_clients() {
    use ProblemKind::{BrokerDown, LocalAddress, WrongAddress};
    let advertising = |addresses: [&str; 3]| {
        let mut evidence = cluster(Vec::new());
        for (broker, address) in evidence.brokers.values_mut().zip(addresses) {
            broker.address = Some(address.to_owned());
        }
        evidence
    };
    let kinds = |addresses| problem_kinds(&advertising(addresses));
    assert!(kinds(["a:1", "a:2", "b:1"]).is_empty());
    assert_eq!(kinds(["a:1", "b:1", "localhost:1"]), [LocalAddress]);
    assert_eq!(kinds(["0.0.0.0:1", "[::]:2", "[::1]:3"]), [LocalAddress; 2]);

    let mut local = advertising(["localhost:1", "127.0.0.2:2", "[::1]:3"]);
    assert!(problem_kinds(&local).is_empty());
    local.is_bootstrap_remote = true;
    assert_eq!(problem_kinds(&local), [LocalAddress; 3]);

    let mut shared = advertising(["a:1", "b:1", "b:1"]);
    assert_eq!(problem_kinds(&shared), [WrongAddress]);
    shared.brokers.get_mut(&3).unwrap().state = BrokerState::Fenced;
    assert_eq!(problem_kinds(&shared), [BrokerDown]);
    shared.misaddressed.insert(1);
    assert_eq!(problem_kinds(&shared), [WrongAddress, BrokerDown]);
}

#[test]
fn one_replica_of_an_internal_topic_is_a_problem_only_if_no_broker_asks_for_it() {
    let mut by_default = BrokerStatus::default();
    by_default.health.default_replication_factors = [(String::from("__offsets"), 3)].into();
    let warns = |replicas: &[i32], other: Option<BrokerStatus>, brokers: i32| {
        let mut evidence = with_details(Vec::new(), Some(by_default.clone()));
        evidence.topics = vec![topic("__offsets", 1, vec![partition(replicas, replicas)])];
        evidence.details.entry(brokers).or_default().status = other;
        evidence.brokers.retain(|id, _| *id <= brokers);
        problem_kinds(&evidence) == [ProblemKind::InternalTopicReplicas]
    };
    assert!(warns(&[1], Some(by_default.clone()), 2));
    assert!(!warns(&[1], Some(by_default.clone()), 1), "standalone");
    assert!(!warns(&[1, 2], Some(by_default.clone()), 2));
    assert!(!warns(&[1], Some(BrokerStatus::default()), 2), "configured");
    assert!(!warns(&[1], None, 2), "Apache Kafka");
}

#[test]
fn an_invalid_status_is_a_notice() {
    let response = StatusResponse {
        status_json: Some("{".into()),
        ..Default::default()
    };
    let error = parse(Ok(response)).unwrap_err();
    let mut evidence = replicated();
    evidence.details.entry(2).or_default().status_error = Some(error.to_string());
    let report = Report::new(&evidence);
    assert!(report.is_healthy);
    assert_eq!(problem_kinds(&evidence), [ProblemKind::UnknownStatus]);
    assert!(report.problems[0].message.ends_with("an invalid status"));
}

#[test]
fn a_corrupt_follower_counts_toward_the_minimum_and_one_on_a_full_disk_does_not() {
    let mut orders = topic("orders", 2, vec![partition(&[1, 2, 3], &[1, 2, 3])]);
    orders.offline_replicas = vec![vec![3]];
    assert_eq!(obstacles(&cluster(vec![orders.clone()]), 2), [false]);
    orders.corrupt_replicas.insert((0, 3));
    let evidence = cluster(vec![orders]);
    assert!(obstacles(&evidence, 2).is_empty());
    assert_eq!(Report::new(&evidence).counts.under_replicated, 0);
}

#[test]
fn a_slow_broker_is_a_warning_only_if_its_peers_are_well() {
    let with = |is_sick| {
        let slow = |directory: &str| SlowDirectory {
            directory: directory.to_owned(),
            cause: String::from("it pauses. Check it"),
            delay_ms: Some(300),
            is_sick,
            is_unreachable: false,
        };
        let mut status = BrokerStatus::default();
        status.health.slow_directories = vec![slow("/a"), slow("/b")];
        with_details(Vec::new(), Some(status))
    };
    assert_eq!(problem_kinds(&with(false)), [ProblemKind::SlowBroker]);
    assert!(Report::new(&with(false)).is_healthy);
    let sick = with(true);
    assert_eq!(problem_kinds(&sick), [ProblemKind::SickBroker]);
    let report = Report::new(&sick);
    assert!(!report.is_healthy && obstacles(&sick, 1).is_empty());
    for part in ["broker 1", "it pauses", "/a (writes wait up to 300 ms), /b"] {
        assert!(report.problems[0].message.contains(part), "{part}");
    }
}

#[test]
fn a_follower_that_blocks_commits_is_critical_unless_it_is_down_or_saturated() {
    let mut of_leader = BrokerStatus::default();
    of_leader.health.unavailable_partitions = vec![UnavailablePartitions {
        follower: Some(3),
        count: 1,
        ..UnavailablePartitions::default()
    }];
    let blocked = with_details(Vec::new(), Some(of_leader));
    assert_eq!(problem_kinds(&blocked), [ProblemKind::OfflinePartitions]);
    assert_eq!(Report::new(&blocked).counts.offline, 1);

    let mut down = blocked.clone();
    down.brokers.get_mut(&3).unwrap().state = BrokerState::Unreachable;
    let expected = [ProblemKind::BrokerDown, ProblemKind::UnderReplicated];
    assert_eq!(problem_kinds(&down), expected);
    assert_eq!(Report::new(&down).counts.offline, 0);

    let mut of_follower = BrokerStatus::default();
    of_follower.limits.push(Limit {
        kind: LimitKind::DiskBandwidth,
        ..Limit::default()
    });
    let mut busy = blocked;
    busy.details.entry(3).or_default().status = Some(of_follower.clone());
    assert_eq!(problem_kinds(&busy), [ProblemKind::DiskSaturated]);
    of_follower.health.slow_directories.push(SlowDirectory {
        is_sick: true,
        ..SlowDirectory::default()
    });
    busy.details.entry(3).or_default().status = Some(of_follower);
    assert_eq!(problem_kinds(&busy)[0], ProblemKind::OfflinePartitions);
}

#[test]
fn failures_of_the_tier_and_of_the_cleaner_are_warnings_with_their_errors() {
    let mut status = BrokerStatus::default();
    status.health.tier_error = Some(String::from("access denied"));
    status.health.cleaner_error = Some(String::from("t-0: no space"));
    let evidence = with_details(Vec::new(), Some(status));
    let expected = [ProblemKind::TierFailed, ProblemKind::UncleanableLogs];
    assert_eq!(problem_kinds(&evidence), expected);
    let report = Report::new(&evidence);
    assert!(!report.is_healthy && obstacles(&evidence, 1).is_empty());
    assert!(report.problems[0].message.ends_with("access denied"));
    assert!(report.problems[1].message.ends_with("t-0: no space"));
}

#[test]
fn an_overridden_setting_is_one_notice_for_all_its_brokers() {
    let mut status = BrokerStatus::default();
    status.health.overridden_settings = vec![admin::broker_status::OverriddenSetting {
        name: String::from("log.retention.hours"),
        stored_name: String::from("log.retention.ms"),
        is_cluster_wide: true,
    }];
    let mut evidence = cluster(Vec::new());
    for id in [1, 3] {
        evidence.details.entry(id).or_default().status = Some(status.clone());
    }
    assert_eq!(problem_kinds(&evidence), [ProblemKind::OverriddenSetting]);
    let report = Report::new(&evidence);
    assert!(report.is_healthy);
    let message = &report.problems[0].message;
    assert!(
        message
            .starts_with("the setting log.retention.hours in the configuration of brokers 1, 3 ")
    );
    assert!(message.contains(r#"`millrace config set broker "" log.retention.ms=VALUE`"#));
}

#[test]
fn a_broker_that_is_cut_off_is_named_until_it_is_fenced() {
    let mut evidence = cluster(Vec::new());
    evidence.cut_off = Some(3);
    assert_eq!(problem_kinds(&evidence), [ProblemKind::BrokerCutOff]);
    evidence.brokers.get_mut(&3).unwrap().state = BrokerState::Fenced;
    assert_eq!(problem_kinds(&evidence), [ProblemKind::BrokerDown]);
}

#[test]
fn a_leader_that_is_alone_may_stop_if_an_eligible_replica_can_restore_the_minimum() {
    let with = |min_isr, elr: &[i32], other_isr: &[i32]| {
        let alone = PartitionImage {
            elr: elr.to_vec(),
            ..partition(&[1, 2, 3], &[1])
        };
        let other = topic("other", 1, vec![partition(&[2, 3], other_isr)]);
        cluster(vec![topic("t", min_isr, vec![alone]), other])
    };
    let is_safe = |evidence: &Evidence| obstacles_to(evidence, &Removal::Broker(1)).is_empty();
    let outage = with(2, &[2], &[2, 3]);
    assert!(obstacles(&outage, 1).is_empty());
    assert!(!obstacles(&outage, 2).is_empty());
    assert!(!is_safe(&with(2, &[], &[2, 3])), "none is eligible");
    assert!(!is_safe(&with(3, &[2], &[2, 3])), "too few would remain");
    assert!(!is_safe(&with(1, &[2], &[2, 3])), "it accepts writes");
    assert!(!is_safe(&with(2, &[2], &[3])), "2 may be shutting down");
    for id in [2, 3] {
        let mut down = outage.clone();
        down.brokers.get_mut(&id).unwrap().state = BrokerState::Unreachable;
        assert!(!is_safe(&down));
        let mut full = outage.clone();
        full.topics[0].offline_replicas = vec![vec![id]];
        assert!(!is_safe(&full));
    }
}
