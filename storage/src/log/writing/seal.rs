//! Seals a rolled segment: writes its remaining data, truncates the file to size and syncs it. The
//! file is then immutable. Shell.

use std::io;
use std::rc::Rc;

use crate::log::Log;
use crate::log::file_changes::Scope;
use crate::log::producer_state::snapshot::RecoveryPoint;
use crate::log::segment::Stage;
use crate::log::writing::checkpoint::{PointFiles, offline_error};

impl Log {
    /// Seals the complete segments in a task of its own.
    pub(in crate::log) fn start_sealing(self: &Rc<Self>) {
        let log = Rc::clone(self);
        runtime::tasks::spawn_background(async move {
            let _turn = log.store.file_work.sealing.acquire().await;
            let _guard = log.lock_files(Scope::Writes).await;
            log.state.borrow_mut().listed.sealing = false;
            let active = log.state.borrow().active_base();
            match log.seal_before(active).await {
                Err(error) if !log.deleted.get() => {
                    tracing::warn!(
                        "{}: failed to seal a segment; the next checkpoint retries: {error}",
                        log.id
                    );
                }
                Ok(()) | Err(_) => {}
            }
        })
        .detach();
    }

    /// Seals every complete segment before `base`, oldest first.
    pub(in crate::log) async fn seal_before(self: &Rc<Self>, base: i64) -> io::Result<()> {
        while !self.deleted.get() {
            let next = {
                let state = self.state.borrow();
                let closing = state
                    .unsealed()
                    .filter(|segment| segment.base_offset < base);
                closing.last().map(|segment| segment.base_offset)
            };
            let Some(next) = next else { break };
            self.seal(next).await?;
        }
        Ok(())
    }

    async fn seal(&self, base: i64) -> io::Result<()> {
        let gathered = || {
            let state = self.state.borrow();
            state.failed
                || state
                    .by_base(base)
                    .is_none_or(|segment| segment.pending() == 0)
        };
        self.changed.until(gathered).await;
        if self.state.borrow().failed {
            return Err(offline_error());
        }
        let writer = self.writer(base);
        let end_offset = self.end_of_segment(base);
        let (bytes, files, rest) = {
            let mut state = self.state.borrow_mut();
            let segment = state.by_base_mut(base).ok_or_else(offline_error)?;
            let Stage::Closing { snapshot, .. } = &segment.stage else {
                return Err(offline_error());
            };
            let mut files = PointFiles::new(snapshot.clone(), segment);
            let index_end = segment.index.encode_end(end_offset, base);
            files.index.bytes.extend(index_end);
            (segment.appended, files, segment.take_rest(&self.store.pool))
        };
        if rest.is_some() {
            writer.begin_rest();
        }
        self.write_out(base, bytes, &writer, rest).await?;
        if let Err(error) = writer.finish(&self.store, bytes).await {
            self.fail(&format!("sync of segment {base}: {error}"));
            return Err(error);
        }
        let point = RecoveryPoint::at_roll(end_offset);
        self.save_point(base, &point, &files).await?;
        if let Some(segment) = self.state.borrow_mut().by_base_mut(base) {
            let max_timestamp = segment.index.max_timestamp();
            segment.stage = Stage::Sealed {
                index_loaded: true,
                max_timestamp,
            };
            segment.evict_indexes();
        }
        self.retry_block_eviction();
        self.check_invariants();
        Ok(())
    }
}
