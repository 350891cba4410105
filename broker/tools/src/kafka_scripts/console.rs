//! `kafka-console-producer` and `kafka-console-consumer`. Shell.

use std::path::PathBuf;
use std::time::Duration;

use admin::cluster::Cluster;
use admin::cluster::offsets::Position;
use anyhow::{Result, bail, ensure};
use clap::{ArgGroup, Args};
use runtime::clock;

use super::formatter::{FormatProperties, FormatterOptions};
use crate::client_commands::print_records;
use crate::kafka_scripts::Script;
use crate::name_pattern::NamePattern;
use crate::records::consumer::{Consumer, Source};
use crate::records::lines::LineFormat;
use crate::text::{duration_ms, pair};

const LINE_READER: &str = "org.apache.kafka.tools.LineMessageReader";

#[derive(Args, Debug)]
pub(super) struct ConsoleProducer {
    /// The topic that receives the lines of standard input
    #[arg(long)]
    topic: String,
    /// One of none, gzip, snappy, lz4 and zstd; without a value, gzip
    #[arg(long, num_args = 0..=1, default_missing_value = "gzip")]
    compression_codec: Option<String>,
    /// Sets acks: 0, 1, or all (also -1)
    #[arg(long)]
    request_required_acks: Option<String>,
    /// Sets batch.size, in bytes
    #[arg(long, visible_alias = "max-partition-memory-bytes")]
    batch_size: Option<u64>,
    /// Sets buffer.memory
    #[arg(long)]
    max_memory_bytes: Option<u64>,
    /// Sets retries
    #[arg(long)]
    message_send_max_retries: Option<u64>,
    /// Sets retry.backoff.ms
    #[arg(long)]
    retry_backoff_ms: Option<u64>,
    /// Sets request.timeout.ms
    #[arg(long)]
    request_timeout_ms: Option<u64>,
    /// Sets metadata.max.age.ms
    #[arg(long)]
    metadata_expiry_ms: Option<u64>,
    /// Sets max.block.ms
    #[arg(long)]
    max_block_ms: Option<u64>,
    /// Sets send.buffer.bytes
    #[arg(long)]
    socket_buffer_size: Option<i32>,
    /// The longest wait for more records. Always met: a batch is sent as soon as the input pauses
    #[arg(long = "timeout", value_name = "MS")]
    _timeout: Option<u64>,
    /// Wait for each record's acknowledgement before sending the next
    #[arg(long)]
    sync: bool,
    /// Only the default is supported
    #[arg(long, value_name = "CLASS", default_value = LINE_READER)]
    line_reader: String,
    /// How lines are parsed, as NAME=VALUE, for example parse.key=true; may be repeated
    #[arg(long, visible_alias = "property", value_parser = pair)]
    reader_property: Vec<(String, String)>,
    /// A properties file with values for --reader-property
    #[arg(long)]
    reader_config: Option<PathBuf>,
}

#[derive(Args, Debug)]
#[command(group(ArgGroup::new("action").required(true)))]
pub(super) struct ConsoleConsumer {
    /// The topic to read
    #[arg(long, group = "action")]
    topic: Option<String>,
    /// Read the topics whose names match this regular expression
    #[arg(long, group = "action")]
    include: Option<String>,
    /// Read only this partition, without joining a group
    #[arg(long, conflicts_with_all = ["include", "group"])]
    partition: Option<i32>,
    /// Where to start in --partition: a number, earliest or latest
    #[arg(long, requires = "partition", conflicts_with = "from_beginning")]
    offset: Option<Position>,
    /// Start at the earliest offset where the group has committed none
    #[arg(long)]
    from_beginning: bool,
    /// The consumer group to join
    #[arg(long)]
    group: Option<String>,
    /// Exit after this many records; -1 means no limit
    #[arg(long, default_value_t = -1)]
    max_messages: i64,
    /// Exit after this long without a record; -1 means no limit
    #[arg(long, default_value_t = -1)]
    timeout_ms: i64,
    /// Whether the records of open and aborted transactions are read
    #[arg(long, value_parser = ["read_committed", "read_uncommitted"])]
    isolation_level: Option<String>,
    /// Report a record that cannot be formatted, and go on
    #[arg(long)]
    skip_message_on_error: bool,
    /// Print `shutdown_complete` at the end, for Kafka's system tests
    #[arg(long)]
    enable_systest_events: bool,
    #[command(flatten)]
    formatter: FormatterOptions,
}

