//! `millrace produce`. Shell.

use std::mem;

use admin::cluster::Cluster;
use admin::cluster::denial::Access;
use admin::cluster::error::BrokerError;
use admin::records::producer::Producer;
use anyhow::{Context as _, Result, bail, ensure};
use clap::builder::NonEmptyStringValueParser;
use clap::{Args, ValueEnum};
use protocol::error_code::ErrorCode;
use protocol::records::Header;
use runtime::clock;

use crate::client_commands::Action;
use crate::client_commands::json_record::JsonRecord;
use crate::client_commands::report::Output;
use crate::output::warn;
use crate::records::lines::{LineFormat, produce_lines};
use crate::text::pair;

const UTF_8_MARK: &[u8] = b"\xEF\xBB\xBF";
const UTF_16_MARKS: [&[u8]; 2] = [b"\xFF\xFE", b"\xFE\xFF"];
const CARRIAGE_RETURN: &str =
    "a carriage return, which does not end a record; convert such line ends with `tr '\\r' '\\n'`";

#[derive(Args, Debug)]
#[command(
    after_help = "With --json, each line must be a record, like {\"key\":\"a\",\"value\":null} or a line of `consume --json`. \
    Without it, each line is a value, even if it is JSON."
)]
pub(crate) struct ProduceArguments {
    topic: String,
    /// Split each line into key and value at this text, and skip blank lines
    #[arg(short, long, value_name = "TEXT", value_parser = NonEmptyStringValueParser::new())]
    key_separator: Option<String>,
    /// Produce an empty value as null, which deletes its key from a compacted topic
    #[arg(long, requires = "key_separator")]
    tombstones: bool,
    /// Produce to this partition [default: by the key, as Java's producer does, or else any]
    #[arg(short, long)]
    partition: Option<u32>,
    /// With --json, give each record the partition or the time of its line, or both
    #[arg(long, value_name = "FIELDS", value_delimiter = ',')]
    keep: Vec<Field>,
    /// Add a header to every record; may be repeated
    #[arg(short = 'H', long, value_name = "NAME=VALUE", value_parser = pair)]
    header: Vec<(String, String)>,
    /// gzip, snappy, lz4 or zstd
    #[arg(short = 'z', long)]
    compression: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Field {
    Partition,
    Time,
}

impl Action for ProduceArguments {
    fn needs(&self) -> Vec<Access> {
        let write = Access::topic("Write", &self.topic);
        // A user who may write to no topic is already denied a producer id.
        vec![
            write.clone(),
            write.denied_by(ErrorCode::ClusterAuthorizationFailed),
        ]
    }

    fn run(self, cluster: &mut Cluster, output: &mut Output) -> Result<()> {
        let topic = self.topic.clone();
        let produced = self.produce(cluster, output);
        produced.map_err(|error| explain_missing_topic(cluster, &topic, error))
    }
}

impl ProduceArguments {
    fn produce(self, cluster: &mut Cluster, output: &Output) -> Result<()> {
        ensure!(
            !output.is_json || self.key_separator.is_none(),
            "--json and --key-separator exclude each other"
        );
        ensure!(
            output.is_json || self.keep.is_empty(),
            "--keep needs --json"
        );
        ensure!(
            self.partition.is_none() || !self.keep.contains(&Field::Partition),
            "--partition and --keep partition exclude each other"
        );
        cluster.set_property("compression.type", self.compression.as_deref());
        let mut producer = Producer::new(cluster, &self.topic)?;
        if let Some(index) = self.partition {
            producer.choose_partition(index)?;
        }
        if output.is_json {
            self.produce_records(cluster, &mut producer)
        } else {
            self.produce_text(cluster, &mut producer)
        }
    }

    fn produce_text(self, cluster: &mut Cluster, producer: &mut Producer) -> Result<()> {
        let format = LineFormat {
            key_separator: self.key_separator,
            is_empty_value_null: self.tombstones,
            headers: self.header,
            ..Default::default()
        };
        let separator = format.key_separator.as_deref();
        let mut is_first = true;
        produce_lines(cluster, producer, |producer, mut line| {
            if mem::take(&mut is_first) {
                if has_carriage_returns(line) {
                    warn(&format!("the first line contains {CARRIAGE_RETURN}"));
                }
                if separator.is_some() {
                    line = without_byte_order_mark(line)?;
                }
            }
            if separator.is_some_and(|separator| is_blank(line, separator)) {
                return Ok(());
            }
            format.add(producer, line)
        })
    }

