//! The coordinator's background work: it resumes prepared transactions after a load, aborts those
//! that have timed out, and expires unused transactional ids. Pure.

use std::time::Duration;

use crate::machine::{Decision, Now};
use crate::txn::record::TransactionRecord;
use crate::txn::transaction::{TransactionMetadata, TransactionState};
use crate::txn::transactions::{Effect, Prepared, Transactions};

impl Transactions {
    /// Schedules the next timeout and expiration checks, if there is anything to check.
    pub(crate) fn schedule_sweeps(&mut self, now: Duration) {
        if self.has_ongoing() && self.abort_at.is_none() {
            self.abort_at = Some(now + self.settings.abort_interval);
        }
        if !self.by_id.is_empty() && self.expire_at.is_none() {
            self.expire_at = Some(now + self.settings.expire_interval);
        }
    }

    /// Runs all background work that is due.
    pub(crate) fn sweep(&mut self, now: Now) -> Decision<Self, ()> {
        let mut decision = Decision::only(());
        decision.is_divisible = true;
        for transactional_id in std::mem::take(&mut self.to_resume) {
            let metadata = self.by_id.get(&transactional_id);
            let prepared = metadata.and_then(|metadata| Prepared::of(&transactional_id, metadata));
            let effect = prepared.map(Effect::WriteMarkers);
            decision.effects.extend(effect);
        }
        if self.abort_at.is_some_and(|due| due <= now.monotonic) {
            self.abort_at = None;
            self.abort_timed_out(now.wall_ms, &mut decision);
        }
        if self.expire_at.is_some_and(|due| due <= now.monotonic) {
            self.expire_at = None;
            self.expire_unused(now.wall_ms, &mut decision);
        }
        self.schedule_sweeps(now.monotonic);
        decision
    }

    fn abort_timed_out(&self, now_ms: i64, decision: &mut Decision<Self, ()>) {
        for (transactional_id, metadata) in &self.by_id {
            if !has_timed_out(metadata, now_ms) {
                continue;
            }
            let aborted = metadata.fenced(now_ms);
            let prepared = Prepared::of(transactional_id, &aborted);
            let effect = prepared.map(Effect::WriteMarkers);
            decision.effects.extend(effect);
            decision.records.push(TransactionRecord {
                transactional_id: transactional_id.clone(),
                metadata: Some(aborted),
            });
        }
    }

    fn expire_unused(&self, now_ms: i64, decision: &mut Decision<Self, ()>) {
        let expiration_ms = self.settings.id_expiration_ms;
        for (transactional_id, metadata) in &self.by_id {
            let unused_ms = now_ms.saturating_sub(metadata.updated_ms);
            if is_between_transactions(metadata.state) && unused_ms >= expiration_ms {
                decision.records.push(TransactionRecord {
                    transactional_id: transactional_id.clone(),
                    metadata: None,
                });
            }
        }
    }
}

/// A start time in the future means that the clock was set back, so the transaction's age is
/// unknown. It times out too, because it would otherwise block consumers until the clock has caught
/// up.
fn has_timed_out(metadata: &TransactionMetadata, now_ms: i64) -> bool {
    let started_ms = metadata.started_ms.unwrap_or(metadata.updated_ms);
    let timeout_ms = u64::try_from(metadata.timeout_ms).unwrap_or(0);
    metadata.state == TransactionState::Ongoing && now_ms.abs_diff(started_ms) > timeout_ms
}

fn is_between_transactions(state: TransactionState) -> bool {
    match state {
        TransactionState::Empty
        | TransactionState::CompleteCommit
        | TransactionState::CompleteAbort => true,
        TransactionState::Ongoing
        | TransactionState::PrepareCommit
        | TransactionState::PrepareAbort => false,
    }
}
