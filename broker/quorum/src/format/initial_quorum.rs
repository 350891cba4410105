//! Determines the initial voters, which apply until the log names any: those that the directory was formatted
//! with, the configured ones, this node alone, or none for a node that joins a cluster. Pure.
//!
//! A node becomes the only voter only if it was formatted as that, or has formatted itself.

use std::sync::Arc;

use config::cluster::ControllerAddress;
use metadata::image::METADATA_VERSION;
use metadata::records::MetadataRecord;
use raft::{DirectoryId, Endpoint, Quorum, ReplicaKey, Voter, VoterSet};

use crate::format::bootstrap::{BootstrapMetadata, Intent};

/// 3.9-IV0, the first level of a release that has `kraft.version` 1.
const DYNAMIC_QUORUM_METADATA_VERSION: i16 = 21;

/// What the metadata directory shows of this node's quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum History {
    /// The directory has only `meta.properties`, which the node has written itself.
    Identified,
    /// The directory was formatted without voters. Kafka's tool writes the same files for a static quorum as for
    /// `--no-initial-controllers`.
    FormattedWithoutVoters,
    /// Millrace formatted the directory with `--no-initial-controllers`.
    FormattedToJoin,
    /// No voters are recorded, and this node was formatted to lead alone or has done so.
    Standalone,
    /// The log names no voters, and belongs to a static quorum with other controllers.
    StaticQuorum,
    /// The log names its voters.
    DynamicQuorum { is_sole_voter: bool },
}

impl History {
    /// The history of a directory whose log is empty.
    pub(crate) fn without_log(formatted: &BootstrapMetadata) -> Self {
        if formatted.intent == Some(Intent::Join) {
            Self::FormattedToJoin
        } else if formatted.intent == Some(Intent::Lead) {
            Self::Standalone
        } else if formatted.records.is_empty() {
            Self::Identified
        } else {
            Self::FormattedWithoutVoters
        }
    }
}

/// What is known about the quorum at startup.
pub(crate) struct QuorumSources<'a> {
    pub own: &'a Voter,
    /// The listener that controllers use to connect to each other.
    pub listener: &'a str,
    pub configured: &'a [ControllerAddress],
    pub formatted: &'a BootstrapMetadata,
    pub history: History,
    /// It may wait for a name server, so it is called only if the result matters.
    pub is_this_node: &'a dyn Fn(&ControllerAddress) -> bool,
}

/// Why a node can neither create a cluster nor join one.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum InitialQuorumError {
    #[error(
        "this directory was formatted to join a cluster, and the configuration names no other controller: list the cluster's \
         controllers in controller.quorum.bootstrap.servers. To create a new cluster instead, empty the directory and run \
         millrace storage format --standalone"
    )]
    NoOtherController,
    #[error(
        "this directory has the metadata of a standalone node, and controller.quorum.bootstrap.servers names other nodes: to \
         keep its data, start it once with its own controller listener as the only bootstrap server. To join their cluster, \
         empty the directory and run millrace storage format --no-initial-controllers"
    )]
    HasOwnCluster,
    #[error(
        "this directory has the metadata of a static quorum, and the configuration names no other controller: restore \
         controller.quorum.voters. If the others are permanently lost, then run millrace cluster recover-quorum"
    )]
    StaticVotersMissing,
}

/// # Errors
/// The directory and the configuration disagree on whether the cluster has other controllers.
pub(crate) fn initial_quorum(found: &QuorumSources<'_>) -> Result<Quorum, InitialQuorumError> {
    if let Some(formatted) = &found.formatted.quorum {
        return Ok(formatted.clone());
    }
    if found.static_voters().count() > 1 {
        return Ok(found.static_quorum());
    }
    Ok(if is_sole_voter(found)? {
        found.own_quorum()
    } else {
        Quorum {
            kraft_version: 1,
            voters: Arc::default(),
        }
    })
}

/// Whether the node is the only voter. Otherwise it learns the voters from the log.
fn is_sole_voter(found: &QuorumSources<'_>) -> Result<bool, InitialQuorumError> {
    let has_listener = !found.own.endpoints.is_empty();
    let has_static_voter = found.static_voters().next().is_some();
    let server_count = found.bootstrap_servers().count();
    let names_another = || !found.bootstrap_servers().all(found.is_this_node);
    let joins_or = |error| names_another().then_some(false).ok_or(error);
    match found.history {
        History::DynamicQuorum { is_sole_voter } => Ok(is_sole_voter),
        // As in Kafka, the static voter takes precedence over the bootstrap servers, like the voter of `--standalone`.
        History::FormattedWithoutVoters | History::Standalone if has_static_voter => Ok(true),
        History::Identified => Ok(!names_another()),
        // Without a controller listener, a single bootstrap server is a leftover that has never had an effect.
        History::Standalone if (has_listener || server_count > 1) && names_another() => {
            Err(InitialQuorumError::HasOwnCluster)
        }
        History::Standalone => Ok(true),
        // The voters of a node without a controller listener are not recorded.
        History::FormattedWithoutVoters if !has_listener && server_count == 0 => Ok(true),
        History::FormattedWithoutVoters | History::FormattedToJoin => {
            joins_or(InitialQuorumError::NoOtherController)
        }
        History::StaticQuorum => joins_or(InitialQuorumError::StaticVotersMissing),
    }
}

