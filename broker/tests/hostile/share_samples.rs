//! The samples of share and streams groups.

use protocol::messages as m;

use crate::broker::CANARY_TOPIC;
use crate::samples::{Sample, sample};

pub(crate) fn members() -> Vec<Sample> {
    [
        sample(
            &m::share_group_heartbeat_request::ShareGroupHeartbeatRequest {
                group_id: "queue".into(),
                member_id: "member".into(),
                subscribed_topic_names: Some(vec![CANARY_TOPIC.into()]),
                ..Default::default()
            },
        ),
        sample(
            &m::streams_group_heartbeat_request::StreamsGroupHeartbeatRequest {
                group_id: "stream".into(),
                member_id: "member".into(),
                rebalance_timeout_ms: 1000,
                topology: Some(m::streams_group_heartbeat_request::Topology {
                    epoch: 0,
                    subtopologies: vec![m::streams_group_heartbeat_request::Subtopology {
                        source_topics: vec![CANARY_TOPIC.into()],
                        ..Default::default()
                    }],
                }),
                active_tasks: Some(Vec::new()),
                standby_tasks: Some(Vec::new()),
                warmup_tasks: Some(Vec::new()),
                ..Default::default()
            },
        ),
        sample(
            &m::share_group_describe_request::ShareGroupDescribeRequest {
                group_ids: vec!["queue".into()],
                ..Default::default()
            },
        ),
        sample(
            &m::streams_group_describe_request::StreamsGroupDescribeRequest {
                group_ids: vec!["stream".into()],
                ..Default::default()
            },
        ),
    ]
    .concat()
}

pub(crate) fn records() -> Vec<Sample> {
    [sample(&m::share_fetch_request::ShareFetchRequest { group_id: Some("queue".into()), member_id: Some("member".into()), share_session_epoch: 1, topics: vec![m::share_fetch_request::FetchTopic { partitions: vec![m::share_fetch_request::FetchPartition { acknowledgement_batches: vec![Default::default()], ..Default::default() }], ..Default::default() }], ..Default::default() }),sample(&m::share_acknowledge_request::ShareAcknowledgeRequest { group_id: Some("queue".into()), member_id: Some("member".into()), share_session_epoch: 1, topics: vec![m::share_acknowledge_request::AcknowledgeTopic { partitions: vec![m::share_acknowledge_request::AcknowledgePartition { acknowledgement_batches: vec![Default::default()], ..Default::default() }], ..Default::default() }], ..Default::default() }),sample(&m::alter_share_group_offsets_request::AlterShareGroupOffsetsRequest { group_id: "idle".into(), topics: vec![m::alter_share_group_offsets_request::AlterShareGroupOffsetsRequestTopic { topic_name: CANARY_TOPIC.into(), partitions: vec![Default::default()] }] }),sample(&m::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequest { groups: vec![m::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup { group_id: "idle".into(), topics: None }] }),sample(&m::delete_share_group_offsets_request::DeleteShareGroupOffsetsRequest { group_id: "idle".into(), topics: vec![m::delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic { topic_name: CANARY_TOPIC.into() }] }),].concat()
}

pub(crate) fn states() -> Vec<Sample> {
    [
        sample(
            &m::delete_share_group_state_request::DeleteShareGroupStateRequest {
                group_id: "queue".into(),
                topics: vec![m::delete_share_group_state_request::DeleteStateData {
                    partitions: vec![Default::default()],
                    ..Default::default()
                }],
            },
        ),
        sample(
            &m::initialize_share_group_state_request::InitializeShareGroupStateRequest {
                group_id: "queue".into(),
                topics: vec![
                    m::initialize_share_group_state_request::InitializeStateData {
                        partitions: vec![Default::default()],
                        ..Default::default()
                    },
                ],
            },
        ),
        sample(
            &m::read_share_group_state_request::ReadShareGroupStateRequest {
                group_id: "queue".into(),
                topics: vec![m::read_share_group_state_request::ReadStateData {
                    partitions: vec![Default::default()],
                    ..Default::default()
                }],
            },
        ),
        sample(
            &m::read_share_group_state_summary_request::ReadShareGroupStateSummaryRequest {
                group_id: "queue".into(),
                topics: vec![
                    m::read_share_group_state_summary_request::ReadStateSummaryData {
                        partitions: vec![Default::default()],
                        ..Default::default()
                    },
                ],
            },
        ),
        sample(
            &m::write_share_group_state_request::WriteShareGroupStateRequest {
                group_id: "queue".into(),
                topics: vec![m::write_share_group_state_request::WriteStateData {
                    partitions: vec![Default::default()],
                    ..Default::default()
                }],
            },
        ),
    ]
    .concat()
}
