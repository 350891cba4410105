//! Builds metadata images from committed batches and snapshots. Pure. Batches are applied atomically, and the
//! records of a metadata transaction become visible only when it ends. After an error the image stays at the
//! last position outside a transaction, and the log is read again from there.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use metadata::delta::{ApplyError, ImageChange, MetadataDelta};
use metadata::difference::change_between;
use metadata::image::{ClusterImage, LogPosition};
use metadata::records::MetadataRecord;
use metadata::transactions::MetadataTransactions;
use protocol::types::Uuid;

use crate::log::batches::{self, Batch, Entry, EntryError, MetadataBatchError};

/// The limit on an open transaction. Controllers use transactions for the few bootstrap records of a cluster.
const TRANSACTION_BYTES_MAX: usize = 32 << 20;

/// More committed batches than this at once are a backlog.
const BACKLOG_BATCHES: usize = 256;

/// How many of these committed batches go into each image. Normally every change is published and logged by itself. A
/// backlog becomes one image, because its images would all be in memory at once.
pub(crate) fn batches_per_image(committed: usize) -> usize {
    if committed > BACKLOG_BATCHES {
        committed
    } else {
        1
    }
}

#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    #[error("metadata record at offset {offset}: {source}")]
    Entry { offset: i64, source: EntryError },
    #[error("metadata record at offset {offset}: {source}")]
    Apply { offset: i64, source: ApplyError },
    #[error("an open metadata transaction exceeds the size limit")]
    TransactionTooLarge,
    #[error("metadata snapshot: {0}")]
    Snapshot(#[from] MetadataBatchError),
    #[error("metadata snapshot: it is not complete")]
    IncompleteSnapshot,
    #[error(
        "metadata snapshot: this broker was registered and is not in it. Either the snapshot is from another cluster, or \
         this broker was unregistered; a restart registers it again"
    )]
    MissingRegistration,
}

/// A new image for the shards.
#[derive(Debug, Clone)]
pub(crate) struct ImageUpdate {
    pub image: Arc<ClusterImage>,
    pub change: ImageChange,
}

#[derive(Debug)]
pub(crate) struct Loader {
    image: Arc<ClusterImage>,
    transactions: MetadataTransactions,
    /// The changes since the image, while a transaction is open.
    pending: Option<PendingChanges>,
    deleted_topics: BTreeSet<Uuid>,
}

#[derive(Debug)]
struct PendingChanges {
    delta: MetadataDelta,
    /// It contains changes that must be published to the shards.
    has_changes: bool,
    /// The size of the batches of the open transaction.
    bytes: usize,
}

impl Loader {
    pub(crate) fn new(cluster_id: Arc<str>) -> Self {
        Self {
            image: Arc::new(ClusterImage::empty(cluster_id)),
            transactions: MetadataTransactions::default(),
            pending: None,
            deleted_topics: BTreeSet::new(),
        }
    }

    /// The image at the last position outside a transaction.
    pub(crate) fn image(&self) -> &Arc<ClusterImage> {
        &self.image
    }

    /// A metadata transaction has begun and not ended.
    pub(crate) fn is_within_transaction(&self) -> bool {
        self.transactions.is_open()
    }

    /// Returns the topics that the log has deleted since the previous call.
    pub(crate) fn take_deleted_topics(&mut self) -> BTreeSet<Uuid> {
        std::mem::take(&mut self.deleted_topics)
    }

    /// Discards the open transaction, so that the log can be read again from the image's position.
    pub(crate) fn rewind(&mut self) {
        self.pending = None;
        self.transactions = MetadataTransactions::default();
    }

    /// Applies batches as one change. Returns `None` if they change nothing or end within a transaction.
    pub(crate) fn apply(&mut self, batches: &[Batch]) -> Result<Option<ImageUpdate>, LoadError> {
        let mut pending = self.pending.take().unwrap_or_else(|| PendingChanges {
            delta: MetadataDelta::new(&self.image),
            has_changes: false,
            bytes: 0,
        });
        for batch in batches {
            self.add_batch(&mut pending, batch)?;
        }
        if self.transactions.is_open() {
            self.pending = Some(pending);
            return Ok(None);
        }
        let (image, change) = pending.delta.finish();
        self.image = Arc::new(image);
        let image = Arc::clone(&self.image);
        Ok(pending.has_changes.then_some(ImageUpdate { image, change }))
    }

