//! The world that the engine runs in: the disk, the operations in flight, the time. It takes the
//! kernel's place under a ring, and stops the process or cuts the power when it is time.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::future::poll_fn;
use std::io;
use std::path::Path;
use std::rc::Rc;
use std::task::{Poll, Waker};
use std::time::Duration;

use runtime::clock;
use runtime::ring::{DirEntry, FileInfo, Request, Simulator};

use super::disk::{Disk, Errno, node, result};
use super::faults::Faults;
use super::invariants::Violation;
use super::random::Random;
use super::trace::{describe, kind};

/// Simulated time that one process may take.
const PROCESS_TIME_MAX: Duration = Duration::from_secs(3_600);
/// Turns of the engine without any time passing.
const TURNS_MAX: u64 = 2_000_000;

/// How a process ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stop {
    /// The process is killed.
    Process,
    /// The page cache is lost too.
    Power,
}

/// The simulated kernel, disk and clock.
#[derive(Debug)]
pub(crate) struct World(RefCell<State>);

#[derive(Debug)]
struct State {
    disk: Disk,
    /// Of the present process.
    faults: Faults,
    usual_faults: Faults,
    random: Random,
    now: Duration,
    /// Operations in flight, by the time at which they are done.
    queue: BTreeMap<(Duration, u64), u64>,
    /// The disk's moment at which each began.
    begun: HashMap<u64, u64>,
    operations: u64,
    /// The number of the operation at which the process ends.
    stop_at: Option<u64>,
    process_began: Duration,
    turns: u64,
    /// Nothing that happens counts any more.
    over: bool,
    /// Those that were in flight when it ended.
    interrupted: BTreeSet<u64>,
    violation: Option<Violation>,
    waker: Option<Waker>,
    /// Of everything that happened.
    digest: u64,
}

impl World {
    pub(crate) fn new(faults: Faults, random: Random) -> Rc<Self> {
        let mut disk = Disk::new();
        let _made = disk.make_dir(Path::new("/data"));
        let mut state = State {
            disk,
            faults: faults.clone(),
            usual_faults: faults,
            random,
            now: Duration::ZERO,
            queue: BTreeMap::new(),
            begun: HashMap::new(),
            operations: 0,
            stop_at: None,
            process_began: Duration::ZERO,
            turns: 0,
            over: false,
            interrupted: BTreeSet::new(),
            violation: None,
            waker: None,
            digest: 0,
        };
        state.disk.sync(0, u64::MAX, &mut state.random);
        clock::simulate(Duration::ZERO);
        Rc::new(Self(RefCell::new(state)))
    }

    /// A new process, which ends after so many operations.
    pub(crate) fn begin_process(&self, operations: Option<u64>) {
        let mut state = self.0.borrow_mut();
        state.over = false;
        state.faults = state.usual_faults.clone();
        state.stop_at = operations.map(|count| state.operations + count);
        state.process_began = state.now;
        state.turns = 0;
        assert!(state.queue.is_empty(), "operations of an earlier process");
    }

    /// Resolves when the process is over.
    pub(crate) async fn over(&self) {
        poll_fn(|context| {
            let mut state = self.0.borrow_mut();
            if state.over {
                return Poll::Ready(());
            }
            state.waker = Some(context.waker().clone());
            Poll::Pending
        })
        .await;
    }

    pub(crate) fn is_over(&self) -> bool {
        self.0.borrow().over
    }

    /// Ends the process now.
    pub(crate) fn stop(&self) {
        self.0.borrow_mut().end();
    }

    pub(crate) fn report(&self, violation: Violation) {
        let mut state = self.0.borrow_mut();
        if !state.over {
            state.violation.get_or_insert(violation);
            state.end();
        }
    }

    /// Notes a broken invariant of a process that is over.
    pub(crate) fn note(&self, violation: Violation) {
        self.0.borrow_mut().violation.get_or_insert(violation);
    }

    /// From now on everything works in this process.
    pub(crate) fn no_more_failures(&self) {
        self.0.borrow_mut().faults.clear();
    }

    pub(crate) fn violation(&self) -> Option<Violation> {
        self.0.borrow().violation.clone()
    }

