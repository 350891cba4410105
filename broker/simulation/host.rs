//! A machine's disk and network interface. They replace the kernel under its ring.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

use runtime::ring::{Connecting, DirEntry, FileInfo, Request, Simulator};
use runtime::timeline::nanos;

use super::disk::{Disk, node, result};
use super::network::{self, Listeners};
use super::random::Random;
use super::world::{MachineId, World};

/// How a process crashes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stop {
    /// It is killed; the kernel and its page cache stay.
    Process,
    /// The machine is off: what was not synced is lost, in any part.
    Power,
}

/// The log directories, each on a device of its own. No real machine has these paths, so a call that bypasses the ring fails.
pub(crate) const LOG_DIRS: [&str; 2] = ["/simulated-disk-0", "/simulated-disk-1"];
/// How long an operation of a healthy disk takes, in microseconds.
pub(crate) const USUAL_LATENCY: (u64, u64) = (20, 400);

const STALL_INTERVAL: Duration = Duration::from_secs(4);

/// The default of `millrace.disk.reserve.bytes`.
const RESERVE_BYTES: u64 = 256 << 20;

/// What is wrong with the device of a log directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DiskFault {
    /// Every operation fails with `EIO`; a write may be done in part.
    Failed,
    /// Operations that need space fail with `ENOSPC`.
    Full,
    /// Operations succeed, but the free space is below the reserve.
    BelowReserve,
    /// Only the reserve is free, so appends are accepted, but no copy fits.
    AtReserve,
    /// Operations of the ring do not complete.
    Hung,
}

#[derive(Debug)]
pub(crate) struct Host {
    id: MachineId,
    world: Rc<World>,
    listeners: Rc<Listeners>,
    state: RefCell<State>,
}

#[derive(Debug)]
struct State {
    disk: Disk,
    random: Random,
    /// How long an operation takes, in microseconds.
    latency: (u64, u64),
    /// The only log directory that has that latency.
    slow_directory: Option<usize>,
    /// Nothing completes in the first half of each [`STALL_INTERVAL`].
    keeps_stalling: bool,
    /// The ids of the operations in flight, by completion time.
    in_flight: BTreeMap<(Duration, u64), u64>,
    begun: BTreeMap<u64, u64>,
    /// The process ends: each operation in flight completes fully, partly or not at all.
    is_stopping: bool,
    /// By log directory.
    faults: BTreeMap<usize, DiskFault>,
    has_had_fault: bool,
    /// The log directory of each open file.
    directories: BTreeMap<i32, usize>,
    /// Operations that wait for a hung device.
    hung: Vec<u64>,
}

impl Host {
    pub(crate) fn new(id: MachineId, world: &Rc<World>, listeners: &Rc<Listeners>) -> Rc<Self> {
        let random = world.random.borrow_mut().fork();
        let state = State {
            disk: empty_disk(),
            random,
            latency: USUAL_LATENCY,
            slow_directory: None,
            keeps_stalling: false,
            in_flight: BTreeMap::new(),
            begun: BTreeMap::new(),
            is_stopping: false,
            faults: BTreeMap::new(),
            has_had_fault: false,
            directories: BTreeMap::new(),
            hung: Vec::new(),
        };
        Rc::new(Self {
            id,
            world: Rc::clone(world),
            listeners: Rc::clone(listeners),
            state: RefCell::new(state),
        })
    }

    /// When the next operation is done.
    pub(crate) fn next_due(&self) -> Option<Duration> {
        let state = self.state.borrow();
        state.in_flight.first_key_value().map(|((due, _), _)| *due)
    }

    /// The process ends now; its ring then reaps the operations in flight.
    pub(crate) fn begin_stop(&self) {
        self.state.borrow_mut().is_stopping = true;
    }

    /// What the disk has after a stop.
    pub(crate) fn stop(&self, stop: Stop) {
        let state = &mut *self.state.borrow_mut();
        // whatever the end of its tasks has begun
        state.in_flight.clear();
        state.begun.clear();
        state.hung.clear();
        state.is_stopping = false;
        match stop {
            Stop::Process => state.disk.lose_process(),
            Stop::Power => state.disk.lose_power(&mut state.random),
        }
    }

