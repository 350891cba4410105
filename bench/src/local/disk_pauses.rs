//! Keeps the end of one measurement from delaying the next. After a broker has exited, its files are discarded, and a
//! virtual machine may return its memory to the host. Both can pause the disk. Shell.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Result, anyhow, bail};
use runtime::clock;

use super::time::{since, sleep};
use crate::run::INTERRUPTED;

pub(super) const NOT_IDLE: &str = "the disk had pauses even without a load";
const PAUSE: Duration = Duration::from_millis(50);
const WRITE_INTERVAL: Duration = Duration::from_millis(10);
/// Linux reports free pages to the host every 2 s.
const WITHOUT_PAUSE: Duration = Duration::from_secs(3);
const TIMEOUT: Duration = Duration::from_mins(1);

/// The command `wait-for-disk`.
pub(crate) fn run(directory: &Path, interrupted: &AtomicBool) -> Result<ExitCode> {
    if wait_until_over(directory, 1.0, interrupted)? {
        return Ok(ExitCode::SUCCESS);
    }
    if interrupted.load(Ordering::Relaxed) {
        return Ok(ExitCode::from(INTERRUPTED));
    }
    bail!(NOT_IDLE)
}

/// Returns `false` if the pauses go on until the timeout or an interruption.
pub(super) fn wait_until_over(
    directory: &Path,
    scale: f64,
    interrupted: &AtomicBool,
) -> Result<bool> {
    probe(directory, scale, interrupted)
        .map_err(|error| anyhow!("cannot write to {}: {error}", directory.display()))
}

fn probe(directory: &Path, scale: f64, interrupted: &AtomicBool) -> io::Result<bool> {
    let path = directory.join(format!("millrace-bench-probe-{:08x}", fastrand::u32(..)));
    let file = File::create_new(&path)?;
    fs::remove_file(&path)?;
    let began = clock::monotonic();
    let mut last_pause = began;
    while since(last_pause) < WITHOUT_PAUSE.mul_f64(scale) {
        if since(began) > TIMEOUT.mul_f64(scale) || interrupted.load(Ordering::Relaxed) {
            return Ok(false);
        }
        sleep(WRITE_INTERVAL);
        let write_began = clock::monotonic();
        file.write_all_at(&[0], 0)?;
        file.sync_data()?;
        if since(write_began) > PAUSE {
            last_pause = clock::monotonic();
        }
    }
    Ok(true)
}