    fn add_batch(&mut self, pending: &mut PendingChanges, batch: &Batch) -> Result<(), LoadError> {
        if !self.transactions.is_open() {
            pending.bytes = 0;
        }
        pending.bytes += batch.bytes();
        if pending.bytes > TRANSACTION_BYTES_MAX {
            return Err(LoadError::TransactionTooLarge);
        }
        let delta = &mut pending.delta;
        let epoch = batch.epoch;
        for (offset, entry) in (batch.base_offset..).zip(batch.entries()) {
            let entry = entry.map_err(|source| LoadError::Entry { offset, source })?;
            let position = LogPosition { offset, epoch };
            pending.has_changes |= is_change(&entry);
            match entry {
                Entry::Record(record) => {
                    if let MetadataRecord::RemoveTopic(removed) = &record {
                        self.deleted_topics.insert(removed.topic_id);
                    }
                    let applied = self.transactions.apply(delta, record, position);
                    applied.map_err(|source| LoadError::Apply { offset, source })?;
                }
                Entry::KraftVersion(level) => {
                    delta.set_kraft_version(level);
                    delta.skip_to(position);
                }
                Entry::SnapshotFooter | Entry::RaftControl => delta.skip_to(position),
            }
        }
        Ok(())
    }

    /// Replaces the whole state with a snapshot. Anything missing from the snapshot gets deleted, so it must
    /// come from the cluster in which this broker is registered.
    pub(crate) fn load(
        &mut self,
        position: LogPosition,
        snapshot: &Bytes,
        node_id: i32,
    ) -> Result<ImageUpdate, LoadError> {
        let (batches, used) = batches::split(snapshot)?;
        let empty = ClusterImage::empty(Arc::clone(&self.image.cluster_id));
        let mut delta = MetadataDelta::new(&empty);
        let mut is_complete = false;
        for batch in &batches {
            for (offset, entry) in (batch.base_offset..).zip(batch.entries()) {
                let entry = entry.map_err(|source| LoadError::Entry { offset, source })?;
                is_complete = entry == Entry::SnapshotFooter;
                match entry {
                    Entry::Record(record) => {
                        let applied = delta.apply(&record, position);
                        applied.map_err(|source| LoadError::Apply { offset, source })?;
                    }
                    Entry::KraftVersion(level) => delta.set_kraft_version(level),
                    Entry::SnapshotFooter | Entry::RaftControl => {}
                }
            }
        }
        if !is_complete || used != snapshot.len() {
            return Err(LoadError::IncompleteSnapshot);
        }
        delta.skip_to(position);
        let image = Arc::new(delta.finish().0);
        let epoch_in =
            |image: &ClusterImage| image.brokers.get(&node_id).map(|broker| broker.epoch);
        if epoch_in(&image) < epoch_in(&self.image) {
            return Err(LoadError::MissingRegistration);
        }
        self.rewind();
        let change = change_between(&self.image, &image);
        self.image = Arc::clone(&image);
        Ok(ImageUpdate { image, change })
    }
}

