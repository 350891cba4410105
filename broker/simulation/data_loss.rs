//! Faults that destroy data. They are carried out only while the other replicas have all that is committed, so that no
//! acknowledged record may be lost.

use std::path::{Path, PathBuf};
use std::time::Duration;

use metadata::image::{ClusterImage, PartitionImage};
use protocol::partition_id::PartitionId;

use super::cluster::Cluster;
use super::disk::Disk;
use super::host::{LOG_DIRS, empty_disk};
use super::network::address_of;
use super::node::Node;
use super::observer::Identity;
use super::plan::{RELAXED, ReplicaDamage};
use super::random::Random;
use super::repair;
use super::world::MachineId;

/// A replaced process is paused until it is resumed.
const UNTIL_WOKEN: Duration = Duration::from_secs(1 << 20);

/// What a broker has lost when it starts again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Loss {
    Disk,
    /// It starts on a new machine, while the former process is still there.
    Machine,
    SinceSnapshot,
    Replica(ReplicaDamage),
    /// The directory of the relaxed partition, while that has no leader.
    RelaxedReplica,
}

impl Cluster<'_> {
    /// Carries out the loss that is planned for the start of a node, if the cluster can tolerate it.
    pub(crate) fn carry_out_loss(&mut self, at: usize) {
        let Some(loss) = self.nodes[at].loss.take() else {
            return;
        };
        let (node, env) = (&self.nodes[at], self.env.clone());
        let broker = i32::from(node.broker_id);
        // A process that hangs before it has registered may rightly take the node id back later.
        let has_registered = (node.broker.as_ref()).is_some_and(|broker| broker.shards().is_some());
        let is_paused = node.machine.paused_until > env.world.now();
        let is_hung = loss == Loss::Machine && is_paused && has_registered;
        let is_tolerable = |image: &ClusterImage| {
            if loss == Loss::RelaxedReplica {
                node.identity.get().has_crashed() && self.can_spare_relaxed(broker, image)
            } else {
                self.can_spare(broker, image)
            }
        };
        if (node.machine.is_running() && !is_hung) || !env.controller.holds(is_tolerable) {
            return;
        }
        tracing::info!("broker {broker} suffers {loss:?}");
        let image = env.controller.image();
        let node = &mut self.nodes[at];
        node.lost_in_epoch = image.brokers.get(&broker).map(|broker| broker.epoch);
        node.high_watermarks.clear();
        env.world.drop_messages_from(node.machine.id);
        match loss {
            Loss::Disk => {
                env.world.coverage.count("disks lost");
                node.machine.host.with_disk(|disk, _| *disk = empty_disk());
                node.identity.set(Identity::new(&env.world));
            }
            Loss::Machine => self.replace(at),
            Loss::RelaxedReplica => self.delete_relaxed_replica(at, &image),
            Loss::SinceSnapshot => {
                if let Some(snapshot) = node.snapshot.take() {
                    env.world.coverage.count("snapshots restored");
                    let (mut restored, identity) = *snapshot;
                    restored.lose_process();
                    node.machine.host.with_disk(|disk, _| *disk = restored);
                    node.identity.set(identity);
                }
            }
            Loss::Replica(damage) => self.damage_replica(at, damage, &image),
        }
    }

    /// Whether Kafka's protocol promises that nothing is lost with a broker's data: the controllers know of every earlier
    /// loss, the broker is fenced, another replica may lead each partition, and the broker is not the last known leader,
    /// which is elected when all others have shut down uncleanly.
    fn can_spare(&self, broker: i32, image: &ClusterImage) -> bool {
        let is_spared = |partition: &PartitionImage| {
            let mut electable = partition.isr.iter().chain(&partition.elr);
            electable.any(|id| *id != broker) && !partition.last_known_elr.contains(&broker)
        };
        let mut partitions = image.topics.iter().flat_map(|topic| &topic.partitions);
        self.are_losses_settled(image) && !image.is_active(broker) && partitions.all(is_spared)
    }

    /// Whether another broker is the last known leader of the relaxed partition.
    fn can_spare_relaxed(&self, broker: i32, image: &ClusterImage) -> bool {
        let partition = image.topic(RELAXED).and_then(|topic| topic.partition(0));
        self.are_losses_settled(image)
            && partition.is_some_and(|partition| {
                partition.replicas.contains(&broker)
                    && matches!(partition.last_known_elr[..], [last] if last != broker)
            })
    }

    fn delete_relaxed_replica(&self, at: usize, image: &ClusterImage) {
        let node = &self.nodes[at];
        node.machine.host.with_disk(|disk, random| {
            for log_dir in LOG_DIRS {
                let directory = Path::new(log_dir).join(format!("{RELAXED}-0"));
                if disk.find(&directory).is_ok() {
                    damage_directory(disk, &directory, ReplicaDamage::Deleted, random);
                    self.env.world.coverage.count("relaxed replicas deleted");
                }
            }
        });
        let id = PartitionId::new(image.topic(RELAXED).unwrap().id, 0);
        self.env
            .checker
            .update_electable(id, |electable| electable.damage(node.broker_id.into()));
    }

    /// Whether the controllers know of every loss so far, and no replica is damaged or has been corrupted.
    pub(crate) fn are_losses_settled(&self, image: &ClusterImage) -> bool {
        let is_known = |node: &Node| {
            let registered = image.brokers.get(&node.broker_id.into());
            registered.is_some_and(|registered| Some(registered.epoch) > node.lost_in_epoch)
        };
        let checker = &self.env.checker;
        self.nodes.iter().all(is_known)
            && !checker.has_damaged_replica()
            && checker.corrupt_replica.get().is_none()
    }

    fn replace(&mut self, at: usize) {
        self.env.world.coverage.count("machines replaced");
        let machine = MachineId::try_from(self.nodes.len() + 1).unwrap();
        let former = &mut self.nodes[at];
        former.is_replaced = true;
        former.machine.paused_until = UNTIL_WOKEN;
        let address = address_of(former.broker_id);
        self.env.listeners.move_address(address, machine);
        let successor = Node::new(former.broker_id, machine, &self.env);
        self.nodes.push(successor);
    }

    fn damage_replica(&self, at: usize, damage: ReplicaDamage, image: &ClusterImage) {
        let node = &self.nodes[at];
        let broker = i32::from(node.broker_id);
        let damaged = node.machine.host.with_disk(|disk, random| {
            let replicas = replicas_on(disk, broker, image);
            let chosen = usize::try_from(random.below(replicas.len() as u64)).unwrap();
            let (id, directory) = replicas.get(chosen)?;
            tracing::info!("{} is {damage:?}", directory.display());
            damage_directory(disk, directory, damage, random);
            Some(*id)
        });
        if let Some(id) = damaged {
            self.env.world.coverage.count(match damage {
                ReplicaDamage::Deleted | ReplicaDamage::CorruptMetadata => "replicas damaged",
                ReplicaDamage::DeletedAndRepaired | ReplicaDamage::CorruptAndRepaired => {
                    "replicas damaged and repaired offline"
                }
            });
            let checker = &self.env.checker;
            checker.update_electable(id, |electable| electable.damage(broker));
        }
    }
}

