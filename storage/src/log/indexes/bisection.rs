//! A binary search over the entries of an index file, which reads a few entries in each step and
//! about one page in the last. Pure.

use std::ops::Range;

/// The entries that the last step reads at most.
pub(in crate::log) const PAGE_ENTRIES: usize = 128;
/// A step also reads the neighbours of its entry, so that their order can be validated.
const PROBED_ENTRIES: usize = 3;

/// Finds the last entry for which a condition holds, if it holds for a prefix of the entries.
#[derive(Debug)]
pub(in crate::log) struct Bisection<T> {
    unknown: Range<usize>,
    last: Option<T>,
}

impl<T: Copy> Bisection<T> {
    pub(in crate::log) fn new(entries_count: usize) -> Self {
        Self {
            unknown: 0..entries_count,
            last: None,
        }
    }

    /// The numbers of the entries to read next. It is empty when the search has ended.
    pub(in crate::log) fn next_read(&self) -> Range<usize> {
        if self.unknown.len() <= PAGE_ENTRIES {
            return self.unknown.clone();
        }
        let middle = self.unknown.start + self.unknown.len() / 2;
        middle..middle + PROBED_ENTRIES
    }

    /// Takes the entries of [`Self::next_read`].
    pub(in crate::log) fn narrow(&mut self, entries: &[T], holds: impl Fn(&T) -> bool) {
        let first = self.next_read().start;
        let holding = entries.partition_point(holds);
        if let Some(last) = entries[..holding].last() {
            self.last = Some(*last);
            self.unknown.start = first + holding;
        }
        if holding < entries.len() {
            self.unknown.end = first + holding;
        }
    }

    /// For how many entries the condition holds, and the last of them.
    pub(in crate::log) fn result(self) -> (usize, Option<T>) {
        (self.unknown.start, self.last)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn it_finds_the_boundary_in_little_more_than_a_page(count in 0..500_000_usize, at: prop::sample::Index) {
            let boundary = at.index(count + 1);
            let (mut search, mut read) = (Bisection::new(count), 0);
            while !search.next_read().is_empty() {
                let entries: Vec<usize> = search.next_read().collect();
                read += entries.len();
                search.narrow(&entries, |entry| *entry < boundary);
            }
            prop_assert_eq!(search.result(), (boundary, boundary.checked_sub(1)));
            prop_assert!(read <= PAGE_ENTRIES + 12 * PROBED_ENTRIES);
        }
    }
}
