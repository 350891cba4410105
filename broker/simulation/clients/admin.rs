//! An admin client.

use std::rc::Rc;

use protocol::error_code::ErrorCode;
use protocol::messages::{
    AlterPartitionReassignmentsRequest, AlterReplicaLogDir, AlterReplicaLogDirTopic,
    AlterReplicaLogDirsRequest, CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig,
    CreateTopicsRequest, DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic,
    ReassignablePartition, ReassignableTopic,
};
use protocol::partition_id::PartitionId;

use super::{Client, RETRY_BACKOFF};
use crate::simulation::host::LOG_DIRS;
use crate::simulation::plan::{OUTPUT, TopicPlan};
use crate::simulation::world::MachineId;

impl Client {
    /// Creates a topic, retrying until it exists.
    pub(crate) async fn create_topic(&self, topic: &TopicPlan) {
        let request = CreateTopicsRequest {
            topics: vec![creatable(topic)],
            timeout_ms: 3_000,
            ..Default::default()
        };
        loop {
            let response = self.call(self.any_broker(), &request).await;
            let code =
                response.and_then(|response| ErrorCode::from_code(response.topics[0].error_code));
            if matches!(code, Some(ErrorCode::None | ErrorCode::TopicAlreadyExists)) {
                return;
            }
            runtime::tasks::sleep(RETRY_BACKOFF).await;
        }
    }

    /// Returns the error code of the partition, if the response has one.
    pub(super) async fn reassign(
        &self,
        broker: MachineId,
        (id, name): (PartitionId, String),
        replicas: Vec<i32>,
    ) -> Option<i16> {
        let partitions = vec![ReassignablePartition {
            partition_index: id.index,
            replicas: Some(replicas),
        }];
        let request = AlterPartitionReassignmentsRequest {
            timeout_ms: 3_000,
            allow_replication_factor_change: true,
            topics: vec![ReassignableTopic { name, partitions }],
        };
        let response = self.call(broker, &request).await?;
        Some(response.responses.first()?.partitions.first()?.error_code)
    }

    /// Returns the error code of the partition, if the response has one.
    pub(super) async fn move_to_directory(
        &self,
        broker: MachineId,
        (id, name): (PartitionId, String),
        path: &str,
    ) -> Option<i16> {
        let partitions = vec![id.index];
        let topics = vec![AlterReplicaLogDirTopic { name, partitions }];
        let path = path.to_owned();
        let dirs = vec![AlterReplicaLogDir { path, topics }];
        let request = AlterReplicaLogDirsRequest { dirs };
        let response = self.call(broker, &request).await?;
        Some(response.results.first()?.partitions.first()?.error_code)
    }

    /// Returns the error code of the partition, if the response has one.
    pub(super) async fn delete_before(
        &self,
        broker: MachineId,
        (id, name): (PartitionId, String),
        offset: i64,
    ) -> Option<i16> {
        self.context.env.checker.allow_deletion(id, offset);
        let partitions = vec![DeleteRecordsPartition {
            partition_index: id.index,
            offset,
        }];
        let request = DeleteRecordsRequest {
            topics: vec![DeleteRecordsTopic { name, partitions }],
            timeout_ms: 1_000,
        };
        let response = self.call(broker, &request).await?;
        Some(response.topics.first()?.partitions.first()?.error_code)
    }
}

fn creatable(topic: &TopicPlan) -> CreatableTopic {
    let config = |(name, value): &(&str, String)| CreatableTopicConfig {
        name: (*name).to_owned(),
        value: Some(value.clone()),
    };
    let placed_by_controller = CreatableTopic {
        name: topic.name.clone(),
        num_partitions: topic.partitions,
        replication_factor: topic.replicas,
        configs: topic.configs().iter().map(config).collect(),
        ..Default::default()
    };
    let Some(brokers) = topic.assignment else {
        return placed_by_controller;
    };
    let assignment = |partition_index| CreatableReplicaAssignment {
        partition_index,
        broker_ids: brokers.to_vec(),
    };
    CreatableTopic {
        num_partitions: -1,
        replication_factor: -1,
        assignments: (0..topic.partitions).map(assignment).collect(),
        ..placed_by_controller
    }
}

/// Periodically reassigns a random partition to two or three brokers, even if its last reassignment is in progress.
pub(crate) async fn move_replicas(client: &Client, moves: u64) {
    for _ in 0..moves {
        client.pause((50, 3_000)).await;
        client.refresh().await;
        if client.context.is_over.get() {
            return;
        }
        let Some((id, name, _)) = client.any_partition_of(|topic| topic != OUTPUT) else {
            continue;
        };
        let mut replicas: Vec<i32> = client
            .context
            .brokers
            .iter()
            .copied()
            .map(i32::from)
            .collect();
        replicas.sort_by_cached_key(|_| client.draw((0, 1_000)));
        replicas.truncate(client.random.borrow_mut().choose(&[2, 3]));
        client
            .reassign(client.any_broker(), (id, name), replicas)
            .await;
    }
}

/// Reassigns a partition to all brokers, and keeps its preferred leader.
pub(crate) async fn add_replicas(client: Rc<Client>, id: PartitionId) {
    let image = client.context.env.controller.image();
    let topic = image.topic_by_id(id.topic_id).unwrap();
    let preferred = topic.partition(id.index).unwrap().replicas[0];
    let mut replicas = Vec::from_iter(client.context.brokers.iter().copied().map(i32::from));
    replicas.sort_by_key(|broker| *broker != preferred);
    let partition = (id, topic.name.to_string());
    client
        .reassign(client.any_broker(), partition, replicas)
        .await;
}

/// Periodically moves a random replica to a random log directory of its broker.
pub(crate) async fn move_between_directories(client: Rc<Client>) {
    while !client.context.is_over.get() {
        client.refresh().await;
        if let Some((id, name, _)) = client.any_partition_of(|_| true) {
            let path = client.random.borrow_mut().choose(&LOG_DIRS);
            client
                .move_to_directory(client.any_broker(), (id, name), path)
                .await;
            let coverage = &client.context.env.world.coverage;
            coverage.count("moves between directories requested");
        }
        client.pause((100, 1_500)).await;
    }
}

/// Periodically writes a batch to the first topic, and deletes the records before it, some of it, or all of it.
pub(crate) async fn delete_records(client: Rc<Client>, topic: String) {
    const RECORDS: u64 = 4;
    let env = &client.context.env;
    while !client.context.is_over.get() {
        client.pause((300, 2_000)).await;
        client.refresh().await;
        let Some((id, name, leader)) = client.any_partition_of(|name| name == topic) else {
            continue;
        };
        let Some(base_offset) = client.write(id, RECORDS).await else {
            continue;
        };
        let offset = base_offset + i64::try_from(client.draw((0, RECORDS))).unwrap();
        client
            .delete_before(leader.broker, (id, name), offset)
            .await;
        env.world.coverage.count("deletions of records requested");
    }
}
