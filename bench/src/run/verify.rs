//! The verification: a load whose every record is read by plain readers and by members of a group,
//! then everything once more from the beginning, then at random offsets. Shell.

use std::sync::atomic::AtomicBool;

use anyhow::{Result, anyhow};
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::{FetchRequest, JoinGroupRequest};
use runtime::ring::{Ring, RingOptions};
use runtime::tasks;

use super::live::Live;
use super::options::RunOptions;
use super::outcome::{Ended, Outcome};
use super::runner;
use super::setup::{self, SetupError};
use crate::client::cluster::{ClusterError, Topic};
use crate::client::connector::Connector;
use crate::load::ledger::DeliveryCheck;
use crate::load::position::{PartitionCursor, Position};
use crate::workload::Workload;

/// The number of reads at random offsets per topic.
const RANDOM_READS: usize = 200;
const RANDOM_READ_BYTES: i32 = 64 << 10;

#[derive(Debug)]
#[cfg_attr(test, derive(Default))]
pub(crate) struct Verified {
    /// While it was written.
    pub(crate) first: Outcome,
    /// From the beginning, afterwards.
    pub(crate) reread: Option<DeliveryCheck>,
    /// The number of reads at random offsets, and the errors found.
    pub(crate) random_reads: usize,
    pub(crate) errors: Vec<String>,
    /// The broker has consumer groups, so that members of one read too.
    pub(crate) groups: bool,
}

impl Verified {
    pub(crate) fn complaints(&self) -> Vec<String> {
        let mut complaints = self.first.complaints();
        if let Some(reread) = &self.reread
            && reread.is_violated(self.first.may_store_twice())
        {
            let (lost, duplicated) = (reread.lost, reread.duplicated);
            let (out_of_order, corrupt) = (reread.out_of_order, reread.corrupt);
            complaints.push(format!(
                "read again from the beginning: {lost} lost, {duplicated} twice, {out_of_order} out of order, \
                 {corrupt} changed, {} of aborted transactions",
                reread.aborted_seen
            ));
        }
        complaints.extend(self.errors.iter().cloned());
        complaints
    }
}

pub(crate) fn verify(
    workload: &Workload,
    options: &RunOptions,
    live: &mut Live,
    interrupted: &AtomicBool,
) -> Result<Verified, SetupError> {
    let mut first_pass = workload.clone();
    first_pass.subscriptions_per_topic = first_pass.subscriptions_per_topic.max(1);
    let groups = has_groups(options)?;
    first_pass.groups &= groups;
    let (setup, target, _topics) = setup::prepare(&first_pass, options)?;
    let (run, starts) = (setup.run, setup.starts.clone());
    let names = setup
        .topics
        .iter()
        .map(|topic| topic.name.clone())
        .collect();
    let first = runner::run(setup, target, options, live, interrupted)?;
    let mut verified = Verified {
        reread: None,
        random_reads: 0,
        errors: Vec::new(),
        groups: first_pass.groups,
        first,
    };
    if is_cut_short(&verified.first) {
        return Ok(verified);
    }
    let mut reading = Workload {
        producers_per_topic: 0,
        subscriptions_per_topic: 1,
        groups: false,
        idle_connections: 0,
        records: None,
        existing_topics: names,
        ..first_pass
    };
    reading
        .consumer_config
        .insert("isolation.level".to_owned(), "read_committed".to_owned());
    live.say("reading everything again");
    let options = &mut options.clone();
    options.until_steady = None;
    let (mut setup, target, _) = setup::prepare(&reading, options)?;
    setup.run = run;
    setup.starts.clone_from(&starts);
    // The leaders may have changed since the first pass began.
    let (topics, ends) = (setup.topics.clone(), setup.ends.clone());
    let expected = verified.first.produced.clone();
    let reread = runner::run_expecting(setup, target, options, live, interrupted, expected)?;
    verified
        .errors
        .extend(reread.failures.by_message.keys().cloned());
    verified.errors.extend(reread.lost_workers());
    if is_cut_short(&reread) {
        if verified.first.ended == Ended::Completed {
            verified.first.ended = reread.ended;
        }
        return Ok(verified);
    }
    verified.reread = Some(reread.delivery);
    live.say("reading at random offsets");
    match read_at_random(
        &options.connector,
        &topics,
        &starts,
        &ends,
        read_seed(workload),
    ) {
        Ok((reads, errors)) => {
            verified.random_reads = reads;
            verified.errors.extend(errors);
        }
        Err(error) => verified.errors.push(error.to_string()),
    }
    Ok(verified)
}

