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

/// A file under `/proc/sys`.
struct Sysctl {
    name: &'static str,
    acceptable: Range<u64>,
    /// The value that `tune` sets.
    recommended: u64,
    reason: &'static str,
}

const SYSCTLS: [Sysctl; 3] = [
    Sysctl {
        name: "vm/swappiness",
        acceptable: 0..11,
        recommended: 1,
        reason: "a shard that waits for swap holds up all its clients",
    },
    Sysctl {
        name: "net/core/somaxconn",
        acceptable: 4096..u64::MAX,
        recommended: 4096,
        reason: "all clients come at once after a restart",
    },
    Sysctl {
        name: "net/ipv4/tcp_max_syn_backlog",
        acceptable: 4096..u64::MAX,
        recommended: 4096,
        reason: "the same",
    },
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

/// The result of one check.
struct Check {
    name: String,
    found: String,
    advice: Option<String>,
}

/// A kernel setting and its current value.
struct KernelSetting {
    file: PathBuf,
    current: String,
    /// The recommended value, or `None` if the current one is acceptable.
    recommended: Option<String>,
    reason: &'static str,
}

pub(super) fn check(arguments: &CheckArguments) -> anyhow::Result<u8> {
    let data = &arguments.data;
    ensure!(data.is_dir(), "{} is not a directory", data.display());
    let mut all = machine_checks(data)?;
    for (name, resource, wanted) in [
        (
            "descriptors",
            Resource::Descriptors,
            host::DESCRIPTORS_REQUESTED,
        ),
        (
            "locked memory",
            Resource::LockedMemory,
            host::LOCKED_MEMORY_MIN,
        ),
    ] {
        let allowed = host::raise(resource, wanted)?;
        all.push(Check {
            name: name.into(),
            found: allowed
                .hard
                .map_or_else(|| "unlimited".into(), |limit| limit.to_string()),
            advice: allowed.shortage(wanted),
        });
    }
    for setting in kernel_settings(data) {
        all.push(Check {
            name: setting
                .file
                .file_name()
                .unwrap_or_default()
                .display()
                .to_string(),
            found: setting.current,
            advice: setting
                .recommended
                .map(|value| format!("`millrace tune` sets {value}: {}", setting.reason)),
        });
    }
    Table::new(
        &["check", "found", "advice"],
        all.iter()
            .map(|check| json!([check.name, check.found, check.advice])),
    )
    .print(arguments.json)?;
    Ok(if all.iter().any(|check| check.advice.is_some()) {
        HAS_ADVICE
    } else {
        0
    })
}

pub(super) fn tune(arguments: &TuneArguments) -> anyhow::Result<u8> {
    let mut rows = Vec::new();
    let mut code = 0;
    for KernelSetting {
        file,
        current,
        recommended,
        ..
    } in kernel_settings(&arguments.check.data)
    {
        let Some(recommended) = recommended else {
            continue;
        };
        let outcome = match arguments.apply.then(|| fs::write(&file, &recommended)) {
            None => "needs --apply".into(),
            Some(Ok(())) => "set".into(),
            Some(Err(error)) => {
                code = super::FAILED;
                error.to_string()
            }
        };
        rows.push(json!([
            file.display().to_string(),
            current,
            recommended,
            outcome
        ]));
    }
    Table::new(&["file", "found", "better", "outcome"], rows)
        .print(arguments.check.json)
        .map(|()| code)
}

/// Reads the relevant kernel settings that exist on this machine.
fn kernel_settings(data: &Path) -> Vec<KernelSetting> {
    let mut all = Vec::new();
    let mut inspect = |file: PathBuf, reason, recommended: &dyn Fn(&str) -> Option<String>| {
        if let Ok(text) = fs::read_to_string(&file) {
            all.push(KernelSetting {
                file,
                current: text.trim().to_owned(),
                recommended: recommended(text.trim()),
                reason,
            });
        }
    };
    for sysctl in SYSCTLS {
        inspect(
            Path::new("/proc/sys").join(sysctl.name),
            sysctl.reason,
            &|text| {
                text.parse()
                    .is_ok_and(|number| !sysctl.acceptable.contains(&number))
                    .then(|| sysctl.recommended.to_string())
            },
        );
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
        let is_ssd =
            fs::read_to_string(queue.join("rotational")).is_ok_and(|text| text.trim() == "0");
        inspect(
            queue.join("scheduler"),
            "sorting writes only delays them on an SSD",
            &|schedulers| {
                (is_ssd && schedulers.contains('[') && !schedulers.contains("[none]"))
                    .then(|| "none".into())
            },
        );
    }
    all
}

fn machine_checks(data: &Path) -> anyhow::Result<Vec<Check>> {
    let ring = Ring::new(&RingOptions::default())?;
    let file_system = FileSystem::of(data);
    let free = volume(data).unwrap_or_default().usable_bytes;
    let memory = memory::bytes().unwrap_or(0);
    let unless = |is_good: bool, advice: &str| (!is_good).then(|| advice.to_owned());
    Ok(vec![
        Check {
            name: "io".into(),
            found: ring.features().to_string(),
            advice: ring.fallback_reason().map(ToString::to_string),
        },
        Check {
            name: "cores".into(),
            found: cores::count().to_string(),
            advice: None,
        },
        Check {
            name: "memory".into(),
            found: format!("{} MiB", memory >> 20),
            advice: unless(memory >= GIB / 4, "give it 256 MiB or more"),
        },
        Check {
            name: "file system".into(),
            found: file_system.kind.clone(),
            advice: file_system.weakness().or_else(|| {
                unless(
                    ["xfs", "ext4"].contains(&file_system.kind.as_str()),
                    "XFS and ext4 are the fastest",
                )
            }),
        },
        Check {
            name: "free space".into(),
            found: format!("{} GiB", free / GIB),
            advice: unless(free >= GIB, "journals and the reserve need about 1 GiB"),
        },
        Check {
            name: "wall clock".into(),
            found: if host::is_clock_synchronized() {
                "synchronized"
            } else {
                "runs free"
            }
            .into(),
            advice: unless(
                host::is_clock_synchronized(),
                "run an NTP client: retention goes by this clock",
            ),
        },
    ])
}
