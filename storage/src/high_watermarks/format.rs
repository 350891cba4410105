//! The lines of a high watermark checkpoint file. Pure.
//!
//! ```text
//! <topic id> <partition> <high watermark> <leader epoch> <purge offset or -1> <sequence> <crc32c>
//! ```

use protocol::partition_id::PartitionId;

/// A high watermark with the leader epoch of the record before it.
///
/// Two logs that have a record with the same offset and epoch are equal up to it. So the epoch tells whether an old
/// checkpoint still describes a log that has been truncated, repaired or restored since.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Committed {
    /// -1 when the log has no committed record.
    pub leader_epoch: i32,
    pub high_watermark: i64,
}

impl Committed {
    /// Whether it has a higher offset, or the same offset in a later epoch.
    #[must_use]
    pub fn exceeds(self, limit: Self) -> bool {
        (self.high_watermark, self.leader_epoch) > (limit.high_watermark, limit.leader_epoch)
    }
}

/// What is checkpointed of one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Checkpoint {
    pub committed: Committed,
    /// Tombstones and transaction markers below this offset may be missing from the log. `None` until the replica has been in
    /// the ISR.
    pub purge_offset: Option<i64>,
    /// Higher than in every earlier checkpoint of the partition. The offsets and the epoch can fall, with a truncation.
    pub sequence: u64,
}

impl Checkpoint {
    /// Several files have a partition after a change of the number of shards or of the log directories.
    #[must_use]
    pub(super) fn newest(self, other: Self) -> Self {
        std::cmp::max_by_key(self, other, |line| (line.sequence, line.committed))
    }

    /// Whether both say the same of the log.
    #[must_use]
    pub fn has_same_offsets(&self, other: &Self) -> bool {
        self.committed == other.committed && self.purge_offset == other.purge_offset
    }

    /// The partition's line, with its line feed.
    #[must_use]
    pub fn to_line(&self, id: PartitionId) -> String {
        let PartitionId { topic_id, index } = id;
        let Committed {
            leader_epoch,
            high_watermark,
        } = self.committed;
        let purge_offset = self.purge_offset.unwrap_or(-1);
        let sequence = self.sequence;
        let fields =
            format!("{topic_id} {index} {high_watermark} {leader_epoch} {purge_offset} {sequence}");
        let crc = crc32c::crc32c(fields.as_bytes());
        format!("{fields} {crc:08x}\n")
    }

    /// The partition and checkpoint of a line; `None` when it is corrupt.
    #[must_use]
    pub fn from_line(line: &str) -> Option<(PartitionId, Self)> {
        let (fields, crc) = line.trim_end().rsplit_once(' ')?;
        if u32::from_str_radix(crc, 16).ok()? != crc32c::crc32c(fields.as_bytes()) {
            return None;
        }
        let mut fields = fields.split(' ');
        let topic_id = fields.next()?.parse().ok()?;
        let partition = fields.next()?.parse().ok()?;
        let high_watermark = fields.next()?.parse().ok()?;
        let leader_epoch = fields.next()?.parse().ok()?;
        let purge_offset: i64 = fields.next()?.parse().ok()?;
        let sequence = fields.next().map_or(Ok(0), str::parse).ok()?;
        let checkpoint = Self {
            committed: Committed {
                leader_epoch,
                high_watermark,
            },
            purge_offset: (purge_offset >= 0).then_some(purge_offset),
            sequence,
        };
        Some((PartitionId::new(topic_id, partition), checkpoint))
    }
}

#[cfg(test)]
mod tests {
    use protocol::types::Uuid;

    use super::*;

    const ID: PartitionId = PartitionId::new(Uuid::from_u128(7), 3);

    fn checkpoint(leader_epoch: i32, high_watermark: i64, purge_offset: Option<i64>) -> Checkpoint {
        Checkpoint {
            committed: Committed {
                leader_epoch,
                high_watermark,
            },
            purge_offset,
            sequence: 1,
        }
    }

    #[test]
    fn a_line_without_a_sequence_is_the_oldest() {
        let line = "ABEiM0RVZneImaq7zN3u_w 3 1011 3 1005 0541d831";
        assert_eq!(Checkpoint::from_line(line).unwrap().1.sequence, 0);
    }

    #[test]
    fn a_line_is_read_as_it_was_written() {
        for written in [checkpoint(4, 1_000, Some(900)), checkpoint(-1, 0, None)] {
            let read = Checkpoint::from_line(&written.to_line(ID));
            assert_eq!(read, Some((ID, written)));
        }
    }

    #[test]
    fn a_changed_or_torn_line_is_rejected() {
        let line = checkpoint(4, 1_000, Some(900)).to_line(ID);
        for index in 0..line.len() - 1 {
            let mut changed = line.clone().into_bytes();
            changed[index] ^= 1;
            let changed = String::from_utf8(changed).unwrap();
            assert_eq!(Checkpoint::from_line(&changed), None, "{changed}");
            assert_eq!(Checkpoint::from_line(&line[..index]), None, "{index}");
        }
    }

    #[test]
    fn the_later_line_wins_even_with_a_lower_epoch_and_lower_offsets() {
        let before_unclean_election = checkpoint(4, 1_000, Some(900));
        let after = Checkpoint {
            sequence: 2,
            ..checkpoint(3, 700, None)
        };
        assert_eq!(before_unclean_election.newest(after), after);
        assert_eq!(after.newest(before_unclean_election), after);
    }
}
