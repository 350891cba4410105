//! How busy this machine's cores, disks and network interfaces are, from /proc and /sys. What
//! cannot be read is left out. Shell.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use host::proc_text::{TICKS_PER_SECOND, TaskStat};
use serde::{Deserialize, Serialize};

use super::now;

/// The flag of a kernel thread in /proc/PID/stat.
const PF_KTHREAD: u64 = 0x0020_0000;
/// The kernel truncates the names of a JVM's compiler threads to `C1 CompilerThre` and `C2 CompilerThre`.
const COMPILER_THREAD: &str = " CompilerThre";

/// The busy shares of the measured time, from 0 to 1.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Utilization {
    /// Of the cores that local brokers may use, or of their busiest thread if that is more.
    pub(crate) broker_cpu: Option<f64>,
    /// Of the busiest block device, if the brokers are local.
    pub(crate) disk: Option<f64>,
    /// Of the busiest interface that reports its speed.
    pub(crate) network: Option<f64>,
    /// The CPU time of the kernel's threads, which includes the writeback of the page cache.
    pub(crate) kernel_cpu_seconds: f64,
}

/// The seconds that each of several things has counted so far.
type Seconds = BTreeMap<PathBuf, f64>;

#[derive(Debug, Default)]
pub(super) struct MachineSample {
    at: u64,
    idle_broker_cores: Seconds,
    broker_threads: Seconds,
    kernel_threads: Seconds,
    disks: Seconds,
    interfaces: Seconds,
}

impl MachineSample {
    pub(super) fn take(broker_pids: &[u32]) -> Self {
        let mut sample = Self {
            at: now(),
            interfaces: entries("/sys/class/net").flat_map(transfer_times).collect(),
            ..Self::default()
        };
        if broker_pids.is_empty() {
            return sample;
        }
        let threads = threads_of(broker_pids);
        sample.idle_broker_cores = idle_times(
            &broker_pids
                .iter()
                .flat_map(|pid| host::cores::allowed_to(*pid).unwrap_or_default())
                .collect(),
        );
        sample.broker_threads = threads.filter_map(|task| cpu_time(task, 0)).collect();
        sample.disks = entries("/sys/block").filter_map(busy_time).collect();
        let processes = entries("/proc");
        sample.kernel_threads = processes
            .filter_map(|task| cpu_time(task, PF_KTHREAD))
            .collect();
        sample
    }

    pub(super) fn since(&self, earlier: &Self) -> Utilization {
        let seconds = self.at.saturating_sub(earlier.at).max(1) as f64 / 1e9;
        let growth = |of: fn(&Self) -> &Seconds| growth(of(earlier), of(self));
        let busiest = |of| Some((growth(of).reduce(f64::max)? / seconds).min(1.0));
        let idle: f64 = growth(|sample| &sample.idle_broker_cores).sum();
        let cores_share = match self.idle_broker_cores.len() {
            0 => 0.0,
            cores => 1.0 - idle / seconds / cores as f64,
        };
        Utilization {
            broker_cpu: busiest(|sample| &sample.broker_threads)
                .map(|share| share.max(cores_share)),
            disk: busiest(|sample| &sample.disks),
            network: busiest(|sample| &sample.interfaces),
            kernel_cpu_seconds: growth(|sample| &sample.kernel_threads).sum(),
        }
    }
}

/// The CPU time of the just-in-time compilers of those brokers that run on a JVM.
#[derive(Debug, Default)]
pub(super) struct CompilerTime(Seconds);

impl CompilerTime {
    /// Returns the seconds since the previous call. A JVM starts and ends such threads as it needs them.
    pub(super) fn advance(&mut self, broker_pids: &[u32]) -> f64 {
        let is_compiler = |task: &PathBuf| read(task.join("comm")).contains(COMPILER_THREAD);
        let times = threads_of(broker_pids)
            .filter(is_compiler)
            .filter_map(|task| cpu_time(task, 0));
        let earlier = std::mem::replace(&mut self.0, times.collect());
        growth(&earlier, &self.0).sum()
    }
}

fn growth(earlier: &Seconds, later: &Seconds) -> impl Iterator<Item = f64> {
    later
        .iter()
        .map(|(name, value)| value - earlier.get(name).unwrap_or(&0.0))
}

pub(super) fn threads_of(pids: &[u32]) -> impl Iterator<Item = PathBuf> {
    pids.iter()
        .flat_map(|pid| entries(format!("/proc/{pid}/task")))
}

fn entries(directory: impl AsRef<Path>) -> impl Iterator<Item = PathBuf> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    entries.map(|entry| entry.path())
}

fn read(file: impl AsRef<Path>) -> String {
    fs::read_to_string(file).unwrap_or_default()
}

fn column(line: &str, index: usize) -> Option<u64> {
    line.split_whitespace().nth(index)?.parse().ok()
}

fn idle_times(cores: &BTreeSet<usize>) -> Seconds {
    let of_core = |line: &str| {
        let (core, times) = line.strip_prefix("cpu")?.split_once(' ')?;
        let (idle, io_wait) = (column(times, 3)?, column(times, 4)?);
        let seconds = (idle + io_wait) as f64 / TICKS_PER_SECOND;
        cores
            .contains(&core.parse().ok()?)
            .then(|| (core.into(), seconds))
    };
    read("/proc/stat").lines().filter_map(of_core).collect()
}

/// The CPU time of a task that has these flags.
fn cpu_time(task: PathBuf, wanted_flags: u64) -> Option<(PathBuf, f64)> {
    let stat = TaskStat::parse(&read(task.join("stat")))?;
    let seconds = stat.user_seconds + stat.system_seconds;
    (stat.flags & wanted_flags == wanted_flags).then_some((task, seconds))
}

/// The time during which a block device had requests in flight.
fn busy_time(device: PathBuf) -> Option<(PathBuf, f64)> {
    let millis = column(&read(device.join("stat")), 9)?;
    Some((device, millis as f64 / 1e3))
}

/// For each direction, the time that an interface's bytes take at its speed.
fn transfer_times(interface: PathBuf) -> impl Iterator<Item = (PathBuf, f64)> {
    let megabits = column(&read(interface.join("speed")), 0).filter(|speed| *speed > 0);
    ["rx_bytes", "tx_bytes"]
        .into_iter()
        .filter_map(move |name| {
            let bytes_per_second = megabits? as f64 * 1e6 / 8.0;
            let counter = interface.join("statistics").join(name);
            let bytes = column(&read(&counter), 0)?;
            Some((counter, bytes as f64 / bytes_per_second))
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_compiler_threads_count() {
        for (name, counts) in [("GC Thread#0", false), ("C2 CompilerThread0", true)] {
            let compute = || {
                while cpu_time("/proc/thread-self".into(), 0).unwrap().1 == 0.0 {}
                CompilerTime::default().advance(&[std::process::id()])
            };
            let thread = std::thread::Builder::new().name(name.to_owned());
            assert_eq!(thread.spawn(compute).unwrap().join().unwrap() > 0.0, counts);
        }
    }
}
