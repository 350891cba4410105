//! A thread with its own small ring, for work that must not delay requests. Shell.

use std::fs::File;
use std::os::fd::AsFd as _;
use std::sync::mpsc;

use anyhow::Context as _;
use runtime::ring::{Ring, RingOptions};

/// Starts the thread. Its ring holds the data directory's lock, like the rings of the shards.
///
/// # Errors
/// The thread or its ring cannot be created.
pub(crate) fn start(
    name: &'static str,
    options: RingOptions,
    lock: File,
    body: impl FnOnce(&Ring) + Send + 'static,
) -> anyhow::Result<()> {
    let (ready, started) = mpsc::sync_channel(1);
    let thread = move || {
        match make_ring(&options, &lock) {
            Ok(ring) => {
                drop(ready.send(None));
                body(&ring);
            }
            // the caller is waiting for this result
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
