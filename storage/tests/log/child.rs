//! Runs a part of a test in a child process, for tests that kill it, limit it or mount for it.
//!
//! The child is this test binary, started with the name of the running test and a variable that
//! holds the data directory. The test begins with a call of [`directory`] to learn which side it is.

use std::path::{Path, PathBuf};
use std::process::Command;

const DIRECTORY: &str = "MILLRACE_TEST_CHILD_DIRECTORY";

/// The data directory in a child process; `None` in the parent.
pub(crate) fn directory() -> Option<PathBuf> {
    std::env::var_os(DIRECTORY).map(PathBuf::from)
}

/// The command that runs `test` in a child. `wrapper` is a program and its arguments, which are
/// followed by the child's command line; it may be empty.
pub(crate) fn command(wrapper: &[&str], test: &str, dir: &Path) -> Command {
    let binary = std::env::current_exe().unwrap();
    let mut command = match wrapper {
        [] => Command::new(binary),
        [program, arguments @ ..] => {
            let mut command = Command::new(program);
            command.args(arguments).arg(binary);
            command
        }
    };
    command.args(["--exact", test, "--include-ignored", "--nocapture"]);
    command.env(DIRECTORY, dir);
    command
}

/// Runs `test` in a child to its end, and asserts that it ran and passed.
pub(crate) fn assert_passes(wrapper: &[&str], test: &str, dir: &Path) {
    let output = command(wrapper, test, dir).output().unwrap();
    let stdout = String::from_utf8_lossy(&output.stdout);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(
        output.status.success() && stdout.contains("1 passed"),
        "the child process of {test} failed ({}):\n{stdout}\n{stderr}",
        output.status
    );
}

/// As [`assert_passes`], in a child that may have at most `limit` file descriptors open.
pub(crate) fn assert_passes_with_descriptors(limit: usize, test: &str) {
    let dir = tempfile::tempdir().unwrap();
    let script = format!("ulimit -n {limit} && exec \"$@\"");
    assert_passes(&["sh", "-c", &script, "sh"], test, dir.path());
}
