//! `millrace consume`. Shell.

mod last;
mod printer;
mod template;

use std::io::{self, IsTerminal as _, Write as _};
use std::time::Duration;

use admin::cluster::denial::Access;
use admin::cluster::offsets::{Offsets, Position};
use admin::cluster::{Cluster, TopicPartition};
use admin::partial::despite_unreachable_brokers;
use admin::records::reader::Consumed;
use admin::text::some_of;
use anyhow::{Result, anyhow, ensure};
use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use host::escape::escaped_where;
use protocol::list_offsets::LATEST;
use schemas::{Decoder, Decoding, Registry};

use self::printer::{Layout, Printer};
use self::template::Template;
use crate::client_commands::report::Output;
use crate::client_commands::{Action, selection};
use crate::name_pattern::NamePattern;
use crate::output::warn;
use crate::records::consumer::{Consumer, Event, RefusedRecord, Source};
use crate::records::open_transactions::describe;
use crate::target::PROFILE_PROPERTY;
use crate::text::seconds;

const RAW: &str = "raw";
const UNCOMMITTED: &str = "read_uncommitted";

#[derive(Args, Debug)]
#[command(
    after_help = "A position is start, end, an offset, -N for N offsets before the end of each partition, a time such as \
    2026-01-31 or 2026-01-31T12:00:00 (UTC, unless it has a zone), or an age such as -15m.\n\n\
    A format has %t topic, %p partition, %o offset, %d time, %T time in milliseconds, %k key, %v or %s value, %K and %S their \
    sizes, %h headers, %x `aborted` or `unstable` for an uncommitted record, %%, and the escapes \\n, \\r, \\t, \\0 and \\\\."
)]
pub(crate) struct ConsumeArguments {
    #[arg(required = true)]
    topics: Vec<String>,
    /// The topics are regular expressions, which match whole names and no internal topic
    #[arg(short, long, conflicts_with = "partition")]
    regex: bool,
    /// Start at this position, unless the group has a committed offset
    #[arg(
        long,
        value_name = "POSITION",
        default_value = "start",
        allow_hyphen_values = true
    )]
    from: Position,
    /// Exit when every partition has reached this position; `end` is the end at startup
    #[arg(long, value_name = "POSITION", allow_hyphen_values = true)]
    until: Option<Position>,
    /// Print the newest N records, oldest first, and exit
    #[arg(long, value_name = "N", conflicts_with_all = ["group", "count", "idle"])]
    last: Option<usize>,
    /// Consume only this partition of one topic
    #[arg(short, long, conflicts_with = "group")]
    partition: Option<i32>,
    /// Consume as a member of this group, and commit offsets
    #[arg(short, long)]
    group: Option<String>,
    /// Also print the records of aborted and open transactions, which --json and %x mark
    #[arg(long)]
    uncommitted: bool,
    /// Exit after this many records
    #[arg(short = 'n', long)]
    count: Option<u64>,
    /// Exit when no record has arrived for this long
    #[arg(long, value_name = "SECONDS", value_parser = seconds::<u32>)]
    idle: Option<u32>,
    /// What to print for each record, such as '%p:%o %k %v\n' [default: '%v\n']
    #[arg(short, long)]
    format: Option<Template>,
    /// How to decode keys [default: auto with --schema-registry or a profile's registry, otherwise raw]
    #[arg(long, value_name = "DECODING", value_parser = decodings())]
    key_decoding: Option<DecodingOption>,
    /// How to decode values [default: as for keys]
    #[arg(short = 'd', long, value_name = "DECODING", value_parser = decodings())]
    value_decoding: Option<DecodingOption>,
    /// The schema registry for Avro, Protobuf and JSON Schema
    #[arg(long, value_name = "URL")]
    pub(super) schema_registry: Option<String>,
}

/// `None` leaves the bytes as they are.
#[derive(Clone, Copy, Debug)]
struct DecodingOption(Option<Decoding>);

fn decodings() -> impl TypedValueParser<Value = DecodingOption> {
    let names = [RAW].into_iter().chain(Decoding::ALL.map(Decoding::name));
    PossibleValuesParser::new(names).map(|name| DecodingOption(name.parse().ok()))
}

impl Action for ConsumeArguments {
    fn needs(&self) -> Vec<Access> {
        let group = self.group.iter().map(|group| Access::group("Read", group));
        if self.regex {
            return group.chain([Access::every_topic("Read")]).collect();
        }
        let topics = self.topics.iter().map(|topic| Access::topic("Read", topic));
        group.chain(topics).collect()
    }

    fn run(mut self, cluster: &mut Cluster, output: &mut Output) -> Result<()> {
        self.topics.sort_unstable();
        self.topics.dedup();
        ensure!(
            self.partition.is_none() || self.topics.len() == 1,
            "--partition needs a single topic"
        );
        self.set_properties(cluster);
        let printer = self.printer(cluster, output.is_json)?;
        let line = |consumed: &Consumed<'_>| printer.line(consumed);
        if let Some(count) = self.last {
            self.print_last(cluster, count, line, output)?;
        } else {
            let source = match self.partition {
                _ if self.until.is_some() && self.group.is_none() => {
                    Source::Partitions(self.readable_partitions(cluster, output)?)
                }
                Some(index) => Source::Partition((self.topics.remove(0), index)),
                None if self.regex => {
                    let pattern = NamePattern::any_of(&self.topics)?;
                    if selection::matching_topics(cluster, &pattern)?.is_empty() {
                        errln!("Waiting for a topic that matches");
                    }
                    Source::Matching(pattern)
                }
                None => Source::Topics(self.topics),
            };
            if matches!(&source, Source::Partitions(partitions) if partitions.is_empty()) {
                return Ok(());
            }
            let mut consumer = Consumer::new(source, self.from);
            consumer.until = self.until;
            consumer.count_max = self.count;
            consumer.idle_timeout = self.idle.map(|seconds| Duration::from_secs(seconds.into()));
            consumer.explains_transactions = true;
            print_records(cluster, &mut consumer, line)?;
            if self.count != Some(consumer.count) {
                warn_of_withheld_records(&consumer.open_transactions);
            }
        }
        match printer.undecodable() {
            0 => Ok(()),
            count => Err(anyhow!(
                "{count} of the keys and values could not be decoded"
            )),
        }
    }
}

