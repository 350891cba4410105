//! Opens an existing partition: finds its segments and newest recovery point, scans everything
//! after that point, and makes the files consistent with the recovered log. Shell; `tail_scan`
//! decides.

use std::io;
use std::path::Path;
use std::rc::Rc;

use protocol::records::{BATCH_HEADER_BYTES, BatchHeader};

use crate::log::cleanup::swap;
use crate::log::cleanup::tiered;
use crate::log::indexes::aborted::{self, AbortedIndex};
use crate::log::indexes::derived::{AbortedFile, DerivedFiles};
use crate::log::indexes::index::{self, BatchLocation, Index, IndexEntry};
use crate::log::indexes::index_files::read_last_entries;
use crate::log::indexes::leader_epochs::LeaderEpochs;
use crate::log::opening::settle::{make_durable, settle_aborted, settle_index, settle_segment};
use crate::log::opening::tail_scan::{
    DurableDataLost, DurableEnd, EndReason, Found, TailScan, check_log_start, check_truncation,
};
use crate::log::partition_dir::{
    DirectoryTopic, Snapshots, has_log, list, of_unknown_topic, read_epochs, read_offsets,
    remove_deleted, repair_in_progress, topic_of, unlink_segment,
};
use crate::log::partition_offsets::PartitionOffsets;
use crate::log::producer_state::idle_producers::current_second;
use crate::log::producer_state::producers::{Arrival, Producers};
use crate::log::producer_state::snapshot::{self, RecoveryPoint};
use crate::log::producer_state::transactions::{TransactionEnd, Unsettled};
use crate::log::reading::window::{Window, open_direct};
use crate::log::repair::rebuild::Rebuild;
use crate::log::repair::segment_end;
use crate::log::segment::{Segment, Stage};
use crate::log::state::State;
use crate::log::writing::tail::Tail;
use crate::log::{Log, LogConfig, LogId, OpenError, directory};
use crate::store::Store;
use crate::units::{page_floor, to_usize};
use runtime::extent::PAGE_BYTES;
use runtime::ring::Ring;

/// What the files of a partition hold.
#[derive(Debug)]
pub(crate) struct Loaded {
    /// The segments that were not scanned.
    sealed: Vec<AbortedFile>,
    scanned: Vec<Scanned>,
    end_offset: i64,
    producers: Producers,
    epochs: LeaderEpochs,
    /// The epochs as read from the checkpoint file.
    stored_epochs: LeaderEpochs,
    offsets: PartitionOffsets,
    /// Segments before the start of the log, or beyond its end.
    surplus: Vec<i64>,
    /// The sorted end offsets of the existing snapshots.
    snapshots: Vec<i64>,
    point: Option<RecoveryPoint>,
    /// The segment that the log begins in.
    first_kept: Option<i64>,
    durable: DurableEnd,
    /// Transactions whose markers were scanned.
    unsettled: Unsettled,
}

/// A segment that was scanned.
#[derive(Debug, Default)]
pub(in crate::log) struct Scanned {
    pub(in crate::log) base_offset: i64,
    pub(in crate::log) bytes: u64,
    pub(in crate::log) file_bytes: u64,
    pub(in crate::log) index: Index,
    /// The content of the index file, from the first entry that `index` has in memory.
    pub(in crate::log) index_file: Vec<u8>,
    pub(in crate::log) aborted: AbortedIndex,
    /// The content of the transaction index file.
    pub(in crate::log) aborted_file: Vec<u8>,
    /// The file is hard-linked, for example from a backup.
    pub(in crate::log) is_in_backup: bool,
}

/// The parameters of a scan.
#[derive(Debug)]
pub(crate) struct LoadRules {
    pub(crate) index_interval_bytes: u64,
    pub(crate) producers_max: usize,
    /// What the journal knows to have been durable.
    pub(crate) durable: DurableEnd,
    /// Batches that contain this offset or a later one are discarded.
    pub(crate) end_offset: i64,
}