    /// What the stop leaves of the disk. Nothing may be in flight any more.
    pub(crate) fn settle(&self, stop: Stop) {
        let state = &mut *self.0.borrow_mut();
        assert!(state.queue.is_empty(), "operations that nobody waits for");
        state.interrupted.clear();
        state.begun.clear();
        match stop {
            Stop::Process => state.disk.lose_process(),
            Stop::Power => state.disk.lose_power(&mut state.random),
        }
    }

    /// Changes a bit of a segment, of another file of a partition, or of the inventory.
    pub(crate) fn flip(&self) -> Option<String> {
        let state = &mut *self.0.borrow_mut();
        let mut files = state.disk.files();
        files.retain(|(path, _)| path.matches('/').count() > 2 || path.contains("inventory"));
        let path = pick(&files, &mut state.random)?;
        let node = state.disk.find(Path::new(path)).unwrap();
        let bytes = state.disk.file(node).unwrap().now.len();
        if bytes == 0 {
            return None;
        }
        let (at, bit) = (state.random.below(bytes), state.random.below(8));
        let file = state.disk.file_mut(node).unwrap();
        file.flip(at, u8::try_from(bit).unwrap());
        Some(format!("bit {bit} of byte {at} of {path}"))
    }

    /// Loses the files of a partition, and in half of the cases its directory.
    pub(crate) fn lose_directory(&self) {
        let state = &mut *self.0.borrow_mut();
        let mut files = state.disk.files();
        files.retain(|(path, _)| path.matches('/').count() > 2);
        let Some(lost) = pick(&files, &mut state.random) else {
            return;
        };
        let dir = Path::new(lost).parent().unwrap();
        tracing::info!("{} is lost", dir.display());
        let of_dir = files.iter().map(|(path, _)| Path::new(path));
        for path in of_dir.filter(|path| path.parent() == Some(dir)) {
            state.disk.unlink(path, false).unwrap();
        }
        if state.random.chance(500) {
            state.disk.unlink(dir, true).unwrap();
        }
        state.disk.keep_all();
    }

    /// Names of files that a directory no longer has, and that a power failure could bring back with bytes.
    pub(crate) fn may_return(&self, dir: &Path) -> Vec<String> {
        self.0.borrow().disk.may_return(dir).unwrap_or_default()
    }

    pub(crate) fn operations(&self) -> u64 {
        self.0.borrow().operations
    }

    pub(crate) fn digest(&self) -> u64 {
        self.0.borrow().digest
    }
}

impl State {
    fn end(&mut self) {
        if !std::mem::replace(&mut self.over, true) {
            self.interrupted = self.queue.values().copied().collect();
        }
        if let Some(waker) = self.waker.take() {
            waker.wake();
        }
    }

    /// Counts an operation; false when it is too late for it.
    fn step(&mut self, what: u64) -> bool {
        if self.over {
            return false;
        }
        self.operations += 1;
        tracing::debug!("operation {} at {:?}: {what}", self.operations, self.now);
        self.digest = self
            .digest
            .rotate_left(5)
            .wrapping_add(what)
            .wrapping_mul(0x9E37_79B9);
        if self.stop_at == Some(self.operations) {
            self.end();
        }
        !self.over
    }

    fn advance(&mut self, to: Duration) {
        self.now = self.now.max(to);
        self.disk.now = self.now;
        clock::simulate(self.now);
    }

    fn fails(&mut self, request: &Request<'_>) -> Option<Errno> {
        let faults = &self.faults;
        let (fails, may_be_short) = match request {
            Request::Read { .. } => (faults.read_fails, true),
            Request::Write { .. } => (faults.write_fails, true),
            Request::Sync { .. } => (faults.sync_fails, false),
            Request::Open { .. }
            | Request::MakeDir { .. }
            | Request::Rename { .. }
            | Request::Unlink { .. }
            | Request::Allocate { .. }
            | Request::Truncate { .. } => (faults.name_fails, false),
        };
        let (again, full) = (faults.again, faults.is_full(self.now));
        if may_be_short && self.random.chance(again) {
            return Some(self.random.choose(&[libc::EINTR, libc::EAGAIN]));
        }
        if matches!(request, Request::Open { .. }) && self.random.chance(again) {
            return Some(libc::EMFILE);
        }
        if full && self.disk.needs_space(request) {
            return Some(libc::ENOSPC);
        }
        self.random.chance(fails).then_some(libc::EIO)
    }

