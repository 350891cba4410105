//! `millrace check` and `millrace tune`: check the host settings that affect a broker, and apply
//! the recommended kernel settings. Shell.

use std::fs;
use std::ops::Range;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use crate::views::Table;
use anyhow::ensure;
use clap::Args;
use host::directory::volume;
use host::file_system::FileSystem;
use host::{Resource, cores, memory};
use runtime::ring::{Ring, RingOptions};
use serde_json::json;

/// Exit code when there is at least one recommendation.
const HAS_ADVICE: u8 = 3;
const GIB: u64 = 1 << 30;
/// Each entry has a file under `/proc/sys`, its acceptable values, the value that `tune` sets, and
/// the reason.
const SYSCTLS: [(&str, Range<u64>, u64, &str); 3] = [
    (
        "vm/swappiness",
        0..11,
        1,
        "a shard that waits for swap holds up all its clients",
    ),
    (
        "net/core/somaxconn",
        4096..u64::MAX,
        4096,
        "all clients come at once after a restart",
    ),
    (
        "net/ipv4/tcp_max_syn_backlog",
        4096..u64::MAX,
        4096,
        "the same",
    ),
];

#[derive(Args, Debug)]
pub(crate) struct CheckArguments {
    /// Data directory, or the directory in which it will be created
    #[arg(long, value_name = "DIR", default_value = ".")]
    data: PathBuf,
    /// Print one JSON object per line
    #[arg(long)]
    json: bool,
}

#[derive(Args, Debug)]
pub(crate) struct TuneArguments {
    #[command(flatten)]
    check: CheckArguments,
    /// Apply the settings; needs root, and lasts until the next reboot
    #[arg(long)]
    apply: bool,
}

/// A kernel setting and its current value.
struct KernelSetting {
    file: PathBuf,
    found: String,
    /// The recommended value, or `None` if the current one is acceptable.
    better: Option<String>,
    why: &'static str,
}

pub(super) fn check(arguments: &CheckArguments) -> anyhow::Result<u8> {
    let data = &arguments.data;
    ensure!(data.is_dir(), "{} is not a directory", data.display());
    let mut all = machine_checks(data)?;
    for (name, resource, wanted) in [
        (
            "descriptors",
            Resource::Descriptors,
            host::DESCRIPTORS_WANTED,
        ),
        (
            "locked memory",
            Resource::LockedMemory,
            host::LOCKED_MEMORY_MIN,
        ),
    ] {
        let allowed = host::raise(resource, wanted)?;
        all.push((
            name.into(),
            allowed
                .hard
                .map_or_else(|| "unlimited".into(), |limit| limit.to_string()),
            allowed.shortage(wanted),
        ));
    }
    for setting in kernel_settings(data) {
        all.push((
            setting
                .file
                .file_name()
                .unwrap_or_default()
                .display()
                .to_string(),
            setting.found,
            setting
                .better
                .map(|value| format!("`millrace tune` sets {value}: {}", setting.why)),
        ));
    }
    Table::new(
        &["check", "found", "advice"],
        all.iter().map(|row| json!(row)),
    )
    .print(arguments.json)?;
    Ok(if all.iter().any(|row| row.2.is_some()) {
        HAS_ADVICE
    } else {
        0
    })
}

pub(super) fn tune(arguments: &TuneArguments) -> anyhow::Result<u8> {
    let (mut rows, mut code) = (Vec::new(), 0);
    for KernelSetting {
        file,
        found,
        better,
        ..
    } in kernel_settings(&arguments.check.data)
    {
        let Some(better) = better else { continue };
        let outcome = match arguments.apply.then(|| fs::write(&file, &better)) {
            None => "needs --apply".into(),
            Some(Ok(())) => "set".into(),
            Some(Err(error)) => {
                code = super::FAILED;
                error.to_string()
            }
        };
        rows.push(json!([file.display().to_string(), found, better, outcome]));
    }
    Table::new(&["file", "found", "better", "outcome"], rows)
        .print(arguments.check.json)
        .map(|()| code)
}

