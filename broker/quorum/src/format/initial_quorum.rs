//! Determines the initial voters, which apply until the log names any: those that the directory was formatted
//! with, the configured ones, or this node alone. Pure.

use std::net::IpAddr;
use std::sync::Arc;

use config::cluster::ControllerAddress;
use metadata::image::METADATA_VERSION;
use metadata::records::MetadataRecord;
use raft::{DirectoryId, Endpoint, Quorum, ReplicaKey, Voter, VoterSet};

/// 3.9-IV0, the first level of a release that has `kraft.version` 1.
const DYNAMIC_QUORUM_METADATA_VERSION: i16 = 21;

/// What is known about the quorum at startup.
#[derive(Debug)]
pub struct QuorumSources<'a> {
    pub own: &'a Voter,
    /// The listener that controllers use to connect to each other.
    pub listener: &'a str,
    pub configured: &'a [ControllerAddress],
    /// What the directory was formatted with.
    pub formatted: Option<Quorum>,
    /// The node has not been assigned to a quorum: the directory is new, or the node has led a log that names
    /// no voters.
    pub is_standalone: bool,
    /// Whether a host name or address is this machine's.
    pub is_own_host: fn(&str) -> bool,
}

impl QuorumSources<'_> {
    /// Whether there are bootstrap servers and no static voters, and none of the servers is this node.
    pub(crate) fn names_only_other_nodes(&self) -> bool {
        let is_other = |address: &ControllerAddress| address.id.is_none() && !self.is_own(address);
        !self.configured.is_empty() && self.configured.iter().all(is_other)
    }

    /// Keeps a single configured voter static if the `bootstrap` records have a `metadata.version` whose brokers
    /// cannot follow a dynamic quorum.
    pub(crate) fn keep_static_for_older_brokers(&mut self, bootstrap: &[MetadataRecord]) {
        let is_older = |record: &MetadataRecord| {
            matches!(record, MetadataRecord::FeatureLevel(feature)
                if feature.name == METADATA_VERSION && feature.feature_level < DYNAMIC_QUORUM_METADATA_VERSION)
        };
        let own_id = self.own.key.id;
        if let [address] = self.configured
            && address.id == Some(own_id)
            && bootstrap.iter().any(is_older)
        {
            let voter = configured_voter(own_id, address, self.listener);
            self.formatted.get_or_insert_with(|| Quorum {
                kraft_version: 0,
                voters: Arc::new(VoterSet::new([voter])),
            });
        }
    }

    fn is_own(&self, address: &ControllerAddress) -> bool {
        let endpoints = self.own.endpoints.iter();
        let mut on_same_port = endpoints.filter(|own| own.port == address.port);
        on_same_port.any(|own| {
            match (own.host.parse::<IpAddr>(), address.host.parse::<IpAddr>()) {
                // Several nodes of one machine may use the same port on different loopback addresses.
                (Ok(own), Ok(other)) if own.is_loopback() && other.is_loopback() => own == other,
                _ => {
                    own.host.eq_ignore_ascii_case(&address.host)
                        || (self.is_own_host)(&address.host)
                }
            }
        })
    }
}

#[derive(Debug, thiserror::Error, PartialEq, Eq)]
#[error(
    "controller.quorum.bootstrap.servers names other nodes, and this directory is not formatted: specify the initial \
     controllers (millrace storage format --initial-controllers, --standalone or --no-initial-controllers, as for Apache \
     Kafka), or list all of them in controller.quorum.voters"
)]
pub struct NotFormatted;

/// # Errors
/// Other nodes are configured without their ids, and the directory is not formatted.
pub fn initial_quorum(found: QuorumSources<'_>) -> Result<Quorum, NotFormatted> {
    let QuorumSources {
        own,
        listener,
        configured,
        is_standalone,
        ..
    } = found;
    if let Some(formatted) = found.formatted {
        return Ok(formatted);
    }
    let voters: Vec<Voter> = (configured.iter())
        .filter_map(|address| Some(configured_voter(address.id?, address, listener)))
        .collect();
    if voters.len() > 1 {
        return Ok(Quorum {
            kraft_version: 0,
            voters: Arc::new(VoterSet::new(voters)),
        });
    }
    // Kafka's sample configuration has one address, which users often leave unchanged when they change the
    // listener's port.
    let has_other_nodes =
        configured.len() > 1 || (!is_standalone && found.names_only_other_nodes());
    if voters.is_empty() && has_other_nodes {
        return if is_standalone {
            Err(NotFormatted)
        } else {
            // Formatted without initial controllers, so the node joins an existing quorum.
            Ok(Quorum {
                kraft_version: 1,
                voters: Arc::default(),
            })
        };
    }
    Ok(Quorum {
        kraft_version: i16::from(!own.endpoints.is_empty()),
        voters: Arc::new(VoterSet::new([own.clone()])),
    })
}