    /// Carries an operation out that began at `moment`.
    fn perform(&mut self, request: Request<'_>, moment: u64) -> Result<usize, Errno> {
        tracing::debug!("{}", describe(&request));
        if let Some(error) = self.fails(&request) {
            if error == libc::EIO {
                self.disk.half_done(request, &mut self.random);
            }
            return Err(error);
        }
        match request {
            Request::Read {
                file,
                into,
                position,
            } => {
                let length = self.shortened(into.len());
                let into = &mut into[..length];
                self.carry_out(
                    Request::Read {
                        file,
                        into,
                        position,
                    },
                    moment,
                )
            }
            Request::Write {
                file,
                parts,
                position,
                durable,
            } => {
                let bytes = parts.concat();
                let length = self.shortened(bytes.len());
                let (file, position) = if durable {
                    // The last large append would be gone, and nothing else knows of it yet.
                    (file, position)
                } else {
                    self.misplaced(file, position)
                };
                let parts = vec![&bytes[..length]];
                self.carry_out(
                    Request::Write {
                        file,
                        parts,
                        position,
                        durable,
                    },
                    moment,
                )
            }
            Request::Open { .. }
            | Request::MakeDir { .. }
            | Request::Rename { .. }
            | Request::Unlink { .. }
            | Request::Sync { .. }
            | Request::Allocate { .. }
            | Request::Truncate { .. } => self.carry_out(request, moment),
        }
    }

    fn carry_out(&mut self, request: Request<'_>, moment: u64) -> Result<usize, Errno> {
        self.disk.carry_out(request, moment, &mut self.random)
    }

    /// An operation that a stop interrupted: it is done, or not, or in part.
    fn interrupt(&mut self, request: Request<'_>, moment: u64) {
        let is_sync = matches!(request, Request::Sync { .. });
        if !is_sync && self.random.chance(500) {
            self.disk.half_done(request, &mut self.random);
        } else if self.random.chance(500) {
            let _result = self.perform(request, moment);
        }
    }

    fn shortened(&mut self, bytes: usize) -> usize {
        if bytes <= 4096 || !self.random.chance(self.faults.short) {
            return bytes;
        }
        let pages = self.random.between((1, bytes as u64 / 4096));
        usize::try_from(pages).unwrap() * 4096
    }

    /// Where a write really goes.
    fn misplaced(&mut self, file: i32, position: u64) -> (i32, u64) {
        if !self.random.chance(self.faults.misplaced) {
            return (file, position);
        }
        let files = self.disk.files();
        let is_segment = |path: &str| path.ends_with(".log");
        if !files
            .iter()
            .any(|(path, at)| *at == node(file) && is_segment(path))
        {
            return (file, position);
        }
        // Earlier in the same file: batches do not say which log they are of, so one of another log
        // that has the same offset would pass for the right one. And not onto a large append: the
        // last one is known to have been durable only by what follows it.
        let page = self.random.below(position / 4096 + 1);
        if self.disk.file(node(file)).unwrap().is_direct(page) {
            return (file, position);
        }
        tracing::info!("the write at {position} of file {file} is misplaced");
        (file, page * 4096)
    }
}

impl Simulator for World {
    fn begin(&self, id: u64, request: &Request<'_>) {
        let state = &mut *self.0.borrow_mut();
        let began = state.step(kind(request));
        let slow = state.random.chance(state.faults.slow);
        let micros = if slow { (1_000, 200_000) } else { (20, 600) };
        let takes = Duration::from_micros(state.random.between(micros));
        let done = if began { state.now + takes } else { state.now };
        state.begun.insert(id, state.disk.moment());
        state
            .queue
            .insert((done, state.begun.len() as u64 ^ id), id);
        if state.over && began {
            state.interrupted.insert(id);
        }
    }

    fn pass(&self, timeout: Option<Duration>) {
        let state = &mut *self.0.borrow_mut();
        let next = state.queue.first_key_value().map(|((due, _), _)| *due);
        let until = timeout.map(|timeout| state.now + timeout);
        let to = match (next, until) {
            (Some(next), Some(until)) => next.min(until),
            (Some(one), None) | (None, Some(one)) => one,
            (None, None) if state.over => return,
            (None, None) => {
                let detail = "no operation is under way, and nobody waits for a time";
                state.violation = Some(Violation::new("NothingIsStuck", detail));
                state.end();
                return;
            }
        };
        state.turns += 1;
        let late = state.now > state.process_began + PROCESS_TIME_MAX || state.turns > TURNS_MAX;
        if late && !state.over {
            let detail = format!("at {:?} a process has not ended", state.now);
            state.violation = Some(Violation::new("NothingIsStuck", detail));
            state.end();
        }
        // Turns take time too.
        let turn = Duration::from_micros(state.random.between((1, 9)));
        state.advance(to.max(state.now + turn));
    }

