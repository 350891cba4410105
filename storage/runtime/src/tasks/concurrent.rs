//! Runs many jobs with bounded concurrency, so that the disk can batch their I/O.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;

use super::{Queue, spawn_boxed, yield_now};

/// The state of a worker may be large, and hundreds at once would take a long turn in page faults.
const WORKERS_PER_POLL: usize = 64;

/// Runs `work` for each item, at most `concurrency` concurrently. The results are in completion order.
pub fn for_each<I: 'static, T: 'static, W: Future<Output = T> + 'static>(
    items: impl IntoIterator<Item = I>,
    concurrency: usize,
    work: impl Fn(I) -> W + Clone + 'static,
) -> impl Future<Output = Vec<T>> {
    run_all(|local| &local.ready, items, concurrency, work)
}

/// Like [`for_each`], in background tasks.
pub fn for_each_in_background<I: 'static, T: 'static, W: Future<Output = T> + 'static>(
    items: impl IntoIterator<Item = I>,
    concurrency: usize,
    work: impl Fn(I) -> W + Clone + 'static,
) -> impl Future<Output = Vec<T>> {
    run_all(|local| &local.background, items, concurrency, work)
}

async fn run_all<I: 'static, T: 'static, W: Future<Output = T> + 'static>(
    tasks: Queue,
    items: impl IntoIterator<Item = I>,
    concurrency: usize,
    work: impl Fn(I) -> W + Clone + 'static,
) -> Vec<T> {
    let queue: Rc<RefCell<VecDeque<I>>> = Rc::new(RefCell::new(items.into_iter().collect()));
    let outcomes = Rc::new(RefCell::new(Vec::new()));
    let count = concurrency.min(queue.borrow().len());
    let mut workers = Vec::with_capacity(count);
    for started in 0..count {
        if started > 0 && started.is_multiple_of(WORKERS_PER_POLL) {
            yield_now().await;
            if queue.borrow().is_empty() {
                break;
            }
        }
        let (queue, outcomes, work) = (Rc::clone(&queue), Rc::clone(&outcomes), work.clone());
        let worker = Box::pin(async move {
            loop {
                let next = queue.borrow_mut().pop_front();
                let Some(item) = next else { return };
                let outcome = work(item).await;
                outcomes.borrow_mut().push(outcome);
            }
        });
        workers.push(spawn_boxed(tasks, std::any::type_name::<W>(), worker));
    }
    for worker in workers {
        worker.await;
    }
    outcomes.take()
}