impl Log {
    /// Opens a partition whose directory exists, or an empty one when there never was one.
    ///
    /// # Errors
    /// The files cannot be read, or acknowledged records are corrupt or missing.
    pub async fn open(
        store: &Rc<Store>,
        id: LogId,
        config: LogConfig,
    ) -> Result<Rc<Self>, OpenError> {
        let path = store.path_of(&id);
        let io = OpenError::io(&path);
        if store.attach_salvaged_entries(&id).await.map_err(io)? {
            return Err(OpenError::NeedsRecovery { path: path.clone() });
        }
        // The load changes files, so a new topic of this name must not take the path meanwhile.
        let _locked = store.options.directory_locks.lock(&path).await;
        if store.is_listed(&id) && !has_log(&store.ring, &path, id.topic_id).map_err(io)? {
            return Err(OpenError::Missing { path: path.clone() });
        }
        match topic_of(&store.ring, &path).map_err(io)? {
            DirectoryTopic::Is(topic_id) if topic_id == id.topic_id => {}
            DirectoryTopic::Is(_) | DirectoryTopic::Nothing => {
                return Ok(Self::create(store, id, config));
            }
            DirectoryTopic::Unreadable => return Err(io(of_unknown_topic())),
        }
        let rules = LoadRules {
            index_interval_bytes: config.index_interval_bytes,
            producers_max: store.producers_max(),
            durable: store.durable_end(&id),
            end_offset: i64::MAX,
        };
        let state = load_state(store, &path, &rules).await?;
        // The former shard of a log that has moved still removes them, at its pace.
        if !store.has_adopted(&id) {
            remove_deleted(&store.ring, &path).await.map_err(io)?;
        }
        let memory = state.memory_bytes();
        let log = Self::from_state(store, id, config, state, true);
        store.memory.taken(&log, memory);
        Ok(log)
    }
}

/// Reads what a partition's directory holds, scans what the recovery point does not cover, and makes
/// the files consistent with the result.
pub(in crate::log) async fn load_state(
    store: &Store,
    dir: &Path,
    rules: &LoadRules,
) -> Result<State, OpenError> {
    let ring = &store.ring;
    let io = OpenError::io(dir);
    if let Some(repair_error) = repair_in_progress(ring, dir).map_err(io)? {
        return Err(repair_error);
    }
    swap::complete(ring, dir).await.map_err(io)?;
    let offsets = read_offsets(ring, dir).map_err(io)?;
    tiered::complete(ring, dir, offsets).await.map_err(io)?;
    let (mut bases, snapshots) = list(ring, dir).map_err(io)?;
    let kept = bases.partition_point(|base| *base <= offsets.log_start);
    let first_kept = bases.get(kept.saturating_sub(1)).copied();
    let _turn = store
        .producer_limit
        .turn_to_load(snapshot_bytes(ring, dir, &snapshots))
        .await;
    let mut recovered = Snapshots::of(ring, dir, &bases, &snapshots).map_err(io)?;
    recover_remote_state(ring, dir, &bases, offsets, rules, &mut recovered).map_err(io)?;
    let point = recovered.point;
    let from = match point {
        Some(point) => point.segment_base,
        None => bases.first().copied().unwrap_or_default(),
    };
    // Deleted segments are still needed to rebuild producer state that no recovery point covers.
    let needed = |base: &i64| *base >= from || Some(*base) >= first_kept;
    let surplus = bases.extract_if(.., |base| !needed(base)).collect();
    let mut durable = rules.durable;
    durable.note_offset(recovered.durable);
    check_log_start(first_kept, offsets, durable).map_err(|source| OpenError::Corrupt {
        path: dir.to_owned(),
        source,
    })?;
    let sealed = match point {
        Some(point) => {
            let rebuild = Rebuild {
                store,
                dir,
                offsets,
                index_interval_bytes: rules.index_interval_bytes,
                point,
            };
            rebuild.run(&bases, &mut recovered).await.map_err(io)?
        }
        None => Vec::new(),
    };
    let unscanned = &bases[sealed.len()..];
    let stored_epochs = read_epochs(ring, dir).map_err(io)?;
    let mut loaded = Loaded {
        sealed,
        scanned: Vec::new(),
        end_offset: from,
        epochs: trusted_epochs(dir, &stored_epochs, &recovered, offsets),
        producers: recovered.producers,
        stored_epochs,
        offsets,
        surplus,
        snapshots,
        point,
        first_kept,
        durable,
        unsettled: Unsettled::default(),
    };
    loaded.scan_from(store, dir, unscanned, rules).await?;
    loaded.epochs.truncate_from_end(loaded.end_offset);
    loaded.drop_deleted();
    loaded.epochs.truncate_from_start(offsets.earliest());
    let now_ms = runtime::clock::now_ms();
    loaded.producers.estimate_ages(now_ms, current_second());
    let loaded = loaded.settle(store, dir).await.map_err(io)?;
    loaded.into_state(store, dir).await.map_err(io)
}

