//! The samples of share and streams groups.

use protocol::messages as m;

use crate::broker::CANARY_TOPIC;
use crate::samples::{Sample, sample};

pub(crate) fn members() -> Vec<Sample> {
    [
        sample(&m::ShareGroupHeartbeatRequest {
            group_id: "queue".into(),
            member_id: "member".into(),
            subscribed_topic_names: Some(vec![CANARY_TOPIC.into()]),
            ..Default::default()
        }),
        sample(&m::StreamsGroupHeartbeatRequest {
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
        }),
        sample(&m::ShareGroupDescribeRequest {
            group_ids: vec!["queue".into()],
            ..Default::default()
        }),
        sample(&m::StreamsGroupDescribeRequest {
            group_ids: vec!["stream".into()],
            ..Default::default()
        }),
    ]
    .concat()
}

pub(crate) fn records() -> Vec<Sample> {
    [
        sample(&m::ShareFetchRequest {
            group_id: Some("queue".into()),
            member_id: Some("member".into()),
            share_session_epoch: 1,
            topics: vec![m::share_fetch_request::FetchTopic {
                partitions: vec![m::share_fetch_request::FetchPartition {
                    acknowledgement_batches: vec![Default::default()],
                    ..Default::default()
                }],
                ..Default::default()
            }],
            ..Default::default()
        }),
        sample(&m::ShareAcknowledgeRequest {
            group_id: Some("queue".into()),
            member_id: Some("member".into()),
            share_session_epoch: 1,
            topics: vec![m::AcknowledgeTopic {
                partitions: vec![m::AcknowledgePartition {
                    acknowledgement_batches: vec![Default::default()],
                    ..Default::default()
                }],
                ..Default::default()
            }],
            ..Default::default()
        }),
        sample(&m::AlterShareGroupOffsetsRequest {
            group_id: "idle".into(),
            topics: vec![m::AlterShareGroupOffsetsRequestTopic {
                topic_name: CANARY_TOPIC.into(),
                partitions: vec![Default::default()],
            }],
        }),
        sample(&m::DescribeShareGroupOffsetsRequest {
            groups: vec![m::DescribeShareGroupOffsetsRequestGroup {
                group_id: "idle".into(),
                topics: None,
            }],
        }),
        sample(&m::DeleteShareGroupOffsetsRequest {
            group_id: "idle".into(),
            topics: vec![m::DeleteShareGroupOffsetsRequestTopic {
                topic_name: CANARY_TOPIC.into(),
            }],
        }),
    ]
    .concat()
}

pub(crate) fn states() -> Vec<Sample> {
    [
        sample(&m::DeleteShareGroupStateRequest {
            group_id: "queue".into(),
            topics: vec![m::DeleteStateData {
                partitions: vec![Default::default()],
                ..Default::default()
            }],
        }),
        sample(&m::InitializeShareGroupStateRequest {
            group_id: "queue".into(),
            topics: vec![m::InitializeStateData {
                partitions: vec![Default::default()],
                ..Default::default()
            }],
        }),
        sample(&m::ReadShareGroupStateRequest {
            group_id: "queue".into(),
            topics: vec![m::ReadStateData {
                partitions: vec![Default::default()],
                ..Default::default()
            }],
        }),
        sample(&m::ReadShareGroupStateSummaryRequest {
            group_id: "queue".into(),
            topics: vec![m::ReadStateSummaryData {
                partitions: vec![Default::default()],
                ..Default::default()
            }],
        }),
        sample(&m::WriteShareGroupStateRequest {
            group_id: "queue".into(),
            topics: vec![m::WriteStateData {
                partitions: vec![Default::default()],
                ..Default::default()
            }],
        }),
    ]
    .concat()
}
