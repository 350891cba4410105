//! `kafka-transactions`. Shell.

use admin::cluster::error::check;
use admin::cluster::transactions::{AbortSpec, HangingSearch};
use admin::cluster::{Cluster, TopicPartition};
use admin::text::join;
use anyhow::{Context as _, Result, bail, ensure};
use clap::{Args, Subcommand};
use host::escape::escaped;
use protocol::error_code::ErrorCode;
use protocol::messages::ListTransactionsRequest;
use runtime::clock;

use crate::kafka_scripts::Script;

const MINUTE_MS: i64 = 60_000;

#[derive(Args, Debug)]
pub(super) struct Transactions {
    #[command(subcommand)]
    action: Action,
}

#[derive(Subcommand, Debug)]
enum Action {
    /// List the transactional ids of all coordinators
    List {
        /// Only transactions that have been running for more milliseconds than this
        #[arg(long, default_value_t = -1, allow_negative_numbers = true)]
        duration_filter: i64,
        /// Only transactional ids that match this regular expression
        #[arg(long)]
        transactional_id_pattern: Option<String>,
    },
    /// Show the state of a transactional id
    Describe {
        /// The producer's transactional.id
        #[arg(long)]
        transactional_id: String,
    },
    /// Show the producers of a partition
    DescribeProducers {
        #[command(flatten)]
        partition: Partition,
        /// The replica to ask [default: the leader]
        #[arg(long)]
        broker_id: Option<i32>,
    },
    /// Abort a hanging transaction in one partition
    Abort(Abort),
    /// Find open transactions that no coordinator will complete
    FindHanging(FindHanging),
    /// Abort the open transaction of a transactional id, and fence its producer
    #[command(name = "forceTerminateTransaction")]
    ForceTerminate {
        /// The producer's transactional.id
        #[arg(long = "transactionalId")]
        transactional_id: String,
    },
}

#[derive(Args, Debug)]
struct Partition {
    /// The partition's topic
    #[arg(long)]
    topic: String,
    /// The partition's number
    #[arg(long)]
    partition: i32,
}

#[derive(Args, Debug)]
struct Abort {
    #[command(flatten)]
    partition: Partition,
    /// The first offset of the transaction, from which its producer is looked up
    #[arg(long)]
    start_offset: Option<i64>,
    /// The transaction's producer, instead of --start-offset
    #[arg(long)]
    producer_id: Option<i64>,
    /// With --producer-id, the producer's epoch
    #[arg(long)]
    producer_epoch: Option<i16>,
    /// With --producer-id, the coordinator epoch that describe-producers shows
    #[arg(long, allow_negative_numbers = true)]
    coordinator_epoch: Option<i32>,
}

#[derive(Args, Debug)]
struct FindHanging {
    /// Search the partitions on this broker
    #[arg(long)]
    broker_id: Option<i32>,
    /// In minutes; transactions that have written more recently are not reported
    #[arg(long, default_value_t = 15, allow_negative_numbers = true)]
    max_transaction_timeout: i32,
    /// Search this topic
    #[arg(long)]
    topic: Option<String>,
    /// Search only this partition of --topic
    #[arg(long)]
    partition: Option<i32>,
}

impl Script for Transactions {
    fn run(self, cluster: &mut Cluster) -> Result<()> {
        match self.action {
            Action::List {
                duration_filter,
                transactional_id_pattern,
            } => {
                let filter = ListTransactionsRequest {
                    duration_filter,
                    transactional_id_pattern,
                    ..Default::default()
                };
                list(cluster, &filter).context("Failed to list transactions")
            }
            Action::Describe {
                transactional_id: id,
            } => describe(cluster, &id).with_context(|| {
                format!("Failed to describe transaction state of transactional-id `{id}`")
            }),
            Action::DescribeProducers {
                partition: Partition { topic, partition },
                broker_id,
            } => describe_producers(cluster, &(topic, partition), broker_id),
            Action::Abort(abort) => abort.run(cluster),
            Action::FindHanging(search) => search.run(cluster),
            Action::ForceTerminate {
                transactional_id: id,
            } => cluster
                .terminate_transaction(&id)
                .with_context(|| format!("Failed to force terminate transactionalId `{id}`")),
        }
    }
}

fn list(cluster: &mut Cluster, filter: &ListTransactionsRequest) -> Result<()> {
    let listed = cluster.list_transactions(filter)?;
    if listed.found.is_empty() {
        check_complete(&listed.failures)?;
    }
    let rows = listed.found.into_iter().map(|transaction| {
        [
            transaction.transactional_id,
            transaction.coordinator.to_string(),
            transaction.producer_id.to_string(),
            transaction.state,
        ]
    });
    let head = [
        "TransactionalId",
        "Coordinator",
        "ProducerId",
        "TransactionState",
    ];
    print_table(head, rows)?;
    check_complete(&listed.failures)
}

fn describe(cluster: &mut Cluster, id: &str) -> Result<()> {
    let Some(transaction) = cluster.describe_transaction(id)? else {
        return check(ErrorCode::TransactionalIdNotFound.code());
    };
    let start_ms = transaction.start_time_ms;
    let partitions = transaction.partitions.iter();
    let partitions = partitions.map(|(topic, index)| format!("{topic}-{index}"));
    let head = [
        "CoordinatorId",
        "TransactionalId",
        "ProducerId",
        "ProducerEpoch",
        "TransactionState",
        "TransactionTimeoutMs",
        "CurrentTransactionStartTimeMs",
        "TransactionDurationMs",
        "TopicPartitions",
    ];
    let row = [
        transaction.coordinator.to_string(),
        id.to_owned(),
        transaction.producer_id.to_string(),
        transaction.producer_epoch.to_string(),
        transaction.state,
        transaction.timeout_ms.to_string(),
        or_none(start_ms),
        or_none(start_ms.map(|start_ms| clock::now_ms() - start_ms)),
        join(partitions, ","),
    ];
    print_table(head, [row])
}

