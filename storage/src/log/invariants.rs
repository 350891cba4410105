//! What holds for a log between any two steps. Debug builds check it after every append, commit, seal,
//! swap, deletion and truncation. Shell only because it is part of the log.

use crate::journal::space::{NOTE_BYTES, entry_bytes};
use crate::log::Log;
use crate::log::segment::Stage;
use crate::log::state::{Note, State};

impl Log {
    /// Takes a time that does not depend on the number of sealed segments.
    pub(super) fn check_invariants(&self) {
        if !cfg!(debug_assertions) || self.has_failed() {
            return;
        }
        let (state, id) = (self.state.borrow(), &self.id);
        let end = state.end_offset;
        let assert_rising = |what: &str, offsets: &[i64]| {
            assert!(
                offsets.is_sorted(),
                "{id}: {what} out of order: {offsets:?}"
            );
        };
        let (stable, committed) = (self.stable.get(), self.high_watermark.get());
        assert_rising("watermarks", &[stable, committed, self.durable.get(), end]);
        assert_rising(
            "commits",
            &[state.committed_offset, state.gathered_offset, end],
        );
        assert_rising(
            "start offsets",
            &[state.earliest_offset(), state.start_offset, end],
        );
        assert_rising(
            "first segment",
            &[state.segments[0].base_offset, state.start_offset],
        );
        let latest_epoch = state.epochs.starts().last();
        assert_rising(
            "leader epochs",
            &[latest_epoch.map_or(0, |epoch| epoch.start_offset), end],
        );
        assert_eq!(self.appended.get(), end, "{id}: log end offset");
        let durable = self.durable.get();
        assert!(
            durable <= state.committed_offset.max(state.relaxed_offset),
            "{id}: acknowledged before it is durable"
        );
        assert!(
            state.committed_offset >= state.required_offset || durable < state.required_offset,
            "{id}: a relaxed append has overtaken a durable one"
        );
        assert!(
            state.listed.pending || state.listed.deferred || !state.has_pending(),
            "{id}: not listed for a commit"
        );
        self.check_unsealed(&state);
    }

    fn check_unsealed(&self, state: &State) {
        let (id, mut end_offset) = (&self.id, state.end_offset);
        for (age, segment) in state.unsealed().enumerate() {
            let base = segment.base_offset;
            let is_open = matches!(segment.stage, Stage::Open(_));
            assert_eq!(is_open, age == 0, "{id}: stage of segment {base}");
            let written = segment.gathered.max(segment.issued).max(segment.flushed);
            assert!(
                written <= segment.appended,
                "{id}: positions of segment {base}"
            );
            assert_eq!(
                segment.index.end_position(),
                segment.appended,
                "{id}: index {base}"
            );
            assert!(
                (0..=1 << 31).contains(&(end_offset - base)),
                "{id}: the relative offsets of segment {base} do not fit 31 bits"
            );
            end_offset = base;
        }
    }

    /// What the next commit takes in the journal for this log, if the log is listed for it.
    pub(crate) fn pending_journal_bytes(&self) -> Option<u64> {
        let state = self.state.borrow();
        let entries: u64 = state
            .unsealed()
            .map(|segment| entry_bytes(segment.pending()))
            .sum();
        let notes = u64::from(matches!(state.note, Note::Waiting(_)));
        state.listed.pending.then_some(entries + notes * NOTE_BYTES)
    }
}
