//! The workload and the faults of a seed. It is plain data, so a failing plan can be shrunk and run again.

use std::ops::Range;
use std::time::Duration;

use protocol::partition_id::PartitionId;

use super::clients::consumer::ConsumerConfig;
use super::clients::scripted::ScriptedRequest;
use super::corruption::Corruption;
use super::features;
use super::gray_faults::GrayFault;
use super::gray_phase::GrayPhase;
use super::host::{DiskFault, Stop};
use super::lasting_faults::LastingFaults;
use super::network::NetworkLatency;
use super::random::Random;
use super::settings::Tuning;
use super::world::MachineId;

/// The topic that records are transformed into.
pub(crate) const OUTPUT: &str = "output";
/// The compacted topic.
pub(crate) const TABLE: &str = "table";
/// The topic whose records are acknowledged from memory.
pub(crate) const RELAXED: &str = "relaxed";
/// The topic that allows unclean elections.
pub(crate) const UNCLEAN: &str = "unclean";
/// The topic that has both compaction and a short retention.
pub(crate) const EXPIRING: &str = "expiring";

pub(crate) fn is_compacted(topic: &str) -> bool {
    [TABLE, EXPIRING].contains(&topic)
}

/// Whether an unclean election may lose committed records of a topic.
pub(crate) fn is_lossy(topic: &str) -> bool {
    [RELAXED, UNCLEAN].contains(&topic)
}

/// Whether a topic is one of those that producers write to without keys and without transactions.
pub(crate) fn is_plain(topic: &str) -> bool {
    topic.starts_with("topic-")
}

#[derive(Clone, Debug)]
pub(crate) struct TopicPlan {
    pub(crate) name: String,
    pub(crate) partitions: i32,
    pub(crate) replicas: i16,
    /// The brokers of every partition, which override `replicas`. Without them, the controller places the replicas.
    pub(crate) assignment: Option<&'static [i32]>,
    pub(crate) min_isr: i16,
    /// Its segments roll several times a second.
    pub(crate) has_short_segments: bool,
}

impl TopicPlan {
    pub(crate) fn configs(&self) -> Vec<(&'static str, String)> {
        let mut configs = vec![("min.insync.replicas", self.min_isr.to_string())];
        if self.has_short_segments {
            configs.push(("segment.ms", "300".to_owned()));
        }
        let own: &[_] = match &*self.name {
            TABLE => &[
                ("cleanup.policy", "compact"),
                ("delete.retention.ms", "300"),
                ("min.cleanable.dirty.ratio", "0.01"),
            ],
            EXPIRING => &[
                ("cleanup.policy", "compact,delete"),
                ("retention.bytes", "1200"),
                ("min.cleanable.dirty.ratio", "0.01"),
            ],
            RELAXED => &[("millrace.durability", "relaxed")],
            UNCLEAN => &[("unclean.leader.election.enable", "true")],
            _ => &[],
        };
        configs.extend(own.iter().map(|(name, value)| (*name, (*value).to_owned())));
        configs
    }

    pub(crate) fn with_one_partition(name: &str, min_isr: i16) -> Self {
        Self {
            name: name.to_owned(),
            partitions: 1,
            replicas: 3,
            assignment: None,
            min_isr,
            has_short_segments: true,
        }
    }

    pub(crate) fn output() -> Self {
        Self {
            name: OUTPUT.to_owned(),
            partitions: 2,
            replicas: 3,
            assignment: None,
            min_isr: 2,
            has_short_segments: false,
        }
    }
}

