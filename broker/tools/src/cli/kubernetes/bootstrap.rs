//! Decides whether a node with an empty volume creates the cluster or joins it. Pure.
//!
//! An empty volume does not show whether the cluster is new or the volume was lost, and a node that does not respond
//! may have data. So the cluster is created only when every other node reports an empty volume too.

use admin::text::some_of;
use clap::Args;

/// The nodes of a cluster, by their HTTP addresses.
#[derive(Args, Clone, Debug)]
pub(crate) struct Members {
    /// HTTP address of this node, as the other nodes list it
    #[arg(long, value_name = "HOST:PORT")]
    pub(super) address: String,
    /// HTTP addresses of the controllers, in the same order on all nodes
    #[arg(
        long,
        value_name = "HOST:PORT,...",
        value_delimiter = ',',
        required = true
    )]
    controllers: Vec<String>,
    /// HTTP addresses of the brokers
    #[arg(long, value_name = "HOST:PORT,...", value_delimiter = ',')]
    brokers: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PeerState {
    /// It waits with an empty volume.
    Unformatted,
    Running,
    Unreachable,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Decision {
    Create,
    Join,
}

impl Decision {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Create => "create",
            Self::Join => "join",
        }
    }
}

/// # Errors
/// The node must wait; the text says for what.
pub(super) fn decide(
    members: &Members,
    mut state_of: impl FnMut(&str) -> PeerState,
) -> Result<Decision, String> {
    let is_other = |address: &&String| **address != members.address;
    let mut unreachable = Vec::new();
    for controller in members.controllers.iter().filter(is_other) {
        match state_of(controller) {
            PeerState::Running => return Ok(Decision::Join),
            PeerState::Unreachable => unreachable.push(controller),
            PeerState::Unformatted => {}
        }
    }
    if members.controllers.first() != Some(&members.address) {
        return Err("waiting for a controller to start".to_owned());
    }
    let brokers = members.brokers.iter();
    for broker in brokers.filter(|broker| !members.controllers.contains(broker)) {
        match state_of(broker) {
            PeerState::Running => {
                return Err(format!(
                    "not creating a cluster, because broker {broker} belongs to an existing one; start another \
                     controller, or restore a controller's volume"
                ));
            }
            PeerState::Unreachable => unreachable.push(broker),
            PeerState::Unformatted => {}
        }
    }
    if unreachable.is_empty() {
        return Ok(Decision::Create);
    }
    Err(format!(
        "waiting for {}: a cluster is created only when all its nodes report an empty volume",
        some_of(unreachable)
    ))
}

#[cfg(test)]
mod tests {
    use super::PeerState::{Running, Unformatted, Unreachable};
    use super::*;

    /// Nodes 0 to 2 are controllers, and 2 and 3 are brokers.
    fn decision(own: usize, states: [PeerState; 4]) -> Result<Decision, String> {
        let members = Members {
            address: own.to_string(),
            controllers: ["0", "1", "2"].map(String::from).into(),
            brokers: ["2", "3"].map(String::from).into(),
        };
        decide(&members, |address| {
            assert_ne!(address, members.address);
            states[address.parse::<usize>().unwrap()]
        })
    }

    #[test]
    fn only_the_first_controller_creates_and_only_if_all_volumes_are_empty() {
        let all = [Unformatted, Running, Unreachable];
        for own in 0..4 {
            for combination in 0..81 {
                let mut states = [1, 3, 9, 27].map(|weight| all[combination / weight % 3]);
                states[own] = Unformatted;
                let expected = if states[..3].contains(&Running) {
                    Some(Decision::Join)
                } else {
                    (own == 0 && states == [Unformatted; 4]).then_some(Decision::Create)
                };
                assert_eq!(decision(own, states).ok(), expected, "{own} {states:?}");
            }
        }
    }

    #[test]
    fn the_reason_names_the_nodes() {
        let reason = decision(0, [Unformatted, Unreachable, Unformatted, Unformatted]);
        assert!(reason.unwrap_err().starts_with("waiting for 1:"));
        let reason = decision(0, [Unformatted, Unformatted, Unformatted, Running]);
        assert!(reason.unwrap_err().contains("broker 3 belongs"));
    }
}
