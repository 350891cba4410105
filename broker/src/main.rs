//! Millrace: a Kafka-compatible broker. `tools::cli` parses the command line and calls `startup`, which starts the broker
//! and runs it until shutdown.

mod api;
mod balancer;
mod banner;
mod coordinator_runtime;
mod disks;
mod load;
mod maintenance;
mod metrics;
mod net;
mod partition;
mod replication;
mod shard;
mod share;
#[cfg(test)]
#[path = "../simulation/mod.rs"]
mod simulation;
mod startup;
mod tiering;
mod txn;
mod watchdog;

use host::memory::Allocator;
use runtime::heap::Counting;

/// A request makes many small allocations, and a hop frees on one core what another core allocated.
#[global_allocator]
static ALLOCATOR: Counting<Allocator> = Counting(Allocator);

fn main() -> std::process::ExitCode {
    export_krb5_conf();
    // Registration is cheap only while no other thread exists.
    quorum::driver::membarrier::register();
    tools::cli::run(startup::run)
}

/// The Kerberos library takes the path of `krb5.conf` from the environment only. Call it before any thread is started.
#[expect(unsafe_code, reason = "changes the environment")]
fn export_krb5_conf() {
    let options = std::env::var("KAFKA_OPTS").unwrap_or_default();
    if let Some(path) = config::environment::krb5_conf(&options) {
        // SAFETY: no other thread exists that could read the environment
        unsafe { std::env::set_var("KRB5_CONFIG", path) };
    }
}
