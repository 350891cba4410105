//! Turns signals into a request to end the load, and repeated ones into an exit. Shell.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
use signal_hook::flag;
use signal_hook::iterator::Signals;

use crate::local::time::sleep;
use crate::run::INTERRUPTED;

/// `timeout` sends SIGTERM to both the process and its group. Within this time, they count as one.
const REPEAT_DELAY: Duration = Duration::from_secs(1);

/// Returns a flag that the first signal sets. A second SIGINT or SIGTERM ends the program.
pub(crate) fn interruption() -> io::Result<Arc<AtomicBool>> {
    let interrupted = Arc::new(AtomicBool::new(false));
    let is_repeat = Arc::new(AtomicBool::new(false));
    let code = i32::from(INTERRUPTED);
    flag::register_conditional_shutdown(SIGINT, code, Arc::clone(&interrupted))?;
    flag::register_conditional_shutdown(SIGTERM, code, Arc::clone(&is_repeat))?;
    let mut handled = vec![SIGINT, SIGTERM];
    // Closing the terminal ends the load too, so that topics and directories are deleted.
    if !host::is_ignored(SIGHUP) {
        handled.push(SIGHUP);
    }
    for signal in &handled {
        flag::register(*signal, Arc::clone(&interrupted))?;
    }
    let mut signals = Signals::new(handled)?;
    thread::spawn(move || {
        signals.forever().next();
        sleep(REPEAT_DELAY);
        is_repeat.store(true, Ordering::Relaxed);
    });
    Ok(interrupted)
}