/// Makes sure that a scan starts with the state of the records that only the remote tier has.
fn recover_remote_state(
    ring: &Ring,
    dir: &Path,
    bases: &[i64],
    offsets: PartitionOffsets,
    rules: &LoadRules,
    recovered: &mut Snapshots,
) -> io::Result<()> {
    if !offsets.has_remote_before(bases.first().copied()) {
        return Ok(());
    }
    let lost = |file: &str| {
        let reason = format!(
            "{file} is missing or corrupt, and the log begins in the remote tier; if no other replica has the partition, restore the file or run `millrace log repair`"
        );
        Err(io::Error::new(io::ErrorKind::InvalidData, reason))
    };
    if recovered.derived.is_none() && read_epochs(ring, dir)?.latest().is_none() {
        return lost(directory::EPOCHS_FILE);
    }
    if recovered.point.is_some() {
        return Ok(());
    }
    if rules.end_offset == i64::MAX {
        return lost("every .snapshot file");
    }
    // A truncation has removed the snapshots, after it completed the transaction indexes.
    for base in bases {
        let file = ring.read_file_if_there(&directory::txn_index_path(dir, *base))?;
        aborted::restore_open_at(
            bases[0],
            &file.unwrap_or_default(),
            &mut recovered.producers,
        );
    }
    Ok(())
}

/// The leader epochs from which the scan continues. Those of the snapshot have a checksum.
fn trusted_epochs(
    dir: &Path,
    stored: &LeaderEpochs,
    recovered: &Snapshots,
    offsets: PartitionOffsets,
) -> LeaderEpochs {
    let (Some(point), Some(derived)) = (recovered.point, &recovered.derived) else {
        return stored.clone();
    };
    let covered = offsets.earliest()..point.end_offset;
    if stored.within(covered.clone()) != derived.epochs.within(covered) {
        let file = dir.join(directory::EPOCHS_FILE);
        tracing::warn!(file = %file.display(), "rebuilding a missing or corrupt leader epoch checkpoint");
    }
    let mut epochs = derived.epochs.clone();
    epochs.truncate_from_end(point.end_offset);
    epochs
}

