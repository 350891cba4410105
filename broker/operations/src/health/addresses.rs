//! The problems of the addresses that brokers advertise on the listener through which the cluster was reached. Pure.

use std::collections::BTreeMap;
use std::net::IpAddr;

use admin::text::{self, some_of};

use super::evidence::{BrokerState, Evidence};
use super::problem::{Problem, ProblemKind};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Scope {
    Loopback,
    Wildcard,
    Remote,
}

fn scope_of(address: &str) -> Scope {
    let Ok((host, _)) = text::address(address) else {
        return Scope::Remote;
    };
    match host.parse::<IpAddr>().map(|ip| ip.to_canonical()) {
        Ok(ip) if ip.is_unspecified() => Scope::Wildcard,
        Ok(ip) if ip.is_loopback() => Scope::Loopback,
        _ if host.eq_ignore_ascii_case("localhost") => Scope::Loopback,
        _ => Scope::Remote,
    }
}

/// Clients are not given the address of a fenced broker, so it does not count.
pub(super) fn problems(evidence: &Evidence) -> Vec<Problem> {
    let mut advertised: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    for (id, broker) in &evidence.brokers {
        if let Some(address) = &broker.address
            && broker.state != BrokerState::Fenced
        {
            advertised.entry(address).or_default().push(*id);
        }
    }
    // A cluster that is on one machine, and is used from there, may advertise loopback addresses.
    let has_remote_clients = evidence.is_bootstrap_remote
        || (advertised.keys()).any(|address| scope_of(address) == Scope::Remote);
    let mut problems = Vec::new();
    for (address, ids) in advertised {
        let mut report = |kind: ProblemKind, fault: &str| {
            let (noun, verb) = match ids.len() {
                1 => ("broker", "advertises"),
                _ => ("brokers", "advertise"),
            };
            problems.push(kind.with(format!(
                "{noun} {} {verb} {address}, {fault}",
                some_of(&ids)
            )));
        };
        if ids.len() > 1 {
            report(
                ProblemKind::WrongAddress,
                "which can lead to only one of them: check advertised.listeners",
            );
        } else if ids.iter().any(|id| evidence.misaddressed.contains(id)) {
            report(
                ProblemKind::WrongAddress,
                "which leads to another node: check DNS and advertised.listeners",
            );
        }
        let scope = scope_of(address);
        if scope == Scope::Wildcard || (scope == Scope::Loopback && has_remote_clients) {
            report(
                ProblemKind::LocalAddress,
                "which clients on other machines cannot use: set advertised.listeners to a name that they can reach",
            );
        }
    }
    problems
}
