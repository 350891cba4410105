//! Lets the linker merge identical functions of an optimized broker. Every crate has its own copies of generic code.

use std::env;
use std::fs;
use std::io;
use std::path::Path;
use std::process::Command;

const MERGE_IDENTICAL_FUNCTIONS: &str = "-Wl,--icf=all";

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed=build.rs");
    if variable("OPT_LEVEL")? != "0" && linker_accepts(MERGE_IDENTICAL_FUNCTIONS)? {
        println!("cargo::rustc-link-arg-bins={MERGE_IDENTICAL_FUNCTIONS}");
    }
    Ok(())
}

/// Links an empty program. LLD, which is Rust's default on x86-64, has options that GNU ld lacks.
fn linker_accepts(option: &str) -> io::Result<bool> {
    let directory = variable("OUT_DIR")?;
    let source = Path::new(&directory).join("empty.rs");
    fs::write(&source, "fn main() {}")?;
    let linker = env::var("RUSTC_LINKER").ok();
    let output = Command::new(variable("RUSTC")?)
        .args(["--target", &variable("TARGET")?, "--out-dir", &directory])
        .args(variable("CARGO_ENCODED_RUSTFLAGS")?.split_terminator('\x1f'))
        .args(linker.map(|linker| format!("-Clinker={linker}")))
        .arg(format!("-Clink-arg={option}"))
        .arg(source)
        .output()?;
    Ok(output.status.success())
}

fn variable(name: &str) -> io::Result<String> {
    env::var(name).map_err(io::Error::other)
}
