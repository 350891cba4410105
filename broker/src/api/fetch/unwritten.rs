//! The responses for one partition that a pipelining follower has been sent and has not reported as durable. Pure.
//!
//! The follower sets a limit for their bytes over all partitions of its session. Partitions with little traffic may
//! exceed it, so that they do not wait until another partition's backlog is written.

use std::collections::VecDeque;

/// Several for each commit that a follower may have in flight.
const RESPONSES_MAX: usize = 16;
/// A partition has little traffic if less than this was unwritten after its last response.
const LIGHT_BYTES_MAX: usize = 256 * 1024;
/// The other partitions may have exceeded the limit by two responses.
const LIGHT_EXCESS_RESPONSES: usize = 3;

#[derive(Debug, Default)]
pub(super) struct Unwritten {
    /// The offset from which each was read, and the bytes of its records. The oldest comes first.
    responses: VecDeque<(i64, usize)>,
    bytes: usize,
    is_heavy: bool,
}

impl Unwritten {
    pub(super) fn is_empty(&self) -> bool {
        self.responses.is_empty()
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn add(&mut self, read_offset: i64, bytes: usize) {
        self.responses.push_back((read_offset, bytes));
        self.bytes += bytes;
        self.is_heavy = self.bytes >= LIGHT_BYTES_MAX;
    }

    /// Removes the responses that begin before the reported offset. A follower reports only after a whole response.
    pub(super) fn remove_before(&mut self, reported_offset: i64) {
        let is_written = |(read_offset, _): &mut (i64, usize)| *read_offset < reported_offset;
        while let Some((_, bytes)) = self.responses.pop_front_if(is_written) {
            self.bytes -= bytes;
        }
    }

    /// Whether the partition may have another response while its session is `excess_bytes` above its limit.
    pub(super) fn takes_more(&self, excess_bytes: usize, response_bytes_max: usize) -> bool {
        let excess_bytes_max = if !self.is_heavy {
            LIGHT_EXCESS_RESPONSES * response_bytes_max
        } else if self.is_empty() {
            // It does not wait until a partition on a slower disk is written.
            response_bytes_max
        } else {
            0
        };
        self.responses.len() < RESPONSES_MAX && excess_bytes <= excess_bytes_max
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: usize = 1 << 20;

    #[test]
    fn a_light_partition_may_exceed_the_limit_of_its_session_the_most() {
        let excess_max =
            |unwritten: &Unwritten| (0..9).rfind(|mib| unwritten.takes_more(mib * MIB, MIB));
        let mut unwritten = Unwritten::default();
        unwritten.add(0, 1000);
        assert_eq!(excess_max(&unwritten), Some(3));
        unwritten.add(10, MIB);
        assert_eq!(excess_max(&unwritten), Some(0));
        unwritten.remove_before(20);
        assert_eq!(excess_max(&unwritten), Some(1));
    }

    #[test]
    fn the_number_of_responses_is_bounded() {
        let mut unwritten = Unwritten::default();
        (0..16).for_each(|offset| unwritten.add(offset, 100));
        unwritten.remove_before(0);
        assert!(!unwritten.takes_more(0, MIB));
        unwritten.remove_before(1);
        assert!(unwritten.takes_more(0, MIB));
        assert_eq!(unwritten.bytes(), 1500);
    }
}
