//! The event queue, ordered by time. Events for the same instant run in the order they were scheduled.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

#[derive(Debug)]
pub(crate) struct Queue<E> {
    heap: BinaryHeap<Reverse<Scheduled<E>>>,
    scheduled: u64,
}

#[derive(Debug)]
struct Scheduled<E> {
    at: u64,
    number: u64,
    event: E,
}

impl<E> PartialEq for Scheduled<E> {
    fn eq(&self, other: &Self) -> bool {
        (self.at, self.number) == (other.at, other.number)
    }
}

impl<E> Eq for Scheduled<E> {}

impl<E> PartialOrd for Scheduled<E> {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl<E> Ord for Scheduled<E> {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        (self.at, self.number).cmp(&(other.at, other.number))
    }
}

impl<E> Queue<E> {
    pub(crate) fn new() -> Self {
        Self {
            heap: BinaryHeap::new(),
            scheduled: 0,
        }
    }

    pub(crate) fn push(&mut self, at: u64, event: E) {
        self.scheduled += 1;
        self.heap.push(Reverse(Scheduled {
            at,
            number: self.scheduled,
            event,
        }));
    }

    pub(crate) fn pop(&mut self) -> Option<(u64, E)> {
        self.heap
            .pop()
            .map(|Reverse(scheduled)| (scheduled.at, scheduled.event))
    }

    /// Moves matching events forward to `latest`, unless they are already earlier.
    pub(crate) fn expedite(&mut self, latest: u64, is_selected: impl Fn(&E) -> bool) {
        let all = std::mem::take(&mut self.heap).into_iter();
        self.heap = all
            .map(|Reverse(mut scheduled)| {
                if is_selected(&scheduled.event) {
                    scheduled.at = scheduled.at.min(latest);
                }
                Reverse(scheduled)
            })
            .collect();
    }

    /// Drops the events that `keep` rejects.
    pub(crate) fn retain(&mut self, keep: impl Fn(u64, &E) -> bool) {
        self.heap
            .retain(|Reverse(scheduled)| keep(scheduled.at, &scheduled.event));
    }
}
