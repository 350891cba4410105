//! `millrace transaction`. Shell.

use std::time::Duration;

use admin::cluster::Cluster;
use admin::cluster::TopicPartition;
use admin::cluster::denial::Access;
use admin::cluster::transactions::{Findings, HangingSearch, PartitionProducer, Transaction};
use admin::text::time;
use admin::views::Table;
use anyhow::{Context as _, Result, bail, ensure};
use clap::{Args, Subcommand};
use protocol::messages::ListTransactionsRequest;
use serde_json::json;

use crate::client_commands::Action;
use crate::client_commands::report::Output;

/// The resource name of an ACL for all transactional ids.
const ALL_IDS: &str = "*";
const ONGOING: &str = "Ongoing";
const STATES: [&str; 8] = [
    "Empty",
    ONGOING,
    "PrepareCommit",
    "PrepareAbort",
    "CompleteCommit",
    "CompleteAbort",
    "PrepareEpochFence",
    "Dead",
];

#[derive(Debug, Subcommand)]
pub(crate) enum TransactionAction {
    /// List the transactional ids and their states
    List {
        /// Only those in this state; may be repeated
        #[arg(long, value_parser = STATES, ignore_case = true)]
        state: Vec<String>,
        /// Only those whose transaction began longer ago than this, such as 10m
        #[arg(long, value_name = "DURATION", value_parser = crate::text::duration)]
        older_than: Option<Duration>,
    },
    /// Show a transactional id's producer, state and partitions
    Describe { transactional_id: String },
    /// Find transactions that are open in a partition although no coordinator will complete them
    FindHanging(FindHanging),
    /// Abort the open transaction of a transactional id and fence its producer, or abort a hanging transaction
    Abort(Abort),
}

#[derive(Args, Debug)]
pub(crate) struct FindHanging {
    /// Search only this topic
    #[arg(short, long)]
    topic: Option<String>,
    /// Search only this partition
    #[arg(short, long, requires = "topic")]
    partition: Option<i32>,
    /// Search the replicas of this broker instead of the leaders
    #[arg(long, value_name = "ID")]
    broker: Option<i32>,
    /// Only those that have not written for this long
    #[arg(long, value_name = "DURATION", default_value = "15m", value_parser = crate::text::duration)]
    older_than: Duration,
}

#[derive(Args, Debug)]
pub(crate) struct Abort {
    /// The id whose coordinator aborts the transaction in all partitions
    #[arg(required_unless_present = "topic", conflicts_with_all = ["topic", "partition", "start_offset"])]
    transactional_id: Option<String>,
    /// The topic of a hanging transaction, as find-hanging shows it
    #[arg(short, long, requires_all = ["partition", "start_offset"])]
    topic: Option<String>,
    /// Its partition
    #[arg(short, long)]
    partition: Option<i32>,
    /// The offset at which it starts
    #[arg(long, value_name = "OFFSET")]
    start_offset: Option<i64>,
}

impl Action for TransactionAction {
    fn needs(&self) -> Vec<Access> {
        let read = |topic: Option<&str>| {
            topic.map_or_else(
                || Access::every_topic("Read"),
                |name| Access::topic("Read", name),
            )
        };
        let describe_all = Access::transactional_id("Describe", ALL_IDS);
        match self {
            Self::List { .. } => Vec::new(),
            Self::Describe { transactional_id } => {
                vec![Access::transactional_id("Describe", transactional_id)]
            }
            Self::FindHanging(search) => vec![read(search.topic.as_deref()), describe_all],
            Self::Abort(abort) => match &abort.transactional_id {
                Some(id) => vec![Access::transactional_id("Write", id)],
                None => vec![
                    read(abort.topic.as_deref()),
                    describe_all,
                    Access::cluster("Alter"),
                ],
            },
        }
    }

    fn run(self, cluster: &mut Cluster, output: &mut Output) -> Result<()> {
        match self {
            Self::List { state, older_than } => list(cluster, &state, older_than, output),
            Self::Describe { transactional_id } => describe(cluster, &transactional_id, output),
            Self::FindHanging(search) => find_hanging(cluster, search, output),
            Self::Abort(abort) => match (
                abort.transactional_id,
                abort.topic.zip(abort.partition),
                abort.start_offset,
            ) {
                (Some(id), _, _) => abort_by_coordinator(cluster, &id, output),
                (None, Some(partition), Some(offset)) => {
                    abort_hanging(cluster, &partition, offset, output)
                }
                (None, _, _) => {
                    bail!("name a transactional id, or --topic, --partition and --start-offset")
                }
            },
        }
    }
}

