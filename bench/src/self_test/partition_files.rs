//! The floor's storage with one file per partition, as in a real log. The batches of a round of requests are written
//! with direct I/O, and then all files are synced at once. Shell.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use foldhash::HashMap;
use protocol::addressing::TopicRef;
use runtime::extent::{ExtentPool, ExtentSlice, ExtentWriter, PAGE_BYTES, PoolOptions};
use runtime::ring::{self, FileOptions, Ring, RingOptions, WriteSync};
use runtime::tasks;

/// Space is reserved in such steps, so that few writes make a file longer.
const GROW_BYTES: u64 = 1 << 20;
const IDLE_BYTES_MAX: usize = 64 << 20;
const WRITES_AT_ONCE: usize = 64;

pub(crate) struct PartitionFiles {
    directory: PathBuf,
    /// The directory, open, for the syncs.
    file_system: File,
    ring: Ring,
    pool: ExtentPool,
    files: Vec<PartitionFile>,
    numbers: HashMap<(TopicRef, i32), usize>,
    /// The files with new data in this round.
    written_to: Vec<usize>,
}

struct PartitionFile {
    /// Made by the first write.
    file: Option<ring::File>,
    /// Where the block goes: a whole page.
    position: u64,
    reserved: u64,
    /// The last page, as far as it is full, and what came since.
    block: ExtentWriter,
    is_written_to: bool,
}

/// A write of whole pages to one file.
struct PageWrite {
    file: ring::File,
    position: u64,
    pages: ExtentSlice,
}

impl PartitionFiles {
    /// # Errors
    /// There is no ring.
    pub(crate) fn new(directory: &Path) -> io::Result<Self> {
        std::fs::create_dir_all(directory)?;
        Ok(Self {
            directory: directory.to_owned(),
            file_system: File::open(directory)?,
            ring: Ring::new(&RingOptions::default()).map_err(io::Error::other)?,
            pool: ExtentPool::new(PoolOptions {
                idle_bytes_max: IDLE_BYTES_MAX,
            }),
            files: Vec::new(),
            numbers: HashMap::default(),
            written_to: Vec::new(),
        })
    }

    /// Buffers a batch for the next [`Self::store`].
    pub(crate) fn append(&mut self, topic: &TopicRef, partition: i32, batch: &[u8]) {
        let next = self.files.len();
        let number = *self
            .numbers
            .entry((topic.clone(), partition))
            .or_insert(next);
        if number == next {
            self.files.push(PartitionFile::new(&self.pool));
        }
        let file = &mut self.files[number];
        if file.block.remaining() < batch.len() {
            let mut larger = self.pool.allocate(file.block.len() + batch.len());
            larger.append(file.block.as_slice());
            file.block = larger;
        }
        file.block.append(batch);
        if !std::mem::replace(&mut file.is_written_to, true) {
            self.written_to.push(number);
        }
    }

    /// Makes everything that was appended durable.
    pub(crate) fn store(&mut self) -> io::Result<()> {
        if self.written_to.is_empty() {
            return Ok(());
        }
        let mut writes = Vec::new();
        for number in std::mem::take(&mut self.written_to) {
            let path = self.directory.join(number.to_string());
            writes.push(self.files[number].next_write(&self.ring, &self.pool, &path)?);
        }
        let ring = self.ring.clone();
        let write = move |PageWrite {
                              file,
                              position,
                              pages,
                          }| {
            let ring = ring.clone();
            async move {
                ring.write_at(&file, [pages], position, WriteSync::None)
                    .await
            }
        };
        let written = tasks::for_each(writes, WRITES_AT_ONCE, write);
        tasks::block_on(&self.ring, written)
            .into_iter()
            .collect::<io::Result<()>>()?;
        rustix::fs::syncfs(&self.file_system)?;
        Ok(())
    }
}

impl PartitionFile {
    fn new(pool: &ExtentPool) -> Self {
        Self {
            file: None,
            position: 0,
            reserved: 0,
            block: pool.allocate(PAGE_BYTES),
            is_written_to: false,
        }
    }

    /// Returns the next write. The last, partial page is kept, because more will be appended to it.
    fn next_write(&mut self, ring: &Ring, pool: &ExtentPool, path: &Path) -> io::Result<PageWrite> {
        self.is_written_to = false;
        let file = match &self.file {
            Some(file) => file.clone(),
            None => {
                let options = FileOptions {
                    write: true,
                    create_new: true,
                    direct: true,
                    ..FileOptions::default()
                };
                tasks::block_on(ring, ring.open(path, options))?
            }
        };
        self.file = Some(file.clone());
        let end = self.position + self.block.len() as u64;
        if end > self.reserved {
            let growth = end + GROW_BYTES - self.reserved;
            tasks::block_on(ring, ring.allocate(&file, self.reserved, growth))?;
            self.reserved += growth;
        }
        let full = self.block.len() / PAGE_BYTES * PAGE_BYTES;
        let mut last_page = pool.allocate(PAGE_BYTES);
        last_page.append(&self.block.as_slice()[full..]);
        self.block.zero_page_tail();
        let pages = self.block.padded_slice(0..self.block.len());
        let write = PageWrite {
            file,
            position: self.position,
            pages,
        };
        self.position += full as u64;
        self.block = last_page;
        Ok(write)
    }
}
