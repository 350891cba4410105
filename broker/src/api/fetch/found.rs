//! The results of a fetch, in the serving order of their partitions. Pure.

use super::partitions::SessionPartitions;
use super::read::ReadResult;

#[derive(Debug, Default)]
pub(super) struct Found {
    /// A result is large, so it stays where it arrived.
    results: Vec<ReadResult>,
    /// The position of each partition in the serving order, and the index of its result.
    order: Vec<(u64, usize)>,
}

impl Found {
    /// A result replaces the earlier one of its partition.
    pub(super) fn add(&mut self, results: Vec<ReadResult>, partitions: &SessionPartitions) {
        let position_of = |result: &ReadResult| partitions.get(result.read.slot).position;
        let known = self.results.len();
        if known == 0 {
            self.results = results;
        } else {
            for result in results {
                match self
                    .order
                    .binary_search_by_key(&position_of(&result), |(position, _)| *position)
                {
                    Ok(at) => self.results[self.order[at].1] = result,
                    Err(_) => self.results.push(result),
                }
            }
        }
        let added = (known..self.results.len()).map(|at| (position_of(&self.results[at]), at));
        self.order.extend(added);
        self.order.sort();
        self.order.dedup_by(|later, earlier| {
            let is_same = later.0 == earlier.0;
            if is_same {
                *earlier = *later;
            }
            is_same
        });
    }

    pub(super) fn len(&self) -> usize {
        self.order.len()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &ReadResult> {
        self.order.iter().map(|(_, at)| &self.results[*at])
    }

    pub(super) fn for_each(&mut self, mut visit: impl FnMut(&mut ReadResult)) {
        for (_, at) in &self.order {
            visit(&mut self.results[*at]);
        }
    }
}
