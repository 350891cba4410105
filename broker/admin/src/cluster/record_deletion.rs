//! Deletes the oldest records of partitions. Shell.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use anyhow::{Error, Result, anyhow, bail, ensure};
use protocol::error_code::ErrorCode;
use protocol::list_offsets::{EARLIEST, LATEST};
use protocol::messages::{DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic};
use runtime::clock;

use crate::cluster::error::check;
use crate::cluster::offsets::{Offsets, Position};
use crate::cluster::{Cluster, TIMEOUT_MS, TopicPartition, by_topic};
use crate::text;

/// The offsets to delete in each partition.
pub type DeletionPlan = BTreeMap<TopicPartition, Range<i64>>;
/// The new log start offset of each partition, or why its records were not deleted.
pub type DeletionResults = BTreeMap<TopicPartition, Result<i64>>;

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
            BTreeSet::from_iter(indexes)
                .into_iter()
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
        let new_starts = plan
            .iter()
            .map(|(partition, offsets)| (partition.clone(), offsets.end));
        let mut failures = Vec::new();
        for (partition, result) in self.delete_records(new_starts.collect()) {
            if let Err(error) = result {
                plan.remove(&partition);
                failures.push(error.context(format!("partition {}", partition.1)));
            }
        }
        failures
    }

    /// Deletes the records before these offsets. A partition that fails does not stop the others.
    pub fn delete_records(&mut self, mut pending: Offsets) -> DeletionResults {
        let mut results = DeletionResults::new();
        let outcome = self.retrying(|cluster| cluster.try_deletions(&mut pending, &mut results));
        for partition in pending.into_keys() {
            results.entry(partition).or_insert_with(|| match &outcome {
                Ok(()) => Err(anyhow!("the response lacks the partition")),
                Err(error) => Err(anyhow!("{error:#}")),
            });
        }
        results
    }

    /// Sends one request to each leader, because each waits for the followers' next fetch. The partitions with a retriable
    /// error remain in `pending`, and one of those errors is returned.
    fn try_deletions(
        &mut self,
        pending: &mut Offsets,
        results: &mut DeletionResults,
    ) -> Result<()> {
        let mut responses = Vec::new();
        let mut entries = Vec::new();
        for (partition, offset) in &*pending {
            match self.partition(partition) {
                Ok(found) if found.leader_id < 0 => {
                    responses.push((partition.clone(), ErrorCode::LeaderNotAvailable.code(), -1));
                }
                Ok(_) => {
                    let entry = DeleteRecordsPartition {
                        partition_index: partition.1,
                        offset: *offset,
                    };
                    entries.push((partition, entry));
                }
                Err(error) => {
                    results.insert(partition.clone(), Err(error));
                }
            }
        }
        let requests = self.for_leaders(entries.into_iter(), |entries| DeleteRecordsRequest {
            topics: by_topic(entries, |name, partitions| DeleteRecordsTopic {
                name,
                partitions,
            }),
            timeout_ms: TIMEOUT_MS,
        })?;
        for topic in self
            .call_all(&requests)?
            .into_iter()
            .flat_map(|response| response.topics)
        {
            responses.extend(topic.partitions.into_iter().map(|result| {
                let partition = (topic.name.clone(), result.partition_index);
                (partition, result.error_code, result.low_watermark)
            }));
        }
        let mut outcome = Ok(());
        for (partition, code, new_start) in responses {
            if ErrorCode::from_code(code).is_some_and(ErrorCode::is_retriable) {
                outcome = check(code);
            } else {
                pending.remove(&partition);
            }
            results.insert(partition, check(code).map(|()| new_start));
        }
        outcome
    }
}