    /// Access to the files from outside the broker, as an operator has.
    pub(crate) fn with_disk<R>(&self, access: impl FnOnce(&mut Disk, &mut Random) -> R) -> R {
        let state = &mut *self.state.borrow_mut();
        access(&mut state.disk, &mut state.random)
    }

    pub(crate) fn break_disk(&self, directory: usize, fault: DiskFault) {
        let state = &mut *self.state.borrow_mut();
        state.faults.insert(directory, fault);
        state.has_had_fault = true;
    }

    /// Ends all faults of the devices; hung operations complete.
    pub(crate) fn repair_disks(&self) {
        let state = &mut *self.state.borrow_mut();
        state.faults.clear();
        for id in std::mem::take(&mut state.hung) {
            state.schedule(id, None, self.world.now());
        }
    }

    pub(crate) fn has_had_disk_fault(&self) -> bool {
        self.state.borrow().has_had_fault
    }

    pub(crate) fn has_disk_fault(&self) -> bool {
        !self.state.borrow().faults.is_empty()
    }

    pub(crate) fn set_latency(&self, micros: (u64, u64)) {
        let state = &mut *self.state.borrow_mut();
        (state.latency, state.slow_directory, state.keeps_stalling) = (micros, None, false);
    }

    pub(crate) fn set_latency_of(&self, directory: usize, micros: (u64, u64)) {
        self.set_latency(micros);
        self.state.borrow_mut().slow_directory = Some(directory);
    }

    /// Until the next change of the latency.
    pub(crate) fn keep_stalling(&self) {
        self.state.borrow_mut().keeps_stalling = true;
    }
}

pub(crate) fn empty_disk() -> Disk {
    let mut disk = Disk::new();
    for directory in LOG_DIRS {
        disk.make_dir(Path::new(directory)).unwrap();
    }
    disk.keep_all();
    disk
}

impl State {
    /// What a stop leaves of an operation.
    fn interrupt(&mut self, request: Request<'_>, moment: u64) {
        let is_sync = matches!(request, Request::Sync { .. });
        if !is_sync && self.random.chance(500) {
            self.disk.half_done(request, &mut self.random);
        } else if self.random.chance(500) {
            let _ = self.disk.carry_out(request, moment, &mut self.random);
        }
    }

    fn schedule(&mut self, id: u64, directory: Option<usize>, mut now: Duration) {
        let is_spared = self
            .slow_directory
            .is_some_and(|slow| Some(slow) != directory);
        let micros = if is_spared {
            USUAL_LATENCY
        } else {
            self.latency
        };
        if self.keeps_stalling {
            let into_interval = Duration::from_nanos(nanos(now) % nanos(STALL_INTERVAL));
            now += (STALL_INTERVAL / 2).saturating_sub(into_interval);
        }
        let latency = Duration::from_micros(self.random.between(micros));
        self.in_flight.insert((now + latency, id), id);
    }

    fn directory_of(&self, request: &Request<'_>) -> Option<usize> {
        match request {
            Request::Open { path, .. }
            | Request::MakeDir { path }
            | Request::Rename { from: path, .. }
            | Request::Unlink { path, .. } => LOG_DIRS.iter().position(|dir| path.starts_with(dir)),
            Request::Read { file, .. }
            | Request::Write { file, .. }
            | Request::Sync { file }
            | Request::Allocate { file, .. }
            | Request::Truncate { file, .. } => self.directories.get(file).copied(),
        }
    }

    fn fault_of(&self, request: &Request<'_>) -> Option<DiskFault> {
        if self.faults.is_empty() {
            return None;
        }
        self.faults.get(&self.directory_of(request)?).copied()
    }

    /// Carries out an operation that began at `moment`, as far as its device does.
    fn carry_out(&mut self, request: Request<'_>, moment: u64) -> i32 {
        match self.fault_of(&request) {
            Some(DiskFault::Failed) => {
                self.disk.half_done(request, &mut self.random);
                return -libc::EIO;
            }
            Some(DiskFault::Full) if self.disk.needs_space(&request) => return -libc::ENOSPC,
            Some(
                DiskFault::BelowReserve | DiskFault::AtReserve | DiskFault::Full | DiskFault::Hung,
            )
            | None => {}
        }
        let is_open = matches!(request, Request::Open { .. });
        let opened_in = is_open.then(|| self.directory_of(&request)).flatten();
        let outcome = result(self.disk.carry_out(request, moment, &mut self.random));
        if let Some(directory) = opened_in {
            self.directories.insert(outcome, directory);
        }
        outcome
    }
}

