//! The state of one producer in a log: its epoch, last batches and open transaction. Pure.

/// Batches remembered per producer: the in-flight maximum of an idempotent Kafka client.
pub const BATCHES_PER_PRODUCER: usize = 5;

/// The coordinator epoch of a producer that has no transaction marker yet.
pub const NO_COORDINATOR_EPOCH: i32 = -1;

/// The last write of a producer of which the log has only markers.
pub(in crate::log) const NEVER_WRITTEN: i64 = i64::MIN;

/// Whether this is the largest epoch, which cannot be bumped. It is reserved for the markers that
/// fence the last producer of a producer id.
#[must_use]
pub fn is_reserved_epoch(epoch: i16) -> bool {
    epoch == i16::MAX
}

/// The metadata of a recent batch, kept to detect duplicates.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct BatchMark {
    pub first_sequence: i32,
    pub last_sequence: i32,
    pub base_offset: i64,
    pub last_offset: i64,
    pub timestamp: i64,
}

/// The state of one producer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Producer {
    pub epoch: i16,
    /// The time of its last activity: the later of the broker's clock and its batch's timestamp.
    /// Expiration counts from it.
    pub last_timestamp: i64,
    /// The second of its last write by the broker's monotonic clock, or [`NEVER_WRITTEN`]. Eviction goes by it, so that
    /// neither a client's timestamps nor a jump of the wall clock change its age. It is not stored.
    pub(in crate::log) written_second: i64,
    /// This broker accepted its last batch as the leader, and did not copy or load it. It is not stored.
    pub(in crate::log) is_admitted: bool,
    /// The coordinator epoch of its last marker, or [`NO_COORDINATOR_EPOCH`].
    pub coordinator_epoch: i32,
    /// The first offset of its open transaction in this partition.
    pub txn_first_offset: Option<i64>,
    /// The offset of its last marker, if one was seen since the log was opened.
    pub last_marker_offset: Option<i64>,
    marks: [BatchMark; BATCHES_PER_PRODUCER],
    marks_count: u8,
}

impl Producer {
    /// A producer of which only the epoch is known.
    #[must_use]
    pub fn new(epoch: i16, last_timestamp: i64) -> Self {
        Self {
            epoch,
            last_timestamp,
            written_second: 0,
            is_admitted: false,
            coordinator_epoch: NO_COORDINATOR_EPOCH,
            txn_first_offset: None,
            last_marker_offset: None,
            marks: [BatchMark::default(); BATCHES_PER_PRODUCER],
            marks_count: 0,
        }
    }

    /// The remembered batches, oldest first.
    #[must_use]
    pub fn marks(&self) -> &[BatchMark] {
        &self.marks[..usize::from(self.marks_count)]
    }

    /// Adds a batch and forgets the oldest when there are more than five.
    pub fn push(&mut self, mark: BatchMark) {
        let count = usize::from(self.marks_count);
        if count == BATCHES_PER_PRODUCER {
            self.marks.copy_within(1.., 0);
            self.marks[BATCHES_PER_PRODUCER - 1] = mark;
        } else {
            self.marks[count] = mark;
            self.marks_count += 1;
        }
    }

    /// Applies the epoch of a batch or marker. A new epoch resets the sequence.
    pub(in crate::log) fn set_epoch(&mut self, epoch: i16) {
        if self.epoch != epoch {
            self.epoch = epoch;
            self.marks_count = 0;
        }
    }
}
