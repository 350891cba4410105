//! Reads the kernel settings that affect a broker. Shell; `tuning` has the values that they should have.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use admin::text::join;
use host::cores;

use super::tuning::{Disk, KernelSetting, Persistence, SYSCTLS};

const CLOCKS: &str = "/sys/devices/system/clocksource/clocksource0";
const SLOW_CLOCKS: [&str; 3] = ["hpet", "acpi_pm", "xen"];

/// Those that exist on this machine.
pub(super) fn settings(data: &Path) -> Vec<KernelSetting> {
    let sysctls = SYSCTLS.iter().filter_map(|sysctl| {
        let file = Path::new("/proc/sys").join(sysctl.name.replace('.', "/"));
        let current = read(&file)?;
        Some(KernelSetting {
            file,
            recommended: sysctl.recommended_for(&current),
            current,
            reason: sysctl.reason,
            persistence: Some(Persistence::Sysctl(sysctl.name)),
        })
    });
    let governors = cores::allowed().unwrap_or_default().into_iter();
    sysctls
        .chain(governors.filter_map(governor))
        .chain(clock_source())
        .chain(scheduler(data))
        .collect()
}

/// The words of a file, separated by spaces.
fn read(file: &Path) -> Option<String> {
    Some(join(fs::read_to_string(file).ok()?.split_whitespace(), " "))
}

fn governor(core: usize) -> Option<KernelSetting> {
    let file = PathBuf::from(format!(
        "/sys/devices/system/cpu/cpu{core}/cpufreq/scaling_governor"
    ));
    let current = read(&file)?;
    Some(KernelSetting {
        file,
        recommended: (current != "performance").then(|| "performance".into()),
        current,
        reason: "a core that has slowed down responds late",
        persistence: Some(Persistence::Tmpfiles),
    })
}

fn clock_source() -> Option<KernelSetting> {
    let file = Path::new(CLOCKS).join("current_clocksource");
    let current = read(&file)?;
    let available = read(&Path::new(CLOCKS).join("available_clocksource")).unwrap_or_default();
    let has_tsc = available.split(' ').any(|source| source == "tsc");
    let is_slow = has_tsc && SLOW_CLOCKS.contains(&current.as_str());
    Some(KernelSetting {
        file,
        recommended: is_slow.then(|| "tsc".into()),
        reason: "with this source, each reading of the clock is a system call",
        persistence: (is_slow || current == "tsc").then_some(Persistence::Tmpfiles),
        current,
    })
}

fn scheduler(data: &Path) -> Option<KernelSetting> {
    let device = fs::metadata(data).ok()?.dev();
    let (major, minor) = (libc::major(device), libc::minor(device));
    let device = PathBuf::from(format!("/sys/dev/block/{major}:{minor}"));
    // A disk partition uses the queue of its parent device.
    let mut candidates = [device.clone(), device.join("..")].into_iter();
    let directory = candidates.find(|directory| directory.join("queue/scheduler").exists())?;
    let file = directory.join("queue/scheduler");
    let current = read(&file)?;
    let is_ssd = read(&directory.join("queue/rotational")).is_some_and(|text| text == "0");
    let is_tunable = is_ssd && current.contains('[');
    Some(KernelSetting {
        file,
        recommended: (is_tunable && !current.contains("[none]")).then(|| "none".into()),
        current,
        reason: "sorting writes only delays them on an SSD",
        persistence: disk(&directory)
            .filter(|_| is_tunable)
            .map(Persistence::Udev),
    })
}

fn disk(directory: &Path) -> Option<Disk> {
    let name = directory
        .canonicalize()
        .ok()?
        .file_name()?
        .to_str()?
        .to_owned();
    let files = [
        ("wwid", "wwid"),
        ("wwid", "device/wwid"),
        ("serial", "serial"),
    ];
    let identifiers = files.into_iter().filter_map(|(attribute, file)| {
        let text = fs::read_to_string(directory.join(file)).ok()?;
        Some((attribute, text.trim_end().to_owned()))
    });
    Some(Disk {
        name,
        identifiers: identifiers.collect(),
    })
}
