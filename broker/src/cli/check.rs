//! `millrace check` and `millrace tune`: what of this machine matters to a broker, and setting what can be set. Shell.

use std::fs;
use std::ops::Range;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use anyhow::ensure;
use clap::Args;
use runtime::ring::{Ring, RingOptions};
use serde_json::json;
use tools::views::Table;

use crate::host::directory::volume;
use crate::host::file_system::FileSystem;
use crate::host::{self, Resource, cores, memory};

/// Something could be better.
const WANTING: u8 = 3;
const GIB: u64 = 1 << 30;
/// A file below `/proc/sys`, the values that are good, what `tune` sets, and why.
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
    /// Where the data is, or will be
    #[arg(long, value_name = "DIR", default_value = ".")]
    data: PathBuf,
    /// One JSON object a line
    #[arg(long)]
    json: bool,
}

#[derive(Args, Debug)]
pub(crate) struct TuneArguments {
    #[command(flatten)]
    check: CheckArguments,
    /// Set them, as root, until the machine starts again
    #[arg(long)]
    apply: bool,
}

/// A setting of the kernel.
struct Knob {
    file: PathBuf,
    found: String,
    /// None: it is good as it is.
    better: Option<String>,
    why: &'static str,
}

pub(super) fn check(arguments: &CheckArguments) -> anyhow::Result<u8> {
    let data = &arguments.data;
    ensure!(data.is_dir(), "{} is no directory", data.display());
    let mut all = of_machine(data)?;
    for (name, resource, wanted) in [
        (
            "descriptors",
            Resource::Descriptors,
            host::DESCRIPTORS_WANTED,
        ),
        (
            "locked memory",
            Resource::LockedMemory,
            host::LOCKED_MEMORY_LEAST,
        ),
    ] {
        let allowed = host::raise(resource, wanted)?;
        all.push((
            name.into(),
            allowed
                .hard
                .map_or_else(|| "unlimited".into(), |it| it.to_string()),
            allowed.shortage(wanted),
        ));
    }
    for it in knobs(data) {
        all.push((
            it.file
                .file_name()
                .unwrap_or_default()
                .display()
                .to_string(),
            it.found,
            it.better
                .map(|value| format!("`millrace tune` sets {value}: {}", it.why)),
        ));
    }
    Table::new(
        &["check", "found", "advice"],
        all.iter().map(|it| json!(it)),
    )
    .print(arguments.json)?;
    Ok(if all.iter().any(|it| it.2.is_some()) {
        WANTING
    } else {
        0
    })
}

pub(super) fn tune(arguments: &TuneArguments) -> anyhow::Result<u8> {
    let (mut rows, mut code) = (Vec::new(), 0);
    for Knob {
        file,
        found,
        better,
        ..
    } in knobs(&arguments.check.data)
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

/// Those that this machine has.
fn knobs(data: &Path) -> Vec<Knob> {
    let mut all = Vec::new();
    let mut look = |file: PathBuf, why, better: &dyn Fn(&str) -> Option<String>| {
        if let Ok(text) = fs::read_to_string(&file) {
            all.push(Knob {
                file,
                found: text.trim().to_owned(),
                better: better(text.trim()),
                why,
            });
        }
    };
    for (name, good, value, why) in SYSCTLS {
        look(Path::new("/proc/sys").join(name), why, &|it| {
            it.parse()
                .is_ok_and(|it| !good.contains(&it))
                .then(|| value.to_string())
        });
    }
    for core in cores::allowed().unwrap_or_default() {
        look(
            format!("/sys/devices/system/cpu/cpu{core}/cpufreq/scaling_governor").into(),
            "a core that slows down answers late",
            &|it| (it != "performance").then(|| "performance".into()),
        );
    }
    let clocks = Path::new("/sys/devices/system/clocksource/clocksource0");
    let has_tsc = fs::read_to_string(clocks.join("available_clocksource"))
        .is_ok_and(|it| it.split_whitespace().any(|it| it == "tsc"));
    look(
        clocks.join("current_clocksource"),
        "this one costs a system call for each look",
        &|it| (has_tsc && ["hpet", "acpi_pm", "xen"].contains(&it)).then(|| "tsc".into()),
    );
    let device = fs::metadata(data).map_or(0, |it| it.dev());
    // a partition has the queue of its disk
    for queue in ["queue", "../queue"] {
        let queue = PathBuf::from(format!(
            "/sys/dev/block/{}:{}/{queue}",
            libc::major(device),
            libc::minor(device)
        ));
        let is_solid =
            fs::read_to_string(queue.join("rotational")).is_ok_and(|it| it.trim() == "0");
        look(
            queue.join("scheduler"),
            "sorting writes only delays them on an SSD",
            &|it| (is_solid && it.contains('[') && !it.contains("[none]")).then(|| "none".into()),
        );
    }
    all
}

/// What was looked at, what was found, and advice.
fn of_machine(data: &Path) -> anyhow::Result<Vec<(String, String, Option<String>)>> {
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
            if host::is_clock_set() {
                "synchronized"
            } else {
                "runs free"
            }
            .into(),
            unless(
                host::is_clock_set(),
                "run an NTP client: retention goes by this clock",
            ),
        ),
    ])
}
