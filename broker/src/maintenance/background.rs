//! A thread of the lowest priority with a small ring of its own, for work that requests must not wait
//! for. Shell.

use std::fs::File;
use std::os::fd::AsFd as _;
use std::sync::mpsc;

use anyhow::Context as _;
use runtime::ring::{Ring, RingOptions};

const NICEST: libc::c_int = 19;

/// Starts the thread; its ring holds the data directory's lock as those of the shards do.
///
/// # Errors
/// The thread or its ring cannot be made.
pub(crate) fn start(
    name: &'static str,
    options: RingOptions,
    lock: File,
    body: impl FnOnce(&Ring) + Send + 'static,
) -> anyhow::Result<()> {
    let (ready, started) = mpsc::sync_channel(1);
    let thread = move || {
        crate::host::give_way(NICEST);
        match make_ring(&options, &lock) {
            Ok(ring) => {
                drop(ready.send(None));
                body(&ring);
            }
            // whoever starts it waits for this
            Err(error) => drop(ready.send(Some(error))),
        }
    };
    let spawned = std::thread::Builder::new().name(name.into()).spawn(thread);
    spawned.with_context(|| format!("cannot start the thread {name}"))?;
    let failed = started
        .recv()
        .with_context(|| format!("the thread {name} ended while it started"))?;
    failed.map_or(Ok(()), Err)
}

fn make_ring(options: &RingOptions, lock: &File) -> anyhow::Result<Ring> {
    let ring = Ring::new(options)?;
    ring.hold(lock.as_fd())
        .context("cannot hold the data directory's lock")?;
    Ok(ring)
}