fn describe_producers(
    cluster: &mut Cluster,
    partition: &TopicPartition,
    broker: Option<i32>,
) -> Result<()> {
    let producers = cluster.describe_producers(partition, broker);
    let producers = producers.with_context(|| {
        let (topic, index) = partition;
        let replica = broker.map_or_else(|| "leader".to_owned(), |id| format!("broker {id}"));
        format!("Failed to describe producers for partition {topic}-{index} on {replica}")
    })?;
    let head = [
        "ProducerId",
        "ProducerEpoch",
        "LatestCoordinatorEpoch",
        "LastSequence",
        "LastTimestamp",
        "CurrentTransactionStartOffset",
    ];
    let rows = producers.iter().map(|producer| {
        [
            producer.producer_id.to_string(),
            producer.producer_epoch.to_string(),
            producer.coordinator_epoch.to_string(),
            producer.last_sequence.to_string(),
            producer.last_timestamp.to_string(),
            or_none(Some(producer.current_txn_start_offset).filter(|offset| *offset >= 0)),
        ]
    });
    print_table(head, rows)
}

impl Abort {
    fn run(self, cluster: &mut Cluster) -> Result<()> {
        let name = format!("{}-{}", self.partition.topic, self.partition.partition);
        let partition = (self.partition.topic, self.partition.partition);
        let spec = match (self.start_offset, self.producer_id) {
            (Some(offset), _) => cluster
                .open_transaction_at(&partition, offset)
                .with_context(|| format!("Failed to validate producer state for partition {name}"))?
                .with_context(|| {
                    format!(
                        "Could not find any open transactions starting at offset {offset} on partition {name}"
                    )
                })?,
            (None, Some(producer_id)) => AbortSpec {
                producer_id,
                producer_epoch: (self.producer_epoch)
                    .context("Missing required argument --producer-epoch")?,
                coordinator_epoch: (self.coordinator_epoch)
                    .context("Missing required argument --coordinator-epoch")?,
            },
            (None, None) => bail!(
                "The transaction to abort must be identified either with --start-offset or with \
                 --producer-id, --producer-epoch, and --coordinator-epoch"
            ),
        };
        cluster
            .abort_transaction(&partition, spec)
            .with_context(|| {
                let producer = spec.producer_id;
                format!("Failed to abort transaction of producer {producer} on partition {name}")
            })
    }
}

impl FindHanging {
    fn run(self, cluster: &mut Cluster) -> Result<()> {
        ensure!(
            self.topic.is_some() || self.broker_id.is_some(),
            "The `find-hanging` command requires either --topic or --broker-id to limit the scope of the search"
        );
        ensure!(
            self.topic.is_some() || self.partition.is_none(),
            "The --partition argument requires --topic to be provided"
        );
        let hanging = cluster.find_hanging_transactions(&HangingSearch {
            broker: self.broker_id,
            topic: self.topic,
            partition: self.partition,
            max_timeout_ms: i64::from(self.max_transaction_timeout) * MINUTE_MS,
        })?;
        let head = [
            "Topic",
            "Partition",
            "ProducerId",
            "ProducerEpoch",
            "CoordinatorEpoch",
            "StartOffset",
            "LastTimestamp",
            "Duration(min)",
        ];
        let rows = hanging.found.into_iter().map(|open| {
            let age_ms = clock::now_ms().saturating_sub(open.producer.last_timestamp);
            [
                open.partition.0,
                open.partition.1.to_string(),
                open.producer.producer_id.to_string(),
                open.producer.producer_epoch.to_string(),
                open.producer.coordinator_epoch.to_string(),
                open.producer.current_txn_start_offset.to_string(),
                open.producer.last_timestamp.to_string(),
                (age_ms / MINUTE_MS).to_string(),
            ]
        });
        print_table(head, rows)?;
        check_complete(&hanging.failures)
    }
}

fn check_complete(failures: &[anyhow::Error]) -> Result<()> {
    let reasons = failures.iter().map(|failure| format!("{failure:#}"));
    ensure!(
        failures.is_empty(),
        "the result is incomplete:\n{}",
        join(reasons, "\n")
    );
    Ok(())
}

fn or_none(value: Option<i64>) -> String {
    value.map_or_else(|| "None".to_owned(), |value| value.to_string())
}

/// Every cell, including the last, is padded and followed by a tab.
fn print_table<const N: usize>(
    head: [&str; N],
    rows: impl IntoIterator<Item = [String; N]>,
) -> Result<()> {
    let mut lines = vec![head.map(str::to_owned)];
    lines.extend(rows.into_iter().map(|row| row.map(|cell| escaped(&cell))));
    let mut widths = [0; N];
    for line in &lines {
        for (width, cell) in widths.iter_mut().zip(line) {
            *width = cell.chars().count().max(*width);
        }
    }
    for line in &lines {
        let cells = line.iter().zip(widths);
        let padded =
            cells.map(|(cell, width)| cell.clone() + &" ".repeat(width - cell.chars().count()));
        outln!("{}\t", join(padded, "\t"));
    }
    Ok(())
}