/// Something that goes wrong, and for how long.
#[derive(Clone, Debug)]
pub(crate) enum Fault {
    Crash {
        broker: MachineId,
        stop: Stop,
    },
    /// The disk is gone with it, if all that it has is elsewhere too; it comes back with an empty one.
    LoseDisk {
        broker: MachineId,
    },
    /// All brokers are killed at once, and one loses the directory of its relaxed replica.
    CrashAll {
        loser: MachineId,
    },
    /// A controlled shutdown.
    ControlledShutdown {
        broker: MachineId,
    },
    Pause {
        broker: MachineId,
    },
    /// A network partition between two machines.
    NetworkPartition {
        one: MachineId,
        other: MachineId,
        both_ways: bool,
    },
    /// A broker is cut off from all other machines.
    Isolate {
        broker: MachineId,
    },
    MoveController {
        to: usize,
    },
    SlowDisk {
        broker: MachineId,
    },
    Gray {
        broker: MachineId,
        fault: GrayFault,
    },
    /// The device of one log directory is at fault. The operator restarts a broker that has taken it offline.
    Disk {
        broker: MachineId,
        directory: usize,
        fault: DiskFault,
    },
    /// The process hangs. Once it is fenced, another machine takes its node id and address, with an empty disk. At the end
    /// the former process wakes up.
    Replace {
        broker: MachineId,
    },
    /// A file system snapshot is taken at the beginning. At the end the broker is killed, and later started on the snapshot.
    RestoreSnapshot {
        broker: MachineId,
    },
    /// The broker is shut down, so that its journal cannot replace anything, and one of its partition directories is
    /// damaged before it starts again.
    DamageReplica {
        broker: MachineId,
        damage: ReplicaDamage,
    },
    /// A partition is reassigned to all brokers.
    AddReplicas {
        id: PartitionId,
    },
    /// Another producer takes over a transactional id, and leaves it at this epoch.
    SkipEpochs {
        transactional_id: String,
        epoch: i16,
    },
    /// A client sends a request for the plan's first topic to a broker.
    Request {
        broker: MachineId,
        request: ScriptedRequest,
    },
    /// A replica is corrupted at exactly this time, whereas [`Plan::corruption`] waits for an opportunity.
    Corrupt(Corruption),
}

/// What happens to a partition directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReplicaDamage {
    Deleted,
    /// `partition.metadata` is unreadable.
    CorruptMetadata,
    /// Deleted, and begun anew with `millrace log repair --log-start-offset`.
    DeletedAndRepaired,
    /// A bit of a segment flips, and `millrace log repair` drops the batch.
    CorruptAndRepaired,
}

/// What an operator changes during the faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Setting {
    Quotas,
    Maintenance,
}

/// The clients beside producers, consumers and transformers.
#[derive(Clone, Debug, Default)]
pub(crate) struct Workload {
    /// Bursts of pipelined writes: one before the first fault, and more among the faults.
    pub(crate) has_bursts: bool,
    pub(crate) deletes_records: bool,
    pub(crate) moves_between_directories: bool,
    pub(crate) changed_settings: Vec<Setting>,
    pub(crate) group_members: u64,
    /// Producers of back-to-back transactions: of each whether it uses transaction version 2.
    pub(crate) transactional: Vec<bool>,
    /// Consumers that may fetch from a broker which is not the leader.
    pub(crate) replica_consumers: Vec<ConsumerConfig>,
    /// Of the idempotent producer, in every partition.
    pub(crate) first_sequence: i32,
}

#[derive(Clone, Debug)]
pub(crate) struct Planned {
    pub(crate) at: Duration,
    pub(crate) lasts: Duration,
    pub(crate) fault: Fault,
}

