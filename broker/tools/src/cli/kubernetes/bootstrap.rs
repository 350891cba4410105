//! Decides whether a node with an empty volume creates the cluster or joins it. Pure.
//!
//! An empty volume does not show whether the cluster is new or the volume was lost, and a node that does not respond
//! may have data. So the cluster is created only when every other node reports an empty volume too.
//!
//! A node that joins a dynamic quorum has no vote. A static voter has one as soon as it starts, and a majority of empty
//! ones could elect each other. So it starts only beside a running majority, or when the first controller announces that
//! all volumes were empty. That controller starts last, so that it can announce this until the others have seen it.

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
    /// The controllers are listed in controller.quorum.voters
    #[arg(long)]
    static_quorum: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PeerState {
    /// It waits with an empty volume.
    Unformatted,
    /// It has an empty volume, and announces a new static quorum.
    Announcing,
    Running,
    Unreachable,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Decision {
    Create,
    Join,
    /// Tell the other static voters that the cluster is new, and keep deciding.
    Announce,
}

impl Decision {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Create | Self::Announce => "create",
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
    let others: Vec<_> = members.controllers.iter().filter(is_other).collect();
    let needed = if members.static_quorum {
        others.len().min(members.controllers.len() / 2 + 1)
    } else {
        1
    };
    let mut running = 0;
    let mut unreachable = Vec::new();
    for controller in &others {
        match state_of(controller) {
            PeerState::Announcing => return Ok(Decision::Join),
            PeerState::Running if running + 1 == needed => return Ok(Decision::Join),
            PeerState::Running => running += 1,
            PeerState::Unreachable => unreachable.push(*controller),
            PeerState::Unformatted => {}
        }
    }
    if running > 0 {
        return Err(format!(
            "waiting for {needed} controllers to run, because empty voters of a static quorum could elect each other; \
             restore a controller's volume, or recover the quorum"
        ));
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
            PeerState::Unformatted | PeerState::Announcing => {}
        }
    }
    if unreachable.is_empty() {
        let announces = members.static_quorum && !others.is_empty();
        return Ok(if announces {
            Decision::Announce
        } else {
            Decision::Create
        });
    }
    Err(format!(
        "waiting for {}: a cluster is created only when all its nodes report an empty volume",
        some_of(unreachable)
    ))
}

#[cfg(test)]
mod tests {
    use super::PeerState::{Announcing, Running, Unformatted, Unreachable};
    use super::*;

    fn decision(own: usize, states: [PeerState; 4]) -> Result<Decision, String> {
        decision_in(false, own, states)
    }

    /// Nodes 0 to 2 are controllers, and 2 and 3 are brokers.
    fn decision_in(
        static_quorum: bool,
        own: usize,
        states: [PeerState; 4],
    ) -> Result<Decision, String> {
        let members = Members {
            address: own.to_string(),
            controllers: ["0", "1", "2"].map(String::from).into(),
            brokers: ["2", "3"].map(String::from).into(),
            static_quorum,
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
    fn a_static_voter_starts_only_beside_a_majority_or_in_a_new_cluster() {
        let (announce, join) = (Some(Decision::Announce), Some(Decision::Join));
        for (own, states, expected) in [
            (0, [Unformatted; 4], announce),
            (1, [Unformatted; 4], None),
            (1, [Announcing, Unformatted, Unformatted, Unformatted], join),
            (0, [Unformatted, Running, Running, Unformatted], join),
            (0, [Unformatted, Unformatted, Running, Unformatted], None),
            (1, [Running, Unformatted, Unformatted, Running], None),
            (1, [Running, Unformatted, Unreachable, Running], None),
        ] {
            let found = decision_in(true, own, states).ok();
            assert_eq!(found, expected, "{own} {states:?}");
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
