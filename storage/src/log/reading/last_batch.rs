//! Completes the last batch in the file of an idle log. Pages are written as they fill, so the file
//! usually ends inside a batch. Writing the remainder and a closing header lets programs that read
//! a running broker's files, such as Kafka's tools, find whole batches and their end. The broker
//! itself does not depend on this. Shell.

use std::rc::Weak;
use std::time::Duration;

use crate::log::Log;
use crate::log::file_changes::Scope;
use runtime::tasks;

/// A log is idle after this long without an append.
const IDLE_AFTER: Duration = Duration::from_secs(1);

impl Log {
    /// Completes the last batch in the file as soon as the log is idle.
    pub(in crate::log) fn complete_file_later(&self) {
        if !self.completing.replace(true) {
            tasks::spawn_background(complete_when_idle(Weak::clone(&self.this))).detach();
        }
    }

    async fn complete_file(&self) {
        let _guard = self.lock_files(Scope::Writes).await;
        let (base, end, writer, rest) = {
            let state = &mut *self.state.borrow_mut();
            if state.failed || state.has_pending() || self.store.is_closing() {
                return;
            }
            let base = state.active_base();
            let writer = self.writer_in(state, base);
            let segment = state.active();
            let Some(rest) = segment.take_rest(&self.store.pool) else {
                return;
            };
            (base, segment.appended, writer, rest)
        };
        writer.begin_rest();
        // An error has already been logged and has taken the log offline.
        let _written = self.write_out(base, end, &writer, Some(rest)).await;
    }
}

async fn complete_when_idle(log: Weak<Log>) {
    let mut seen = None;
    while let Some(log) = log.upgrade() {
        let end_offset = log.end_offset();
        if seen == Some(end_offset) {
            log.completing.set(false);
            return log.complete_file().await;
        }
        seen = Some(end_offset);
        drop(log);
        tasks::sleep(IDLE_AFTER).await;
    }
}
