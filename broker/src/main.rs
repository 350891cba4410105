//! Millrace: a Kafka-compatible broker. The table of contents; `cli` reads the command line and
//! calls `startup`, which brings the broker up and waits until it is told to stop.

mod api;
mod cli;
mod client_metrics;
mod config;
mod controller;
mod coordinator;
mod disks;
mod group;
mod host;
mod logging;
mod maintenance;
mod metadata;
mod metrics;
mod net;
mod partition;
mod pattern;
mod quorum;
mod quota;
mod random;
mod replication;
mod security;
mod shard;
mod share;
#[cfg(test)]
#[path = "../simulation/mod.rs"]
mod simulation;
mod startup;
mod tiering;
mod txn;

/// A request is many small allocations, and a hop frees on one core what another one allocated.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    // before any other thread exists, when it costs nothing
    quorum::membarrier::register();
    cli::run(startup::run)
}
