//! Asks the other nodes whether they have data, and tells them that this node has none. Shell; `bootstrap` has the rules.
//!
//! Until the decision, this process serves the node's HTTP port. A running node does not know the path that the others
//! request, so its 404 shows that it is past this step.

use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use admin::text::address;
use anyhow::Context as _;
use ureq::Agent;

use super::bootstrap::{Decision, Members, PeerState, decide};
use crate::cli::print_error;

/// The response is the node's address, because a stale DNS record may lead to another node.
const UNFORMATTED_PATH: &str = "/unformatted";
/// Follows the address while the node announces a new static quorum.
const ANNOUNCEMENT: &str = " creates the cluster";
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// An unchanged reason for waiting is printed again after this many attempts.
const ATTEMPTS_PER_REMINDER: u64 = 120;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);
const READ_TIMEOUT: Duration = Duration::from_secs(1);
const REQUEST_BYTES_MAX: u64 = 8 << 10;

#[expect(
    clippy::disallowed_methods,
    reason = "this command has no other work to do"
)]
pub(super) fn discover(members: &Members) -> anyhow::Result<Decision> {
    let (_, port) = address(&members.address)?;
    let listener = listen(port)?;
    let own_address = members.address.clone();
    let is_announcing = Arc::new(AtomicBool::new(false));
    let announces = Arc::clone(&is_announcing);
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let announcement = announces.load(Ordering::Relaxed).then_some(ANNOUNCEMENT);
            let state = [&own_address, announcement.unwrap_or_default()].concat();
            // A client whose request fails repeats it.
            drop(respond(&stream, &state));
        }
    });
    let agent = http_agent(REQUEST_TIMEOUT);
    let mut printed = String::new();
    let mut attempts = 0_u64;
    loop {
        let reason = match decide(members, |peer| state_of(&agent, peer)) {
            Ok(Decision::Announce) => {
                is_announcing.store(true, Ordering::Relaxed);
                String::from("so are all others; waiting for the other controllers to start")
            }
            Ok(decision) => return Ok(decision),
            Err(_) if is_announcing.load(Ordering::Relaxed) => printed.clone(),
            Err(reason) => reason,
        };
        if reason != printed || attempts.is_multiple_of(ATTEMPTS_PER_REMINDER) {
            print_error(&format!("the volume is empty; {reason}"));
            printed = reason;
        }
        attempts += 1;
        thread::sleep(POLL_INTERVAL);
    }
}

pub(super) fn listen(port: u16) -> anyhow::Result<TcpListener> {
    let every_interface = [
        SocketAddr::from((Ipv6Addr::UNSPECIFIED, port)),
        SocketAddr::from((Ipv4Addr::UNSPECIFIED, port)),
    ];
    TcpListener::bind(&every_interface[..]).with_context(|| format!("cannot listen on port {port}"))
}

/// A client for the HTTP port of a node.
pub(super) fn http_agent(timeout: Duration) -> Agent {
    let config = Agent::config_builder()
        .proxy(None)
        .max_redirects(0)
        .max_idle_connections(0)
        .timeout_global(Some(timeout));
    config.build().new_agent()
}

fn state_of(agent: &Agent, peer: &str) -> PeerState {
    let response = agent.get(format!("http://{peer}{UNFORMATTED_PATH}")).call();
    match response.and_then(|response| response.into_body().read_to_string()) {
        Ok(body) if body.trim_end() == peer => PeerState::Unformatted,
        Ok(body) if body.trim_end().strip_suffix(ANNOUNCEMENT) == Some(peer) => {
            PeerState::Announcing
        }
        Err(ureq::Error::StatusCode(404)) => PeerState::Running,
        Ok(_) | Err(_) => PeerState::Unreachable,
    }
}

fn respond(mut stream: &TcpStream, state: &str) -> io::Result<()> {
    stream.set_read_timeout(Some(READ_TIMEOUT))?;
    let mut lines = BufReader::new(stream.take(REQUEST_BYTES_MAX)).lines();
    let request_line = lines.next().transpose()?.unwrap_or_default();
    // Closing with unread headers would reset the connection.
    for header in lines {
        if header?.is_empty() {
            break;
        }
    }
    let (status, body) = match request_line.split([' ', '?']).nth(1) {
        Some(UNFORMATTED_PATH) => ("200 OK", state),
        Some("/healthz" | "/safe-to-stop") => ("200 OK", "OK"),
        _ => (
            "503 Service Unavailable",
            "the volume is empty; waiting for the other nodes",
        ),
    };
    let length = body.len() + 1;
    let response = format!(
        "HTTP/1.1 {status}\r\ncontent-type: text/plain\r\ncontent-length: {length}\r\nconnection: close\r\n\r\n{body}\n"
    );
    stream.write_all(response.as_bytes())
}
