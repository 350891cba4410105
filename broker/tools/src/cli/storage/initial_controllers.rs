//! The list of a new cluster's controllers, `id@host:port:directory-id,...`, as Kafka's tool takes it. Pure.

use config::address::RawAddress;
use protocol::types::Uuid;
use quorum::log::voters::{KRAFT_VERSIONS, replica_key};
use raft::{Endpoint, Voter, VoterSet};

/// Parses the list. `listener` is the name of the controller listener.
///
/// # Errors
/// Fails if the list is empty, an entry is malformed, or a node id is repeated.
pub(super) fn parse(text: &str, listener: &str) -> Result<VoterSet, String> {
    let mut voters: Vec<Voter> = Vec::new();
    for element in text
        .split(',')
        .map(str::trim)
        .filter(|element| !element.is_empty())
    {
        let voter = controller(element, listener);
        let voter =
            voter.ok_or_else(|| format!("{element:?}: expected id@host:port:directory-id"))?;
        if voters.iter().any(|other| other.key.id == voter.key.id) {
            let id = voter.key.id;
            return Err(format!("Node id {id} was specified more than once."));
        }
        voters.push(voter);
    }
    if voters.is_empty() {
        Err(String::from("No voters given."))
    } else {
        Ok(VoterSet::new(voters))
    }
}

fn controller(text: &str, listener: &str) -> Option<Voter> {
    let (id, address) = text.split_once('@')?;
    let (address, directory) = address.rsplit_once(':')?;
    let address = RawAddress::split(address)?;
    let host = address.strict_host()?;
    let directory: Uuid = directory.parse().ok()?;
    let id = id.parse().ok().filter(|id| *id >= 0)?;
    let endpoint = Endpoint {
        listener: listener.to_owned(),
        host: host.to_owned(),
        port: address.port.parse().ok()?,
    };
    (!endpoint.host.is_empty()).then(|| Voter {
        key: replica_key(id, directory),
        endpoints: vec![endpoint],
        kraft_versions: KRAFT_VERSIONS,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_controller_has_an_id_an_address_and_a_directory() {
        let (one, two) = (Uuid::from_u128(7), Uuid::from_u128(8));
        let voters = parse(
            &format!("1@a:9093:{one}, 2@[::1]:9094:{two},"),
            "CONTROLLER",
        )
        .unwrap();
        let found: Vec<_> = (voters.iter())
            .map(|voter| {
                (
                    voter.key,
                    voter.endpoints[0].host.as_str(),
                    voter.endpoints[0].port,
                )
            })
            .collect();
        assert_eq!(
            found,
            [
                (replica_key(1, one), "a", 9093),
                (replica_key(2, two), "::1", 9094)
            ]
        );
    }

    #[test]
    fn a_malformed_list_is_rejected() {
        let id = Uuid::from_u128(7);
        for wrong in [
            "1@a:9093".to_owned(),
            format!("a:9093:{id}"),
            format!("-1@a:9093:{id}"),
            format!("1@:9093:{id}"),
            format!("1@a:99999:{id}"),
            format!("1@[::1:9093:{id}"),
        ] {
            let text = parse(&wrong, "C").unwrap_err();
            assert!(
                text.ends_with("expected id@host:port:directory-id"),
                "{text}"
            );
        }
        assert!(parse("", "C").is_err());
        let twice = parse(&format!("1@a:9093:{id},1@b:9093:{id}"), "C").unwrap_err();
        assert!(twice.contains("more than once"), "{twice}");
    }
}
