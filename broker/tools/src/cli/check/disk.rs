//! `millrace check --disk`: measures a disk with direct I/O in a temporary file. Shell; `capacity` interprets the result.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::os::unix::fs::{FileExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use std::{io, process, thread};

use admin::text::size;
use anyhow::{Context as _, Result, anyhow, ensure};
use host::directory::{LOCK_FILE, volume};
use host::file_system::FileSystem;
use runtime::clock;

use super::arguments::CheckArguments;
use super::capacity::Measurement;
use crate::cli::print_error;
use crate::tables::print_table;

/// The size of a small operation, and the alignment that direct I/O needs.
const BLOCK_BYTES: usize = 4 << 10;
const LARGE_BYTES: usize = 512 << 10;
/// The numbers of operations in flight. A network volume reaches its limits only with many.
const LARGE_DEPTH: usize = 8;
const SMALL_DEPTH: usize = 64;
/// Keeps the syncs below a volume's limit of operations, where they would measure its throttle.
const SYNC_PAUSE: Duration = Duration::from_millis(10);
/// Twice the default of `millrace.disk.reserve.bytes`, below which a broker on this disk would reject produce requests.
const FREE_BYTES_MIN: u64 = 512 << 20;
const OWNER_ONLY: u32 = 0o600;
const MEASUREMENTS: u32 = 5;

pub(super) fn run(arguments: &CheckArguments) -> Result<()> {
    let directory = &arguments.host.data;
    let file_bytes = u64::from(arguments.file_mib) << 20;
    let volume = volume(directory).context("cannot find out the free space")?;
    ensure!(
        volume.usable_bytes >= file_bytes + FREE_BYTES_MIN,
        "a file of {} would leave less than {} free in {}, which has {}: free some space, or lower --file-mib",
        size(file_bytes),
        size(FREE_BYTES_MIN),
        directory.display(),
        size(volume.usable_bytes)
    );
    let file = temporary_file(directory, file_bytes)?;
    if let Some(used) = directory_in_use(directory) {
        print_error(&format!(
            "warning: a broker runs in {}: the measurement slows it down, and gets only a share of the disk",
            used.display()
        ));
    }
    if let Some(weakness) = FileSystem::of(directory).weakness() {
        print_error(&format!("warning: {weakness}"));
    }
    let time = Duration::from_secs(arguments.seconds.into());
    let seconds = (MEASUREMENTS * time).as_secs();
    print_error(&format!("measuring for about {seconds} s"));
    let measurement = measure(&file, file_bytes, time)
        .with_context(|| format!("cannot measure {}", directory.display()))?;
    let table = measurement.table(host::cores::count());
    print_table(&table, arguments.host.json)
}

/// The file has no name, so the kernel frees it however this process ends.
fn temporary_file(directory: &Path, bytes: u64) -> Result<File> {
    let mut options = OpenOptions::new();
    options.read(true).write(true).mode(OWNER_ONLY);
    let unnamed = options.custom_flags(libc::O_DIRECT | libc::O_TMPFILE);
    let opened = match unnamed.open(directory) {
        Err(error) if error.raw_os_error() == Some(libc::EOPNOTSUPP) => {
            let name = format!(".millrace-check-{}-{}", process::id(), clock::now_ms());
            let path = directory.join(name);
            let named = options.custom_flags(libc::O_DIRECT).create_new(true);
            let opened = named.open(&path);
            // The file is created even if direct I/O is then refused.
            let removed = fs::remove_file(&path);
            opened.and_then(|file| removed.map(|()| file))
        }
        opened => opened,
    };
    let file = opened.map_err(|error| match error.raw_os_error() {
        Some(libc::EINVAL) => {
            anyhow!("its file system has no direct I/O, so only the page cache could be measured")
        }
        _ => error.into(),
    });
    let allocated = file.and_then(|file| {
        match host::reserve(&file, bytes) {
            Err(error) if error.raw_os_error() == Some(libc::EOPNOTSUPP) => {}
            reserved => reserved?,
        }
        file.set_len(bytes)?;
        Ok(file)
    });
    allocated.with_context(|| format!("cannot create a file in {}", directory.display()))
}

/// A locked data directory on the same file system: this one, one above it, or one directly below it.
fn directory_in_use(directory: &Path) -> Option<PathBuf> {
    let directory = directory.canonicalize().ok()?;
    let device = fs::metadata(&directory).ok()?.dev();
    let is_locked = |candidate: &PathBuf| {
        let path = candidate.join(LOCK_FILE);
        let is_here = fs::metadata(&path).is_ok_and(|lock| lock.is_file() && lock.dev() == device);
        let is_held = |lock: File| matches!(lock.try_lock_shared(), Err(TryLockError::WouldBlock));
        is_here && File::open(path).is_ok_and(is_held)
    };
    let below = fs::read_dir(&directory).into_iter().flatten().flatten();
    let above = directory.ancestors().map(Path::to_owned);
    let mut candidates = above.chain(below.map(|entry| entry.path()));
    candidates.find(is_locked)
}

