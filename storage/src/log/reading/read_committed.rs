//! Support for `read_committed` consumers: the last stable offset and the aborted transactions
//! before it. Shell; `transactions` and `aborted` hold the rules.

use crate::log::indexes::aborted::AbortedTransaction;
use crate::log::producer_state::producer::Producer;
use crate::log::{Log, ReadError};
use runtime::watermark::Watermark;

/// A summary of one producer's state in a log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ProducerState {
    pub producer_id: i64,
    pub producer_epoch: i16,
    /// -1 when it has written nothing in this epoch.
    pub last_sequence: i32,
    pub last_timestamp: i64,
    /// -1 if the producer has no transaction marker yet.
    pub coordinator_epoch: i32,
    /// Where its open transaction begins.
    pub txn_first_offset: Option<i64>,
    /// The offset of its last marker, if one was seen since the log was opened.
    pub last_marker_offset: Option<i64>,
}

impl Log {
    /// The last stable offset: the first that `read_committed` consumers must not see yet.
    pub fn last_stable(&self) -> &Watermark {
        &self.stable
    }

    /// What is known of a producer.
    pub fn producer(&self, producer_id: i64) -> Option<ProducerState> {
        let state = self.state.borrow();
        let producer = state.producers.get(producer_id)?;
        Some(state_of(producer_id, producer))
    }

    /// All tracked producers, sorted by id.
    pub fn producers(&self) -> Vec<ProducerState> {
        let state = self.state.borrow();
        let producers = state.producers.iter();
        let mut all: Vec<_> = producers
            .map(|(producer_id, producer)| state_of(producer_id, producer))
            .collect();
        all.sort_unstable_by_key(|producer| producer.producer_id);
        all
    }

    /// The aborted transactions that overlap `from..upto`, sorted by first offset. Those before the
    /// log start offset, as it is on return, may be missing.
    ///
    /// # Errors
    /// A file cannot be read.
    pub async fn aborted_transactions(
        &self,
        from: i64,
        upto: i64,
    ) -> Result<Vec<AbortedTransaction>, ReadError> {
        loop {
            let generation = self.generation();
            let found = self.collect_aborted(from, upto).await;
            // Retry if segments were replaced meanwhile, because some may have been skipped.
            if self.generation() == generation {
                return found;
            }
        }
    }

    /// Whether [`Self::aborted_transactions`] has any list to search.
    pub fn may_have_aborted(&self, from: i64, upto: i64) -> bool {
        self.next_aborted(None, from, upto).is_some()
    }

    async fn collect_aborted(
        &self,
        from: i64,
        upto: i64,
    ) -> Result<Vec<AbortedTransaction>, ReadError> {
        let mut found = Vec::new();
        let mut next = self.next_aborted(None, from, upto);
        while let Some(base) = next {
            let search = async |segment| self.aborted_in(segment, from..upto).await;
            let searched = Box::pin(self.read_consistently(base, search)).await?;
            let (mut listed, complete) = searched.unwrap_or_default();
            found.append(&mut listed);
            if complete {
                break;
            }
            next = self.next_aborted(Some(base), from, upto);
        }
        found.sort_unstable_by_key(|aborted| (aborted.first_offset, aborted.producer_id));
        Ok(found)
    }

    /// The next segment, after `after` if given, that may list a transaction in `from..upto`.
    fn next_aborted(&self, after: Option<i64>, from: i64, upto: i64) -> Option<i64> {
        let state = self.state.borrow();
        let first = state.segment_of(from);
        let mut segments = state.segments.range(first..);
        let found = segments.find(|segment| {
            after.is_none_or(|after| segment.base_offset > after)
                && segment.aborted.may_begin_before(upto)
        });
        found.map(|segment| segment.base_offset)
    }

    /// Updates the last stable offset after the high watermark or the log start offset has moved.
    pub(in crate::log) fn advance_last_stable(&self) {
        let high_watermark = self.high_watermark.get();
        let mut state = self.state.borrow_mut();
        state.unsettled.settle(high_watermark);
        let stable = state.last_stable_offset(high_watermark);
        drop(state);
        if stable > self.stable.get() {
            self.watchers.committed_moved();
        }
        self.stable.advance(stable);
    }
}

fn state_of(producer_id: i64, producer: &Producer) -> ProducerState {
    ProducerState {
        producer_id,
        producer_epoch: producer.epoch,
        last_sequence: producer
            .marks()
            .last()
            .map_or(-1, |mark| mark.last_sequence),
        last_timestamp: producer.last_timestamp,
        coordinator_epoch: producer.coordinator_epoch,
        txn_first_offset: producer.txn_first_offset,
        last_marker_offset: producer.last_marker_offset,
    }
}