impl QuorumSources<'_> {
    fn bootstrap_servers(&self) -> impl Iterator<Item = &ControllerAddress> {
        let addresses = self.configured.iter();
        addresses.filter(|address| address.id.is_none())
    }

    fn static_voters(&self) -> impl Iterator<Item = Voter> {
        let addresses = self.configured.iter();
        addresses.filter_map(|address| Some(static_voter(address.id?, address, self.listener)))
    }

    fn static_quorum(&self) -> Quorum {
        Quorum {
            kraft_version: 0,
            voters: Arc::new(VoterSet::new(self.static_voters())),
        }
    }

    /// The quorum of this node alone. It is dynamic, so that it can grow, unless the node has no controller listener,
    /// or is a static voter and was formatted for brokers that cannot follow a dynamic quorum.
    fn own_quorum(&self) -> Quorum {
        let is_older = |record: &MetadataRecord| {
            matches!(record, MetadataRecord::FeatureLevel(feature)
                if feature.name == METADATA_VERSION && feature.feature_level < DYNAMIC_QUORUM_METADATA_VERSION)
        };
        if self.static_voters().next().is_some() && self.formatted.records.iter().any(is_older) {
            return self.static_quorum();
        }
        Quorum {
            kraft_version: i16::from(!self.own.endpoints.is_empty()),
            voters: Arc::new(VoterSet::new([self.own.clone()])),
        }
    }
}

/// Of a static voter only the id and address are known.
fn static_voter(id: i32, address: &ControllerAddress, listener: &str) -> Voter {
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

    /// `configured` has hosts, with the ids of static voters, such as `1@own,other`.
    fn decide(
        history: History,
        configured: &str,
        has_listener: bool,
        formatted: &BootstrapMetadata,
    ) -> Result<Quorum, InitialQuorumError> {
        let address = |text: &str| {
            let (id, host) = text.split_once('@').unwrap_or(("", text));
            ControllerAddress {
                id: id.parse().ok(),
                host: host.to_owned(),
                port: 9093,
            }
        };
        let endpoint = has_listener.then(|| BrokerEndpoint {
            listener: String::from("CONTROLLER"),
            host: String::from("own"),
            port: 9093,
            security_protocol: 0,
        });
        let configured: Vec<_> = configured.split_terminator(',').map(address).collect();
        initial_quorum(&QuorumSources {
            own: &voter(1, Uuid::from_u128(5), endpoint.as_slice()),
            listener: "CONTROLLER",
            configured: &configured,
            formatted,
            history,
            is_this_node: &|address| address.host == "own",
        })
    }

    fn outcome(history: History, configured: &str, has_listener: bool) -> &'static str {
        let formatted = BootstrapMetadata::default();
        let quorum = decide(history, configured, has_listener, &formatted);
        match quorum.map(|quorum| quorum.voters.len()) {
            Ok(0) => "joins",
            Ok(1) => "alone",
            Ok(_) => "static",
            Err(_) => "fails",
        }
    }

    #[test]
    fn a_node_is_the_only_voter_only_if_formatted_so_or_nothing_points_to_another() {
        let configurations = [
            "",
            "own",
            "other",
            "own,other",
            "1@own",
            "1@own,other",
            "1@own,2@other",
        ];
        let dynamic = |is_sole_voter| History::DynamicQuorum { is_sole_voter };
        for (history, expected) in [
            (
                History::Identified,
                "alone alone joins joins alone joins static",
            ),
            (
                History::FormattedWithoutVoters,
                "fails fails joins joins alone alone static",
            ),
            (
                History::FormattedToJoin,
                "fails fails joins joins fails joins static",
            ),
            (
                History::Standalone,
                "alone alone fails fails alone alone static",
            ),
            (
                History::StaticQuorum,
                "fails fails joins joins fails joins static",
            ),
            (dynamic(true), "alone alone alone alone alone alone static"),
            (dynamic(false), "joins joins joins joins joins joins static"),
        ] {
            let found = configurations.map(|configured| outcome(history, configured, true));
            assert_eq!(found.join(" "), expected, "{history:?}");
        }
    }

    #[test]
    fn a_node_without_a_controller_listener_is_standalone_unless_it_is_meant_to_join() {
        assert_eq!(outcome(History::FormattedWithoutVoters, "", false), "alone");
        assert_eq!(outcome(History::Standalone, "other", false), "alone");
        assert_eq!(outcome(History::FormattedToJoin, "", false), "fails");
    }

    #[test]
    fn a_single_voter_stays_static_below_kafka_3_9() {
        let kraft_version = |feature_level| {
            let level = FeatureLevelRecord {
                name: METADATA_VERSION.to_owned(),
                feature_level,
            };
            let formatted = BootstrapMetadata {
                records: vec![level.into()],
                ..BootstrapMetadata::default()
            };
            let quorum = decide(History::FormattedWithoutVoters, "1@own", true, &formatted);
            quorum.unwrap().kraft_version
        };
        assert_eq!([20, 21].map(kraft_version), [0, 1]);
    }
}
