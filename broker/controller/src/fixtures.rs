//! Small clusters for the tests of this crate and of the crates that depend on it. Pure.
#![expect(
    clippy::unwrap_used,
    clippy::missing_panics_doc,
    reason = "a failed step is a failed test"
)]

use std::sync::Arc;
use std::time::Duration;

use metadata::config_catalog::ConfigCatalog;
use metadata::delta::MetadataDelta;
use metadata::image::ClusterImage;
use metadata::records::MetadataRecord;
use protocol::messages::broker_registration_request::{Feature, Listener};
use protocol::messages::{BrokerRegistrationRequest, CreatableTopic};
use protocol::types::Uuid;

use crate::initial_features::bootstrap_records;
use crate::registration::register_broker;
use crate::sessions::Sessions;
use crate::{ControllerContext, ControllerSettings, TopicLimits, features};

pub fn settings() -> ControllerSettings {
    ControllerSettings {
        node_id: 1,
        num_partitions: 2,
        default_replication_factor: 1,
        delete_topic_enable: true,
        limits: TopicLimits {
            topics_max: 1_000,
            partitions_max: 100_000,
            partitions_per_topic_max: 50_000,
        },
        catalog: ConfigCatalog::default(),
    }
}

const NEWEST: i16 = 33;

pub fn apply(image: &ClusterImage, records: &[MetadataRecord]) -> ClusterImage {
    let mut delta = MetadataDelta::new(image);
    let mut position = image.applied;
    position.epoch = 1;
    for record in records {
        position.offset += 1;
        let read = MetadataRecord::decode(record.encode(NEWEST)).unwrap();
        assert_eq!(&read, record, "a record survives its encoding");
        delta.apply(&read, position).unwrap();
    }
    delta.finish().0
}

pub fn registration(id: i32) -> BrokerRegistrationRequest {
    let feature = |feature: &features::SupportedFeature| Feature {
        name: feature.name.to_owned(),
        min_supported_version: feature.min,
        max_supported_version: feature.max,
    };
    BrokerRegistrationRequest {
        broker_id: id,
        cluster_id: String::from("cluster"),
        incarnation_id: Uuid::from_u128(7_000 + u128::from(id.unsigned_abs())),
        listeners: vec![Listener {
            name: String::from("PLAINTEXT"),
            host: String::from("localhost"),
            port: 9092,
            ..Default::default()
        }],
        features: features::SUPPORTED.iter().map(feature).collect(),
        log_dirs: vec![Uuid::from_u128(9_000 + u128::from(id.unsigned_abs()))],
        ..Default::default()
    }
}

/// A cluster of `brokers` brokers, all up.
pub fn cluster(brokers: i32) -> ClusterImage {
    let empty = ClusterImage::empty(Arc::from("cluster"));
    let mut image = apply(&empty, &bootstrap_records(&empty, &settings(), Vec::new()));
    for id in 1..=brokers {
        let settings = ControllerSettings {
            node_id: id,
            ..settings()
        };
        let mut context = ControllerContext {
            settings: &settings,
            sessions: &mut Sessions::new(Duration::from_secs(9), id),
            now: Duration::ZERO,
            next_offset: image.applied.offset + 1,
            forwarded: false,
            is_sole_controller: true,
        };
        let (records, _) = register_broker(&image, &registration(id), &mut context);
        image = apply(&image, &records);
    }
    image
}

pub fn topic(name: &str, partitions: i32, factor: i16) -> CreatableTopic {
    CreatableTopic {
        name: name.to_owned(),
        num_partitions: partitions,
        replication_factor: factor,
        ..Default::default()
    }
}
