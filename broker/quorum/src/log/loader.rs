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

use crate::log::batches::{self, Batch, BatchFault, Entry, EntryFault};

/// The limit on an open transaction. Controllers use transactions for the few bootstrap records of a cluster.
const TRANSACTION_BYTES_MAX: usize = 32 << 20;

#[derive(Debug, thiserror::Error)]
pub enum LoadFault {
    #[error("metadata record at offset {offset}: {source}")]
    Entry { offset: i64, source: EntryFault },
    #[error("metadata record at offset {offset}: {source}")]
    Apply { offset: i64, source: ApplyError },
    #[error("an open metadata transaction exceeds the size limit")]
    Endless,
    #[error("metadata snapshot: {0}")]
    Snapshot(#[from] BatchFault),
    #[error("metadata snapshot: it is not complete")]
    Unfinished,
    #[error(
        "metadata snapshot: this broker was registered and is not in it. It is that of another cluster, or somebody has \
         unregistered this broker: a restart registers it again"
    )]
    Foreign,
}

/// A new image for the shards.
#[derive(Debug, Clone)]
pub struct ImageUpdate {
    pub image: Arc<ClusterImage>,
    pub change: ImageChange,
}

#[derive(Debug)]
pub(crate) struct Loader {
    image: Arc<ClusterImage>,
    transactions: MetadataTransactions,
    /// The changes of the open transaction.
    draft: Option<Draft>,
    deleted_topics: BTreeSet<Uuid>,
}

#[derive(Debug)]
struct Draft {
    delta: MetadataDelta,
    /// It contains changes that must be published to the shards.
    has_changes: bool,
    bytes: usize,
}

