//! Encodes and decodes the voter set (Kafka's `VotersRecord`) and the quorum's control batches. Pure, but for
//! the clock of record timestamps.

use std::sync::Arc;

use bytes::Bytes;
use metadata::image::BrokerEndpoint;
use protocol::codec::{DecodeError, Message as _, Reader, Writer};
use protocol::messages::data::voters_record::Voter as VoterRecord;
use protocol::messages::data::{Endpoint as EndpointRecord, KRaftVersionFeature, VotersRecord};
use protocol::records::{BatchBuilder, BatchOptions, ControlRecord};
use protocol::types::Uuid;
use raft::{DirectoryId, Endpoint, Quorum, ReplicaKey, Voter, VoterSet};
use runtime::clock;

use crate::log::checkpoint;

/// The supported `kraft.version` range. From version 1 the voters are stored in the log instead of the
/// configuration.
pub const KRAFT_VERSIONS: (i16, i16) = (0, 1);

/// This node as a voter with the given endpoints.
pub fn voter(id: i32, directory: Uuid, controllers: &[BrokerEndpoint]) -> Voter {
    let endpoint = |controller: &BrokerEndpoint| Endpoint {
        listener: controller.listener.clone(),
        host: controller.host.clone(),
        port: controller.port,
    };
    Voter {
        key: replica_key(id, directory),
        endpoints: controllers.iter().map(endpoint).collect(),
        kraft_versions: KRAFT_VERSIONS,
    }
}

pub fn replica_key(id: i32, directory: Uuid) -> ReplicaKey {
    let directory = DirectoryId(directory.to_u128());
    ReplicaKey { id, directory }
}

pub fn uuid_of(key: ReplicaKey) -> Uuid {
    Uuid::from_u128(key.directory.0)
}

pub(crate) fn decode_voters(value: &Bytes) -> Result<VoterSet, DecodeError> {
    let record = VotersRecord::decode(&mut Reader::new(value.clone()), 0)?;
    let voter = |voter: VoterRecord| Voter {
        key: replica_key(voter.voter_id, voter.voter_directory_id),
        endpoints: (voter.endpoints.into_iter())
            .map(|endpoint| Endpoint {
                listener: endpoint.name,
                host: endpoint.host,
                port: endpoint.port,
            })
            .collect(),
        kraft_versions: (
            voter.kraft_version_feature.min_supported_version,
            voter.kraft_version_feature.max_supported_version,
        ),
    };
    Ok(VoterSet::new(record.voters.into_iter().map(voter)))
}

pub(crate) fn encode_voters(voters: &VoterSet) -> Bytes {
    let voter = |voter: &Voter| VoterRecord {
        voter_id: voter.key.id,
        voter_directory_id: uuid_of(voter.key),
        endpoints: (voter.endpoints.iter())
            .map(|endpoint| EndpointRecord {
                name: endpoint.listener.clone(),
                host: endpoint.host.clone(),
                port: endpoint.port,
            })
            .collect(),
        kraft_version_feature: KRaftVersionFeature {
            min_supported_version: voter.kraft_versions.0,
            max_supported_version: voter.kraft_versions.1,
        },
    };
    let record = VotersRecord {
        version: 0,
        voters: voters.iter().map(voter).collect(),
    };
    let mut writer = Writer::new();
    record.encode(&mut writer, 0);
    writer.freeze()
}

/// The control records that describe a quorum in a log or snapshot. A static quorum has none.
pub(crate) fn quorum_records(quorum: &Quorum) -> Vec<ControlRecord> {
    if quorum.kraft_version == 0 {
        return Vec::new();
    }
    let value = encode_voters(&quorum.voters);
    vec![
        ControlRecord::KraftVersion {
            kraft_version: quorum.kraft_version,
        },
        ControlRecord::KraftVoters { value },
    ]
}

/// Applies a control record to `quorum`.
pub(crate) fn apply_control_record(
    quorum: &mut Quorum,
    record: &ControlRecord,
) -> Result<(), DecodeError> {
    match record {
        ControlRecord::KraftVersion { kraft_version } => quorum.kraft_version = *kraft_version,
        ControlRecord::KraftVoters { value } => quorum.voters = Arc::new(decode_voters(value)?),
        ControlRecord::Abort { .. }
        | ControlRecord::Commit { .. }
        | ControlRecord::LeaderChange { .. }
        | ControlRecord::SnapshotHeader { .. }
        | ControlRecord::SnapshotFooter => {}
    }
    Ok(())
}

/// Encodes the Raft layer's control records in Kafka's format.
#[derive(Debug)]
pub(crate) struct ControlBatches {
    /// The quorum to assume for a snapshot that names no voters.
    pub configured: Quorum,
}

impl raft::ControlRecords for ControlBatches {
    fn batch(&mut self, base_offset: i64, epoch: i32, records: &[raft::ControlRecord]) -> Bytes {
        let mut batch = BatchBuilder::new(BatchOptions {
            base_offset,
            partition_leader_epoch: epoch,
            is_control: true,
            ..BatchOptions::default()
        });
        let now = clock::now_ms();
        for record in records {
            let record = match record {
                raft::ControlRecord::LeaderChange {
                    leader,
                    voters,
                    granting,
                } => ControlRecord::LeaderChange {
                    leader_id: *leader,
                    voters: voters.clone(),
                    granting_voters: granting.clone(),
                },
                raft::ControlRecord::KraftVersion(version) => ControlRecord::KraftVersion {
                    kraft_version: *version,
                },
                raft::ControlRecord::Voters(voters) => ControlRecord::KraftVoters {
                    value: encode_voters(voters),
                },
            };
            let (key, value) = (record.control_type().to_key(), record.to_value());
            batch.append(now, Some(&key), Some(&value), &[]);
        }
        batch.build()
    }

    fn quorum_of(&self, snapshot: &Bytes) -> Option<Quorum> {
        let quorum = checkpoint::scan(snapshot, drop).ok()?;
        Some(match quorum.kraft_version {
            0 => self.configured.clone(),
            _ => quorum,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn voters_round_trip() {
        let controller = BrokerEndpoint {
            listener: String::from("CONTROLLER"),
            host: String::from("box"),
            port: 9093,
            security_protocol: 0,
        };
        let voters = VoterSet::new([
            voter(3, Uuid::from_u128(7), &[controller]),
            voter(4, Uuid::from_u128(8), &[]),
        ]);
        let quorum = Quorum {
            kraft_version: 1,
            voters: Arc::new(voters),
        };
        let mut read = Quorum::default();
        for record in quorum_records(&quorum) {
            apply_control_record(&mut read, &record).unwrap();
        }
        assert_eq!(read, quorum);
        assert!(quorum_records(&Quorum::default()).is_empty());
    }
}