/// Overrides a property with a numeric option, if that was given.
pub(super) fn set_number(cluster: &mut Cluster, name: &str, value: Option<impl ToString>) {
    cluster.set_property(name, value.map(|value| value.to_string()).as_deref());
}

/// Parses a value of `auto.offset.reset`.
pub(super) fn reset_position(policy: &str) -> Result<Position> {
    match policy.strip_prefix("by_duration:") {
        Some(duration) => Ok(Position::Time(clock::now_ms() - duration_ms(duration)?)),
        None => policy.parse(),
    }
}

impl Script for ConsoleProducer {
    fn run(self, cluster: &mut Cluster) -> Result<()> {
        ensure!(
            self.line_reader == LINE_READER,
            "the reader {} needs a JVM class; use Apache Kafka's own script",
            self.line_reader
        );
        cluster.set_property("compression.type", self.compression_codec.as_deref());
        cluster.set_property("acks", self.request_required_acks.as_deref());
        set_number(cluster, "send.buffer.bytes", self.socket_buffer_size);
        // Without a buffer, each record is flushed when it is added.
        let buffer_bytes = self.sync.then_some(0).or(self.max_memory_bytes);
        for (name, value) in [
            ("batch.size", self.batch_size),
            ("buffer.memory", buffer_bytes),
            ("retries", self.message_send_max_retries),
            ("retry.backoff.ms", self.retry_backoff_ms),
            ("request.timeout.ms", self.request_timeout_ms),
            ("metadata.max.age.ms", self.metadata_expiry_ms),
            ("max.block.ms", self.max_block_ms),
        ] {
            set_number(cluster, name, value);
        }
        let properties =
            FormatProperties::new(self.reader_config.as_deref(), self.reader_property)?;
        let separators = [
            ("headers.delimiter", "\t"),
            ("headers.separator", ","),
            ("headers.key.separator", ":"),
        ];
        let lines = LineFormat {
            header_separators: properties.is_enabled("parse.headers").then(|| {
                separators.map(|(name, default)| properties.text(name, default).to_owned())
            }),
            key_separator: properties
                .is_enabled("parse.key")
                .then(|| properties.text("key.separator", "\t").to_owned()),
            null_marker: properties.0.get("null.marker").cloned(),
            is_lenient: properties.is_enabled("ignore.error"),
            ..Default::default()
        };
        lines.produce(cluster, &self.topic)
    }
}

impl ConsoleConsumer {
    fn start_position(&self, cluster: &Cluster) -> Result<Position> {
        match (self.offset, cluster.property("auto.offset.reset")) {
            (Some(offset), _) => Ok(offset),
            (None, Some(policy)) if self.from_beginning && policy != "earliest" => bail!(
                "Can't simultaneously specify --from-beginning and 'auto.offset.reset={policy}', please remove one option"
            ),
            (None, _) if self.from_beginning => reset_position("earliest"),
            (None, policy) => reset_position(policy.unwrap_or("latest")),
        }
    }
}

impl Script for ConsoleConsumer {
    fn run(self, cluster: &mut Cluster) -> Result<()> {
        if let Some((option, property)) = self.group.as_deref().zip(cluster.property("group.id")) {
            ensure!(
                option == property,
                "--group is {option:?}, but the property group.id is {property:?}"
            );
        }
        cluster.set_property("group.id", self.group.as_deref());
        cluster.set_property("isolation.level", self.isolation_level.as_deref());
        let formatter = self.formatter.build()?;
        let from = self.start_position(cluster)?;
        self.topic
            .iter()
            .try_for_each(|topic| cluster.await_topic(topic))?;
        let source = match (self.topic, self.partition) {
            (Some(topic), Some(index)) => Source::Partition((topic, index)),
            (Some(topic), None) => Source::Topics(vec![topic]),
            (None, _) => {
                Source::Matching(NamePattern::of_script(&self.include.unwrap_or_default())?)
            }
        };
        let mut consumer = Consumer::new(source, from);
        consumer.count_max = self.max_messages.try_into().ok();
        consumer.idle_timeout = self.timeout_ms.try_into().ok().map(Duration::from_millis);
        let read = print_records(cluster, &mut consumer, |consumed| {
            match formatter.format(consumed, None) {
                Err(error) if self.skip_message_on_error => {
                    errln!("Error processing message, skipping this message: {error:#}");
                    Ok(Vec::new())
                }
                formatted => formatted,
            }
        });
        errln!("Processed a total of {} messages", consumer.count);
        if self.enable_systest_events {
            outln!("shutdown_complete");
        }
        read
    }
}