impl Loaded {
    /// Scans the segments that the recovery point does not cover, and validates where they end.
    async fn scan_from(
        &mut self,
        store: &Store,
        dir: &Path,
        bases: &[i64],
        rules: &LoadRules,
    ) -> Result<(), OpenError> {
        let from = self.end_offset;
        if bases.first() != Some(&from) {
            // A roll whose new segment has not been written to yet.
            self.scanned.push(Scanned::empty(from));
        }
        let gaps_below = self.offsets.gaps_below;
        let corrupt = |source| OpenError::Corrupt {
            path: dir.to_owned(),
            source,
        };
        let mut end = (from, TailScan::new(0, from, 0), EndReason::EndOfFile);
        for base in bases.iter().copied() {
            let gap = self.end_offset..=gaps_below;
            let follows = base == self.end_offset || gap.contains(&base);
            if !follows && Some(base) <= self.first_kept {
                self.skip_deleted(base);
            }
            if base == self.end_offset || gap.contains(&base) {
                self.check_gap_before(base, end.2).map_err(corrupt)?;
                let scanned = self.scan_segment(store, dir, base, rules).await;
                let (scan, reason) = scanned.map_err(OpenError::io(dir))?;
                if rules.end_offset == i64::MAX {
                    self.note_synced_segment();
                }
                end = (base, scan, reason);
            } else {
                self.surplus.push(base);
            }
        }
        let (base, scan, reason) = end;
        // Records before the log start offset need not exist.
        if self.durable.offset() > self.offsets.log_start {
            check_truncation(base, &scan, self.durable, reason).map_err(corrupt)?;
        }
        Ok(())
    }

    /// Checks that compaction has left the gap after the last scanned batch, and not corruption.
    fn check_gap_before(&self, base: i64, reason: EndReason) -> Result<(), DurableDataLost> {
        let has_gap = base > self.end_offset.max(self.offsets.log_start);
        let Some(last) = self.scanned.last().filter(|_| has_gap) else {
            return Ok(());
        };
        let offsets = last.base_offset..base;
        if segment_end::loss(&last.index_file, offsets, last.bytes, self.offsets).is_none() {
            return Ok(());
        }
        Err(DurableDataLost {
            segment_base: last.base_offset,
            position: last.bytes,
            end_offset: self.end_offset,
            durable_offset: base,
            reason,
        })
    }

    /// A segment is synced before its index gets the last entry. So corruption in it is not taken for the
    /// end of the log, even if all snapshots are lost.
    fn note_synced_segment(&mut self) {
        if let Some(last) = self.scanned.last()
            && last.bytes < last.file_bytes
            && let Some(end) =
                Index::sealed_end(&last.index_file, last.base_offset, last.file_bytes)
        {
            self.durable.note_offset(end);
        }
    }

    /// Skips a gap among deleted segments whose files are partly gone, and continues at `base`.
    fn skip_deleted(&mut self, base: i64) {
        let scanned = self.scanned.drain(..).map(|segment| segment.base_offset);
        self.surplus.extend(scanned);
        self.end_offset = base;
    }

    /// Drops the segments that lie wholly before the log start offset. If that is all of them, the
    /// log is empty and continues at its start offset.
    fn drop_deleted(&mut self) {
        let start_offset = self.offsets.log_start;
        let sealed = self.sealed.iter().map(|sealed| sealed.base_offset);
        let scanned = self.scanned.iter().map(|segment| segment.base_offset);
        let bases: Vec<i64> = sealed.chain(scanned).collect();
        let ends = bases.iter().skip(1);
        let deleted = ends.take_while(|end| **end <= start_offset).count();
        self.surplus.extend(&bases[..deleted]);
        let of_sealed = deleted.min(self.sealed.len());
        self.sealed.drain(..of_sealed);
        self.scanned.drain(..deleted - of_sealed);
        if self.end_offset < start_offset {
            let sealed = self.sealed.drain(..).map(|sealed| sealed.base_offset);
            let scanned = self.scanned.drain(..).map(|segment| segment.base_offset);
            self.surplus.extend(sealed.chain(scanned));
            self.scanned.push(Scanned::empty(start_offset));
            self.end_offset = start_offset;
        }
    }