fn warn_of_withheld_records(open_transactions: &Offsets) {
    if !open_transactions.is_empty() {
        let cause = describe(open_transactions);
        warn(&format!("later records were not read, because of {cause}"));
    }
}

impl ConsumeArguments {
    fn set_properties(&self, cluster: &mut Cluster) {
        // The properties may be an application's, whose group must keep its offsets.
        cluster.properties.remove("group.id");
        cluster.set_property("group.id", self.group.as_deref());
        let level = if self.uncommitted
            || cluster
                .property("isolation.level")
                .is_some_and(|level| level.eq_ignore_ascii_case(UNCOMMITTED))
        {
            UNCOMMITTED
        } else {
            "read_committed"
        };
        cluster.set_property("isolation.level", Some(level));
    }

    fn printer(&self, cluster: &Cluster, is_json: bool) -> Result<Printer> {
        ensure!(
            !is_json || self.format.is_none(),
            "--json and --format exclude each other"
        );
        // A registry in the properties of an application does not change the output by itself.
        let is_requested =
            self.schema_registry.is_some() || cluster.property(PROFILE_PROPERTY).is_some();
        let options = [self.key_decoding, self.value_decoding];
        let may_decode = options
            .iter()
            .any(|option| option.map_or(is_requested, |chosen| chosen.0.is_some()));
        let registry = if may_decode {
            Registry::new(&cluster.properties)?
        } else {
            None
        };
        let default = (is_requested && registry.is_some()).then_some(Decoding::Auto);
        let [key, value] = options.map(|option| option.map_or(default, |chosen| chosen.0));
        ensure!(
            registry.is_some() || ![key, value].contains(&Some(Decoding::Registry)),
            "the decoding `registry` needs --schema-registry URL, or a profile that has one"
        );
        let layout = if is_json {
            Layout::Json
        } else {
            Layout::Text(self.format.clone().unwrap_or_default())
        };
        Ok(Printer::new(
            layout,
            Decoder::new(registry),
            key,
            value,
            cluster.memory,
        ))
    }

    /// The partitions that can be read now. The others are reported as failures.
    fn readable_partitions(
        &self,
        cluster: &mut Cluster,
        output: &mut Output,
    ) -> Result<Vec<TopicPartition>> {
        let mut all = Vec::new();
        for topic in selection::topics(cluster, &self.topics, self.regex)? {
            if let Some(index) = self.partition {
                let partition = (topic, index);
                cluster.partition(&partition)?;
                all.push(partition);
            } else {
                all.extend(cluster.partitions_of(&topic)?);
            }
        }
        let readable = despite_unreachable_brokers(cluster, &mut output.failures, |cluster| {
            let online = cluster.with_leader(all.clone())?;
            cluster.offsets_at(&online, LATEST)
        })?;
        if readable.len() < all.len() {
            let missing = all
                .iter()
                .filter(|partition| !readable.contains_key(partition));
            let names = some_of(missing.map(|(topic, index)| format!("{topic}-{index}")));
            output.failures.push(anyhow!(
                "partitions without a reachable leader were not read: {names}"
            ));
        }
        Ok(readable.into_keys().collect())
    }

    fn print_last(
        &self,
        cluster: &mut Cluster,
        count: usize,
        line: impl Fn(&Consumed<'_>) -> Result<Vec<u8>>,
        output: &mut Output,
    ) -> Result<()> {
        let online = self.readable_partitions(cluster, output)?;
        let until = self.until.unwrap_or(Position::Offset(i64::MAX));
        let ends = cluster.resolve_end(&online, until)?;
        let mut writer = RecordWriter::new();
        for line in last::read(cluster, self.from, ends.offsets, count, line)? {
            writer.write(&line)?;
        }
        writer.out.flush()?;
        warn_of_withheld_records(&ends.open_transactions);
        Ok(())
    }
}

/// Standard output. A pipe or file gets the raw bytes; on a terminal, control characters are escaped.
struct RecordWriter {
    out: io::BufWriter<io::StdoutLock<'static>>,
    is_terminal: bool,
}

impl RecordWriter {
    fn new() -> Self {
        Self {
            out: io::BufWriter::new(io::stdout().lock()),
            is_terminal: io::stdout().is_terminal(),
        }
    }

    fn write(&mut self, line: &[u8]) -> io::Result<()> {
        if !self.is_terminal {
            return self.out.write_all(line);
        }
        let is_escaped =
            |character: char| character.is_control() && !matches!(character, '\t' | '\n');
        self.out
            .write_all(escaped_where(&String::from_utf8_lossy(line), is_escaped).as_bytes())
    }
}

/// Consumes records and prints a line for each.
pub(crate) fn print_records(
    cluster: &mut Cluster,
    consumer: &mut Consumer,
    line: impl Fn(&Consumed<'_>) -> Result<Vec<u8>>,
) -> Result<()> {
    let mut writer = RecordWriter::new();
    consumer.run(cluster, &mut |event| {
        let Event::Record(record) = event else {
            return Ok(writer.out.flush()?);
        };
        match line(record) {
            Ok(line) => Ok(writer.write(&line)?),
            Err(error) => {
                writer.out.flush()?;
                Err(RefusedRecord(error).into())
            }
        }
    })
}