/// Reads the relevant kernel settings that exist on this machine.
fn kernel_settings(data: &Path) -> Vec<KernelSetting> {
    let mut all = Vec::new();
    let mut inspect = |file: PathBuf, why, better: &dyn Fn(&str) -> Option<String>| {
        if let Ok(text) = fs::read_to_string(&file) {
            all.push(KernelSetting {
                file,
                found: text.trim().to_owned(),
                better: better(text.trim()),
                why,
            });
        }
    };
    for (name, good, value, why) in SYSCTLS {
        inspect(Path::new("/proc/sys").join(name), why, &|text| {
            text.parse()
                .is_ok_and(|number| !good.contains(&number))
                .then(|| value.to_string())
        });
    }
    for core in cores::allowed().unwrap_or_default() {
        inspect(
            format!("/sys/devices/system/cpu/cpu{core}/cpufreq/scaling_governor").into(),
            "a core that slows down answers late",
            &|governor| (governor != "performance").then(|| "performance".into()),
        );
    }
    let clocks = Path::new("/sys/devices/system/clocksource/clocksource0");
    let has_tsc = fs::read_to_string(clocks.join("available_clocksource"))
        .is_ok_and(|sources| sources.split_whitespace().any(|source| source == "tsc"));
    inspect(
        clocks.join("current_clocksource"),
        "this one costs a system call for each look",
        &|source| (has_tsc && ["hpet", "acpi_pm", "xen"].contains(&source)).then(|| "tsc".into()),
    );
    let device = fs::metadata(data).map_or(0, |metadata| metadata.dev());
    // A disk partition uses the queue of its parent device.
    for queue in ["queue", "../queue"] {
        let queue = PathBuf::from(format!(
            "/sys/dev/block/{}:{}/{queue}",
            libc::major(device),
            libc::minor(device)
        ));
        let is_solid =
            fs::read_to_string(queue.join("rotational")).is_ok_and(|text| text.trim() == "0");
        inspect(
            queue.join("scheduler"),
            "sorting writes only delays them on an SSD",
            &|schedulers| {
                (is_solid && schedulers.contains('[') && !schedulers.contains("[none]"))
                    .then(|| "none".into())
            },
        );
    }
    all
}

/// Returns the name, the result and any advice of each check.
fn machine_checks(data: &Path) -> anyhow::Result<Vec<(String, String, Option<String>)>> {
    let (ring, file_system) = (Ring::new(&RingOptions::default())?, FileSystem::of(data));
    let (free, memory) = (
        volume(data).unwrap_or_default().usable_bytes,
        memory::bytes().unwrap_or(0),
    );
    let unless = |is_good: bool, advice: &str| (!is_good).then(|| advice.to_owned());
    Ok(vec![
        (
            "io".into(),
            ring.features().to_string(),
            ring.refusal().map(ToString::to_string),
        ),
        ("cores".into(), cores::count().to_string(), None),
        (
            "memory".into(),
            format!("{} MiB", memory >> 20),
            unless(memory >= GIB / 4, "give it 256 MiB or more"),
        ),
        (
            "file system".into(),
            file_system.kind.clone(),
            file_system.weakness().or_else(|| {
                unless(
                    ["xfs", "ext4"].contains(&file_system.kind.as_str()),
                    "XFS and ext4 are the fastest",
                )
            }),
        ),
        (
            "free space".into(),
            format!("{} GiB", free / GIB),
            unless(free >= GIB, "journals and the reserve need about 1 GiB"),
        ),
        (
            "wall clock".into(),
            if host::is_clock_synchronized() {
                "synchronized"
            } else {
                "runs free"
            }
            .into(),
            unless(
                host::is_clock_synchronized(),
                "run an NTP client: retention goes by this clock",
            ),
        ),
    ])
}
