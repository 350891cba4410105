//! Checks the controller's invariants over random histories of brokers and partitions.

use std::fmt::Write as _;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use metadata::delta::MetadataDelta;
use metadata::image::{ClusterImage, NO_LEADER, PartitionImage};
use metadata::records::MetadataRecord;
use metadata::snapshot::image_records;
use proptest::prelude::*;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;

use crate::fixtures::settings;
use crate::periodic_tasks::PeriodicTasks;
use crate::tests::harness::Harness;
use crate::unregister_broker::unregister_broker;

#[derive(Clone, Debug)]
enum Step {
    Heartbeat(i32, bool, bool),
    Register(i32, bool),
    Wait(u64),
    Upkeep,
    Restart(bool),
    Alter(usize, Vec<i32>),
    Elect(usize, i8),
    Reassign(usize, Option<Vec<i32>>),
    Unregister(i32),
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let id = 1_i32..6;
    let replicas = || prop::sample::subsequence(vec![1, 2, 3, 4, 5], 1..4).prop_shuffle();
    let partition = 0_usize..3;
    let step = prop_oneof![
        6 => (id.clone(), prop::bool::weighted(0.1), prop::bool::weighted(0.15))
            .prop_map(|(id, fence, stop)| Step::Heartbeat(id, fence, stop)),
        3 => (id.clone(), any::<bool>()).prop_map(|(id, clean)| Step::Register(id, clean)),
        2 => (1_u64..400).prop_map(Step::Wait),
        3 => Just(Step::Upkeep),
        1 => any::<bool>().prop_map(Step::Restart),
        6 => (partition.clone(), replicas()).prop_map(|(index, isr)| Step::Alter(index, isr)),
        2 => (partition.clone(), 0_i8..2).prop_map(|(index, kind)| Step::Elect(index, kind)),
        3 => (partition, prop::option::weighted(0.8, replicas()))
            .prop_map(|(index, replicas)| Step::Reassign(index, replicas)),
        1 => id.prop_map(Step::Unregister),
    ];
    prop::collection::vec(step, 1..80)
}

fn run(harness: &mut Harness, periodic_tasks: &mut PeriodicTasks, step: Step) {
    match step {
        Step::Heartbeat(id, fence, stop) => drop(harness.heartbeat(id, (fence, stop))),
        Step::Register(id, was_clean) => drop(harness.register(id, was_clean)),
        Step::Wait(seconds) => harness.second += seconds / 20,
        Step::Upkeep => {
            while let Some((_, records)) =
                harness.call(|image, context| periodic_tasks.run_next(image, context))
            {
                harness.write(&records);
            }
        }
        Step::Restart(was_clean) => drop(harness.restart(was_clean)),
        Step::Alter(index, mut isr) => {
            let leader = harness.partition(index).leader;
            if leader == NO_LEADER {
                return;
            }
            let replicas = harness.partition(index).replicas.clone();
            isr.retain(|id| *id != leader && replicas.contains(id) && harness.image.is_active(*id));
            isr.push(leader);
            let result = harness.alter(index, &isr);
            let is_active = harness.image.is_active(leader);
            assert!(
                [0, 108].contains(&result.error_code) || !is_active,
                "{result:?}"
            );
        }
        Step::Elect(index, kind) => drop(harness.elect(index, kind)),
        Step::Reassign(index, replicas) => drop(harness.reassign(index, replicas.as_deref())),
        Step::Unregister(id) => {
            let request = protocol::messages::UnregisterBrokerRequest { broker_id: id };
            let records = unregister_broker(&harness.image, &request, &settings()).0;
            harness.write(&records);
        }
    }
}

#[derive(Clone, Debug)]
struct History {
    steps: Vec<Step>,
    /// The `metadata.version` level, from Kafka 3.3 on.
    level: i16,
    has_elr: bool,
    unclean: bool,
    min_isr: i32,
}

fn histories() -> impl Strategy<Value = History> {
    let levels = prop::sample::select(vec![7_i16, 12, 17, 23, 30]);
    let history = (steps(), levels, any::<bool>(), any::<bool>(), 1..3);
    history.prop_map(|(steps, level, has_elr, unclean, min_isr)| History {
        steps,
        level,
        has_elr: has_elr && level >= 23,
        unclean,
        min_isr,
    })
}

fn run_history(history: History) -> Harness {
    let (unclean, min_isr) = (history.unclean.to_string(), history.min_isr.to_string());
    let configs = [
        ("unclean.leader.election.enable", unclean.as_str()),
        ("min.insync.replicas", min_isr.as_str()),
    ];
    let mut harness = Harness::at_levels(history.level, i16::from(history.has_elr));
    harness.create("t", &[&[1, 2, 3], &[4, 5], &[1]], &configs);
    let mut periodic_tasks = PeriodicTasks::new(&settings(), Duration::ZERO);
    for step in history.steps {
        run(&mut harness, &mut periodic_tasks, step);
    }
    harness
}

/// The records of a snapshot, as they are written.
fn snapshot(image: &ClusterImage) -> Vec<Bytes> {
    let records = image_records(image);
    let level = image.metadata_version();
    records.map(|record| record.encode(level)).collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(500))]

    #[test]
    fn partition_invariants_hold_over_any_history(history in histories()) {
        let image = run_history(history).image;
        let empty = ClusterImage::empty(Arc::clone(&image.cluster_id));
        let mut rebuilt = MetadataDelta::new(&empty);
        for record in snapshot(&image) {
            let record = MetadataRecord::decode(record).unwrap();
            rebuilt.apply(&record, image.applied).unwrap();
        }
        prop_assert!(rebuilt.finish().0 == image, "the snapshot gives another image");
    }
}

/// Writes the records and resulting partitions of each history, then the same for its snapshot.
#[test]
#[ignore = "scripts/tests/source has Apache Kafka's controller read the file that this writes"]
fn write_histories_for_kafka() {
    let mut text = String::new();
    let mut runner = TestRunner::deterministic();
    for _ in 0..1_000 {
        let harness = run_history(histories().new_tree(&mut runner).unwrap().current());
        for records in [&harness.written, &snapshot(&harness.image)] {
            text.push_str("cluster\n");
            for record in records {
                writeln!(text, "record {}", hexadecimal(record)).unwrap();
            }
            for (index, partition) in harness
                .image
                .topic("t")
                .unwrap()
                .partitions
                .iter()
                .enumerate()
            {
                writeln!(text, "partition {index} {}", state(partition)).unwrap();
            }
        }
    }
    let path = std::env::var("METADATA_RECORDS").expect("the file to write");
    std::fs::write(path, text).unwrap();
}

fn hexadecimal(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn state(partition: &PartitionImage) -> String {
    format!(
        "{:?} {:?} {:?} {:?} {:?} {:?} {} {} {} {}",
        partition.replicas,
        partition.isr,
        partition.elr,
        partition.last_known_elr,
        partition.adding_replicas,
        partition.removing_replicas,
        partition.leader,
        partition.leader_recovery_state,
        partition.leader_epoch,
        partition.partition_epoch
    )
}
