//! An administrator.

use protocol::error_code::ErrorCode;
use protocol::messages::alter_partition_reassignments_request::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use protocol::messages::create_topics_request::{
    CreatableTopic, CreatableTopicConfig, CreateTopicsRequest,
};

use super::{Client, RETRY_PAUSE};
use crate::simulation::plan::TopicPlan;

impl Client {
    /// Creates a topic, however often that takes.
    pub(crate) async fn create_topic(&self, topic: &TopicPlan) {
        let config = |(name, value): &(&str, String)| CreatableTopicConfig {
            name: (*name).to_owned(),
            value: Some(value.clone()),
        };
        let request = CreateTopicsRequest {
            topics: vec![CreatableTopic {
                name: topic.name.clone(),
                num_partitions: topic.partitions,
                replication_factor: topic.replicas,
                configs: topic.configs().iter().map(config).collect(),
                ..Default::default()
            }],
            timeout_ms: 3_000,
            ..Default::default()
        };
        loop {
            let answer = self.call(self.any_broker(), &request).await;
            let code = answer.and_then(|answer| ErrorCode::from_code(answer.topics[0].error_code));
            if matches!(code, Some(ErrorCode::None | ErrorCode::TopicAlreadyExists)) {
                return;
            }
            runtime::tasks::sleep(RETRY_PAUSE).await;
        }
    }
}

/// Now and then gives some partition two or three replicas anywhere, whether or not its last move has ended.
pub(crate) async fn move_replicas(client: &Client, moves: u64) {
    for _ in 0..moves {
        client.pause((50, 3_000)).await;
        client.refresh().await;
        if client.site.is_over.get() {
            return;
        }
        let Some(((_, partition_index), name, _)) = client.any_partition() else {
            continue;
        };
        let mut replicas: Vec<i32> = client.site.brokers.iter().copied().map(i32::from).collect();
        replicas.sort_by_cached_key(|_| client.draw((0, 1_000)));
        replicas.truncate(client.random.borrow_mut().choose(&[2, 3]));
        let partitions = vec![ReassignablePartition {
            partition_index,
            replicas: Some(replicas),
        }];
        let request = AlterPartitionReassignmentsRequest {
            timeout_ms: 3_000,
            allow_replication_factor_change: true,
            topics: vec![ReassignableTopic { name, partitions }],
        };
        client.call(client.any_broker(), &request).await;
    }
}