    async fn scan_segment(
        &mut self,
        store: &Store,
        dir: &Path,
        base: i64,
        rules: &LoadRules,
    ) -> io::Result<(TailScan, EndReason)> {
        let ring = &store.ring;
        let point = self.point.filter(|point| point.segment_base == base);
        let covered = point.map_or(0, |point| point.position);
        let stored = read_last_entries(store, dir, base, covered).await;
        let (mut index, stored) = stored.unwrap_or_default();
        let file = open_direct(ring, &directory::segment_path(dir, base)).await?;
        let file_bytes = ring.file_len(&file)?;
        let aborted_path = directory::txn_index_path(dir, base);
        let aborted_file = ring.read_file_if_there(&aborted_path)?;
        let aborted_file = aborted_file.unwrap_or_default();
        // Without a recovery point in this segment, no entry of the file is trusted.
        let covered_offset = point.map_or(base, |point| point.end_offset);
        let mut aborted = AbortedIndex::decode_before(&aborted_file, covered_offset);
        let begin = index.entries().last().unwrap_or(&IndexEntry::START);
        let begin_offset = base + i64::from(begin.offset_delta);
        let gaps_below = self.offsets.gaps_below;
        let mut scan = TailScan::new(u64::from(begin.position), begin_offset, gaps_below);
        let unscanned = file_bytes.saturating_sub(scan.position());
        let _turn = store.file_work.scans.turn(unscanned).await;
        let mut window = Window::new(ring, &store.pool, &file, scan.position());
        let mut needed = BATCH_HEADER_BYTES;
        let reason = loop {
            let position = scan.position();
            let bytes = window.at(position, needed).await?;
            if bytes.len() < needed {
                break EndReason::EndOfFile; // even if the file was longer a moment ago
            }
            needed = BATCH_HEADER_BYTES;
            let before = scan;
            match scan.step(bytes, file_bytes) {
                Found::Batch(header) if header.last_offset() >= rules.end_offset => {
                    scan = before;
                    break EndReason::EndOfFile; // the file will be truncated here
                }
                Found::Batch(header) => {
                    index.note(
                        BatchLocation::of(&header, base, position),
                        rules.index_interval_bytes,
                    );
                    if position >= covered {
                        let _is_new = self
                            .epochs
                            .assign(header.partition_leader_epoch, header.base_offset);
                        let batch = bytes.get(..header.size_bytes()).unwrap_or_default();
                        self.note_producer(&header, batch, rules, &mut aborted);
                    }
                }
                Found::NeedsBytes(more) => needed = more,
                Found::End(reason) => break reason,
            }
        };
        self.end_offset = scan.next_offset();
        self.scanned.push(Scanned {
            base_offset: base,
            bytes: scan.position(),
            file_bytes,
            index,
            index_file: stored,
            aborted,
            aborted_file,
            is_in_backup: ring.has_other_name(&file),
        });
        Ok((scan, reason))
    }

    /// Replays a scanned batch into the producer state, as its append did.
    fn note_producer(
        &mut self,
        header: &BatchHeader,
        batch: &[u8],
        rules: &LoadRules,
        aborted: &mut AbortedIndex,
    ) {
        let now_ms = runtime::clock::now_ms();
        self.producers.limit_replay(rules.producers_max);
        if !header.is_control() {
            self.producers.record(header, now_ms, Arrival::REPLAYED);
            return;
        }
        let Some(end) = TransactionEnd::of_batch(batch, header) else {
            return;
        };
        let ended = self
            .producers
            .record_marker(header, end, now_ms, Arrival::REPLAYED);
        if let Some(ended) = ended {
            let open = self.producers.first_open_offset();
            aborted.note(&ended, open.unwrap_or_else(|| header.next_offset()));
            self.unsettled.note(ended);
        }
    }

    /// Where the log ends.
    fn end_point(&self) -> RecoveryPoint {
        let last = &self.scanned[self.scanned.len() - 1];
        RecoveryPoint {
            end_offset: self.end_offset,
            segment_base: last.base_offset,
            position: last.bytes,
        }
    }

    fn derived_files(&self) -> DerivedFiles {
        let scanned = self.scanned.iter().map(|segment| AbortedFile {
            base_offset: segment.base_offset,
            segment_bytes: segment.bytes,
            digest: segment.aborted.digest(),
        });
        DerivedFiles::new(&self.epochs, self.sealed.iter().copied().chain(scanned))
    }

