//! Finds the addresses of other controllers in the voter set, the configuration and their responses. Pure.

use std::collections::BTreeMap;

use config::cluster::ControllerAddress;
use metadata::image::ClusterImage;
use raft::{Peer, Voter, VoterSet};

use crate::driver::voter_changes::endpoint_of;

/// A host and port.
pub(crate) type Address = (String, u16);

pub(crate) fn address_of(voter: &Voter, listener: &str) -> Option<Address> {
    let endpoint = endpoint_of(&voter.endpoints, listener)?;
    Some((endpoint.host.clone(), endpoint.port))
}

/// A controller's registered address on `listener`. A static voter has one address, but its registration has
/// all listeners.
pub(crate) fn registered_address(
    image: &ClusterImage,
    node: i32,
    listener: &str,
) -> Option<Address> {
    let mut endpoints = image.controllers.get(&node)?.end_points.iter();
    let endpoint = endpoints.find(|endpoint| endpoint.name.eq_ignore_ascii_case(listener))?;
    Some((endpoint.host.clone(), endpoint.port))
}

#[derive(Debug)]
pub(crate) struct Peers {
    local_id: i32,
    /// The listener that controllers use to connect to each other.
    listener: String,
    configured: Vec<ControllerAddress>,
    /// Leader addresses learned from responses.
    learned: BTreeMap<i32, Address>,
    /// The round-robin counter for leader discovery.
    turn: usize,
}

impl Peers {
    pub(crate) fn new(local_id: i32, listener: String, configured: Vec<ControllerAddress>) -> Self {
        Self {
            local_id,
            listener,
            configured,
            learned: BTreeMap::new(),
            turn: 0,
        }
    }

    pub(crate) fn learn(&mut self, node: i32, address: Address) {
        self.learned.insert(node, address);
    }

    /// The address to send a request to, if one is known.
    pub(crate) fn find(&mut self, peer: Peer, voters: &VoterSet) -> Option<Address> {
        match peer {
            Peer::Node(node) => self.address(node, voters),
            Peer::Any => self.next(voters),
        }
    }

    pub(crate) fn address(&self, node: i32, voters: &VoterSet) -> Option<Address> {
        let from_log = || address_of(voters.get(node)?, &self.listener);
        let configured = || {
            let mut configured = self.configured.iter();
            let address = configured.find(|address| address.id == Some(node))?;
            Some((address.host.clone(), address.port))
        };
        let learned = || self.learned.get(&node).cloned();
        from_log().or_else(configured).or_else(learned)
    }

    /// The addresses of the other voters that the configuration lacks. A list that is long enough for all voters is
    /// taken as complete, since it may have other names for them.
    pub(crate) fn unlisted(&self, voters: &VoterSet) -> Vec<Address> {
        if self.configured.len() >= voters.len() {
            return Vec::new();
        }
        let is_listed = |(host, port): &Address| {
            let mut configured = self.configured.iter();
            configured.any(|listed| listed.port == *port && listed.host.eq_ignore_ascii_case(host))
        };
        let others = voters.iter().filter(|voter| voter.key.id != self.local_id);
        let addresses = others.filter_map(|voter| address_of(voter, &self.listener));
        addresses.filter(|address| !is_listed(address)).collect()
    }

    /// Picks the next known controller, round-robin.
    fn next(&mut self, voters: &VoterSet) -> Option<Address> {
        let others = voters.ids().filter(|id| *id != self.local_id);
        let from_log = others.filter_map(|id| self.address(id, voters));
        let configured = self.configured.iter();
        let configured = configured.filter(|address| address.id != Some(self.local_id));
        let configured = configured.map(|address| (address.host.clone(), address.port));
        let mut known: Vec<Address> = from_log.chain(configured).collect();
        known.sort_unstable();
        known.dedup();
        self.turn += 1;
        let turn = self.turn.checked_rem(known.len())?;
        known.into_iter().nth(turn)
    }
}

#[cfg(test)]
mod tests {
    use metadata::image::BrokerEndpoint;
    use protocol::types::Uuid;

    use super::*;
    use crate::log::voters::voter;

    fn configured(id: Option<i32>, port: u16) -> ControllerAddress {
        let host = String::from("c");
        ControllerAddress { id, host, port }
    }

    #[test]
    fn addresses_come_from_the_voter_set_the_configuration_or_responses() {
        let endpoint = BrokerEndpoint {
            listener: String::from("CONTROLLER"),
            host: String::from("log"),
            port: 1,
            security_protocol: 0,
        };
        let voters = VoterSet::new([voter(2, Uuid::ZERO, &[endpoint]), voter(3, Uuid::ZERO, &[])]);
        let addresses = vec![configured(Some(3), 3), configured(None, 9)];
        let mut peers = Peers::new(1, String::from("controller"), addresses);
        peers.learn(4, (String::from("heard"), 4));
        let port = |found: Option<Address>| found.map(|(_, port)| port);
        let found = [2, 3, 4, 5].map(|id| port(peers.find(Peer::Node(id), &voters)));
        assert_eq!(found, [Some(1), Some(3), Some(4), None]);
        let mut ports: Vec<_> = (0..3)
            .map(|_| port(peers.find(Peer::Any, &voters)).unwrap())
            .collect();
        ports.sort_unstable();
        assert_eq!(ports, [1, 3, 9]);
    }

    #[test]
    fn a_sole_voter_has_no_peers() {
        let mut peers = Peers::new(1, String::from("C"), vec![configured(Some(1), 1)]);
        assert_eq!(peers.find(Peer::Any, &VoterSet::default()), None);
    }
}
