//! Runs blocking file system calls off the executor's thread. Shell. This also works around a glommio problem:
//! a closure that panics kills its worker, and the waiting task hangs forever. Here the panic is caught and
//! resumed in the task.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use crate::executor;

pub(crate) async fn run<R: Send + 'static>(work: impl FnOnce() -> R + Send + 'static) -> R {
    if !executor::is_glommio() {
        return work(); // Blocking is harmless: the thread has no other task.
    }
    let caught = || catch_unwind(AssertUnwindSafe(work));
    match glommio::executor().spawn_blocking(caught).await {
        Ok(result) => result,
        Err(panic) => resume_unwind(panic),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_panic_in_a_blocking_call_reaches_the_waiting_task() {
        let (sender, receiver) = std::sync::mpsc::channel();
        let thread = std::thread::spawn(move || {
            let executor = executor::create(Default::default()).unwrap();
            let outcome = catch_unwind(AssertUnwindSafe(|| {
                executor.run(run(|| assert_eq!(1, 2, "meant to fail")));
            }));
            sender.send(outcome.is_err()).unwrap();
        });
        assert_eq!(
            receiver.recv_timeout(Duration::from_secs(5)),
            Ok(true),
            "the task hangs"
        );
        drop(thread);
    }
}
