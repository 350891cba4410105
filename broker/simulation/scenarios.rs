//! Orders of events that random plans rarely reach. Each test scripts the faults and the requests for one partition, and
//! checks that they have led to the situation that it is named for.

use super::clients::producer::Acks;
use super::clients::scripted::ScriptedRequest::{
    self, DeleteRecords, MoveToDirectory, Offer, Produce, Reassign,
};
use super::controller::CONTROLLERS;
use super::corruption::{Corruption, CorruptionKind};
use super::gray_faults::GrayFault;
use super::host::{DiskFault, Stop};
use super::network::NetworkLatency;
use super::phases::Report;
use super::plan::{AFTERMATH, Fault, Plan, Planned, ReplicaDamage, TopicPlan, UNCLEAN};
use super::tests::{init_logging, pool, run};
use super::world::MachineId;

const TOPIC: &str = "topic-0";

/// A topic whose replicas are on these brokers. The first one leads.
fn topic_on(brokers: &'static [i32]) -> TopicPlan {
    TopicPlan {
        assignment: Some(brokers),
        ..TopicPlan::with_one_partition(TOPIC, 1)
    }
}

/// A plan without random faults, producers or consumers.
fn plan_of(topic: TopicPlan, script: Vec<Planned>) -> Plan {
    let ends = script.iter().map(|planned| planned.at + planned.lasts);
    Plan {
        brokers: 3,
        topics: vec![topic],
        producers: 0,
        consumers: 0,
        transforms: Vec::new(),
        moves: 0,
        network_latency: NetworkLatency::low(),
        end: ends.max().unwrap() + AFTERMATH,
        faults: script,
        ..Plan::basic(0)
    }
}

fn request(at_ms: u64, broker: MachineId, request: ScriptedRequest) -> Planned {
    Planned::during(at_ms..at_ms, Fault::Request { broker, request })
}

fn crash(broker: MachineId, stop: Stop) -> Fault {
    Fault::Crash { broker, stop }
}

/// Nothing that `one` sends arrives at `other` until the fault ends.
fn delay(one: MachineId, other: MachineId) -> Fault {
    Fault::NetworkPartition {
        one,
        other,
        both_ways: false,
    }
}

#[track_caller]
fn run_without_violation(plan: &Plan) -> Report {
    init_logging();
    let report = run(plan, &pool());
    assert_eq!(report.violation, None);
    report
}

#[track_caller]
fn assert_reaches(plan: &Plan, event: &str) {
    let report = run_without_violation(plan);
    let is_reached = report.coverage.contains_key(event);
    assert!(is_reached, "the run has no {event}: {report:?}");
}

/// Broker 1 alone has the last records when it is told to stop.
#[test]
fn a_shutdown_waits_for_acknowledged_records() {
    let script = vec![
        request(1_000, 1, Produce(2, Acks::All)),
        Planned::during(1_100..1_900, delay(1, 2)),
        request(1_110, 1, Produce(3, Acks::Leader)),
        Planned::during(1_300..4_000, Fault::ControlledShutdown { broker: 1 }),
    ];
    assert_reaches(&plan_of(topic_on(&[1, 2]), script), "handovers");
}

/// The request of broker 1 for a successor is on its way for so long that it appends again, and its follower gets nothing.
#[test]
fn a_leader_acknowledges_nothing_alone_during_a_slow_election() {
    let script = vec![
        request(1_000, 1, Produce(2, Acks::All)),
        Planned::during(1_250..1_750, delay(1, CONTROLLERS[0])),
        Planned::during(1_300..4_000, Fault::ControlledShutdown { broker: 1 }),
        Planned::during(1_500..2_300, delay(1, 2)),
        request(1_600, 1, Offer),
    ];
    assert_reaches(&plan_of(topic_on(&[1, 2]), script), "handovers");
}

/// No follower can fetch the last records, so broker 1 has to push them.
#[test]
fn an_unreachable_leader_sends_acknowledged_records() {
    let firewall = Fault::Gray {
        broker: 1,
        fault: GrayFault::Firewall,
    };
    let script = vec![
        request(1_000, 1, Produce(2, Acks::All)),
        Planned::during(1_100..15_000, firewall),
        request(1_200, 1, Produce(5, Acks::Leader)),
    ];
    assert_reaches(&plan_of(topic_on(&[1, 2, 3]), script), "handovers");
}

/// The replica on broker 2 is removed and comes back empty, while the response with offset 3 is delayed. The second
/// partition keeps the connection open.
#[test]
fn a_late_response_leaves_no_gap_in_a_replica_that_came_back() {
    // A follower without a fetch session does not pipeline its requests.
    for fetch_sessions in [None, Some(0)] {
        let topic = TopicPlan {
            partitions: 2,
            ..topic_on(&[1, 2])
        };
        let script = vec![
            request(1_000, 1, Produce(3, Acks::All)),
            Planned::during(1_100..1_700, delay(1, 2)),
            request(1_110, 1, Produce(1, Acks::Leader)),
            request(1_200, 1, Reassign(&[1])),
            request(1_400, 1, Reassign(&[1, 2])),
        ];
        let mut plan = plan_of(topic, script);
        plan.tuning.fetch_sessions = fetch_sessions;
        assert_reaches(&plan, "replicas that came back empty");
    }
}