    fn next_due(&self) -> Option<u64> {
        let state = &mut *self.0.borrow_mut();
        let first = state.queue.first_entry()?;
        (first.key().0 <= state.now || state.over).then(|| first.remove())
    }

    fn complete(&self, id: u64, request: Request<'_>) -> i32 {
        let state = &mut *self.0.borrow_mut();
        let moment = state.begun.remove(&id).unwrap_or_default();
        if !state.step(kind(&request) + 16) {
            state.end();
            if state.interrupted.remove(&id) {
                state.interrupt(request, moment);
            }
            return -libc::EIO;
        }
        result(state.perform(request, moment))
    }

    fn call(&self, request: Request<'_>) -> i32 {
        let state = &mut *self.0.borrow_mut();
        if !state.step(kind(&request) + 32) {
            return -libc::EIO;
        }
        // A plain call goes on by itself after a part. It is recovery's, and is not misplaced: it
        // could hit the last large append, which nothing else knows of.
        let usual = state.faults.clone();
        (state.faults.short, state.faults.again) = (0, 0);
        state.faults.misplaced = 0;
        let moment = state.disk.moment();
        let done = state.perform(request, moment);
        state.faults = usual;
        result(done)
    }

    fn read_file(&self, path: &Path) -> io::Result<Vec<u8>> {
        tracing::debug!("read {}", path.display());
        let state = &mut *self.0.borrow_mut();
        if !state.step(64) || state.random.chance(state.faults.read_fails) {
            return Err(io::Error::from_raw_os_error(libc::EIO));
        }
        let node = state
            .disk
            .find(path)
            .map_err(io::Error::from_raw_os_error)?;
        let file = state
            .disk
            .file(node)
            .map_err(io::Error::from_raw_os_error)?;
        let mut bytes = vec![0; usize::try_from(file.now.len()).unwrap()];
        file.now.read(0, &mut bytes);
        Ok(bytes)
    }

    fn list_dir(&self, path: &Path) -> io::Result<Vec<DirEntry>> {
        let state = &mut *self.0.borrow_mut();
        if !state.step(65) {
            return Err(io::Error::from_raw_os_error(libc::EIO));
        }
        let names = state
            .disk
            .list(path)
            .map_err(io::Error::from_raw_os_error)?;
        tracing::debug!("{} has {names:?}", path.display());
        let entries = names.into_iter().map(|(name, is_dir)| DirEntry {
            name: name.into(),
            is_dir,
        });
        Ok(entries.collect())
    }

    fn file_info(&self, path: &Path) -> io::Result<FileInfo> {
        let state = self.0.borrow();
        let node = state
            .disk
            .find(path)
            .map_err(io::Error::from_raw_os_error)?;
        let Ok(file) = state.disk.file(node) else {
            return Ok(FileInfo {
                bytes: 0,
                modified_ms: 0,
            });
        };
        Ok(FileInfo {
            bytes: file.now.len(),
            modified_ms: i64::try_from(file.modified.as_millis()).unwrap(),
        })
    }

    fn set_modified(&self, path: &Path, modified: Duration) -> io::Result<()> {
        let disk = &mut self.0.borrow_mut().disk;
        let file = disk.find(path).and_then(|node| disk.file_mut(node));
        file.map_err(io::Error::from_raw_os_error)?.modified = modified;
        Ok(())
    }

    fn file_len(&self, file: i32) -> u64 {
        let state = self.0.borrow();
        state.disk.file(node(file)).map_or(0, |file| file.now.len())
    }
}

/// The path of one of the files.
fn pick<'a>(files: &'a [(String, usize)], random: &mut Random) -> Option<&'a str> {
    let count = files.len() as u64;
    let picked = (count > 0).then(|| random.below(count))?;
    let (path, _) = &files[usize::try_from(picked).unwrap()];
    Some(path)
}
