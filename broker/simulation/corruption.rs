//! Corrupts the files of a running broker, which has to heal them. It happens only while all replicas are in sync, and no
//! data is destroyed after it, so no acknowledged record may be lost.

use std::path::{Path, PathBuf};

use metadata::image::{ClusterImage, PartitionImage};
use protocol::partition_id::PartitionId;
use protocol::records::{BATCH_HEADER_BYTES, BatchIter};
use runtime::ring::Simulator as _;
use storage::log::Log;

use super::cluster::Cluster;
use super::data_loss::files_in;
use super::healing::HealingAudit;
use super::host::{Host, LOG_DIRS};
use super::random::Random;
use super::second_fault::SecondFault;
use super::world::MachineId;

/// The position of the least significant byte of a batch's base offset.
const BASE_OFFSET_LAST_BYTE: usize = 7;
/// The low bits, which often give the offset of another batch.
const BASE_OFFSET_BITS: [u8; 6] = [0, 0, 1, 1, 2, 6];

/// Of the first partition of a topic.
#[derive(Clone, Debug)]
pub(crate) struct Corruption {
    pub(crate) topic: String,
    pub(crate) kind: CorruptionKind,
    pub(crate) is_on_leader: bool,
    pub(crate) second_fault: Option<SecondFault>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CorruptionKind {
    /// A bit that the checksum of a batch covers.
    RecordBit,
    /// A bit of a base offset, which no checksum covers.
    BaseOffsetBit,
    /// All offset indexes and transaction indexes are deleted.
    DeletedIndexes,
    /// The log reports a fault that only a copy of the whole replica removes.
    WholeReplica,
}

/// The replica that has been corrupted.
#[derive(Debug)]
pub(crate) struct CorruptReplica {
    pub(crate) broker: MachineId,
    pub(crate) id: PartitionId,
    pub(crate) topic: String,
    /// As it is in the file after the flip.
    flipped_batch: Option<Vec<u8>>,
}

impl CorruptReplica {
    pub(crate) fn assignment<'a>(&self, image: &'a ClusterImage) -> Option<&'a PartitionImage> {
        image.partition(self.id)
    }

    pub(crate) fn directory_name(&self) -> String {
        format!("{}-{}", self.topic, self.id.index)
    }

    fn files(&self, host: &Host, extension: &str) -> Vec<PathBuf> {
        let directories = LOG_DIRS.map(|log_dir| Path::new(log_dir).join(self.directory_name()));
        host.with_disk(|disk, _| {
            directories
                .map(|directory| files_in(disk, &directory, extension))
                .concat()
        })
    }

    /// The segment that still has the flipped batch.
    pub(crate) fn corrupt_segment(&self, host: &Host) -> Option<PathBuf> {
        let flipped = self.flipped_batch.as_deref()?;
        self.files(host, "log").into_iter().find(|path| {
            BatchIter::new(&host.read_file(path).unwrap()).any(|(_, _, batch)| batch == flipped)
        })
    }

    fn delete_indexes(&self, host: &Host) {
        for path in [self.files(host, "index"), self.files(host, "txnindex")].concat() {
            host.with_disk(|disk, _| disk.unlink(&path, false)).unwrap();
        }
    }
}

/// A committed batch in a sealed segment, where the scrubber finds what no reader does.
struct StoredBatch {
    path: PathBuf,
    position: usize,
    bytes: Vec<u8>,
}

impl StoredBatch {
    fn choose(host: &Host, log: &Log, random: &mut Random) -> Option<Self> {
        let committed = log.start_offset()..log.high_watermark().get();
        let mut all = Vec::new();
        for base in log.sealed_bases() {
            let job = log.scrub_job(base)?;
            let segment = host.read_file(&job.path).ok()?;
            let batches = BatchIter::new(&segment).filter(|(_, header, _)| {
                header.records_count > 0 && committed.contains(&header.last_offset())
            });
            all.extend(batches.map(|(position, _, batch)| Self {
                path: job.path.clone(),
                position,
                bytes: batch.to_vec(),
            }));
        }
        let chosen = usize::try_from(random.below(all.len() as u64)).unwrap();
        all.into_iter().nth(chosen)
    }

    fn flip(mut self, host: &Host, byte: usize, bit: u8) -> Vec<u8> {
        tracing::info!(
            "{}: bit {bit} of byte {byte} flips in the batch at {}",
            self.path.display(),
            self.position
        );
        host.with_disk(|disk, _| {
            let file = disk.find(&self.path).and_then(|node| disk.file_mut(node));
            file.unwrap().flip((self.position + byte) as u64, bit);
        });
        self.bytes[byte] ^= 1 << bit;
        self.bytes
    }
}

impl Cluster<'_> {
    /// `None`: the cluster cannot tolerate it now, or the replica has no sealed segment yet.
    pub(crate) fn corrupt(&mut self, corruption: &Corruption) -> Option<()> {
        let env = self.env.clone();
        let random = &mut env.world.random.borrow_mut().fork();
        let mut replica = self.choose_replica(corruption)?;
        let node = self.node(replica.broker);
        let (_, partition) = node.broker.as_ref()?.shards()?.replica(replica.id)?;
        let host = &node.machine.host;
        let batch = StoredBatch::choose(host, partition.log(), random)?;
        env.world.coverage.count(match corruption.kind {
            CorruptionKind::RecordBit => {
                replica.flipped_batch = Some(batch.flip(host, BATCH_HEADER_BYTES, 0));
                "record bits flipped"
            }
            CorruptionKind::BaseOffsetBit => {
                let bit = random.choose(&BASE_OFFSET_BITS);
                replica.flipped_batch = Some(batch.flip(host, BASE_OFFSET_LAST_BYTE, bit));
                "base offsets flipped"
            }
            CorruptionKind::DeletedIndexes => {
                replica.delete_indexes(host);
                "index files deleted"
            }
            CorruptionKind::WholeReplica => {
                partition.log().report_corruption(None);
                "whole replicas corrupt"
            }
        });
        tracing::info!(
            "at {:?} broker {} suffers {corruption:?}",
            env.world.now(),
            replica.broker
        );
        node.healing = Some(HealingAudit::default());
        env.checker.leader_acks.excuse(replica.broker.into());
        env.checker.corrupt_replica.set(replica).unwrap();
        Some(())
    }

    fn choose_replica(&self, corruption: &Corruption) -> Option<CorruptReplica> {
        let image = self.env.controller.image();
        let topic = image.topic(&corruption.topic)?;
        let partition = topic.partition(0)?;
        let has_role = |id: &&i32| (**id == partition.leader) == corruption.is_on_leader;
        let replica = CorruptReplica {
            broker: MachineId::try_from(*partition.replicas.iter().find(has_role)?).unwrap(),
            id: PartitionId::new(topic.id, 0),
            topic: corruption.topic.clone(),
            flipped_batch: None,
        };
        let is_in_sync =
            |partition: &PartitionImage| partition.isr.len() == partition.replicas.len();
        let is_tolerable = |image: &ClusterImage| {
            self.are_losses_settled(image) && replica.assignment(image).is_some_and(is_in_sync)
        };
        self.env.controller.holds(is_tolerable).then_some(replica)
    }
}
