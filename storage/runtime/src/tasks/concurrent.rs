//! Runs many jobs with bounded concurrency, so that the disk can batch their I/O.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;

use super::spawn;

/// Runs `work` for each item, at most `concurrency` concurrently. The results are in completion order.
pub async fn for_each<I: 'static, T: 'static, W: Future<Output = T> + 'static>(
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
            spawn(async move {
                loop {
                    let next = queue.borrow_mut().pop_front();
                    let Some(item) = next else { return };
                    let outcome = work(item).await;
                    outcomes.borrow_mut().push(outcome);
                }
            })
        })
        .collect();
    for worker in workers {
        worker.await;
    }
    outcomes.take()
}