fn list(
    cluster: &mut Cluster,
    states: &[String],
    older_than: Option<Duration>,
    output: &mut Output,
) -> Result<()> {
    let wanted = STATES
        .into_iter()
        .filter(|name| states.iter().any(|state| state.eq_ignore_ascii_case(name)));
    let findings = cluster.list_transactions(&ListTransactionsRequest {
        state_filters: wanted.map(str::to_owned).collect(),
        duration_filter: older_than.map_or(-1, milliseconds),
        ..Default::default()
    })?;
    output.failures.extend(findings.failures);
    let rows = findings.found.iter().map(|listed| {
        json!([
            listed.transactional_id,
            listed.state,
            listed.producer_id,
            listed.coordinator
        ])
    });
    output.table(&Table::new(
        &["transactional_id", "state", "producer_id", "coordinator"],
        rows,
    ))
}

fn existing(cluster: &mut Cluster, id: &str) -> Result<Transaction> {
    let transaction = cluster.describe_transaction(id)?;
    transaction.with_context(|| format!("there is no transactional id {id:?}"))
}

fn describe(cluster: &mut Cluster, id: &str, output: &Output) -> Result<()> {
    const COLUMNS: &[&str] = &[
        "transactional_id",
        "state",
        "producer_id",
        "producer_epoch",
        "coordinator",
        "timeout_ms",
        "started",
        "partitions",
    ];
    let transaction = existing(cluster, id)?;
    let partitions = transaction
        .partitions
        .iter()
        .map(|(topic, index)| format!("{topic}-{index}"));
    let row = json!([
        id,
        transaction.state,
        transaction.producer_id,
        transaction.producer_epoch,
        transaction.coordinator,
        transaction.timeout_ms,
        transaction.start_time_ms.map(time),
        partitions.collect::<Vec<_>>()
    ]);
    output.table(&Table::new(COLUMNS, [row]))
}

/// Coordinators do not list the ids that the user may not describe, so their transactions would appear to hang.
fn hanging_transactions(
    cluster: &mut Cluster,
    search: &HangingSearch,
) -> Result<Findings<PartitionProducer>> {
    let findings = cluster.find_hanging_transactions(search)?;
    if !findings.found.is_empty() {
        cluster.describe_transaction(ALL_IDS)?;
    }
    Ok(findings)
}

fn find_hanging(cluster: &mut Cluster, search: FindHanging, output: &mut Output) -> Result<()> {
    const COLUMNS: &[&str] = &[
        "topic",
        "partition",
        "start_offset",
        "producer_id",
        "producer_epoch",
        "last_write",
    ];
    let findings = hanging_transactions(
        cluster,
        &HangingSearch {
            broker: search.broker,
            topic: search.topic,
            partition: search.partition,
            max_timeout_ms: milliseconds(search.older_than),
        },
    )?;
    output.failures.extend(findings.failures);
    let rows = findings.found.iter().map(|hanging| {
        let (topic, index) = &hanging.partition;
        let producer = &hanging.producer;
        json!([
            topic,
            index,
            producer.current_txn_start_offset,
            producer.producer_id,
            producer.producer_epoch,
            time(producer.last_timestamp)
        ])
    });
    output.table(&Table::new(COLUMNS, rows))
}

fn abort_by_coordinator(cluster: &mut Cluster, id: &str, output: &Output) -> Result<()> {
    let state = existing(cluster, id)?.state;
    ensure!(
        state == ONGOING,
        "transactional id {id:?} has no open transaction: its state is {state}"
    );
    cluster.terminate_transaction(id)?;
    output.confirm(&format!(
        "Aborted the transaction of {id}, and fenced its producer."
    ))
}

fn abort_hanging(
    cluster: &mut Cluster,
    partition: &TopicPartition,
    start_offset: i64,
    output: &Output,
) -> Result<()> {
    let (topic, index) = partition;
    let findings = hanging_transactions(
        cluster,
        &HangingSearch {
            broker: None,
            topic: Some(topic.clone()),
            partition: Some(*index),
            max_timeout_ms: i64::MIN, // whatever the timestamps of its records are
        },
    )?;
    findings.failures.into_iter().next().map_or(Ok(()), Err)?;
    // After the search: a transaction that its coordinator completes during the search appears to hang.
    let open = cluster.open_transaction_at(partition, start_offset)?;
    let open = open.with_context(|| {
        format!("no open transaction starts at offset {start_offset} of {topic}-{index}")
    })?;
    // A marker in one partition would break the atomicity of a transaction that its producer can still commit.
    ensure!(
        findings
            .found
            .iter()
            .any(|hanging| hanging.producer.current_txn_start_offset == start_offset),
        "the transaction of producer {} does not hang: its coordinator knows it; abort it by the transactional id that \
         `millrace transaction list` shows",
        open.producer_id
    );
    cluster.abort_transaction(partition, open)?;
    output.confirm(&format!(
        "Aborted the transaction at offset {start_offset} of {topic}-{index}."
    ))
}

fn milliseconds(duration: Duration) -> i64 {
    duration.as_millis().try_into().unwrap_or(i64::MAX)
}
