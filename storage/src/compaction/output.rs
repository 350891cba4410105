//! Writes the segment that replaces a group of segments, with direct I/O and under a temporary
//! name. Its batches, index and transaction index are all synced when it is finished. Shell.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use protocol::records::BatchHeader;
use protocol::types::Uuid;

use super::clean::{CleanJob, CleanedGroup};
use super::plan::Candidate;
use crate::disk_account::DiskAccount;
use crate::log::directory;
use crate::log::indexes::aborted::{AbortedIndex, AbortedTransaction};
use crate::log::indexes::index::{BatchLocation, Index};
use crate::log::partition_dir::topic_of;
use crate::log::writing::disk::write_at;
use crate::store::{DirectoryGuard, DirectoryLocks};
use crate::units::{page_ceil, to_usize};
use runtime::extent::{ExtentPool, PAGE_BYTES};
use runtime::ring::{File, FileOptions, Ring, WriteSync};
use runtime::tasks::{self, Task};

/// The size of one write.
const WRITE_BYTES: usize = 1024 * 1024;

/// The directory of the log. A round does not end when its topic is deleted, so a new topic of the
/// same name may take the path at any time.
#[derive(Debug, Clone)]
pub(crate) struct OutputDir {
    pub(crate) path: PathBuf,
    pub(crate) topic_id: Uuid,
    pub(crate) locks: DirectoryLocks,
    pub(crate) account: Arc<DiskAccount>,
    /// Whether the log may use the whole reserve.
    pub(crate) uses_reserve: bool,
}

impl OutputDir {
    /// Keeps the directory in place while a file is changed by path. Fails if another topic has it.
    pub(super) async fn lock(&self, ring: &Ring) -> io::Result<DirectoryGuard<'_>> {
        let locked = self.locks.lock(&self.path).await;
        if topic_of(ring, &self.path)?.is_other_than(self.topic_id) {
            return Err(io::ErrorKind::NotFound.into());
        }
        Ok(locked)
    }

    fn check_space(&self, ring: &Ring) -> io::Result<()> {
        match ring.free_bytes(&self.path) {
            Some(free_bytes)
                if !self.uses_reserve && !self.account.allows_compaction(free_bytes) =>
            {
                Err(io::ErrorKind::StorageFull.into())
            }
            Some(_) | None => Ok(()),
        }
    }

    async fn create_file(&self, ring: &Ring, path: &Path, direct: bool) -> io::Result<File> {
        let options = FileOptions {
            direct,
            ..FileOptions::CREATE
        };
        let _locked = self.lock(ring).await?;
        let file = ring.open(path, options).await?;
        ring.truncate(&file, 0).await?;
        Ok(file)
    }
}

pub(super) struct Output<'a> {
    ring: &'a Ring,
    pool: &'a ExtentPool,
    job: &'a CleanJob,
    base_offset: i64,
    file: File,
    index: Index,
    aborted: AbortedIndex,
    /// Not written yet; begins at a page.
    pending: Vec<u8>,
    /// Handed to the disk.
    written: u64,
    /// The write in flight, while more data is buffered.
    writing: Option<Task<io::Result<()>>>,
}

impl<'a> Output<'a> {
    pub(super) async fn create(
        ring: &'a Ring,
        pool: &'a ExtentPool,
        job: &'a CleanJob,
        base_offset: i64,
    ) -> io::Result<Self> {
        let path = directory::cleaned(&directory::segment_path(&job.dir.path, base_offset));
        Ok(Self {
            file: job.dir.create_file(ring, &path, true).await?,
            ring,
            pool,
            job,
            base_offset,
            index: Index::default(),
            aborted: AbortedIndex::default(),
            pending: Vec::with_capacity(2 * WRITE_BYTES),
            written: 0,
            writing: None,
        })
    }

    pub(super) fn bytes(&self) -> u64 {
        self.written + self.pending.len() as u64
    }

    /// Where a batch is to be appended.
    pub(super) fn buffer(&mut self) -> &mut Vec<u8> {
        &mut self.pending
    }

    /// Notes the batch that was appended to the buffer.
    pub(super) async fn appended(&mut self, header: &BatchHeader) -> io::Result<()> {
        let position = self.bytes() - header.size_bytes() as u64;
        let location = BatchLocation::of(header, self.base_offset, position);
        self.index
            .note(location, self.job.limits.index_interval_bytes);
        if self.pending.len() >= WRITE_BYTES {
            self.job.dir.check_space(self.ring)?;
            let whole = self.pending.len() / PAGE_BYTES * PAGE_BYTES;
            self.write(whole).await?;
        }
        Ok(())
    }

    /// Lists transactions whose markers are in this segment.
    pub(super) fn list_aborted(&mut self, aborted: Vec<AbortedTransaction>) {
        for transaction in aborted {
            self.aborted.push(transaction);
        }
    }

    /// Makes all three files durable. They replace the segments of `group`, which is not empty.
    pub(super) async fn finish(mut self, group: &[Candidate]) -> io::Result<CleanedGroup> {
        let end_offset = group[group.len() - 1].end_offset;
        let bytes = self.bytes();
        self.write(self.pending.len()).await?;
        self.finish_write().await?;
        self.ring.truncate(&self.file, bytes).await?;
        self.ring.sync_all(&self.file).await?;
        let mut index = self.index.encode_from(0, self.base_offset);
        index.extend(self.index.encode_end(end_offset, self.base_offset));
        let path = directory::index_path(&self.job.dir.path, self.base_offset);
        self.small(&path, &index).await?;
        let path = directory::txn_index_path(&self.job.dir.path, self.base_offset);
        self.small(&path, &self.aborted.encode_from(0)).await?;
        Ok(CleanedGroup {
            bases: group.iter().map(|segment| segment.base_offset).collect(),
            truncations: self.job.truncations,
            end_offset,
            bytes,
            max_timestamp: self.index.max_timestamp(),
            aborted: self.aborted.digest(),
        })
    }

    async fn write(&mut self, bytes: usize) -> io::Result<()> {
        if bytes == 0 {
            return Ok(());
        }
        let padded = to_usize(page_ceil(bytes as u64));
        let mut block = self.pool.allocate(padded);
        let _all = block.append(&self.pending[..bytes]);
        block.zero_page_tail();
        let slice = block.padded_slice(0..block.len());
        self.finish_write().await?;
        let ring = self.ring.clone();
        let file = self.file.clone();
        let position = self.written;
        let write = async move {
            let slices = vec![slice];
            ring.write_at(&file, slices, position, WriteSync::None)
                .await
        };
        self.writing = Some(tasks::start(self.ring, write).await);
        self.written += bytes as u64;
        self.job.dir.account.add_compaction_output(padded as u64);
        self.pending.drain(..bytes);
        Ok(())
    }

    /// Waits for the last write.
    async fn finish_write(&mut self) -> io::Result<()> {
        match self.writing.take() {
            Some(writing) => writing.await,
            None => Ok(()),
        }
    }

    async fn small(&self, path: &Path, bytes: &[u8]) -> io::Result<()> {
        let path = directory::cleaned(path);
        let file = self.job.dir.create_file(self.ring, &path, false).await?;
        write_at(self.ring, self.pool, &file, bytes, 0).await?;
        self.ring.sync_all(&file).await
    }
}