impl Simulator for Host {
    fn begin(&self, id: u64, request: &Request<'_>) {
        let state = &mut *self.state.borrow_mut();
        let moment = state.disk.moment();
        state.begun.insert(id, moment);
        if state.fault_of(request) == Some(DiskFault::Hung) {
            state.hung.push(id);
        } else {
            state.schedule(id, state.directory_of(request), self.world.now());
        }
    }

    /// Time passes outside.
    fn pass(&self, _timeout: Option<Duration>) {}

    fn next_due(&self) -> Option<u64> {
        let state = &mut *self.state.borrow_mut();
        let first = state.in_flight.first_entry()?;
        let is_due = first.key().0 <= self.world.now() || state.is_stopping;
        is_due.then(|| first.remove())
    }

    fn complete(&self, id: u64, request: Request<'_>) -> i32 {
        let state = &mut *self.state.borrow_mut();
        let moment = state.begun.remove(&id).unwrap_or_default();
        state.disk.now = self.world.now();
        if state.is_stopping {
            state.interrupt(request, moment);
            return -libc::EIO;
        }
        state.carry_out(request, moment)
    }

    fn call(&self, request: Request<'_>) -> i32 {
        let state = &mut *self.state.borrow_mut();
        let moment = state.disk.moment();
        state.carry_out(request, moment)
    }

    fn read_file(&self, path: &Path) -> io::Result<Vec<u8>> {
        let state = self.state.borrow();
        let found = state.disk.find(path).and_then(|node| state.disk.file(node));
        let file = found.map_err(io::Error::from_raw_os_error)?;
        let mut bytes = vec![0; usize::try_from(file.now.len()).unwrap()];
        file.now.read(0, &mut bytes);
        Ok(bytes)
    }

    fn list_dir(&self, path: &Path) -> io::Result<Vec<DirEntry>> {
        let state = self.state.borrow();
        let names = state
            .disk
            .list(path)
            .map_err(io::Error::from_raw_os_error)?;
        let entries = names.into_iter().map(|(name, is_dir)| DirEntry {
            name: name.into(),
            is_dir,
        });
        Ok(entries.collect())
    }

    fn file_info(&self, path: &Path) -> io::Result<FileInfo> {
        let state = self.state.borrow();
        let node = state
            .disk
            .find(path)
            .map_err(io::Error::from_raw_os_error)?;
        let file = state.disk.file(node).ok();
        Ok(FileInfo {
            bytes: file.map_or(0, |file| file.now.len()),
            modified_ms: file.map_or(0, |file| i64::try_from(file.modified.as_millis()).unwrap()),
        })
    }

    fn set_modified(&self, path: &Path, modified: Duration) -> io::Result<()> {
        let disk = &mut self.state.borrow_mut().disk;
        let file = disk.find(path).and_then(|node| disk.file_mut(node));
        file.map_err(io::Error::from_raw_os_error)?.modified = modified;
        Ok(())
    }

    fn free_bytes(&self, path: &Path) -> Option<u64> {
        let directory = LOG_DIRS.iter().position(|dir| path.starts_with(dir))?;
        match self.state.borrow().faults.get(&directory)? {
            DiskFault::BelowReserve => Some(RESERVE_BYTES / 4),
            DiskFault::AtReserve => Some(RESERVE_BYTES),
            DiskFault::Failed | DiskFault::Full | DiskFault::Hung => None,
        }
    }

    fn file_len(&self, file: i32) -> u64 {
        let state = self.state.borrow();
        state.disk.file(node(file)).map_or(0, |file| file.now.len())
    }

    fn connect(&self, address: SocketAddr) -> Connecting {
        network::connect(&self.world, &self.listeners, self.id, address)
    }
}
