//! Decides whether transactional records may be appended to a partition. Pure but for reading the log's producer state.
//!
//! They may be appended if the transaction is open in the partition. To open it, the broker first verifies it with the
//! transaction coordinator (KIP-890). The verification is void if a marker arrives before the records.

use protocol::error_code::ErrorCode;
use storage::log::ProducerState;

use super::Partition;

/// The offset of a producer's last transaction marker in a partition, at some point in time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct LastMarker(Option<i64>);

/// The state of a producer's transaction in a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TransactionStatus {
    Open,
    Closed(LastMarker),
}

/// The reason why transactional records may be appended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Admission {
    /// The transaction was open.
    Open,
    /// The coordinator verified the transaction after this marker.
    Verified(LastMarker),
    /// The coordinator has added the partition for these records: they are its first.
    Added,
    /// No verification took place: it is disabled, or the records are not transactional.
    Unchecked,
}

impl Partition {
    /// Returns the state of a producer's transaction.
    ///
    /// # Errors
    /// `INVALID_PRODUCER_EPOCH` if the producer state shows that the producer is fenced.
    pub(crate) fn transaction_status(
        &self,
        producer_id: i64,
        producer_epoch: i16,
    ) -> Result<TransactionStatus, ErrorCode> {
        let known = self.log.producer(producer_id);
        if known.is_some_and(|known| known.producer_epoch > producer_epoch) {
            return Err(ErrorCode::InvalidProducerEpoch);
        }
        Ok(transaction_status(known, producer_epoch))
    }

    /// Checks that records that were admitted earlier may still be appended.
    ///
    /// # Errors
    /// `INVALID_PRODUCER_EPOCH`: the producer was fenced meanwhile, or its transaction was ended
    /// for it. `INVALID_TXN_STATE`: its transaction has ended.
    pub(crate) fn check_admission(
        &self,
        producer_id: i64,
        producer_epoch: i16,
        admission: Admission,
    ) -> Result<(), ErrorCode> {
        if matches!(admission, Admission::Unchecked) {
            return Ok(()); // the common case, which needs no producer lookup
        }
        check(self.log.producer(producer_id), producer_epoch, admission)
    }
}

fn transaction_status(known: Option<ProducerState>, producer_epoch: i16) -> TransactionStatus {
    let is_open = known.is_some_and(|known| {
        known.producer_epoch == producer_epoch && known.txn_first_offset.is_some()
    });
    if is_open {
        TransactionStatus::Open
    } else {
        TransactionStatus::Closed(LastMarker(known.and_then(|known| known.last_marker_offset)))
    }
}

fn check(
    known: Option<ProducerState>,
    producer_epoch: i16,
    admission: Admission,
) -> Result<(), ErrorCode> {
    match (admission, transaction_status(known, producer_epoch)) {
        (Admission::Unchecked, _) | (_, TransactionStatus::Open) => Ok(()),
        (Admission::Verified(before), TransactionStatus::Closed(now)) if before == now => Ok(()),
        // The producer's state has expired during the verification. A marker would have renewed it.
        (Admission::Verified(_), _) if known.is_none() => Ok(()),
        // Kafka returns this code if the marker arrives before the verification. Clients recover from it, whereas they
        // treat `INVALID_TXN_STATE` as their own fault.
        _ if known.is_some_and(|known| known.producer_epoch > producer_epoch) => {
            Err(ErrorCode::InvalidProducerEpoch)
        }
        // Ending such a transaction bumps the epoch. So a marker that arrived in the meantime belongs to the previous
        // transaction, whose producer continues as soon as the outcome is decided.
        (Admission::Added, TransactionStatus::Closed(_)) => Ok(()),
        (Admission::Open | Admission::Verified(_), TransactionStatus::Closed(_)) => {
            Err(ErrorCode::InvalidTxnState)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const EPOCH: i16 = 4;

    fn producer(epoch: i16, open_at: Option<i64>, marker_at: Option<i64>) -> ProducerState {
        ProducerState {
            producer_id: 7,
            producer_epoch: epoch,
            last_sequence: -1,
            last_timestamp: 0,
            coordinator_epoch: 0,
            txn_first_offset: open_at,
            last_marker_offset: marker_at,
        }
    }

    fn closed(known: Option<ProducerState>) -> LastMarker {
        match transaction_status(known, EPOCH) {
            TransactionStatus::Closed(marker) => marker,
            TransactionStatus::Open => panic!("it is open"),
        }
    }

    #[test]
    fn records_are_accepted_in_an_open_transaction() {
        let open = Some(producer(EPOCH, Some(10), Some(9)));
        assert_eq!(transaction_status(open, EPOCH), TransactionStatus::Open);
        assert_eq!(check(open, EPOCH, Admission::Open), Ok(()));
        // a request before this one, admitted at the same time, has opened it
        assert_eq!(check(open, EPOCH, Admission::Added), Ok(()));
    }

    #[test]
    fn records_are_accepted_if_no_marker_follows_the_verification() {
        let ended = Some(producer(EPOCH, None, Some(9)));
        for known in [None, ended] {
            let before = closed(known);
            assert_eq!(check(known, EPOCH, Admission::Added), Ok(()));
            assert_eq!(check(known, EPOCH, Admission::Verified(before)), Ok(()));
        }
    }

    #[test]
    fn a_verification_outlasts_the_state_of_its_producer() {
        let before = closed(Some(producer(EPOCH, None, Some(9))));
        assert_eq!(check(None, EPOCH, Admission::Verified(before)), Ok(()));
    }

    #[test]
    fn a_marker_of_the_same_epoch_makes_an_admission_void() {
        let ended = Some(producer(EPOCH, None, Some(12)));
        let before = closed(Some(producer(EPOCH, None, Some(9))));
        for admission in [Admission::Open, Admission::Verified(before)] {
            let checked = check(ended, EPOCH, admission);
            assert_eq!(checked, Err(ErrorCode::InvalidTxnState), "{admission:?}");
        }
    }

    /// With transaction version 2, a producer begins its next transaction before the marker of the previous one has
    /// reached every partition. That marker already has the new epoch.
    #[test]
    fn the_marker_of_the_previous_transaction_may_follow_the_verification() {
        let ended = Some(producer(EPOCH, None, Some(12)));
        assert_eq!(check(ended, EPOCH, Admission::Added), Ok(()));
    }

    /// A transaction that timed out is aborted with a new epoch while its records are in flight.
    #[test]
    fn a_marker_with_a_higher_epoch_fences_the_producer() {
        let before = closed(None);
        for open_at in [None, Some(13)] {
            let fenced = Some(producer(EPOCH + 1, open_at, Some(12)));
            for admission in [
                Admission::Open,
                Admission::Verified(before),
                Admission::Added,
            ] {
                let checked = check(fenced, EPOCH, admission);
                assert_eq!(
                    checked,
                    Err(ErrorCode::InvalidProducerEpoch),
                    "{admission:?}"
                );
            }
        }
    }
}
