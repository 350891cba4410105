//! Tests the recovery from the permanent loss of a majority of the voters.

use std::path::Path;
use std::sync::Arc;

use controller::fixtures::topic;
use metadata::image::BrokerEndpoint;
use protocol::types::Uuid;
use raft::{Position, Quorum, VoterSet};

use crate::driver::quorum_recovery::{EPOCHS_AHEAD, SurvivingVoter};
use crate::driver::thread::ControlOptions;
use crate::format::bootstrap::BootstrapMetadata;
use crate::format::meta_properties::MetaProperties;
use crate::log::voters::voter;
use crate::tests::{create, metadata_files, options, start_with};

fn controller_options(data_dir: &Path) -> ControlOptions {
    let controller = BrokerEndpoint {
        listener: String::from("CONTROLLER"),
        host: String::from("localhost"),
        port: 9093,
        security_protocol: 0,
    };
    ControlOptions {
        controllers: vec![controller],
        ..options(data_dir)
    }
}

#[test]
fn the_last_of_three_voters_recovers_as_sole_voter() {
    let directory = tempfile::tempdir().unwrap();
    let identity = MetaProperties {
        cluster_id: String::from("c"),
        node_id: 1,
        directory_id: Uuid::from_u128(7_000),
    };
    let voters = [1, 2, 3].map(|id| voter(id, Uuid::from_u128(7_000), &[]));
    let quorum = Some(Quorum {
        kraft_version: 1,
        voters: Arc::new(VoterSet::new(voters)),
    });
    let records = Vec::new();
    let formatted = BootstrapMetadata {
        quorum,
        records,
        intent: None,
    };
    formatted.write(directory.path()).unwrap();
    identity.store(directory.path()).unwrap();

    let before = metadata_files(directory.path(), "");
    let survivor = SurvivingVoter::find(controller_options(directory.path())).unwrap();
    assert_eq!((survivor.voters.len(), survivor.end.offset), (3, 0));
    assert_eq!(
        metadata_files(directory.path(), ""),
        before,
        "it only reads"
    );
    survivor.become_sole_voter().unwrap();
    let survivor = SurvivingVoter::find(controller_options(directory.path())).unwrap();
    assert!(survivor.is_sole_voter());
    assert_eq!(
        survivor.end,
        Position {
            epoch: EPOCHS_AHEAD,
            offset: 3
        }
    );

    let (control, _published) = start_with(controller_options(directory.path())).unwrap();
    create(&control, vec![topic("a", 1, 1)]);
    control.stop();
}
