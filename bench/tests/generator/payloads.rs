//! The built generator with JSON events and payload files.

use std::net::TcpListener;
use std::path::Path;
use std::process::Command;

/// Runs a load with this payload option, which must fail before it connects. Returns the error.
fn rejection(option: &str, file: &Path) -> String {
    let broker = TcpListener::bind("127.0.0.1:0").unwrap();
    broker.set_nonblocking(true).unwrap();
    let bootstrap = broker.local_addr().unwrap().to_string();
    let mut command = Command::new(env!("CARGO_BIN_EXE_millrace-bench"));
    command.args(["run", "--bootstrap", &bootstrap, "--give-up", "1s"]);
    command.args(["--rate", "1MB/s", "-P", "max.request.size=100", option]);
    let done = command.arg(file).output().unwrap();
    let error = String::from_utf8(done.stderr).unwrap();
    assert_eq!(done.status.code(), Some(1), "{error}");
    assert_eq!(error.lines().count(), 1, "{error}");
    assert!(error.contains(file.to_str().unwrap()), "{error}");
    assert!(broker.accept().is_err(), "it connected");
    error
}

#[test]
fn a_file_without_values_gives_one_line() {
    let directory = tempfile::tempdir().unwrap();
    let empty = directory.path().join("empty");
    std::fs::write(&empty, "").unwrap();
    for option in ["--payload-file", "--payload-lines"] {
        for (file, reason) in [
            (directory.path().join("missing").as_path(), "No such file"),
            (directory.path(), "Is a directory"),
            (&empty, "is empty"),
            (Path::new("/dev/zero"), "64 MiB"),
        ] {
            let error = rejection(option, file);
            assert!(error.contains(reason), "{error}");
        }
    }
}

#[test]
fn a_line_that_does_not_fit_a_request_with_its_stamp_is_named() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, ["x".repeat(72), "x".repeat(73)].join("\n")).unwrap();
    let error = rejection("--payload-lines", file.path());
    assert!(
        error.contains("line 2: longer than the 72 bytes"),
        "{error}"
    );
}
