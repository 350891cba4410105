//! Chooses the controller that a broker tries next while it knows no leader. Pure.
//!
//! Configured and registered controllers take turns, because all of either kind may have left the quorum.

use config::cluster::ControllerAddress;

use crate::driver::peers::Address;

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Candidate {
    Configured(Address),
    Registered(i32, Address),
}

/// `turn` counts the attempts. `configured` must not be empty.
pub(super) fn candidate(
    turn: usize,
    configured: &[ControllerAddress],
    mut registered: Vec<(i32, Address)>,
) -> Candidate {
    registered.retain(|(id, (host, port))| {
        let is_same = |known: &ControllerAddress| {
            known.id == Some(*id) || (known.host == *host && known.port == *port)
        };
        !configured.iter().any(is_same)
    });
    let kinds = if registered.is_empty() { 1 } else { 2 };
    let round = turn / kinds;
    if turn % kinds == 1 {
        let (id, address) = registered.swap_remove(round % registered.len());
        return Candidate::Registered(id, address);
    }
    let ControllerAddress { host, port, .. } = &configured[round % configured.len()];
    Candidate::Configured((host.clone(), *port))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ports(registered: &[(i32, u16)]) -> [u16; 6] {
        let host = || String::from("host");
        let configured = [(Some(1), 1), (None, 2)].map(|(id, port)| ControllerAddress {
            id,
            host: host(),
            port,
        });
        let registered = registered.iter().map(|(id, port)| (*id, (host(), *port)));
        std::array::from_fn(|turn| {
            match candidate(turn, &configured, registered.clone().collect()) {
                Candidate::Configured((_, port)) | Candidate::Registered(_, (_, port)) => port,
            }
        })
    }

    #[test]
    fn controllers_that_are_only_registered_get_every_second_turn() {
        assert_eq!(ports(&[]), [1, 2, 1, 2, 1, 2]);
        assert_eq!(ports(&[(1, 9), (2, 2)]), [1, 2, 1, 2, 1, 2]);
        assert_eq!(ports(&[(2, 2), (3, 3), (4, 4)]), [1, 3, 2, 4, 1, 3]);
    }
}