fn measure(file: &File, file_bytes: u64, time: Duration) -> io::Result<Measurement> {
    const LARGE: u64 = LARGE_BYTES as u64;
    const BLOCK: u64 = BLOCK_BYTES as u64;
    // First, while the disk is idle.
    let syncs = sync_latencies(file, time)?;
    let large_writes = repeat(file, time, LARGE_BYTES, LARGE_DEPTH, &|buffer, index| {
        write(file, buffer, index * LARGE % file_bytes)
    })?;
    // A read of the rest would not reach the disk, and a write there would change the file's metadata.
    let written_bytes = file_bytes.min(large_writes.count * LARGE);
    let large_reads = repeat(file, time, LARGE_BYTES, LARGE_DEPTH, &|buffer, index| {
        file.read_exact_at(buffer, index * LARGE % written_bytes)
    })?;
    let any_block = || fastrand::u64(..written_bytes / BLOCK) * BLOCK;
    let small_writes = repeat(file, time, BLOCK_BYTES, SMALL_DEPTH, &|buffer, _| {
        write(file, buffer, any_block())
    })?;
    let small_reads = repeat(file, time, BLOCK_BYTES, SMALL_DEPTH, &|buffer, _| {
        file.read_exact_at(buffer, any_block())
    })?;
    Ok(Measurement {
        write_bytes: large_writes.per_second(LARGE),
        read_bytes: large_reads.per_second(LARGE),
        writes: small_writes.per_second(1),
        reads: small_reads.per_second(1),
        syncs,
    })
}

/// Overwrites one block, as a commit does in a journal.
fn sync_latencies(file: &File, time: Duration) -> io::Result<Vec<Duration>> {
    let mut buffer = Buffer::new(BLOCK_BYTES);
    let mut commit = || write(file, buffer.aligned(), 0).and_then(|()| file.sync_data());
    commit()?; // The first also changes the file's metadata.
    let deadline = clock::monotonic() + time;
    let mut latencies = Vec::new();
    while clock::monotonic() < deadline {
        #[expect(clippy::disallowed_methods, reason = "this thread runs no task")]
        thread::sleep(SYNC_PAUSE);
        let began = clock::monotonic();
        commit()?;
        latencies.push(clock::monotonic() - began);
    }
    latencies.sort_unstable();
    Ok(latencies)
}

/// Makes every block unique first, since a storage system may deduplicate.
fn write(file: &File, buffer: &mut [u8], offset: u64) -> io::Result<()> {
    for block in buffer.chunks_mut(BLOCK_BYTES) {
        block[..size_of::<u64>()].copy_from_slice(&fastrand::u64(..).to_le_bytes());
    }
    file.write_all_at(buffer, offset)
}

/// Takes a buffer and the number of operations that began before it.
type Operation<'a> = &'a (dyn Fn(&mut [u8], u64) -> io::Result<()> + Sync);

struct Completed {
    count: u64,
    elapsed: Duration,
}

impl Completed {
    fn per_second(&self, weight: u64) -> u64 {
        let total = u128::from(self.count) * u128::from(weight);
        u64::try_from(total * 1000 / self.elapsed.as_millis().max(1)).unwrap_or(u64::MAX)
    }
}

/// Repeats an operation on `depth` threads, at least once on each. The time includes a sync, so that the cache of a
/// drive does not count.
fn repeat(
    file: &File,
    time: Duration,
    bytes: usize,
    depth: usize,
    operation: Operation<'_>,
) -> io::Result<Completed> {
    let mut buffers = Vec::from_iter((0..depth).map(|_| Buffer::new(bytes)));
    let count = AtomicU64::new(0);
    let began = clock::monotonic();
    let work = |buffer: &mut Buffer| -> io::Result<()> {
        loop {
            operation(buffer.aligned(), count.fetch_add(1, Ordering::Relaxed))?;
            if clock::monotonic() >= began + time {
                return Ok(());
            }
        }
    };
    thread::scope(|scope| {
        let mut threads = Vec::new();
        for buffer in &mut buffers {
            threads.push(thread::Builder::new().spawn_scoped(scope, || work(buffer))?);
        }
        threads.into_iter().try_for_each(|thread| {
            let joined = thread.join();
            joined.map_err(|_| io::Error::other("a thread has panicked"))?
        })
    })?;
    file.sync_data()?;
    Ok(Completed {
        count: count.into_inner(),
        elapsed: clock::monotonic() - began,
    })
}

/// Random bytes, since a storage system may compress.
struct Buffer(Vec<u8>);

impl Buffer {
    fn new(bytes: usize) -> Self {
        let mut memory = vec![0; bytes + BLOCK_BYTES];
        fastrand::Rng::new().fill(&mut memory);
        Self(memory)
    }

    fn aligned(&mut self) -> &mut [u8] {
        let start = self.0.as_ptr().align_offset(BLOCK_BYTES);
        let bytes = self.0.len() - BLOCK_BYTES;
        &mut self.0[start..start + bytes]
    }
}
