//! The responses for one partition that a pipelining follower has been sent and has not reported as durable. Pure.
//!
//! The follower sets a limit for their bytes over all partitions of its session. Partitions with little traffic may
//! exceed it, so that they do not wait until another partition's backlog is written. A partition that has nothing unwritten
//! competes with them in the serving order, so that many of them cannot starve it.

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

/// The unwritten bytes of all partitions of a session.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub(super) struct UnwrittenTotal {
    pub(super) bytes: usize,
    heavy_bytes: usize,
}

impl UnwrittenTotal {
    pub(super) fn add(&mut self, partition: &Unwritten) {
        self.bytes += partition.bytes;
        self.heavy_bytes += partition.heavy_bytes();
    }

    pub(super) fn remove(&mut self, partition: &Unwritten) {
        self.bytes -= partition.bytes;
        self.heavy_bytes -= partition.heavy_bytes();
    }
}

impl Unwritten {
    pub(super) fn is_empty(&self) -> bool {
        self.responses.is_empty()
    }

    fn heavy_bytes(&self) -> usize {
        if self.is_heavy { self.bytes } else { 0 }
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

    /// Whether the partition may have another response in a session whose limit is `bytes_max`.
    pub(super) fn takes_more(
        &self,
        total: UnwrittenTotal,
        bytes_max: usize,
        response_bytes_max: usize,
    ) -> bool {
        let light_bytes_max = bytes_max + LIGHT_EXCESS_RESPONSES * response_bytes_max;
        let fits = if !self.is_heavy {
            total.bytes <= light_bytes_max
        } else if self.is_empty() {
            // It does not wait until a partition on a slower disk is written.
            total.bytes <= light_bytes_max && total.heavy_bytes <= bytes_max + response_bytes_max
        } else {
            total.bytes <= bytes_max
        };
        fits && self.responses.len() < RESPONSES_MAX
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: usize = 1 << 20;

    /// By how many responses the other partitions may have exceeded the limit.
    fn excess_max(unwritten: &Unwritten, are_others_heavy: bool) -> Option<usize> {
        (0..9).rfind(|responses| {
            let bytes = MIB + responses * MIB;
            let heavy_bytes = if are_others_heavy { bytes } else { 0 };
            unwritten.takes_more(UnwrittenTotal { bytes, heavy_bytes }, MIB, MIB)
        })
    }

    #[test]
    fn a_light_partition_may_exceed_the_limit_of_its_session_the_most() {
        let mut unwritten = Unwritten::default();
        unwritten.add(0, 1000);
        assert_eq!(excess_max(&unwritten, true), Some(3));
        unwritten.add(10, MIB);
        assert_eq!(excess_max(&unwritten, true), Some(0));
        unwritten.remove_before(20);
        assert_eq!(excess_max(&unwritten, true), Some(1));
    }

    #[test]
    fn light_partitions_do_not_starve_one_whose_last_response_was_large() {
        let mut written = Unwritten::default();
        written.add(0, MIB);
        written.remove_before(10);
        assert_eq!(
            excess_max(&written, false),
            excess_max(&Unwritten::default(), false)
        );
    }

    #[test]
    fn the_number_of_responses_is_bounded() {
        let mut unwritten = Unwritten::default();
        (0..16).for_each(|offset| unwritten.add(offset, 100));
        unwritten.remove_before(0);
        assert!(!unwritten.takes_more(UnwrittenTotal::default(), MIB, MIB));
        unwritten.remove_before(1);
        assert!(unwritten.takes_more(UnwrittenTotal::default(), MIB, MIB));
        assert_eq!(unwritten.bytes, 1500);
    }
}
