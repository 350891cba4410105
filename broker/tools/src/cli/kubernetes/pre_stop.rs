//! The preStop hook: repeats the node's `/safe-to-stop` check, in turn with the hooks of the other pods. Shell;
//! `stop_rules` says when it gives up.
//!
//! Two checks at the same time could each rely on the other's node. So a hook claims the turn, and proceeds only if it
//! then finds no other claim. It serves one byte on its own port, which says whether it claims the turn.
#![expect(
    clippy::disallowed_methods,
    reason = "this command has no other work to do"
)]

use std::collections::BTreeMap;
use std::io::{ErrorKind, Read as _, Write as _};
use std::net::{TcpStream, ToSocketAddrs as _};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use clap::Args;
use operations::health::LOSES_MAJORITY;
use runtime::clock;

use super::discovery::{http_agent, listen};
use super::stop_rules::{Timeouts, Waiting};
use crate::cli::print_error;

const HOOK_PORT: u16 = 9645;
const CHECK_URL: &str = "http://127.0.0.1:9644/safe-to-stop";
/// Longer than the node's own timeouts for a check.
const CHECK_TIMEOUT: Duration = Duration::from_secs(45);
const PEER_TIMEOUT: Duration = Duration::from_secs(1);
/// The node whose hook had the turn before gets its signal within this time, so the check sees that it stops.
const SIGNAL_DELAY: Duration = Duration::from_secs(1);
/// The backoff is random, so that two hooks do not keep finding each other's claim.
const BACKOFF_MS_MAX: u64 = 1000;
/// This name exists in every cluster, so it shows whether DNS works.
const API_SERVICE: &str = "kubernetes.default.svc";
/// One failed lookup may be a lost packet.
const MISSING_LOOKUPS: usize = 3;
const LOOKUP_INTERVAL: Duration = Duration::from_millis(500);

static CLAIMS_TURN: AtomicBool = AtomicBool::new(false);

#[derive(Args, Debug)]
pub(crate) struct Pod {
    /// Name of this pod
    name: String,
    /// Host name of the headless Service of the pods
    #[arg(long, value_name = "HOST")]
    service: String,
    /// Number of pods of that Service
    #[arg(long, value_name = "COUNT")]
    pods: u32,
    /// How many of them, from the first on, are controllers
    #[arg(long, value_name = "COUNT")]
    controllers: u32,
    #[command(flatten)]
    timeouts: Timeouts,
}

enum Check {
    /// The node stops, for this reason.
    Final(&'static str),
    Obstacles(String),
}

/// Returns why the node stops now.
pub(super) fn wait(pod: &Pod) -> &'static str {
    serve_claim();
    let (began, mut waiting, mut printed) = (clock::monotonic(), Waiting::default(), String::new());
    loop {
        CLAIMS_TURN.store(true, Ordering::SeqCst);
        let claims = pod.claims_of_others();
        let mut is_needed = false;
        if !claims.values().any(|claims_turn| *claims_turn) {
            thread::sleep(SIGNAL_DELAY);
            let obstacles = match check() {
                Check::Final(reason) => return reason,
                Check::Obstacles(text) => text,
            };
            let is_alone = claims.keys().all(|ordinal| *ordinal >= pod.controllers);
            is_needed = is_alone && obstacles.contains(LOSES_MAJORITY);
            if obstacles != printed {
                print_error(&format!("waiting to stop: {}", obstacles.trim_end()));
                printed = obstacles;
            }
        }
        CLAIMS_TURN.store(false, Ordering::SeqCst);
        thread::sleep(Duration::from_millis(fastrand::u64(..BACKOFF_MS_MAX)));
        if pod.is_service_deleted() {
            return "Stopping, because the Service of the nodes was deleted.";
        }
        waiting.waited = clock::monotonic().saturating_sub(began);
        if is_needed {
            waiting.needed_at = Some(waiting.waited);
        }
        if waiting.has_timed_out(pod.timeouts) {
            return "Stopping, because the wait has timed out.";
        }
    }
}

/// A kubelet that restarts runs the hook again, whose first run still has the port. The second must wait all the same.
fn serve_claim() {
    let listener = match listen(HOOK_PORT) {
        Ok(listener) => listener,
        Err(error) => return print_error(&format!("{error:#}")),
    };
    thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            drop(stream.write_all(&[CLAIMS_TURN.load(Ordering::SeqCst).into()]));
        }
    });
}

fn check() -> Check {
    let request = http_agent(CHECK_TIMEOUT).get(CHECK_URL);
    match request.config().http_status_as_error(false).build().call() {
        Ok(response) if response.status().is_success() => Check::Final("It is safe to stop."),
        Ok(response) if response.headers().contains_key("retry-after") => {
            Check::Obstacles(response.into_body().read_to_string().unwrap_or_default())
        }
        Ok(_) => Check::Final("Stopping, because waiting cannot make it safe."),
        Err(ureq::Error::Io(error)) if error.kind() == ErrorKind::ConnectionRefused => {
            Check::Final("The node is not running.")
        }
        Err(error) => Check::Obstacles(format!("the check failed: {error}")),
    }
}

impl Pod {
    /// Has an entry for the ordinal of each other pod whose hook is running.
    fn claims_of_others(&self) -> BTreeMap<u32, bool> {
        let (stateful_set, own) = self.name.rsplit_once('-').unwrap_or_default();
        let host_of = |ordinal| format!("{stateful_set}-{ordinal}.{}", self.service);
        let others = (0..self.pods).filter(|ordinal| ordinal.to_string() != own);
        others
            .filter_map(|ordinal| Some((ordinal, claim_of(&host_of(ordinal))?)))
            .collect()
    }

    /// Clients do not look this name up, so DNS has seldom cached it.
    fn is_service_deleted(&self) -> bool {
        let resolves = |host: &str| (host, HOOK_PORT).to_socket_addrs().is_ok();
        (0..MISSING_LOOKUPS).all(|_| {
            thread::sleep(LOOKUP_INTERVAL);
            !resolves(&self.service) && resolves(API_SERVICE)
        })
    }
}

fn claim_of(host: &str) -> Option<bool> {
    let address = (host, HOOK_PORT).to_socket_addrs().ok()?.next()?;
    let mut stream = TcpStream::connect_timeout(&address, PEER_TIMEOUT).ok()?;
    stream.set_read_timeout(Some(PEER_TIMEOUT)).ok()?;
    let mut claim = [0];
    // A hook that is too busy to respond may have the turn.
    Some(stream.read_exact(&mut claim).is_err() || claim != [0])
}
