//! Keeps the end of one measurement from delaying the next. After a broker has exited, its files are discarded, and a
//! virtual machine may return its memory to the host. Both can pause the disk. Shell.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt as _;
use std::thread;
use std::time::{Duration, Instant};

use super::site::Site;

const PAUSE: Duration = Duration::from_millis(50);
const WRITE_INTERVAL: Duration = Duration::from_millis(10);
/// Linux reports free pages to the host every 2 s.
const WITHOUT_PAUSE: Duration = Duration::from_secs(3);
const TIMEOUT: Duration = Duration::from_secs(60);

/// Returns `false` if the pauses go on until the timeout or an interruption.
pub(super) fn wait_until_over(site: &Site<'_>, scale: f64) -> io::Result<bool> {
    let path = site.directory.join("probe");
    let file = File::create(&path)?;
    fs::remove_file(&path)?;
    let began = Instant::now();
    let mut last_pause = began;
    while last_pause.elapsed() < WITHOUT_PAUSE.mul_f64(scale) {
        if began.elapsed() > TIMEOUT.mul_f64(scale) || site.is_interrupted() {
            return Ok(false);
        }
        thread::sleep(WRITE_INTERVAL);
        let write_began = Instant::now();
        file.write_all_at(&[0], 0)?;
        file.sync_data()?;
        if write_began.elapsed() > PAUSE {
            last_pause = Instant::now();
        }
    }
    Ok(true)
}