impl Loader {
    pub(crate) fn new(cluster_id: Arc<str>) -> Self {
        Self {
            image: Arc::new(ClusterImage::empty(cluster_id)),
            transactions: MetadataTransactions::default(),
            draft: None,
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
        self.draft = None;
        self.transactions = MetadataTransactions::default();
    }

    pub(crate) fn apply(&mut self, batch: &Batch) -> Result<Option<ImageUpdate>, LoadFault> {
        let Draft {
            mut delta,
            mut has_changes,
            mut bytes,
        } = self.draft.take().unwrap_or_else(|| Draft {
            delta: MetadataDelta::new(&self.image),
            has_changes: false,
            bytes: 0,
        });
        bytes += batch.bytes();
        if bytes > TRANSACTION_BYTES_MAX {
            return Err(LoadFault::Endless);
        }
        let epoch = batch.epoch;
        for (offset, entry) in (batch.base_offset..).zip(batch.entries()) {
            let entry = entry.map_err(|source| LoadFault::Entry { offset, source })?;
            let position = LogPosition { offset, epoch };
            has_changes |= is_change(&entry);
            match entry {
                Entry::Record(record) => {
                    if let MetadataRecord::RemoveTopic(removed) = &record {
                        self.deleted_topics.insert(removed.topic_id);
                    }
                    let applied = self.transactions.apply(&mut delta, record, position);
                    applied.map_err(|source| LoadFault::Apply { offset, source })?;
                }
                Entry::KraftVersion(level) => {
                    delta.set_kraft_version(level);
                    delta.skip_to(position);
                }
                Entry::SnapshotFooter | Entry::Nothing => delta.skip_to(position),
            }
        }
        if self.transactions.is_open() {
            self.draft = Some(Draft {
                delta,
                has_changes,
                bytes,
            });
            return Ok(None);
        }
        let (image, change) = delta.finish();
        self.image = Arc::new(image);
        let image = Arc::clone(&self.image);
        Ok(has_changes.then_some(ImageUpdate { image, change }))
    }

    /// Replaces the whole state with a snapshot. Anything missing from the snapshot gets deleted, so it must
    /// come from the cluster in which this broker is registered.
    pub(crate) fn load(
        &mut self,
        position: LogPosition,
        snapshot: &Bytes,
        node_id: i32,
    ) -> Result<ImageUpdate, LoadFault> {
        let (batches, used) = batches::split(snapshot)?;
        let empty = ClusterImage::empty(Arc::clone(&self.image.cluster_id));
        let mut delta = MetadataDelta::new(&empty);
        let mut is_whole = false;
        for batch in &batches {
            for (offset, entry) in (batch.base_offset..).zip(batch.entries()) {
                let entry = entry.map_err(|source| LoadFault::Entry { offset, source })?;
                is_whole = entry == Entry::SnapshotFooter;
                match entry {
                    Entry::Record(record) => {
                        let applied = delta.apply(&record, position);
                        applied.map_err(|source| LoadFault::Apply { offset, source })?;
                    }
                    Entry::KraftVersion(level) => delta.set_kraft_version(level),
                    Entry::SnapshotFooter | Entry::Nothing => {}
                }
            }
        }
        if !is_whole || used != snapshot.len() {
            return Err(LoadFault::Unfinished);
        }
        delta.skip_to(position);
        let image = Arc::new(delta.finish().0);
        let epoch_in = |image: &ClusterImage| image.brokers.get(&node_id).map(|own| own.epoch);
        if epoch_in(&image) < epoch_in(&self.image) {
            return Err(LoadFault::Foreign);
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
        Entry::SnapshotFooter | Entry::Nothing => false,
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use controller::fixtures::cluster;
    use metadata::snapshot::image_records;
    use protocol::messages::metadata::feature_level_record::FeatureLevelRecord;
    use protocol::messages::metadata::no_op_record::NoOpRecord;

    use super::*;
    use crate::log::batches::split;
    use crate::log::batches::tests::{bare, batch};
    use crate::log::checkpoint::Contents;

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
        let contents = Contents {
            records: image_records(image),
            ..Contents::default()
        };
        contents.encode(30, 5, 3)
    }

    /// Applies batches one after the other, each with these records.
    fn apply(loader: &mut Loader, log: &[Vec<Bytes>]) -> Result<Vec<ImageUpdate>, LoadFault> {
        let mut offset = loader.image.applied.offset + 1;
        let mut news = Vec::new();
        for values in log {
            let (batches, _) = split(&batch(offset, 1, values)).unwrap();
            news.extend(loader.apply(&batches[0])?);
            offset = batches[0].next_offset;
        }
        Ok(news)
    }

    #[test]
    fn a_transaction_is_seen_whole_at_its_end_or_never() {
        let mut loader = Loader::new("c".into());
        apply(&mut loader, &[vec![level("a", 1)]]).unwrap();
        let begun = [vec![level("a", 2), bare(BEGIN), level("b", 1)]];
        assert!(apply(&mut loader, &begun).unwrap().is_empty());
        assert_eq!(
            (loader.image.feature("a"), loader.image.applied.offset),
            (1, 0)
        );
        // After an error, the log is read again from before the failed batch.
        loader.rewind();
        let log = [
            vec![bare(BEGIN), level("b", 2)],
            vec![level("c", 1), bare(ABORT), level("d", 1)],
            vec![bare(BEGIN)],
            vec![level("e", 1), bare(END)],
        ];
        let news = apply(&mut loader, &log).unwrap();
        assert_eq!(news.len(), 2);
        let level_of = |name| loader.image.feature(name);
        assert_eq!(["a", "b", "c", "d", "e"].map(level_of), [1, 0, 0, 1, 1]);
        for wrong in [vec![bare(END)], vec![bare(ABORT)], vec![bare(BEGIN); 2]] {
            assert!(apply(&mut loader, &[wrong]).is_err());
            loader.rewind();
        }
    }

    #[test]
    fn a_transaction_that_does_not_end_is_given_up() {
        let mut loader = Loader::new("c".into());
        let name = "x".repeat(30_000);
        let log = vec![vec![level(&name, 1); 40]; 30];
        assert!(apply(&mut loader, &[vec![bare(BEGIN)]]).unwrap().is_empty());
        let endless = apply(&mut loader, &log);
        assert!(matches!(endless, Err(LoadFault::Endless)));
        loader.rewind();
        assert!(apply(&mut loader, &log).is_ok());
    }

    #[test]
    fn records_that_say_nothing_move_the_position_and_tell_nobody() {
        let mut loader = Loader::new("c".into());
        let no_op = MetadataRecord::from(NoOpRecord::default()).encode(30);
        let news = apply(&mut loader, &[vec![no_op.clone()], vec![no_op]]).unwrap();
        assert_eq!((news.len(), loader.image.applied.offset), (0, 1));
    }

    #[test]
    fn a_fault_in_a_batch_leaves_the_image_before_it() {
        let mut loader = Loader::new("c".into());
        apply(&mut loader, &[vec![level("a", 1)]]).unwrap();
        assert!(apply(&mut loader, &[vec![level("a", 2), bare(99)]]).is_err());
        assert_eq!(
            (loader.image.feature("a"), loader.image.applied.offset),
            (1, 0)
        );
    }

    #[test]
    fn a_snapshot_takes_the_place_of_the_image_and_half_a_one_does_not() {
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
        let news = loader.load(position, &snapshot, 1).unwrap();
        assert_eq!(news.image.brokers, expected.brokers);
        assert_eq!(loader.image.applied, position);
        // A recreated cluster has the same id but none of the topics.
        let anew = snapshot_of(&ClusterImage::empty("c".into()));
        let foreign = loader.load(position, &anew, 1);
        assert!(matches!(foreign, Err(LoadFault::Foreign)));
        assert_eq!(loader.image.brokers, expected.brokers);
    }
}