impl Planned {
    pub(crate) fn during(milliseconds: Range<u64>, fault: Fault) -> Self {
        Self {
            at: Duration::from_millis(milliseconds.start),
            lasts: Duration::from_millis(milliseconds.end - milliseconds.start),
            fault,
        }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Plan {
    pub(crate) seed: u64,
    pub(crate) brokers: MachineId,
    pub(crate) topics: Vec<TopicPlan>,
    pub(crate) producers: u64,
    pub(crate) consumers: u64,
    /// For each transformer, whether it uses transaction version 2.
    pub(crate) transforms: Vec<bool>,
    /// How often a partition is given other replicas.
    pub(crate) moves: u64,
    /// The longest pause of a client while no fault is about to begin, in milliseconds.
    pub(crate) idle_ms: u64,
    pub(crate) network_latency: NetworkLatency,
    /// When the faults stop.
    pub(crate) end: Duration,
    pub(crate) faults: Vec<Planned>,
    /// The names of what was added to the basic plan.
    pub(crate) features: Vec<&'static str>,
    pub(crate) tuning: Tuning,
    pub(crate) workload: Workload,
    /// A fault of one broker that comes when the cluster has recovered, and lasts until the others have taken over.
    pub(crate) outage: Option<(MachineId, Fault)>,
    /// It comes after that, and lasts until all partitions serve as usual.
    pub(crate) gray_phase: Option<GrayPhase>,
    /// They come in its place, each at its time, and last; see `comparison`.
    pub(crate) compared_faults: Vec<(Duration, Fault)>,
    /// They come next, and last until leadership has come to rest.
    pub(crate) lasting_faults: Option<LastingFaults>,
    /// With its earliest time.
    pub(crate) corruption: Option<(Duration, Corruption)>,
}

/// The first moments, in which the cluster comes up.
pub(crate) const START: Duration = Duration::from_secs(1);
/// How long the clients keep running after a fault has ended.
pub(crate) const AFTERMATH: Duration = Duration::from_secs(1);

impl Plan {
    /// With the features that the seed draws, unless some are named.
    pub(crate) fn from_seed(seed: u64, features: Option<&[&str]>) -> Self {
        let mut plan = Self::basic(seed);
        features::add(&mut plan, features);
        plan
    }

    /// One shard, ample resources, and faults of processes and the network only.
    pub(crate) fn basic(seed: u64) -> Self {
        let random = &mut Random::new(seed);
        let brokers = random.choose(&[3, 3, 4]);
        let topics = (0..random.between((1, 2))).map(|number| TopicPlan {
            name: format!("topic-{number}"),
            partitions: random.choose(&[1, 2]),
            replicas: random.choose(&[2, 3, 3]),
            assignment: None,
            min_isr: random.choose(&[1, 2]),
            has_short_segments: false,
        });
        let mut topics: Vec<_> = topics.collect();
        let transforms = (0..random.choose(&[0, 0, 1, 2])).map(|_| random.chance(600));
        let transforms: Vec<_> = transforms.collect();
        if !transforms.is_empty() {
            topics.push(TopicPlan::output());
        }
        let end = START + Duration::from_millis(random.between((4_000, 9_000)));
        let faults = (0..random.between((2, 8))).map(|_| Planned {
            at: START + Duration::from_millis(random.below(millis(end - START))),
            lasts: Duration::from_millis(random.choose(&[300, 1_000, 3_000, 5_000])),
            fault: Fault::draw(random, brokers),
        });
        let mut faults: Vec<_> = faults.collect();
        faults.sort_by_key(|planned| planned.at);
        Self {
            seed,
            brokers,
            topics,
            producers: random.choose(&[2, 3, 3]),
            consumers: random.between((1, 2)),
            transforms,
            moves: random.choose(&[0, 0, 2, 6]),
            idle_ms: if random.chance(30) { 60 } else { 900 },
            network_latency: NetworkLatency {
                usual: (50, random.choose(&[200, 2_000])),
                slow: random.choose(&[0, 20, 100]),
                slow_by: (1_000, 100_000),
            },
            end,
            faults,
            features: Vec::new(),
            tuning: Tuning::default(),
            workload: Workload::default(),
            outage: None,
            gray_phase: None,
            compared_faults: Vec::new(),
            lasting_faults: None,
            corruption: None,
        }
    }
}

pub(crate) fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap()
}

impl Fault {
    fn draw(random: &mut Random, brokers: MachineId) -> Self {
        let mut any = || MachineId::try_from(random.between((1, brokers.into()))).unwrap();
        let (broker, other) = (any(), any());
        match random.below(14) {
            12 | 13 => Self::LoseDisk { broker },
            0..4 => Self::Crash {
                broker,
                stop: random.choose(&[Stop::Process, Stop::Power]),
            },
            4 => Self::ControlledShutdown { broker },
            5 | 6 => Self::Pause { broker },
            7 => Self::Isolate { broker },
            8 => Self::NetworkPartition {
                one: broker,
                other,
                both_ways: random.chance(500),
            },
            9 => Self::SlowDisk { broker },
            _ => Self::MoveController {
                to: usize::try_from(random.below(3)).unwrap(),
            },
        }
    }
}