    /// Whether the log can continue without a new recovery point, as after a checkpoint that wrote
    /// none. That requires everything after the last point to be in one segment, and the index and
    /// epoch files to agree with it.
    fn can_continue(&self) -> bool {
        let [segment] = &self.scanned[..] else {
            return false;
        };
        let index = segment.encode_index();
        let aborted = segment.aborted.encode_from(0);
        let epochs = self.epochs.starts();
        segment.bytes > 0
            && self.surplus.is_empty()
            && epochs.starts_with(self.stored_epochs.starts())
            && index.starts_with(&segment.index_file)
            && aborted.starts_with(&segment.aborted_file)
    }

    /// Durably makes the files match the scan: truncates segments after their last batch, and
    /// writes indexes and a recovery point where needed. Does nothing after a clean shutdown.
    pub(crate) async fn settle(mut self, store: &Store, dir: &Path) -> io::Result<Self> {
        let ring = &store.ring;
        let written_to = &self.scanned[self.scanned.len() - 1];
        let has_gaps = written_to.base_offset < self.offsets.gaps_below;
        if written_to.bytes > 0 && (written_to.is_in_backup || has_gaps) {
            // Append to a new segment: a backup must not change, and the journal is not replayed
            // into a segment with gaps.
            self.scanned.push(Scanned::empty(self.end_offset));
        }
        let last = self.scanned.len() - 1;
        let point = self.end_point();
        let is_covered = self.point == Some(point);
        if !is_covered && self.can_continue() {
            let segment = &self.scanned[last];
            settle_segment(ring, dir, segment, false).await?;
            if settle_aborted(store, dir, segment, false).await? {
                ring.sync_dir(dir).await?;
            }
            return Ok(self);
        }
        let is_durable = self.end_offset <= self.durable.offset();
        let mut changed = !self.surplus.is_empty();
        let mut new_names = !is_durable;
        for (at, segment) in self.scanned.iter().enumerate() {
            changed |= settle_segment(ring, dir, segment, is_covered).await?;
            let end_offset = self.scanned.get(at + 1).map(|next| next.base_offset);
            changed |= settle_index(store, dir, segment, end_offset).await?;
            new_names |= settle_aborted(store, dir, segment, is_covered).await?;
        }
        if self.epochs != self.stored_epochs {
            let path = dir.join(directory::EPOCHS_FILE);
            store.write_file(&path, self.epochs.to_text()).await?;
            new_names = true;
        }
        let (beyond, deleted): (Vec<i64>, Vec<i64>) = self
            .surplus
            .iter()
            .partition(|base| **base > self.end_offset);
        for base in &beyond {
            // Empty the file first: a power failure could bring it back after the log has reached
            // this offset.
            make_durable(ring, &directory::segment_path(dir, *base), Some(0)).await?;
            unlink_segment(ring, dir, *base).await?;
            new_names = true;
        }
        if new_names {
            // Recovery does not rescan what a recovery point covers, so these files must be durable
            // before the snapshot.
            ring.sync_dir(dir).await?;
        }
        if changed || new_names || !is_covered {
            let snapshot = snapshot::encode(&point, &self.producers, Some(&self.derived_files()));
            let path = directory::snapshot_path(dir, point.end_offset);
            store.write_file(&path, &snapshot).await?;
            ring.sync_dir(dir).await?;
            if self.snapshots.last() != Some(&point.end_offset) {
                self.snapshots.push(point.end_offset);
            }
            self.point = Some(point);
        }
        // Remove these last, because their producer state is only now in a recovery point.
        for base in deleted {
            unlink_segment(ring, dir, base).await?;
        }
        Ok(self)
    }

