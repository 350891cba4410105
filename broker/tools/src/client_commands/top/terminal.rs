//! The terminal of `millrace top`: its size, its screen and its keys. Shell.
#![expect(unsafe_code, reason = "std has no interface for terminals")]

use std::io::{self, Read as _, Write as _};
use std::mem::MaybeUninit;
use std::time::Duration;

use libc::{STDIN_FILENO, STDOUT_FILENO};
use runtime::clock;

use super::screen::Size;

const CLEAR_SCREEN: &str = "\x1b[H\x1b[2J";
/// Some characters take two cells, so a line may still be too wide.
const DISABLE_WRAPPING: &str = "\x1b[?7l";
const ENABLE_WRAPPING: &str = "\x1b[?7h";

/// The last line is left for the cursor.
pub(super) fn size() -> Size {
    let mut window = libc::winsize {
        ws_row: 0,
        ws_col: 0,
        ws_xpixel: 0,
        ws_ypixel: 0,
    };
    // SAFETY: the call writes only to `window`, and leaves it unchanged if it fails.
    unsafe { libc::ioctl(STDOUT_FILENO, libc::TIOCGWINSZ, &raw mut window) };
    let known_or = |size: u16, default| {
        if size == 0 {
            default
        } else {
            usize::from(size)
        }
    };
    Size {
        lines: known_or(window.ws_row, 24) - 1,
        width: known_or(window.ws_col, 80),
    }
}

pub(super) fn draw(lines: &[String]) -> io::Result<()> {
    let text = lines.join("\n");
    let mut out = io::stdout().lock();
    writeln!(
        out,
        "{CLEAR_SCREEN}{DISABLE_WRAPPING}{text}{ENABLE_WRAPPING}"
    )?;
    out.flush()
}

/// While it exists, keys are read at once and not echoed. Ctrl-C is a key too, so that the mode is restored.
pub(super) struct Keys {
    previous: libc::termios,
}

impl Keys {
    /// Returns `None` unless this process is in the foreground of the terminal that is its standard input.
    pub(super) fn capture() -> Option<Self> {
        // SAFETY: the call has no pointer.
        let foreground = unsafe { libc::tcgetpgrp(STDIN_FILENO) };
        // SAFETY: the call has no pointer.
        if foreground != unsafe { libc::getpgrp() } {
            return None;
        }
        let mut previous = MaybeUninit::zeroed();
        // SAFETY: the call writes only to `previous`.
        if unsafe { libc::tcgetattr(STDIN_FILENO, previous.as_mut_ptr()) } != 0 {
            return None;
        }
        // SAFETY: the structure has only integers, which were zeroed.
        let previous = unsafe { previous.assume_init() };
        let mut mode = previous;
        mode.c_lflag &= !(libc::ICANON | libc::ECHO);
        mode.c_cc[libc::VINTR] = libc::_POSIX_VDISABLE;
        mode.c_cc[libc::VMIN] = 0;
        // A read waits for at most a tenth of a second.
        mode.c_cc[libc::VTIME] = 1;
        set_mode(&mode).then_some(Self { previous })
    }

    /// Returns whether the user has quit within this time.
    pub(super) fn wait_for_quit(&self, time: Duration) -> io::Result<bool> {
        let deadline = clock::monotonic() + time;
        let quit_keys = [b'q', b'Q', self.previous.c_cc[libc::VINTR]];
        let mut typed = [0; 64];
        while clock::monotonic() < deadline {
            let count = io::stdin().read(&mut typed)?;
            if typed[..count].iter().any(|key| quit_keys.contains(key)) {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

impl Drop for Keys {
    fn drop(&mut self) {
        set_mode(&self.previous);
    }
}

fn set_mode(mode: &libc::termios) -> bool {
    // SAFETY: the call only reads `mode`.
    unsafe { libc::tcsetattr(STDIN_FILENO, libc::TCSANOW, mode) == 0 }
}
