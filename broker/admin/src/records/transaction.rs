//! A transactional producer's requests to its coordinator. Shell.

use std::collections::BTreeSet;

use anyhow::Result;
use protocol::messages::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnTopic, EndTxnRequest, InitProducerIdRequest,
};

use crate::cluster::Cluster;
use crate::cluster::error::check;

#[derive(Debug)]
pub(super) struct Transaction {
    pub(super) transactional_id: String,
    pub(super) producer_id: i64,
    pub(super) producer_epoch: i16,
    /// The partitions of the open transaction.
    partitions: BTreeSet<i32>,
}

impl Transaction {
    /// Fences earlier producers with this id. Follows the property `transaction.timeout.ms`.
    pub(super) fn init(cluster: &mut Cluster, transactional_id: &str) -> Result<Self> {
        let request = InitProducerIdRequest {
            transactional_id: Some(transactional_id.to_owned()),
            transaction_timeout_ms: cluster.number("transaction.timeout.ms", 60_000)?,
            ..Default::default()
        };
        cluster.retrying(|cluster| {
            let (_, response) = cluster.call_transaction_coordinator(transactional_id, &request)?;
            check(response.error_code)?;
            Ok(Self {
                transactional_id: transactional_id.to_owned(),
                producer_id: response.producer_id,
                producer_epoch: response.producer_epoch,
                partitions: BTreeSet::new(),
            })
        })
    }

    pub(super) fn add_partitions(
        &mut self,
        cluster: &mut Cluster,
        topic: &str,
        mut partitions: Vec<i32>,
    ) -> Result<()> {
        partitions.retain(|index| !self.partitions.contains(index));
        if partitions.is_empty() {
            return Ok(());
        }
        let request = AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: self.transactional_id.clone(),
            v3_and_below_producer_id: self.producer_id,
            v3_and_below_producer_epoch: self.producer_epoch,
            v3_and_below_topics: vec![AddPartitionsToTxnTopic {
                name: topic.to_owned(),
                partitions: partitions.clone(),
            }],
            ..Default::default()
        };
        cluster.retrying(|cluster| {
            let (_, response) =
                cluster.call_transaction_coordinator(&self.transactional_id, &request)?;
            let topics = response.results_by_topic_v3_and_below.iter();
            let mut results = topics.flat_map(|topic| &topic.results_by_partition);
            results.try_for_each(|result| check(result.partition_error_code))
        })?;
        self.partitions.extend(partitions);
        Ok(())
    }

    /// Commits the open transaction, if there is one. The coordinator may assign a new producer id or epoch.
    pub(super) fn commit(&mut self, cluster: &mut Cluster) -> Result<()> {
        if self.partitions.is_empty() {
            return Ok(());
        }
        let request = EndTxnRequest {
            transactional_id: self.transactional_id.clone(),
            producer_id: self.producer_id,
            producer_epoch: self.producer_epoch,
            committed: true,
        };
        let response = cluster.retrying(|cluster| {
            let (_, response) =
                cluster.call_transaction_coordinator(&self.transactional_id, &request)?;
            check(response.error_code).map(|()| response)
        })?;
        if response.producer_id >= 0 {
            self.producer_id = response.producer_id;
            self.producer_epoch = response.producer_epoch;
        }
        self.partitions.clear();
        Ok(())
    }
}
