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
use crate::tests::lab::Lab;
use crate::unregister_broker::unregister_broker;
use crate::upkeep::Upkeep;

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

fn run(lab: &mut Lab, upkeep: &mut Upkeep, step: Step) {
    match step {
        Step::Heartbeat(id, fence, stop) => drop(lab.heartbeat(id, (fence, stop))),
        Step::Register(id, was_clean) => drop(lab.register(id, was_clean)),
        Step::Wait(seconds) => lab.second += seconds / 20,
        Step::Upkeep => {
            while let Some((_, records)) =
                lab.ask(|image, situation| upkeep.next_duty(image, situation))
            {
                lab.write(&records);
            }
        }
        Step::Restart(was_clean) => drop(lab.restart(was_clean)),
        Step::Alter(index, mut isr) => {
            let leader = lab.partition(index).leader;
            if leader == NO_LEADER {
                return;
            }
            let replicas = lab.partition(index).replicas.clone();
            isr.retain(|id| *id != leader && replicas.contains(id) && lab.image.is_active(*id));
            isr.push(leader);
            let answer = lab.alter(index, &isr);
            let is_active = lab.image.is_active(leader);
            assert!(
                [0, 108].contains(&answer.error_code) || !is_active,
                "{answer:?}"
            );
        }
        Step::Elect(index, kind) => drop(lab.elect(index, kind)),
        Step::Reassign(index, replicas) => drop(lab.reassign(index, replicas.as_deref())),
        Step::Unregister(id) => {
            let request = protocol::messages::unregister_broker_request::UnregisterBrokerRequest {
                broker_id: id,
            };
            let records = unregister_broker(&lab.image, &request, &settings()).0;
            lab.write(&records);
        }
    }
}

#[derive(Clone, Debug)]
struct Life {
    steps: Vec<Step>,
    /// The `metadata.version` level, from Kafka 3.3 on.
    level: i16,
    has_elr: bool,
    unclean: bool,
    min_isr: i32,
}

fn lives() -> impl Strategy<Value = Life> {
    let levels = prop::sample::select(vec![7_i16, 12, 17, 23, 30]);
    let life = (steps(), levels, any::<bool>(), any::<bool>(), 1..3);
    life.prop_map(|(steps, level, has_elr, unclean, min_isr)| Life {
        steps,
        level,
        has_elr: has_elr && level >= 23,
        unclean,
        min_isr,
    })
}

fn live(life: Life) -> Lab {
    let (unclean, min_isr) = (life.unclean.to_string(), life.min_isr.to_string());
    let configs = [
        ("unclean.leader.election.enable", unclean.as_str()),
        ("min.insync.replicas", min_isr.as_str()),
    ];
    let mut lab = Lab::at_levels(life.level, i16::from(life.has_elr));
    lab.create("t", &[&[1, 2, 3], &[4, 5], &[1]], &configs);
    let mut upkeep = Upkeep::new(&settings(), Duration::ZERO);
    for step in life.steps {
        run(&mut lab, &mut upkeep, step);
    }
    lab
}

/// The records of a snapshot, as they are written.
fn snapshot(image: &ClusterImage) -> Vec<Bytes> {
    let records = image_records(image);
    let level = image.metadata_version();
    records.iter().map(|record| record.encode(level)).collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(500))]

    #[test]
    fn whatever_happens_to_brokers_partitions_stay_whole(life in lives()) {
        let image = live(life).image;
        let empty = ClusterImage::empty(Arc::clone(&image.cluster_id));
        let mut rebuilt = MetadataDelta::new(&empty);
        for record in snapshot(&image) {
            let record = MetadataRecord::decode(record).unwrap();
            rebuilt.apply(&record, image.applied).unwrap();
        }
        prop_assert!(rebuilt.finish().0 == image, "the snapshot gives another image");
    }
}

/// For each life its records and what became of the partitions, then the same for its snapshot.
#[test]
#[ignore = "scripts/test-metadata-records has Apache Kafka's controller read the file that this writes"]
fn lives_for_kafka_to_read() {
    let mut text = String::new();
    let mut runner = TestRunner::deterministic();
    for _ in 0..1_000 {
        let lab = live(lives().new_tree(&mut runner).unwrap().current());
        for records in [&lab.written, &snapshot(&lab.image)] {
            text.push_str("cluster\n");
            for record in records {
                writeln!(text, "record {}", hexadecimal(record)).unwrap();
            }
            for (index, partition) in lab.image.topic("t").unwrap().partitions.iter().enumerate() {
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