/// The replicas of a broker that have a segment on the disk and are no eligible leaders, with their directories.
fn replicas_on(disk: &Disk, broker: i32, image: &ClusterImage) -> Vec<(PartitionId, PathBuf)> {
    let mut replicas = Vec::new();
    // A crashed leader of the relaxed topic waits until an operator has dealt with the damaged files of a follower.
    for topic in image.topics.iter().filter(|topic| &*topic.name != RELAXED) {
        for (index, partition) in (0..).zip(&topic.partitions) {
            let name = format!("{}-{index}", topic.name);
            let directories = LOG_DIRS.map(|log_dir| Path::new(log_dir).join(&name));
            let mut directories = directories.into_iter();
            let found = directories.find(|directory| !files_in(disk, directory, "log").is_empty());
            // Elected after its clean shutdown, it would become the last known leader: see `can_spare`.
            let is_eligible = partition.elr.contains(&broker);
            let found = found.filter(|_| partition.replicas.contains(&broker) && !is_eligible);
            replicas.extend(found.map(|directory| (PartitionId::new(topic.id, index), directory)));
        }
    }
    replicas
}

pub(crate) fn files_in(disk: &Disk, directory: &Path, extension: &str) -> Vec<PathBuf> {
    let names = disk.list(directory).unwrap_or_default().into_iter();
    let paths = names.map(|(name, _)| directory.join(name));
    let matches = |path: &PathBuf| path.extension().is_some_and(|ending| ending == extension);
    paths.filter(matches).collect()
}

fn damage_directory(disk: &mut Disk, directory: &Path, damage: ReplicaDamage, random: &mut Random) {
    match damage {
        ReplicaDamage::Deleted => repair::remove_all(disk, directory),
        ReplicaDamage::CorruptMetadata => {
            flip_bit(disk, &directory.join("partition.metadata"), random);
        }
        ReplicaDamage::DeletedAndRepaired => {
            repair::remove_all(disk, directory);
            repair::run(disk, directory);
        }
        ReplicaDamage::CorruptAndRepaired => {
            let segments = files_in(disk, directory, "log");
            let chosen = usize::try_from(random.below(segments.len() as u64)).unwrap();
            flip_bit(disk, &segments[chosen], random);
            repair::run(disk, directory);
        }
    }
    disk.keep_all();
}

/// Flips a bit near the start of a file: in a segment, among those that the checksum of the first batch covers.
fn flip_bit(disk: &mut Disk, path: &Path, random: &mut Random) {
    let position = random.between((21, 40));
    if let Ok(file) = disk.find(path).and_then(|node| disk.file_mut(node))
        && position < file.now.len()
    {
        file.flip(position, 0);
    }
}