/// Broker 1 has uncommitted records from offset 2 on. Its successor writes others there, and deletes all before offset 5.
#[test]
fn a_diverging_follower_keeps_no_deleted_records() {
    // The leader reports a divergence only if the follower's log ends after offset 5.
    for uncommitted in [3, 4] {
        let script = vec![
            request(1_000, 1, Produce(2, Acks::All)),
            Planned::during(1_100..4_500, delay(1, 2)),
            request(1_110, 1, Produce(uncommitted, Acks::Leader)),
            Planned::during(1_200..4_500, crash(1, Stop::Power)),
            request(4_000, 2, Produce(3, Acks::All)),
            request(4_200, 2, DeleteRecords(5)),
        ];
        assert_reaches(
            &plan_of(topic_on(&[1, 2]), script),
            "uncommitted records below a new log start offset",
        );
    }
}

/// The new replica on broker 2 cannot open before the controller knows its directory, and is reassigned meanwhile. Its
/// deletion waits for a checkpoint, because a producer keeps writing to the second partition.
#[test]
fn a_replica_that_is_reassigned_while_it_opens_does_not_lead() {
    let topic = TopicPlan {
        partitions: 2,
        ..topic_on(&[1, 2])
    };
    let script = vec![
        request(1_000, 1, Reassign(&[1])),
        Planned::during(1_500..2_200, delay(2, CONTROLLERS[0])),
        request(1_510, 1, Reassign(&[1, 2])),
        request(1_900, 1, Reassign(&[1])),
    ];
    let mut plan = plan_of(topic, script);
    plan.producers = 1;
    plan.tuning.directories = 2;
    assert_reaches(&plan, "replicas that opened after their reassignment");
}

/// Broker 2 has offset 0, but becomes the leader before it learns that the record is committed. Broker 1 must replace the
/// segment with that record before it can truncate, and the leader's high watermark waits for it to join the ISR.
#[test]
fn a_corrupt_follower_heals_from_a_leader_below_its_minimum_isr() {
    let topic = TopicPlan {
        min_isr: 2,
        ..topic_on(&[1, 2])
    };
    let hung_disk = Fault::Disk {
        broker: 2,
        directory: 0,
        fault: DiskFault::Hung,
    };
    let corruption = Fault::Corrupt(Corruption {
        topic: TOPIC.to_owned(),
        kind: CorruptionKind::RecordBit,
        is_on_leader: true,
        second_fault: None,
    });
    let script = vec![
        Planned::during(1_000..1_060, hung_disk),
        request(1_010, 1, Produce(1, Acks::All)),
        Planned::during(1_050..4_700, delay(1, 2)),
        request(1_100, 1, Produce(1, Acks::Leader)),
        // This record rolls the segment.
        request(1_500, 1, Produce(1, Acks::Leader)),
        Planned::during(1_600..1_600, corruption),
        Planned::during(1_700..4_700, Fault::Isolate { broker: 1 }),
    ];
    assert_reaches(
        &plan_of(topic, script),
        "corrupt followers of a leader that is alone in the ISR",
    );
}

/// The move cannot finish before the crash, because the controller does not learn of the new directory.
#[test]
fn an_empty_partition_survives_an_interrupted_move() {
    for stop in [Stop::Process, Stop::Power] {
        let script = vec![
            Planned::during(1_000..1_500, delay(1, CONTROLLERS[0])),
            request(1_010, 1, MoveToDirectory(1)),
            Planned::during(1_200..4_000, crash(1, stop)),
        ];
        let mut plan = plan_of(topic_on(&[1]), script);
        plan.tuning.directories = 2;
        assert_reaches(&plan, "crashes during a move between directories");
    }
}

/// The repaired replica on broker 2 starts where its lost log ended, which the journal shows after a crash. It is elected
/// before it can fetch from broker 1.
#[test]
fn an_unclean_election_may_raise_the_log_start_offset() {
    let topic = TopicPlan {
        name: UNCLEAN.to_owned(),
        ..topic_on(&[1, 2])
    };
    let damage = Fault::DamageReplica {
        broker: 2,
        damage: ReplicaDamage::DeletedAndRepaired,
    };
    let script = vec![
        request(1_000, 1, Produce(3, Acks::All)),
        Planned::during(1_100..3_600, crash(2, Stop::Process)),
        Planned::during(1_200..3_600, damage),
        Planned::during(3_500..9_500, crash(1, Stop::Process)),
    ];
    assert_reaches(
        &plan_of(topic, script),
        "log start offsets raised by a new leader",
    );
}
