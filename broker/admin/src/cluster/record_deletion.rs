//! Deletes the oldest records of partitions. Shell.

use std::collections::BTreeMap;
use std::iter;
use std::ops::Range;

use anyhow::{Context as _, Error, Result, bail, ensure};
use protocol::list_offsets::{EARLIEST, LATEST};
use protocol::messages::{DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic};
use runtime::clock;

use crate::cluster::error::check;
use crate::cluster::offsets::{Offsets, Position};
use crate::cluster::{Cluster, TIMEOUT_MS, TopicPartition, by_topic};
use crate::text;

/// The offsets to delete in each partition.
pub type DeletionPlan = BTreeMap<TopicPartition, Range<i64>>;

impl Cluster {
    /// Plans to delete the records before a position, in the partitions with these indexes or else in all.
    pub fn plan_record_deletion(
        &mut self,
        topic: &str,
        indexes: &[i32],
        before: Position,
    ) -> Result<DeletionPlan> {
        if let Position::Shift(0..) = before {
            bail!("+N and -0 have no meaning here; -N keeps the last N offsets, and `end` none");
        }
        if let Position::Time(time) = before {
            ensure!(
                time <= clock::now_ms(),
                "{} is in the future; `end` deletes all records",
                text::time(time)
            );
        }
        self.check_policy_allows_deletion(topic)?;
        let partitions = if indexes.is_empty() {
            self.partitions_of(topic)?
        } else {
            indexes
                .iter()
                .map(|index| (topic.to_owned(), *index))
                .collect()
        };
        self.check_leaders(&partitions)?;
        if let Position::Offset(offset) = before
            && offset != i64::MAX
        {
            for ((_, index), end) in self.offsets_at(&partitions, LATEST)? {
                ensure!(
                    offset <= end,
                    "offset {offset} is beyond the end of partition {index}, which is {end}; `end` deletes all records"
                );
            }
        }
        let starts = self.offsets_at(&partitions, EARLIEST)?;
        let new_starts = self.resolve_position(&partitions, before, &Offsets::new())?;
        let ranges = new_starts.into_iter().map(|(partition, new_start)| {
            let start = starts.get(&partition).copied().unwrap_or(new_start);
            (partition, start..new_start)
        });
        Ok(ranges.collect())
    }

    /// The broker refuses it too, but only when the plan is applied. A user may lack the ACL for this check.
    fn check_policy_allows_deletion(&mut self, topic: &str) -> Result<()> {
        let configs = self.topic_configs(&[topic], Some(&["cleanup.policy"]));
        let mut configs = configs
            .into_iter()
            .flat_map(BTreeMap::into_values)
            .flatten();
        if let Some(policy) = configs.next().and_then(|config| config.value) {
            ensure!(
                policy.is_empty() || policy.contains("delete"),
                "the topic's cleanup.policy does not include delete"
            );
        }
        Ok(())
    }

    /// Removes the partitions that fail from the plan, and returns their errors.
    pub fn apply_record_deletion(&mut self, plan: &mut DeletionPlan) -> Vec<Error> {
        let mut failures = Vec::new();
        plan.retain(|partition, offsets| {
            let deleted = self.delete_records(partition, offsets.end);
            let failure = deleted
                .with_context(|| format!("partition {}", partition.1))
                .err();
            let is_deleted = failure.is_none();
            failures.extend(failure);
            is_deleted
        });
        failures
    }

    /// Deletes the records before an offset, and returns the new log start offset.
    pub fn delete_records(&mut self, partition: &TopicPartition, offset: i64) -> Result<i64> {
        self.retrying(|cluster| {
            let entry = DeleteRecordsPartition {
                partition_index: partition.1,
                offset,
            };
            let requests = cluster.for_leaders(iter::once((partition, entry)), |entries| {
                DeleteRecordsRequest {
                    topics: by_topic(entries, |name, partitions| DeleteRecordsTopic {
                        name,
                        partitions,
                    }),
                    timeout_ms: TIMEOUT_MS,
                }
            })?;
            let responses = cluster.call_all(&requests)?.into_iter();
            let topics = responses.flat_map(|response| response.topics);
            let mut results = topics.flat_map(|topic| topic.partitions);
            let result = results.next().context("the response has no partition")?;
            check(result.error_code).map(|()| result.low_watermark)
        })
    }
}
