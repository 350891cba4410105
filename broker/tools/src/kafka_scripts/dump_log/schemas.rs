//! The schemas of the records in internal topics, embedded as text and parsed on first use. Pure.

use std::sync::LazyLock;

use super::schema::{Message, parse};

pub(crate) type Schemas = LazyLock<Vec<Message>>;

macro_rules! schemas {
    ($($file:literal),* $(,)?) => {
        LazyLock::new(|| {
            parse_all(&[$(include_str!(concat!("../../../../../protocol/schemas/", $file, ".schema"))),*])
        })
    };
}

/// Of `__consumer_offsets`.
pub(crate) static GROUPS: Schemas = schemas![
    "coordinator/group_00_legacy_offset_commit",
    "coordinator/group_01_offset_commit",
    "coordinator/group_02_group_metadata",
    "coordinator/group_03_consumer_group_metadata",
    "coordinator/group_04_consumer_group_partition_metadata",
    "coordinator/group_05_consumer_group_member_metadata",
    "coordinator/group_06_consumer_group_target_assignment_metadata",
    "coordinator/group_07_consumer_group_target_assignment_member",
    "coordinator/group_08_consumer_group_current_member_assignment",
    "coordinator/group_10_share_group_member_metadata",
    "coordinator/group_11_share_group_metadata",
    "coordinator/group_12_share_group_target_assignment_metadata",
    "coordinator/group_13_share_group_target_assignment_member",
    "coordinator/group_14_share_group_current_member_assignment",
    "coordinator/group_15_share_group_state_partition_metadata",
    "coordinator/group_16_consumer_group_regular_expression",
    "coordinator/group_17_streams_group_metadata",
    "coordinator/group_19_streams_group_member_metadata",
    "coordinator/group_20_streams_group_target_assignment_metadata",
    "coordinator/group_21_streams_group_target_assignment_member",
    "coordinator/group_22_streams_group_current_member_assignment",
    "coordinator/group_23_streams_group_topology",
];

/// Of `__transaction_state`.
pub(crate) static TRANSACTIONS: Schemas = schemas!["coordinator/transaction_00_transaction_log",];

/// Of `__share_group_state`.
pub(crate) static SHARE_STATES: Schemas = schemas![
    "coordinator/share_00_share_snapshot",
    "coordinator/share_01_share_update",
];

/// Of `__cluster_metadata`.
pub(crate) static METADATA: Schemas = schemas![
    "metadata/00_register_broker_record",
    "metadata/01_unregister_broker_record",
    "metadata/02_topic_record",
    "metadata/03_partition_record",
    "metadata/04_config_record",
    "metadata/05_partition_change_record",
    "metadata/07_fence_broker_record",
    "metadata/08_unfence_broker_record",
    "metadata/09_remove_topic_record",
    "metadata/10_delegation_token_record",
    "metadata/11_user_scram_credential_record",
    "metadata/12_feature_level_record",
    "metadata/14_client_quota_record",
    "metadata/15_producer_ids_record",
    "metadata/17_broker_registration_change_record",
    "metadata/18_access_control_entry_record",
    "metadata/19_remove_access_control_entry_record",
    "metadata/20_no_op_record",
    "metadata/21_zk_migration_state_record",
    "metadata/22_remove_user_scram_credential_record",
    "metadata/23_begin_transaction_record",
    "metadata/24_end_transaction_record",
    "metadata/25_abort_transaction_record",
    "metadata/26_remove_delegation_token_record",
    "metadata/27_register_controller_record",
    "metadata/28_clear_elr_record",
    "metadata/29_unregister_controller_record",
];

/// Structures without a type id: control records, the consumer protocol and the remote log's metadata.
pub(crate) static DATA: Schemas = schemas![
    "data/consumer_protocol_assignment",
    "data/consumer_protocol_subscription",
    "data/kraft_version_record",
    "data/leader_change_message",
    "data/remote_log_segment_metadata_record",
    "data/remote_log_segment_metadata_update_record",
    "data/snapshot_footer_record",
    "data/snapshot_header_record",
    "data/voters_record",
];

#[expect(
    clippy::expect_used,
    reason = "the protocol's code is generated from the same texts"
)]
fn parse_all(texts: &[&str]) -> Vec<Message> {
    let files = texts
        .iter()
        .map(|text| parse(text).expect("a valid schema"));
    files.flatten().collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::fs;

    use super::*;

    #[test]
    fn every_record_schema_is_embedded() {
        let embedded = [&GROUPS, &TRANSACTIONS, &SHARE_STATES, &METADATA];
        let embedded = embedded.into_iter().flat_map(|schemas| schemas.iter());
        let embedded: BTreeSet<_> = embedded.map(Message::name).collect();
        for folder in ["coordinator", "metadata"] {
            let root = env!("CARGO_MANIFEST_DIR");
            for file in fs::read_dir(format!("{root}/../../protocol/schemas/{folder}")).unwrap() {
                for message in parse(&fs::read_to_string(file.unwrap().path()).unwrap()).unwrap() {
                    assert!(embedded.contains(message.name()), "{}", message.name());
                }
            }
        }
    }
}
