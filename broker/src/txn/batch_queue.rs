//! The parts that wait for the next request to one broker, and which of them it takes. Pure.

use std::collections::{BTreeSet, VecDeque};

/// A request stays well below the size up to which its receiver has reserved memory for it.
const REQUEST_BYTES_MAX: usize = 512 << 10;

pub(super) struct Queued<K, T> {
    /// A response identifies a part by its key, so a request has each key at most once.
    pub(super) key: K,
    /// An upper bound for its size in a request.
    pub(super) bytes: usize,
    pub(super) part: T,
}

/// Removes the parts of the next request, oldest first. It has at least one, unless the queue is empty.
pub(super) fn take_batch<K: Ord + Clone, T>(queue: &mut VecDeque<Queued<K, T>>) -> Vec<T> {
    let mut batch = Vec::new();
    let mut keys = BTreeSet::new();
    let mut repeated = Vec::new();
    let mut bytes = 0;
    while let Some(next) = queue.pop_front() {
        if !batch.is_empty() && bytes + next.bytes > REQUEST_BYTES_MAX {
            queue.push_front(next);
            break;
        }
        if keys.insert(next.key.clone()) {
            bytes += next.bytes;
            batch.push(next.part);
        } else {
            repeated.push(next);
        }
    }
    for queued in repeated.into_iter().rev() {
        queue.push_front(queued);
    }
    batch
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The positions of the parts in each request.
    fn batches(parts: &[(char, usize)]) -> Vec<Vec<usize>> {
        let numbered = parts.iter().enumerate();
        let queued = numbered.map(|(part, &(key, bytes))| Queued { key, bytes, part });
        let mut queue = queued.collect();
        let next = || Some(take_batch(&mut queue)).filter(|batch| !batch.is_empty());
        std::iter::from_fn(next).collect()
    }

    #[test]
    fn the_parts_of_one_key_take_separate_requests_in_their_order() {
        let parts = ['a', 'a', 'b', 'a', 'c'].map(|key| (key, 1));
        assert_eq!(batches(&parts), [vec![0, 2, 4], vec![1], vec![3]]);
    }

    #[test]
    fn a_request_is_bounded_unless_one_part_is_larger() {
        let half = REQUEST_BYTES_MAX / 2;
        let parts = [
            ('a', half),
            ('b', half),
            ('c', 1),
            ('d', 3 * half),
            ('e', 1),
        ];
        assert_eq!(batches(&parts), [vec![0, 1], vec![2], vec![3], vec![4]]);
    }
}
