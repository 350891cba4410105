//! What local brokers need of this machine: their binary, cores, and a temporary directory with
//! enough free space. Shell.

use std::env;
use std::fs::{self, DirBuilder};
use std::io::{self, Write};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{self, Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Context as _, Result, anyhow, bail};
use client::Security;
use host::file_system::FileSystem;
use serde::Serialize;

use super::figures::GIB;
use super::layout::Cores;
use crate::arguments::LocalArguments;
use crate::report::environment::Environment;
use crate::workload::Settings;

const BROKER_BINARY: &str = "millrace";
const FREE_BYTES_MIN: u64 = 2 * GIB;

/// The machine and the disk, for the results.
#[derive(Debug, Clone, Default, Serialize)]
pub(super) struct Machine {
    #[serde(flatten)]
    pub(super) environment: Environment,
    pub(super) file_system: String,
    pub(super) broker_overrides: Settings,
    /// Why figures from this machine may mislead.
    pub(super) warnings: Vec<String>,
}

/// Owns the temporary directory, and removes it when dropped.
#[derive(Debug)]
pub(super) struct Site<'a> {
    pub(super) binary: PathBuf,
    pub(super) directory: PathBuf,
    pub(super) cores: Cores,
    pub(super) machine: Machine,
    pub(super) security: Security,
    /// The free space that is left to others: a quarter of what there was, and at least 1 GiB.
    reserved_bytes: u64,
    pub(super) interrupted: &'a AtomicBool,
}

impl<'a> Site<'a> {
    pub(super) fn open(arguments: &LocalArguments, interrupted: &'a AtomicBool) -> Result<Self> {
        let binary = find_broker(arguments.broker.as_deref())?;
        let security = arguments.security.read()?.security;
        let allowed = host::cores::allowed();
        let allowed = allowed.map_err(|error| anyhow!("cannot list the cores: {error}"))?;
        let environment = Environment::read();
        let directory = create_directory(&arguments.data)?;
        let file_system = FileSystem::of(&directory).kind;
        let free = free_bytes(&directory);
        let site = Self {
            binary,
            directory,
            cores: Cores {
                allowed,
                count: environment.cores.max(1),
            },
            machine: Machine {
                warnings: warnings(&file_system, &environment),
                environment,
                file_system,
                broker_overrides: arguments.overrides.iter().cloned().collect(),
            },
            security,
            reserved_bytes: free.map_or(0, |free| (free / 4).max(GIB)),
            interrupted,
        };
        if let Some(free) = free.filter(|free| *free < FREE_BYTES_MIN) {
            bail!(
                "{} has {} MiB free, and {} MiB are needed: choose another disk with --data DIR",
                arguments.data.display(),
                free >> 20,
                FREE_BYTES_MIN >> 20
            );
        }
        if !arguments.quiet {
            let path = site.directory.display();
            drop(writeln!(io::stderr(), "data in {path}, removed at the end"));
        }
        for warning in &site.machine.warnings {
            drop(writeln!(io::stderr(), "millrace-bench: warning: {warning}"));
        }
        Ok(site)
    }

    /// How much more the brokers may write.
    pub(super) fn usable_bytes(&self) -> u64 {
        let free = free_bytes(&self.directory);
        free.map_or(u64::MAX, |free| free.saturating_sub(self.reserved_bytes))
    }

    pub(super) fn is_interrupted(&self) -> bool {
        self.interrupted.load(Ordering::Relaxed)
    }

    pub(super) fn check_interrupted(&self) -> Result<()> {
        if self.is_interrupted() {
            bail!("interrupted");
        }
        Ok(())
    }
}

impl Drop for Site<'_> {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_dir_all(&self.directory) {
            let path = self.directory.display();
            let line = format!("millrace-bench: cannot remove {path}: {error}");
            drop(writeln!(io::stderr(), "{line}"));
        }
    }
}

impl Machine {
    pub(super) fn to_line(&self) -> String {
        let overrides = self.broker_overrides.iter();
        let overrides = overrides.map(|(name, value)| format!(", {name}={value}"));
        let overrides: String = overrides.collect();
        let hardware = self.environment.to_line();
        format!("{hardware}, {}{overrides}", self.file_system)
    }
}

