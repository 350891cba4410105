//! Generated from the schemas; do not edit. Values inside other messages and inside control records.

pub mod consumer_protocol_assignment;
pub mod consumer_protocol_subscription;
pub mod control_record_type_schema;
pub mod default_principal_data;
pub mod end_txn_marker;
pub mod kraft_version_record;
pub mod leader_change_message;
pub mod remote_log_segment_metadata_record;
pub mod remote_log_segment_metadata_update_record;
pub mod snapshot_footer_record;
pub mod snapshot_header_record;
pub mod voters_record;

pub use self::consumer_protocol_assignment::ConsumerProtocolAssignment;
pub use self::consumer_protocol_subscription::ConsumerProtocolSubscription;
pub use self::control_record_type_schema::ControlRecordTypeSchema;
pub use self::default_principal_data::DefaultPrincipalData;
pub use self::end_txn_marker::EndTxnMarker;
pub use self::kraft_version_record::KRaftVersionRecord;
pub use self::leader_change_message::LeaderChangeMessage;
pub use self::remote_log_segment_metadata_record::{
    RemoteLogSegmentMetadataRecord, SegmentLeaderEpochEntry,
};
pub use self::remote_log_segment_metadata_update_record::RemoteLogSegmentMetadataUpdateRecord;
pub use self::snapshot_footer_record::SnapshotFooterRecord;
pub use self::snapshot_header_record::SnapshotHeaderRecord;
pub use self::voters_record::{Endpoint, KRaftVersionFeature, VotersRecord};