    fn produce_records(&self, cluster: &mut Cluster, producer: &mut Producer) -> Result<()> {
        let mut has_moved_a_key = false;
        produce_lines(cluster, producer, |producer, line| {
            // Concatenated files have a mark at the beginning of each.
            let line = without_byte_order_mark(line)?.trim_ascii();
            if line.is_empty() {
                return Ok(());
            }
            let record = match JsonRecord::parse(line) {
                Err(_) if has_carriage_returns(line) => bail!("it contains {CARRIAGE_RETURN}"),
                parsed => parsed.context("not a record like those of `consume --json`")?,
            };
            self.add_record(producer, &record)?;
            if !has_moved_a_key
                && let Some((key, index)) = record.key.as_ref().zip(record.partition)
                && producer.moves_key(key, index)
            {
                has_moved_a_key = true;
                warn(
                    "keys go to other partitions than their lines name; --keep partition prevents that",
                );
            }
            Ok(())
        })?;
        ensure!(
            !(producer.has_lost_timestamps && self.keep.contains(&Field::Time)),
            "the records were produced, but with new times, because the topic's message.timestamp.type is LogAppendTime"
        );
        Ok(())
    }

    fn add_record(&self, producer: &mut Producer, record: &JsonRecord) -> Result<()> {
        let kept = |field, name: &str, is_present: bool| {
            let is_kept = self.keep.contains(&field);
            ensure!(is_present || !is_kept, "there is no {name:?} to keep");
            // `consume` always prints these fields. Whoever writes one by hand expects an effect.
            ensure!(
                is_kept || !is_present || record.is_from_consume,
                "the field {name:?} needs --keep {name}"
            );
            Ok(is_kept)
        };
        if kept(Field::Partition, "partition", record.partition.is_some())?
            && let Some(index) = record.partition
        {
            producer.choose_partition(index)?;
        }
        let timestamp = if kept(Field::Time, "time", record.time.is_some())? {
            record.timestamp()?
        } else {
            clock::now_ms()
        };
        let own = record.headers.iter().map(|(key, value)| Header {
            key,
            value: value.as_deref(),
        });
        let added = self.header.iter().map(|(name, value)| Header {
            key: name.as_bytes(),
            value: Some(value.as_bytes()),
        });
        let headers: Vec<_> = own.chain(added).collect();
        let (key, value) = (record.key.as_deref(), record.value.as_deref());
        producer.add_with_timestamp(timestamp, key, value, &headers);
        Ok(())
    }
}

fn has_carriage_returns(line: &[u8]) -> bool {
    line.contains(&b'\r') && !line.contains(&0) && str::from_utf8(line).is_ok()
}

fn without_byte_order_mark(line: &[u8]) -> Result<&[u8]> {
    // A binary key may begin with the same two bytes.
    let is_utf_16 = UTF_16_MARKS.iter().any(|mark| line.starts_with(mark)) && line.contains(&0);
    ensure!(
        !is_utf_16,
        "the input is UTF-16; convert it with `iconv -f utf-16 -t utf-8`"
    );
    Ok(line.strip_prefix(UTF_8_MARK).unwrap_or(line))
}

/// A line that has the separator is a record, even if the separator is a tab or a space.
fn is_blank(line: &[u8], separator: &str) -> bool {
    line.trim_ascii().is_empty() && !String::from_utf8_lossy(line).contains(separator)
}

/// A topic that may be described but does not exist was denied its automatic creation.
fn explain_missing_topic(
    cluster: &mut Cluster,
    topic: &str,
    error: anyhow::Error,
) -> anyhow::Error {
    if BrokerError::code_of(&error) != Some(ErrorCode::TopicAuthorizationFailed) {
        return error;
    }
    let unknown = ErrorCode::UnknownTopicOrPartition.code();
    match cluster.metadata(Some(&[topic]), false) {
        Ok(response)
            if response
                .topics
                .iter()
                .any(|topic| topic.error_code == unknown) =>
        {
            let denial = cluster.explain_denial(error, &[Access::topic("Create", topic)]);
            denial.context(format!("there is no topic {topic:?}"))
        }
        Ok(_) | Err(_) => error,
    }
}