/// A statically configured voter, of which only the id and address are known.
fn configured_voter(id: i32, address: &ControllerAddress, listener: &str) -> Voter {
    let directory = DirectoryId::NONE;
    Voter {
        key: ReplicaKey { id, directory },
        endpoints: vec![Endpoint {
            listener: listener.to_owned(),
            host: address.host.clone(),
            port: address.port,
        }],
        kraft_versions: (0, 0),
    }
}

#[cfg(test)]
mod tests {
    use metadata::image::BrokerEndpoint;
    use protocol::messages::metadata::FeatureLevelRecord;
    use protocol::types::Uuid;

    use super::*;
    use crate::log::voters::voter;

    fn address(id: Option<i32>, port: u16) -> ControllerAddress {
        let host = String::from("localhost");
        ControllerAddress { id, host, port }
    }

    fn decide(
        configured: &[ControllerAddress],
        is_standalone: bool,
    ) -> Result<(i16, Vec<i32>), NotFormatted> {
        let endpoint = BrokerEndpoint {
            listener: String::from("CONTROLLER"),
            host: String::from("localhost"),
            port: 9093,
            security_protocol: 0,
        };
        let quorum = initial_quorum(QuorumSources {
            own: &voter(1, Uuid::from_u128(5), &[endpoint]),
            listener: "CONTROLLER",
            configured,
            formatted: None,
            is_standalone,
            is_own_host: |host| host == "alias",
        })?;
        Ok((quorum.kraft_version, quorum.voters.ids().collect()))
    }

    #[test]
    fn a_node_is_standalone_unless_others_are_configured() {
        assert_eq!(decide(&[], true), Ok((1, vec![1])));
        assert_eq!(decide(&[address(Some(1), 9093)], true), Ok((1, vec![1])));
        assert_eq!(decide(&[address(None, 9093)], true), Ok((1, vec![1])));
        assert_eq!(decide(&[address(None, 9193)], true), Ok((1, vec![1])));
        assert_eq!(decide(&[address(None, 9193)], false), Ok((1, vec![])));
        let three = [1, 2, 3].map(|id| address(Some(id), 9092 + u16::try_from(id).unwrap()));
        assert_eq!(decide(&three, true), Ok((0, vec![1, 2, 3])));
    }

    #[test]
    fn a_single_voter_stays_static_below_kafka_3_9() {
        let is_static = |feature_level| {
            let mut found = QuorumSources {
                own: &voter(1, Uuid::from_u128(5), &[]),
                listener: "CONTROLLER",
                configured: &[address(Some(1), 9093)],
                formatted: None,
                is_standalone: false,
                is_own_host: |_| false,
            };
            let name = METADATA_VERSION.to_owned();
            found.keep_static_for_older_brokers(&[FeatureLevelRecord {
                name,
                feature_level,
            }
            .into()]);
            found
                .formatted
                .is_some_and(|quorum| quorum.kraft_version == 0)
        };
        assert_eq!([20, 21].map(is_static), [true, false]);
    }

    #[test]
    fn the_same_port_on_another_host_is_another_node() {
        let on = |host: &str| ControllerAddress {
            host: host.to_owned(),
            ..address(None, 9093)
        };
        assert_eq!(decide(&[on("other")], false), Ok((1, vec![])));
        assert_eq!(decide(&[on("alias")], false), Ok((1, vec![1])));
        assert_eq!(decide(&[on("localhost")], false), Ok((1, vec![1])));
    }

    #[test]
    fn bootstrap_servers_require_a_formatted_directory() {
        let others = [address(None, 9093), address(None, 9193)];
        assert_eq!(decide(&others, true), Err(NotFormatted));
        assert_eq!(decide(&others, false), Ok((1, Vec::new())));
    }
}
