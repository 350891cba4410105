//! `millrace produce`. Shell.

use std::mem;

use admin::cluster::Cluster;
use admin::cluster::denial::Access;
use admin::cluster::error::BrokerError;
use admin::records::producer::Producer;
use anyhow::{Context as _, Result, ensure};
use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use protocol::error_code::ErrorCode;
use protocol::records::Header;

use crate::client_commands::Action;
use crate::client_commands::json_record::{JsonRecord, begins_records, near_miss};
use crate::client_commands::report::Output;
use crate::output::warn;
use crate::records::lines::{LineFormat, produce_lines};
use crate::text::pair;

const UTF_8_MARK: &[u8] = b"\xEF\xBB\xBF";
const UTF_16_MARKS: [&[u8]; 2] = [b"\xFF\xFE", b"\xFE\xFF"];
/// How many lines of values are checked for one that was meant as a record.
const CHECKED_LINES: usize = 100;

#[derive(Args, Debug)]
#[command(
    after_help = "With --json and without -k, the lines are records if the first is like {\"key\":\"a\",\"value\":null}, or is from \
    `consume --json`. Their keys, values and headers are produced. Of any other input, each line is a value."
)]
pub(crate) struct ProduceArguments {
    topic: String,
    /// Split each line into key and value at this text, and skip blank lines
    #[arg(short, long, value_name = "TEXT", value_parser = NonEmptyStringValueParser::new())]
    key_separator: Option<String>,
    /// Produce an empty value as null, which deletes its key from a compacted topic
    #[arg(long, requires = "key_separator")]
    tombstones: bool,
    /// Produce to this partition [default: by the key, or else any]
    #[arg(short, long)]
    partition: Option<u32>,
    /// Add a header to every record; may be repeated
    #[arg(short = 'H', long, value_name = "NAME=VALUE", value_parser = pair)]
    header: Vec<(String, String)>,
    /// gzip, snappy, lz4 or zstd
    #[arg(short = 'z', long)]
    compression: Option<String>,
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
        let may_be_records = output.is_json && self.key_separator.is_none();
        cluster.set_property("compression.type", self.compression.as_deref());
        let format = LineFormat {
            key_separator: self.key_separator,
            is_empty_value_null: self.tombstones,
            headers: self.header,
            ..Default::default()
        };
        let has_keys = format.key_separator.is_some();
        let mut has_records = false;
        let mut is_first = true;
        let mut lines_to_check = if may_be_records { CHECKED_LINES } else { 0 };
        let mut producer = Producer::new(cluster, &self.topic)?;
        if let Some(index) = self.partition {
            producer.choose_partition(index)?;
        }
        produce_lines(cluster, producer, |producer, mut line| {
            if is_first && has_carriage_returns(line) {
                warn(
                    "the first line contains a carriage return, which does not end a record; \
                     convert such line ends with `tr '\\r' '\\n'`",
                );
            }
            if mem::take(&mut is_first) && (has_keys || may_be_records) {
                let text = without_byte_order_mark(line)?;
                // Decided once, so that a truncated record is an error and does not become a value.
                has_records = may_be_records && begins_records(text);
                if has_keys || has_records {
                    line = text;
                }
            }
            if !has_records && lines_to_check > 0 {
                lines_to_check -= 1;
                if let Some(reason) = near_miss(line.strip_prefix(UTF_8_MARK).unwrap_or(line)) {
                    lines_to_check = 0;
                    warn(&format!(
                        "each whole line becomes a value without a key, because the input does not have the form of records: \
                         {reason}. If that is intended, omit --json"
                    ));
                }
            }
            if (has_keys || has_records) && is_blank(line, format.key_separator.as_deref()) {
                Ok(())
            } else if has_records {
                add_json(producer, line, &format.headers)
            } else {
                format.add(producer, line)
            }
        })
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
fn is_blank(line: &[u8], separator: Option<&str>) -> bool {
    line.trim_ascii().is_empty()
        && !separator.is_some_and(|separator| String::from_utf8_lossy(line).contains(separator))
}

fn add_json(producer: &mut Producer, line: &[u8], added: &[(String, String)]) -> Result<()> {
    let record = JsonRecord::parse(line).context("not a record like those of `consume --json`")?;
    let own = record.headers.iter().map(|(key, value)| Header {
        key,
        value: value.as_deref(),
    });
    let added = added.iter().map(|(name, value)| Header {
        key: name.as_bytes(),
        value: Some(value.as_bytes()),
    });
    let headers: Vec<_> = own.chain(added).collect();
    producer.add(record.key.as_deref(), record.value.as_deref(), &headers);
    Ok(())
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
