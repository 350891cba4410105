//! Metadata transactions: the records between Begin and End are applied atomically, or discarded on Abort. They
//! are buffered until then, across any number of batches. Pure.

use crate::delta::{ApplyError, MetadataDelta};
use crate::image::LogPosition;
use crate::records::MetadataRecord;

#[derive(Debug, Default)]
pub struct MetadataTransactions {
    buffered: Option<Vec<MetadataRecord>>,
}

impl MetadataTransactions {
    /// Whether a transaction is open. No snapshot is taken meanwhile, because the image lacks the buffered
    /// records.
    pub fn is_open(&self) -> bool {
        self.buffered.is_some()
    }

    /// Applies a record, or buffers it within a transaction, during which the image's position does not
    /// advance.
    ///
    /// # Errors
    /// A transaction marker is out of order, or a record is inconsistent with the image.
    pub fn apply(
        &mut self,
        delta: &mut MetadataDelta,
        record: MetadataRecord,
        position: LogPosition,
    ) -> Result<(), ApplyError> {
        match (record, self.buffered.take()) {
            (MetadataRecord::BeginTransaction(_), None) => self.buffered = Some(Vec::new()),
            (MetadataRecord::EndTransaction(_), Some(buffered)) => {
                for record in &buffered {
                    delta.apply(record, position)?;
                }
                delta.skip_to(position);
            }
            (MetadataRecord::AbortTransaction(_), Some(_)) => delta.skip_to(position),
            (
                MetadataRecord::BeginTransaction(_)
                | MetadataRecord::EndTransaction(_)
                | MetadataRecord::AbortTransaction(_),
                _,
            ) => return Err(ApplyError::TransactionOutOfOrder),
            (record, Some(mut buffered)) => {
                buffered.push(record);
                self.buffered = Some(buffered);
            }
            (record, None) => delta.apply(&record, position)?,
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use protocol::messages::metadata::{
        AbortTransactionRecord, BeginTransactionRecord, EndTransactionRecord, FeatureLevelRecord,
    };

    use super::*;
    use crate::image::ClusterImage;

    fn level(name: &str) -> MetadataRecord {
        FeatureLevelRecord {
            name: name.to_owned(),
            feature_level: 1,
        }
        .into()
    }

    #[test]
    fn a_transaction_is_applied_at_its_end_and_discarded_on_abort() {
        let mut transactions = MetadataTransactions::default();
        let mut image = ClusterImage::empty(Arc::from("cluster"));
        let mut offset = 0;
        let mut next = |record: MetadataRecord, image: &mut ClusterImage| {
            let mut delta = MetadataDelta::new(image);
            let position = LogPosition { offset, epoch: 1 };
            offset += 1;
            transactions.apply(&mut delta, record, position).unwrap();
            *image = delta.finish().0;
            (image.features.len(), image.applied.offset)
        };
        let begin = || BeginTransactionRecord::default().into();
        assert_eq!(next(level("a"), &mut image), (1, 0));
        assert_eq!(next(begin(), &mut image), (1, 0));
        assert_eq!(next(level("b"), &mut image), (1, 0));
        let abort = AbortTransactionRecord::default();
        assert_eq!(next(abort.into(), &mut image), (1, 3));
        assert_eq!(next(begin(), &mut image), (1, 3));
        assert_eq!(next(level("c"), &mut image), (1, 3));
        let end = EndTransactionRecord::default();
        assert_eq!(next(end.into(), &mut image), (2, 6));
        assert!(!transactions.is_open());
    }

    #[test]
    fn an_end_without_a_begin_is_an_error() {
        let image = ClusterImage::empty(Arc::from("cluster"));
        let mut delta = MetadataDelta::new(&image);
        let end = EndTransactionRecord::default().into();
        let result = MetadataTransactions::default().apply(&mut delta, end, LogPosition::START);
        assert_eq!(result, Err(ApplyError::TransactionOutOfOrder));
    }
}
