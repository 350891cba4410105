//! `millrace check`: checks the host settings that affect a broker. Shell.

pub(super) mod arguments;
mod capacity;
mod disk;
mod kernel;
pub(super) mod tune;
mod tuning;

use std::path::Path;

use admin::views::Table;
use anyhow::ensure;
use host::directory::volume;
use host::file_system::FileSystem;
use host::{Resource, cores, memory};
use runtime::ring::{Ring, RingOptions};
use serde_json::json;

use self::arguments::CheckArguments;
use crate::tables::print_table;

/// Exit code when there is at least one recommendation.
const HAS_ADVICE: u8 = 3;
const GIB: u64 = 1 << 30;

/// The result of one check.
struct Check {
    name: String,
    found: String,
    advice: Option<String>,
}

pub(super) fn check(arguments: &CheckArguments) -> anyhow::Result<u8> {
    let data = &arguments.host.data;
    ensure!(data.is_dir(), "{} is not a directory", data.display());
    if arguments.disk {
        return disk::run(arguments).map(|()| 0);
    }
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
    for setting in kernel::settings(data) {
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
    let table = Table::new(
        &["check", "found", "advice"],
        all.iter()
            .map(|check| json!([check.name, check.found, check.advice])),
    );
    print_table(&table, arguments.host.json)?;
    Ok(if all.iter().any(|check| check.advice.is_some()) {
        HAS_ADVICE
    } else {
        0
    })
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
