//! Keeps the end of one measurement from delaying the next. After a broker has exited, its files are discarded, and a
//! virtual machine may return its memory to the host. Both can pause the disk. Shell.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt as _;
use std::time::Duration;

use runtime::clock;

use super::site::Site;
use super::time::{since, sleep};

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
    let began = clock::monotonic();
    let mut last_pause = began;
    while since(last_pause) < WITHOUT_PAUSE.mul_f64(scale) {
        if since(began) > TIMEOUT.mul_f64(scale) || site.is_interrupted() {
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