/// Whether an entry must be published to the shards. Controllers write a no-op twice a second, which need not
/// be.
fn is_change(entry: &Entry) -> bool {
    match entry {
        Entry::Record(record) => !matches!(record, MetadataRecord::NoOp(_)),
        Entry::KraftVersion(_) => true,
        Entry::SnapshotFooter | Entry::RaftControl => false,
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use std::assert_matches;

    use controller::fixtures::cluster;
    use metadata::snapshot::image_records;
    use protocol::messages::metadata::{FeatureLevelRecord, NoOpRecord};

    use super::*;
    use crate::log::batches::split;
    use crate::log::batches::tests::{batch, empty_record};
    use crate::log::checkpoint::SnapshotContents;

    const BEGIN: u32 = 23;
    const END: u32 = 24;
    const ABORT: u32 = 25;

    fn level(name: &str, feature_level: i16) -> Bytes {
        let name = name.to_owned();
        MetadataRecord::from(FeatureLevelRecord {
            name,
            feature_level,
        })
        .encode(30)
    }

    pub(crate) fn snapshot_of(image: &ClusterImage) -> Bytes {
        let contents = SnapshotContents {
            records: image_records(image).collect(),
            ..SnapshotContents::default()
        };
        contents.encode(30, 5, 3)
    }

    /// Applies batches one after the other, each with these records.
    fn apply(loader: &mut Loader, log: &[Vec<Bytes>]) -> Result<Vec<ImageUpdate>, LoadError> {
        let mut offset = loader.image.applied.offset + 1;
        let mut updates = Vec::new();
        for values in log {
            let (batches, _) = split(&batch(offset, 1, values)).unwrap();
            updates.extend(loader.apply(&batches)?);
            offset = batches[0].next_offset;
        }
        Ok(updates)
    }

    #[test]
    fn a_transaction_is_applied_atomically() {
        let mut loader = Loader::new("c".into());
        apply(&mut loader, &[vec![level("a", 1)]]).unwrap();
        let begun = [vec![level("a", 2), empty_record(BEGIN), level("b", 1)]];
        assert!(apply(&mut loader, &begun).unwrap().is_empty());
        assert_eq!(
            (loader.image.feature("a"), loader.image.applied.offset),
            (1, 0)
        );
        // After an error, the log is read again from before the failed batch.
        loader.rewind();
        let log = [
            vec![empty_record(BEGIN), level("b", 2)],
            vec![level("c", 1), empty_record(ABORT), level("d", 1)],
            vec![empty_record(BEGIN)],
            vec![level("e", 1), empty_record(END)],
        ];
        let updates = apply(&mut loader, &log).unwrap();
        assert_eq!(updates.len(), 2);
        let level_of = |name| loader.image.feature(name);
        assert_eq!(["a", "b", "c", "d", "e"].map(level_of), [1, 0, 0, 1, 1]);
        for wrong in [
            vec![empty_record(END)],
            vec![empty_record(ABORT)],
            vec![empty_record(BEGIN); 2],
        ] {
            assert!(apply(&mut loader, &[wrong]).is_err());
            loader.rewind();
        }
    }

    #[test]
    fn an_oversized_transaction_is_rejected() {
        let mut loader = Loader::new("c".into());
        let name = "x".repeat(30_000);
        let log = vec![vec![level(&name, 1); 40]; 30];
        assert!(
            apply(&mut loader, &[vec![empty_record(BEGIN)]])
                .unwrap()
                .is_empty()
        );
        let too_large = apply(&mut loader, &log);
        assert_matches!(too_large, Err(LoadError::TransactionTooLarge));
        loader.rewind();
        assert!(apply(&mut loader, &log).is_ok());
    }

    #[test]
    fn no_op_records_advance_the_position_without_an_update() {
        let mut loader = Loader::new("c".into());
        let no_op = MetadataRecord::from(NoOpRecord::default()).encode(30);
        let updates = apply(&mut loader, &[vec![no_op.clone()], vec![no_op]]).unwrap();
        assert_eq!((updates.len(), loader.image.applied.offset), (0, 1));
    }

    #[test]
    fn an_invalid_batch_leaves_the_image_unchanged() {
        let mut loader = Loader::new("c".into());
        apply(&mut loader, &[vec![level("a", 1)]]).unwrap();
        assert!(apply(&mut loader, &[vec![level("a", 2), empty_record(99)]]).is_err());
        assert_eq!(
            (loader.image.feature("a"), loader.image.applied.offset),
            (1, 0)
        );
    }

    #[test]
    fn only_a_complete_snapshot_replaces_the_image() {
        let expected = cluster(3);
        let snapshot = snapshot_of(&expected);
        let mut loader = Loader::new(Arc::clone(&expected.cluster_id));
        let position = LogPosition {
            offset: 9,
            epoch: 2,
        };
        for length in [0, 1, 70, snapshot.len() / 2, snapshot.len() - 1] {
            let half = loader.load(position, &snapshot.slice(..length), 1);
            assert!(half.is_err(), "cut at {length}");
            assert_eq!(loader.image.applied, LogPosition::START);
        }
        let updates = loader.load(position, &snapshot, 1).unwrap();
        assert_eq!(updates.image.brokers, expected.brokers);
        assert_eq!(loader.image.applied, position);
        // A recreated cluster has the same id but none of the topics.
        let recreated = snapshot_of(&ClusterImage::empty("c".into()));
        let foreign = loader.load(position, &recreated, 1);
        assert_matches!(foreign, Err(LoadError::MissingRegistration));
        assert_eq!(loader.image.brokers, expected.brokers);
    }
}
