//! The limit on a shard's tail memory. By default it is the shard's share of the free memory. A tail
//! with a configured size uses that share only while consumers would otherwise fall out of it. Pure.
//!
//! A consumer whose records are in memory costs only the send. One that falls behind must read from
//! a disk that is busy with writes, and stays behind. A late read, one in the older half of its
//! log's tail or just before the tail, therefore raises the limit until the lagging consumers are
//! in the newer half again.

/// Seconds without a late read after which the limit returns to its minimum, and without any read
/// after which a log counts as unread.
const SECONDS: u64 = 10;
/// A late read raises the limit by the limit divided by this.
const RAISE_PART: usize = 4;
/// A raise requires that producers have filled the limit divided by this since the last one. The
/// limit thus doubles before half of it is filled, which is when the lagging consumer's records
/// would be evicted.
const FILLED_PART: usize = 8;

#[derive(Debug, Default)]
pub(super) struct TailLimit {
    /// The limit without free memory.
    pub(super) least: usize,
    most: usize,
    now: usize,
    /// What the free memory allows. The limit never falls below `least`.
    share: usize,
    pub(super) fills_share: bool,
    /// What the producers have filled since the last raise.
    filled: usize,
    pub(super) second: u64,
    last_late_read: Option<u64>,
}

impl TailLimit {
    pub(super) fn new(least: usize, most: usize) -> Self {
        Self {
            least,
            most: most.max(least),
            now: least,
            share: usize::MAX,
            ..Self::default()
        }
    }

    pub(super) fn bytes(&self) -> usize {
        let wanted = if self.fills_share {
            self.share
        } else {
            self.now.min(self.share)
        };
        wanted.max(self.least)
    }

    pub(super) fn set_share(&mut self, bytes: usize, fills_share: bool) {
        self.share = bytes;
        self.fills_share = fills_share;
    }

    pub(super) fn has_lagging_consumers(&self) -> bool {
        self.is_recent(self.last_late_read)
    }

    pub(super) fn is_recent(&self, last_read: Option<u64>) -> bool {
        last_read.is_some_and(|second| self.second < second + SECONDS)
    }

    /// Raises the limit to at least `least` for good, because many logs need more memory.
    pub(super) fn grow_to(&mut self, least: usize) {
        let more = least.saturating_sub(self.least);
        self.least += more;
        self.now += more;
        self.most = self.most.max(self.least);
    }

    pub(super) fn note_filled(&mut self, bytes: usize) {
        self.filled += bytes;
    }

    pub(super) fn note_late_read(&mut self) {
        self.last_late_read = Some(self.second);
        if self.filled >= self.now / FILLED_PART {
            self.filled = 0;
            self.now = (self.now + self.now / RAISE_PART).min(self.most);
        }
    }

    pub(super) fn on_second_elapsed(&mut self) {
        self.second += 1;
        if !self.has_lagging_consumers() {
            self.now = self.least;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn late_reads_double_the_limit_before_half_of_it_is_filled() {
        let mut limit = TailLimit::new(1000, 10_000);
        for _ in 0..50 {
            limit.note_filled(10);
            limit.note_late_read();
        }
        assert!(limit.bytes() >= 1500, "{}", limit.bytes());
        for _ in 0..10_000 {
            limit.note_filled(100);
            limit.note_late_read();
        }
        assert_eq!(limit.bytes(), 10_000);
    }

    #[test]
    fn growth_is_permanent_and_does_not_add_up() {
        let mut limit = TailLimit::new(1000, 1200);
        for least in [1500, 1500, 1100] {
            limit.grow_to(least);
            limit.on_second_elapsed();
            assert_eq!(limit.bytes(), 1500);
        }
    }

    #[test]
    fn late_reads_without_new_records_change_nothing() {
        let mut limit = TailLimit::new(1000, 10_000);
        limit.note_late_read();
        assert_eq!(limit.bytes(), 1000);
    }

    #[test]
    fn the_limit_falls_when_late_reads_have_stopped_for_a_while() {
        let mut limit = TailLimit::new(1000, 10_000);
        limit.note_filled(1000);
        limit.note_late_read();
        for _ in 1..SECONDS {
            limit.on_second_elapsed();
        }
        assert_eq!(limit.bytes(), 1250);
        limit.on_second_elapsed();
        assert_eq!(limit.bytes(), 1000);
    }

    #[test]
    fn the_share_bounds_the_limit_down_to_its_minimum() {
        let mut limit = TailLimit::new(1000, 10_000);
        limit.note_filled(1000);
        limit.note_late_read();
        for (share, fills_share, bytes) in [
            (5000, true, 5000),
            (5000, false, 1250),
            (1100, false, 1100),
            (0, true, 1000),
        ] {
            limit.set_share(share, fills_share);
            assert_eq!(limit.bytes(), bytes);
        }
    }
}
