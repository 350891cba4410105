//! Runs many jobs with bounded concurrency, so that the disk can batch their I/O.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;

use super::{Queue, spawn_boxed};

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
    let workers: Vec<_> = (0..concurrency.min(queue.borrow().len()))
        .map(|_| {
            let queue = Rc::clone(&queue);
            let outcomes = Rc::clone(&outcomes);
            let work = work.clone();
            spawn_boxed(
                tasks,
                std::any::type_name::<W>(),
                Box::pin(async move {
                    loop {
                        let next = queue.borrow_mut().pop_front();
                        let Some(item) = next else { return };
                        let outcome = work(item).await;
                        outcomes.borrow_mut().push(outcome);
                    }
                }),
            )
        })
        .collect();
    for worker in workers {
        worker.await;
    }
    outcomes.take()
}
