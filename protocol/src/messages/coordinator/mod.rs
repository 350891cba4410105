//! Generated from the schemas; do not edit. The records of the group, share and transaction state topics.

pub mod consumer_group_current_member_assignment_key;
pub mod consumer_group_current_member_assignment_value;
pub mod consumer_group_member_metadata_key;
pub mod consumer_group_member_metadata_value;
pub mod consumer_group_metadata_key;
pub mod consumer_group_metadata_value;
pub mod consumer_group_partition_metadata_key;
pub mod consumer_group_partition_metadata_value;
pub mod consumer_group_regular_expression_key;
pub mod consumer_group_regular_expression_value;
pub mod consumer_group_target_assignment_member_key;
pub mod consumer_group_target_assignment_member_value;
pub mod consumer_group_target_assignment_metadata_key;
pub mod consumer_group_target_assignment_metadata_value;
pub mod group_metadata_key;
pub mod group_metadata_value;
pub mod legacy_offset_commit_key;
pub mod legacy_offset_commit_value;
pub mod offset_commit_key;
pub mod offset_commit_value;
pub mod share_group_current_member_assignment_key;
pub mod share_group_current_member_assignment_value;
pub mod share_group_member_metadata_key;
pub mod share_group_member_metadata_value;
pub mod share_group_metadata_key;
pub mod share_group_metadata_value;
pub mod share_group_state_partition_metadata_key;
pub mod share_group_state_partition_metadata_value;
pub mod share_group_target_assignment_member_key;
pub mod share_group_target_assignment_member_value;
pub mod share_group_target_assignment_metadata_key;
pub mod share_group_target_assignment_metadata_value;
pub mod share_snapshot_key;
pub mod share_snapshot_value;
pub mod share_update_key;
pub mod share_update_value;
pub mod streams_group_current_member_assignment_key;
pub mod streams_group_current_member_assignment_value;
pub mod streams_group_member_metadata_key;
pub mod streams_group_member_metadata_value;
pub mod streams_group_metadata_key;
pub mod streams_group_metadata_value;
pub mod streams_group_target_assignment_member_key;
pub mod streams_group_target_assignment_member_value;
pub mod streams_group_target_assignment_metadata_key;
pub mod streams_group_target_assignment_metadata_value;
pub mod streams_group_topology_key;
pub mod streams_group_topology_value;
pub mod transaction_log_key;
pub mod transaction_log_value;

pub use self::consumer_group_current_member_assignment_key::ConsumerGroupCurrentMemberAssignmentKey;
pub use self::consumer_group_current_member_assignment_value::ConsumerGroupCurrentMemberAssignmentValue;
pub use self::consumer_group_member_metadata_key::ConsumerGroupMemberMetadataKey;
pub use self::consumer_group_member_metadata_value::{
    ClassicMemberMetadata, ClassicProtocol, ConsumerGroupMemberMetadataValue,
};
pub use self::consumer_group_metadata_key::ConsumerGroupMetadataKey;
pub use self::consumer_group_metadata_value::ConsumerGroupMetadataValue;
pub use self::consumer_group_partition_metadata_key::ConsumerGroupPartitionMetadataKey;
pub use self::consumer_group_partition_metadata_value::{
    ConsumerGroupPartitionMetadataValue, PartitionMetadata, TopicMetadata,
};
pub use self::consumer_group_regular_expression_key::ConsumerGroupRegularExpressionKey;
pub use self::consumer_group_regular_expression_value::ConsumerGroupRegularExpressionValue;
pub use self::consumer_group_target_assignment_member_key::ConsumerGroupTargetAssignmentMemberKey;
pub use self::consumer_group_target_assignment_member_value::ConsumerGroupTargetAssignmentMemberValue;
pub use self::consumer_group_target_assignment_metadata_key::ConsumerGroupTargetAssignmentMetadataKey;
pub use self::consumer_group_target_assignment_metadata_value::ConsumerGroupTargetAssignmentMetadataValue;
pub use self::group_metadata_key::GroupMetadataKey;
pub use self::group_metadata_value::{GroupMetadataValue, MemberMetadata};
pub use self::legacy_offset_commit_key::LegacyOffsetCommitKey;
pub use self::legacy_offset_commit_value::LegacyOffsetCommitValue;
pub use self::offset_commit_key::OffsetCommitKey;
pub use self::offset_commit_value::OffsetCommitValue;
pub use self::share_group_current_member_assignment_key::ShareGroupCurrentMemberAssignmentKey;
pub use self::share_group_current_member_assignment_value::ShareGroupCurrentMemberAssignmentValue;
pub use self::share_group_member_metadata_key::ShareGroupMemberMetadataKey;
pub use self::share_group_member_metadata_value::ShareGroupMemberMetadataValue;
pub use self::share_group_metadata_key::ShareGroupMetadataKey;
pub use self::share_group_metadata_value::ShareGroupMetadataValue;
pub use self::share_group_state_partition_metadata_key::ShareGroupStatePartitionMetadataKey;
pub use self::share_group_state_partition_metadata_value::{
    ShareGroupStatePartitionMetadataValue, TopicPartitionsInfo,
};
pub use self::share_group_target_assignment_member_key::ShareGroupTargetAssignmentMemberKey;
pub use self::share_group_target_assignment_member_value::ShareGroupTargetAssignmentMemberValue;
pub use self::share_group_target_assignment_metadata_key::ShareGroupTargetAssignmentMetadataKey;
pub use self::share_group_target_assignment_metadata_value::ShareGroupTargetAssignmentMetadataValue;
pub use self::share_snapshot_key::ShareSnapshotKey;
pub use self::share_snapshot_value::ShareSnapshotValue;
pub use self::share_update_key::ShareUpdateKey;
pub use self::share_update_value::ShareUpdateValue;
pub use self::streams_group_current_member_assignment_key::StreamsGroupCurrentMemberAssignmentKey;
pub use self::streams_group_current_member_assignment_value::StreamsGroupCurrentMemberAssignmentValue;
pub use self::streams_group_member_metadata_key::StreamsGroupMemberMetadataKey;
pub use self::streams_group_member_metadata_value::{
    Endpoint, KeyValue, StreamsGroupMemberMetadataValue,
};
pub use self::streams_group_metadata_key::StreamsGroupMetadataKey;
pub use self::streams_group_metadata_value::{LastAssignmentConfig, StreamsGroupMetadataValue};
pub use self::streams_group_target_assignment_member_key::StreamsGroupTargetAssignmentMemberKey;
pub use self::streams_group_target_assignment_member_value::StreamsGroupTargetAssignmentMemberValue;
pub use self::streams_group_target_assignment_metadata_key::StreamsGroupTargetAssignmentMetadataKey;
pub use self::streams_group_target_assignment_metadata_value::StreamsGroupTargetAssignmentMetadataValue;
pub use self::streams_group_topology_key::StreamsGroupTopologyKey;
pub use self::streams_group_topology_value::{
    CopartitionGroup, StreamsGroupTopologyValue, Subtopology, TopicConfig,
};
pub use self::transaction_log_key::TransactionLogKey;
pub use self::transaction_log_value::{PartitionsSchema, TransactionLogValue};
