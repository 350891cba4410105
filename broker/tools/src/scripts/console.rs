//! `kafka-console-producer` and `kafka-console-consumer`. Shell.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Result;
use clap::{ArgGroup, Args};
use config::client_properties::{Properties, read_properties};

use crate::cluster::Cluster;
use crate::cluster::offsets::Position;
use crate::commands::print_records;
use crate::records::consumer::{Consumer, Source};
use crate::records::lines::LineFormat;
use crate::records::reader::Consumed;
use crate::scripts::Script;
use crate::text::{pair, pattern};

#[derive(Args, Debug)]
pub(super) struct ConsoleProducer {
    #[arg(long)]
    topic: String,
    #[arg(long, num_args = 0..=1, default_missing_value = "gzip")]
    compression_codec: Option<String>,
    #[arg(long)]
    request_required_acks: Option<String>,
    #[arg(long)]
    batch_size: Option<String>,
    #[arg(long, alias = "property", value_parser = pair)]
    reader_property: Vec<(String, String)>,
    #[arg(long)]
    reader_config: Option<PathBuf>,
    #[arg(
        long = "sync",
        help = "Has no effect: a failed send always ends the command"
    )]
    _sync: bool,
}

#[derive(Args, Debug)]
#[command(group(ArgGroup::new("action").required(true)))]
pub(super) struct ConsoleConsumer {
    #[arg(long, group = "action")]
    topic: Option<String>,
    #[arg(long, group = "action")]
    include: Option<String>,
    #[arg(long, conflicts_with_all = ["include", "group"])]
    partition: Option<i32>,
    #[arg(long, requires = "partition", conflicts_with = "from_beginning")]
    offset: Option<Position>,
    #[arg(long)]
    from_beginning: bool,
    #[arg(long)]
    group: Option<String>,
    #[arg(long)]
    max_messages: Option<u64>,
    #[arg(long)]
    timeout_ms: Option<u64>,
    #[arg(long, value_parser = ["read_committed", "read_uncommitted"])]
    isolation_level: Option<String>,
    #[arg(long, alias = "property", value_parser = pair)]
    formatter_property: Vec<(String, String)>,
    #[arg(long)]
    formatter_config: Option<PathBuf>,
}

/// The properties of a reader or a formatter.
struct FormatProperties(Properties);

impl FormatProperties {
    fn new(file: Option<&Path>, given: Vec<(String, String)>) -> Result<Self> {
        let mut all = file.map(read_properties).transpose()?.unwrap_or_default();
        all.extend(given);
        Ok(Self(all))
    }

    fn text<'a>(&'a self, name: &str, default: &'a str) -> &'a str {
        self.0.get(name).map_or(default, String::as_str)
    }

    fn is_enabled(&self, name: &str) -> bool {
        self.0.get(name).map_or(name == "print.value", |value| {
            value.trim().eq_ignore_ascii_case("true")
        })
    }

    /// Formats bytes like the deserializer that the property `deserializer` names.
    fn deserialize(&self, bytes: Option<&[u8]>, deserializer: &str) -> Vec<u8> {
        let Some(bytes) = bytes else {
            return self.text("null.literal", "null").into();
        };
        let number = match self.text(deserializer, "").rsplit('.').next() {
            Some("LongDeserializer") => bytes
                .try_into()
                .map(|array| i64::from_be_bytes(array).to_string())
                .ok(),
            Some("IntegerDeserializer") => bytes
                .try_into()
                .map(|array| i32::from_be_bytes(array).to_string())
                .ok(),
            Some("DoubleDeserializer") => bytes
                .try_into()
                .map(|array| format!("{:?}", f64::from_be_bytes(array)))
                .ok(),
            Some(_) | None => None,
        };
        number.map_or_else(|| bytes.to_vec(), String::into_bytes)
    }

    fn line(&self, consumed: &Consumed<'_>) -> Vec<u8> {
        let headers = || {
            if consumed.record.headers.is_empty() {
                return "NO_HEADERS".into();
            }
            let mut all = Vec::new();
            let separator = self.text("headers.separator", ",");
            for header in consumed.record.headers {
                if !all.is_empty() {
                    all.extend_from_slice(separator.as_bytes());
                }
                all.extend_from_slice(header.key);
                all.push(b':');
                all.append(&mut self.deserialize(header.value, "headers.deserializer"));
            }
            all
        };
        let parts = [
            self.is_enabled("print.timestamp").then(|| {
                format!(
                    "{:?}:{}",
                    consumed.batch.timestamp_type(),
                    consumed.timestamp
                )
                .into()
            }),
            self.is_enabled("print.partition")
                .then(|| format!("Partition:{}", consumed.topic_partition.1).into()),
            self.is_enabled("print.offset")
                .then(|| format!("Offset:{}", consumed.offset).into()),
            self.is_enabled("print.epoch")
                .then(|| format!("Epoch:{}", consumed.batch.partition_leader_epoch).into()),
            self.is_enabled("print.headers").then(headers),
            self.is_enabled("print.key")
                .then(|| self.deserialize(consumed.record.key, "key.deserializer")),
            self.is_enabled("print.value")
                .then(|| self.deserialize(consumed.record.value, "value.deserializer")),
        ];
        let mut line = parts
            .into_iter()
            .flatten()
            .collect::<Vec<Vec<u8>>>()
            .join(self.text("key.separator", "\t").as_bytes());
        line.extend(self.text("line.separator", "\n").bytes());
        line
    }
}

impl Script for ConsoleProducer {
    fn run(self, cluster: &mut Cluster) -> Result<()> {
        cluster.set_property("compression.type", self.compression_codec.as_deref());
        cluster.set_property("acks", self.request_required_acks.as_deref());
        cluster.set_property("batch.size", self.batch_size.as_deref());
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
            headers: Vec::new(),
        };
        lines.produce(cluster, &self.topic)
    }
}

impl Script for ConsoleConsumer {
    fn run(self, cluster: &mut Cluster) -> Result<()> {
        cluster.set_property("group.id", self.group.as_deref());
        cluster.set_property("isolation.level", self.isolation_level.as_deref());
        let properties =
            FormatProperties::new(self.formatter_config.as_deref(), self.formatter_property)?;
        self.topic
            .iter()
            .try_for_each(|topic| cluster.await_topic(topic))?;
        let source = match (self.topic, self.partition) {
            (Some(topic), Some(index)) => Source::Partition((topic, index)),
            (Some(topic), None) => Source::Topic(topic),
            (None, _) => Source::Matching(pattern(&self.include.unwrap_or_default())?),
        };
        let reset = if self.from_beginning {
            "earliest"
        } else {
            cluster.property("auto.offset.reset").unwrap_or("latest")
        };
        let mut consumer = Consumer::new(source, self.offset.map_or_else(|| reset.parse(), Ok)?);
        consumer.count_max = self.max_messages;
        consumer.idle_timeout = self.timeout_ms.map(Duration::from_millis);
        let read = print_records(cluster, &mut consumer, |consumed| {
            Ok(properties.line(consumed))
        });
        errln!("Processed a total of {} messages", consumer.count);
        read
    }
}