fn find_broker(given: Option<&Path>) -> Result<PathBuf> {
    if let Some(file) = given {
        let found = path::absolute(file).ok().filter(|file| file.is_file());
        return found.with_context(|| format!("--broker {}: no such file", file.display()));
    }
    let beside = env::current_exe().ok();
    let beside = beside.map(|own| own.with_file_name(BROKER_BINARY));
    let search_path = env::var_os("PATH").unwrap_or_default();
    let on_path = env::split_paths(&search_path).filter(|directory| directory.is_absolute());
    let on_path = on_path.map(|directory| directory.join(BROKER_BINARY));
    let mut candidates = beside.into_iter().chain(on_path);
    candidates.find(|file| file.is_file()).context(
        "the broker's binary, millrace, is neither beside this program nor on PATH: build it with \
         `cargo build --release`, or name it with --broker FILE",
    )
}

/// Fails rather than use a directory that exists, so that only our own files are ever removed.
fn create_directory(parent: &Path) -> Result<PathBuf> {
    let failed = |why: &dyn std::fmt::Display| {
        let parent = path::absolute(parent).unwrap_or_else(|_| parent.to_owned());
        let parent = parent.display();
        anyhow!("cannot create a directory in {parent}: {why}; choose another with --data DIR")
    };
    let name = format!("millrace-bench-{:08x}", fastrand::u32(..));
    let directory = path::absolute(parent.join(name)).map_err(|error| failed(&error))?;
    if directory.to_string_lossy().contains(',') {
        return Err(failed(&"log.dirs would split the path at its comma"));
    }
    let created = DirBuilder::new().mode(0o700).create(&directory);
    created.map_err(|error| failed(&error))?;
    Ok(directory)
}

/// `None` if the file system does not report its size.
fn free_bytes(directory: &Path) -> Option<u64> {
    let volume = rustix::fs::statvfs(directory).ok()?;
    (volume.f_blocks > 0).then(|| volume.f_bavail.saturating_mul(volume.f_frsize))
}

fn warnings(file_system: &str, environment: &Environment) -> Vec<String> {
    let debug = "this is a debug build: use `cargo build --release` for real figures";
    let all = [
        file_system_warning(file_system),
        load_warning(&environment.load_average, environment.cores),
        cfg!(debug_assertions).then(|| debug.to_owned()),
    ];
    all.into_iter().flatten().collect()
}

/// Warns if the last minute's load average is above half the cores.
fn load_warning(load_average: &str, cores: usize) -> Option<String> {
    let load: f64 = load_average.split(' ').next()?.parse().ok()?;
    (load > cores as f64 / 2.0).then(|| {
        format!("the load average was {load} at the start; other work makes the figures worse")
    })
}

fn file_system_warning(file_system: &str) -> Option<String> {
    let weakness = match file_system {
        "tmpfs" | "ramfs" => "which is memory: nothing is durable, and the figures are too good",
        "overlay" => "a container's own file system, which can be slower than a volume",
        _ => return None,
    };
    Some(format!(
        "the data is on {file_system}, {weakness}; choose a disk with --data DIR"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_run_gets_a_new_directory_and_a_missing_parent_is_not_created() {
        let parent = tempfile::tempdir().unwrap();
        let [first, second] = [(); 2].map(|()| create_directory(parent.path()).unwrap());
        assert!(first != second && first.is_dir());
        let missing = parent.path().join("missing");
        assert!(
            create_directory(&missing)
                .unwrap_err()
                .to_string()
                .contains("--data")
        );
        assert!(!missing.exists());
    }

    #[test]
    fn file_systems_that_are_not_disks_get_a_warning() {
        assert!(
            file_system_warning("tmpfs")
                .unwrap()
                .contains("nothing is durable")
        );
        assert!(file_system_warning("overlay").unwrap().contains("volume"));
        assert_eq!(file_system_warning("xfs"), None);
    }

    #[test]
    fn a_busy_machine_gets_a_warning() {
        let load_average = "3.5 1.0 0.2 2/300 4711";
        assert!(load_warning(load_average, 2).unwrap().contains("3.5"));
        assert_eq!(load_warning(load_average, 64), None);
    }
}