    async fn into_state(self, store: &Store, dir: &Path) -> io::Result<State> {
        let now_ms = runtime::clock::now_ms();
        let is_saved = self.point == Some(self.end_point());
        let mut segments = Vec::with_capacity(self.sealed.len() + self.scanned.len());
        for sealed in &self.sealed {
            let mut segment = Segment::sealed(sealed.base_offset, sealed.segment_bytes);
            segment.aborted = AbortedIndex::unread(sealed.digest);
            segments.push(segment);
        }
        let last = self.scanned.len() - 1;
        for (at, scanned) in self.scanned.into_iter().enumerate() {
            let mut segment = Segment::sealed(scanned.base_offset, scanned.bytes);
            segment.aborted_saved = scanned.aborted.entries_count();
            if at == last {
                segment.stage = Stage::Open(None);
                segment.created_ms = now_ms;
                segment.index_saved = scanned.index.entries_count();
                // The index files are complete only if the segment was saved after they were read.
                if !is_saved {
                    segment.index_saved = scanned.stored_entries();
                    segment.aborted_saved = scanned.aborted_file.len() / aborted::ENTRY_BYTES;
                }
                segment.index = scanned.index;
                if scanned.bytes > 0 {
                    read_ends(store, dir, &mut segment).await?;
                }
            }
            segment.aborted = scanned.aborted;
            segment.evict_indexes();
            segments.push(segment);
        }
        let first_base = segments.first().map_or(0, |segment| segment.base_offset);
        let mut state = State::new(Segment::new(first_base, now_ms));
        state.start_offset = first_base.max(self.offsets.log_start);
        state.tier_start = self.offsets.tier_start;
        state.first_dirty = self.offsets.first_dirty;
        state.gaps_below = self.offsets.gaps_below;
        state.segments = segments.into();
        state.end_offset = self.end_offset;
        state.gathered_offset = self.end_offset;
        state.committed_offset = self.end_offset;
        state.closed_at = is_saved.then_some(self.end_offset);
        state.saved = self.point.unwrap_or(state.saved);
        state.snapshots = self.snapshots;
        state.epochs_saved = is_saved || self.epochs == self.stored_epochs;
        state.producers = self.producers;
        state.epochs = self.epochs;
        state.unsettled = self.unsettled;
        Ok(state)
    }
}

/// The size of the newest snapshot.
fn snapshot_bytes(ring: &Ring, dir: &Path, snapshots: &[i64]) -> u64 {
    let info = |offset: &i64| ring.file_info(&directory::snapshot_path(dir, *offset)).ok();
    snapshots.last().and_then(info).map_or(0, |file| file.bytes)
}

impl Scanned {
    /// What `index_file` should be.
    pub(in crate::log) fn encode_index(&self) -> Vec<u8> {
        self.index
            .encode_from(self.index.evicted_count(), self.base_offset)
    }

    /// The number of entries that the index file had when it was read.
    pub(super) fn stored_entries(&self) -> usize {
        self.index.evicted_count() + self.index_file.len() / index::ENTRY_BYTES
    }

    fn empty(base_offset: i64) -> Self {
        Self {
            base_offset,
            ..Self::default()
        }
    }
}

/// Reads the timestamp of the first batch, and the partial last page that appends will fill.
async fn read_ends(store: &Store, dir: &Path, segment: &mut Segment) -> io::Result<()> {
    let ring = &store.ring;
    let pool = &store.pool;
    let file = open_direct(ring, &directory::segment_path(dir, segment.base_offset)).await?;
    let read_page = |position| ring.read_at(&file, pool.allocate(PAGE_BYTES), PAGE_BYTES, position);
    let first = read_page(0).await?;
    segment.first_timestamp = BatchHeader::parse(first.as_slice())
        .ok()
        .map(|header| header.max_timestamp);
    let page = page_floor(segment.appended);
    if page < segment.appended {
        let used = to_usize(segment.appended - page);
        let last = read_page(page).await?;
        let bytes = last
            .as_slice()
            .get(..used)
            .ok_or(io::ErrorKind::UnexpectedEof)?;
        let mut block = pool.allocate(PAGE_BYTES);
        let _all = block.append(bytes);
        segment.tail = Tail::from_page(page, block);
    }
    Ok(())
}