/// Whether a pass was stopped from outside. What it did not read is then not lost.
fn is_cut_short(pass: &Outcome) -> bool {
    matches!(pass.ended, Ended::Interrupted | Ended::Incomplete)
}

fn read_seed(workload: &Workload) -> u64 {
    workload.seed ^ 0x5eed
}

fn has_groups(options: &RunOptions) -> Result<bool, SetupError> {
    let ring = Ring::new(&RingOptions::default())?;
    let query = async {
        let connection = options.connector.open_any(&ring).await?;
        Ok::<_, ClusterError>(connection.versions().newest::<JoinGroupRequest>().is_some())
    };
    Ok(tasks::block_on(&ring, query)?)
}

fn read_at_random(
    connector: &Connector,
    topics: &[Topic],
    starts: &[Vec<i64>],
    ends: &[Vec<i64>],
    seed: u64,
) -> Result<(usize, Vec<String>), SetupError> {
    let ring = Ring::new(&RingOptions::default())?;
    let mut random = fastrand::Rng::with_seed(seed);
    let mut errors = Vec::new();
    let mut reads = 0;
    for (topic_index, topic) in topics.iter().enumerate() {
        for _ in 0..RANDOM_READS {
            let partition = random.usize(..topic.leaders.len());
            let (start, end) = (starts[topic_index][partition], ends[topic_index][partition]);
            if start >= end {
                continue;
            }
            let offset = random.i64(start..end);
            reads += 1;
            let read = Box::pin(read_one(&ring, connector, topic, partition, offset));
            if let Err(error) = tasks::block_on(&ring, read)
                && errors.len() < 10
            {
                errors.push(format!("read at random: {error}"));
            }
        }
    }
    Ok((reads, errors))
}

/// Reads one batch at an offset and checks it.
async fn read_one(
    ring: &Ring,
    connector: &Connector,
    topic: &Topic,
    partition: usize,
    offset: i64,
) -> Result<()> {
    let leader = &topic.leaders[partition];
    let failed = |error: &dyn std::fmt::Display| anyhow!("{} at {offset}: {error}", topic.name);
    let mut connection = connector
        .open(ring, leader)
        .await
        .map_err(|error| failed(&error))?;
    let partition = i32::try_from(partition).unwrap_or(i32::MAX);
    let request = FetchRequest {
        max_wait_ms: 500,
        min_bytes: 1,
        max_bytes: RANDOM_READ_BYTES,
        session_epoch: -1,
        topics: vec![FetchTopic {
            topic: topic.name.clone(),
            topic_id: topic.id,
            partitions: vec![FetchPartition {
                partition,
                fetch_offset: offset,
                partition_max_bytes: RANDOM_READ_BYTES,
                ..FetchPartition::default()
            }],
        }],
        ..FetchRequest::default()
    };
    let response = connection
        .call(&request)
        .await
        .map_err(|error| failed(&error))?;
    let mut data = response
        .responses
        .iter()
        .flat_map(|topic| &topic.partitions);
    let data = data.next().ok_or_else(|| failed(&"nothing came"))?;
    if data.error_code != 0 {
        return Err(failed(&format!("error code {}", data.error_code)));
    }
    let mut position = Position::new(partition, offset, i64::MAX);
    let read = position.advance(&mut PartitionCursor::new(data), 0);
    read.map_err(|error| failed(&error))?;
    if position.offset == offset {
        return Err(failed(&"no record where one was written"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_consumer_group_does_not_excuse_a_record_that_is_stored_twice() {
        let mut verified = Verified::default();
        verified.first.workload.groups = true;
        verified.first.delivery.duplicated = 1;
        verified.reread = Some(DeliveryCheck::default());
        assert_eq!(verified.complaints(), Vec::<String>::new());
        verified.reread = Some(verified.first.delivery);
        assert!(verified.complaints()[0].contains("1 twice"));
    }
}
