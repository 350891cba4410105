//! `millrace topic`, `group`, `acl`, `config get|set`, `produce`, `consume` and `top`. Shell.

pub(crate) mod arguments;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::io::{self, IsTerminal as _, Write as _};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Result, ensure};
use clap::Args;
use host::escape::{escaped, escaped_where};
use protocol::messages::describe_acls_response::AclDescription;
use runtime::clock;
use serde_json::json;

use crate::cluster::Cluster;
use crate::cluster::acls::{OPERATIONS, PATTERNS, PERMISSIONS, RESOURCES, ResourcePattern};
use crate::cluster::configs::Kind;
use crate::cluster::offsets::{LATEST, Offsets};
use crate::commands::arguments::{
    AclAction, ClientCommand, CommandArguments, ConfigCommand, ConsumeArguments, GroupAction,
    TopArguments, TopicAction,
};
use crate::output::exit_code;
use crate::records::consumer::{Consumer, Event, Source};
use crate::records::lines::LineFormat;
use crate::records::reader::Consumed;
use crate::views;
use crate::views::Table;

const RETRY_TIMEOUT: Duration = Duration::from_secs(10);
const BUSIEST: usize = 20;
/// The maximum size of a header as a JSON value, apart from its text. On the wire, a header can be as small as two
/// bytes.
const JSON_HEADER_BYTES: usize = 2048;
const CLEAR_SCREEN: &[u8] = b"\x1b[H\x1b[2J\n";

impl ClientCommand {
    pub(crate) fn run(self) -> ExitCode {
        match self {
            Self::Topic(command) => {
                command.run(|cluster, arguments, json| topic(cluster, arguments.action, json))
            }
            Self::Group(command) => {
                command.run(|cluster, arguments, json| group(cluster, arguments.action, json))
            }
            Self::Acl(command) => {
                command.run(|cluster, arguments, json| acl(cluster, &arguments.action, json))
            }
            Self::Consume(command) => command.run(consume),
            Self::Top(command) => {
                command.run(|cluster, arguments, json| top(cluster, &arguments, json))
            }
            Self::Produce(command) => command.run(|cluster, arguments, _| {
                cluster.set_property("compression.type", arguments.compression.as_deref());
                LineFormat {
                    key_separator: arguments.key_separator,
                    headers: arguments.header,
                    ..Default::default()
                }
                .produce(cluster, &arguments.topic)
            }),
        }
    }
}

impl ConfigCommand {
    pub(crate) fn run(self) -> ExitCode {
        match self {
            Self::Get(command) => command.run(|cluster, arguments, json| {
                views::configs(cluster, arguments.kind, &arguments.name, arguments.all)?.print(json)
            }),
            Self::Set(command) => command.run(|cluster, arguments, _| {
                let set = arguments
                    .values
                    .into_iter()
                    .map(|(name, value)| (name, Some(value)));
                cluster.alter_configs(
                    arguments.kind,
                    &arguments.name,
                    set.chain(arguments.unset.into_iter().map(|name| (name, None))),
                )
            }),
        }
    }
}

impl<T: Args> CommandArguments<T> {
    fn run(self, command: fn(&mut Cluster, T, bool) -> Result<()>) -> ExitCode {
        let done = self
            .target
            .open("millrace", Duration::ZERO)
            .and_then(|mut cluster| {
                cluster.connect_and_authenticate()?; // report a wrong address without retrying
                cluster.retry_timeout = RETRY_TIMEOUT;
                command(&mut cluster, self.what, self.json)
            });
        exit_code(done, |error| {
            errln!("millrace: {}", escaped(&format!("{error:#}")));
            Ok(())
        })
    }
}

fn topic(cluster: &mut Cluster, action: TopicAction, json: bool) -> Result<()> {
    match action {
        TopicAction::List => views::topics(cluster)?.print(json),
        TopicAction::Describe { topic } => views::partitions(cluster, &topic)?.print(json),
        TopicAction::Create {
            topic,
            partitions,
            replicas,
            config,
        } => cluster.create_topic(&topic, (partitions, replicas), Vec::new(), &config),
        TopicAction::Grow { topic, partitions } => cluster.add_partitions(&topic, partitions, &[]),
        TopicAction::Delete { topics } => cluster.delete_topics(topics),
    }
}

fn group(cluster: &mut Cluster, action: GroupAction, json: bool) -> Result<()> {
    match action {
        GroupAction::List => views::groups(cluster)?.print(json),
        GroupAction::Describe { group } => views::group(cluster, &group)?.print(json),
        GroupAction::Delete { group } => cluster.delete_group(&group),
        GroupAction::Reset {
            group,
            to,
            topic,
            execute,
        } => {
            let plan = cluster.plan_reset(&group, &topic, to)?;
            ensure!(
                !plan.is_empty(),
                "group {group:?} has no offsets: name a --topic"
            );
            if execute {
                cluster.commit(&group, None, &plan)?;
            } else {
                errln!("Nothing is changed without --execute.");
            }
            views::offsets(&plan).print(json)
        }
    }
}

fn acl(cluster: &mut Cluster, action: &AclAction, json: bool) -> Result<()> {
    let (AclAction::Add(rule) | AclAction::Remove(rule)) = action else {
        return views::acls(cluster)?.print(json);
    };
    let pattern = ResourcePattern {
        resource_type: RESOURCES.code(&rule.resource)?,
        name: rule.name.clone(),
        pattern_type: PATTERNS.code(if rule.prefixed { "prefixed" } else { "literal" })?,
    };
    let permission_type = PERMISSIONS.code(if rule.deny { "deny" } else { "allow" })?;
    let entry = |name| {
        Ok(AclDescription {
            principal: rule.principal.clone(),
            host: rule.host.clone(),
            operation: OPERATIONS.code(name)?,
            permission_type,
        })
    };
    let entries = rule
        .operations
        .split(',')
        .map(entry)
        .collect::<Result<Vec<_>>>()?;
    if matches!(action, AclAction::Add(_)) {
        return cluster.create_acls(&pattern, &entries);
    }
    let removed = entries
        .iter()
        .map(|entry| cluster.delete_acls(&pattern, Some(entry)))
        .sum::<Result<usize>>()?;
    ensure!(removed > 0, "there is no such ACL");
    Ok(())
}

fn consume(cluster: &mut Cluster, arguments: ConsumeArguments, json: bool) -> Result<()> {
    cluster.set_property("group.id", arguments.group.as_deref());
    let source = match arguments.partition {
        Some(index) => Source::Partition((arguments.topic, index)),
        None => Source::Topic(arguments.topic),
    };
    let mut consumer = Consumer::new(source, arguments.from);
    consumer.count_max = arguments.count;
    consumer.idle_timeout = arguments
        .idle
        .map(|seconds| Duration::from_secs(seconds.into()));
    let memory = cluster.memory;
    print_records(cluster, &mut consumer, |consumed| {
        let mut line = if json {
            let bytes = consumed.record.headers.len() * JSON_HEADER_BYTES;
            memory.check("the headers of a record", bytes)?;
            consumed.json(usize::MAX).to_string().into_bytes()
        } else {
            consumed.record.value.unwrap_or_default().to_vec()
        };
        line.push(b'\n');
        Ok(line)
    })
}

/// Consumes and prints records. A pipe or file gets the raw bytes; on a terminal, control characters are escaped.
pub(crate) fn print_records(
    cluster: &mut Cluster,
    consumer: &mut Consumer,
    line: impl Fn(&Consumed<'_>) -> Result<Vec<u8>>,
) -> Result<()> {
    let mut out = io::BufWriter::new(io::stdout().lock());
    let is_terminal = io::stdout().is_terminal();
    consumer.run(cluster, &mut |event| {
        let Event::Record(record) = event else {
            return Ok(out.flush()?);
        };
        let mut line = line(record)?;
        if is_terminal {
            let is_escaped =
                |character: char| character.is_control() && !matches!(character, '\t' | '\n');
            line = escaped_where(&String::from_utf8_lossy(&line), is_escaped).into_bytes();
        }
        Ok(out.write_all(&line)?)
    })
}

fn top(cluster: &mut Cluster, arguments: &TopArguments, json: bool) -> Result<()> {
    let mut before = end_offsets(cluster)?;
    let mut then = clock::monotonic();
    for _ in 0..arguments.count.unwrap_or(u64::MAX) {
        cluster.pause(Duration::from_secs(arguments.interval.into()));
        let ends = end_offsets(cluster)?;
        let now = clock::monotonic();
        let mut topics: BTreeMap<&str, (i64, i64)> = BTreeMap::new();
        for (topic_partition, end) in &ends {
            let (added, all) = topics.entry(&topic_partition.0).or_default();
            *added += (end - before.get(topic_partition).unwrap_or(end)).max(0);
            *all += end;
        }
        let mut topics = Vec::from_iter(topics);
        let millis = i64::try_from((now - then).as_millis())?;
        topics.sort_by_key(|(_, counts)| Reverse(*counts));
        let rows = topics
            .iter()
            .take(BUSIEST)
            .map(|(name, (added, total))| json!([name, added * 1000 / millis, total]));
        let tables = [
            Table::new(&["topic", "records_per_second", "records"], rows),
            views::groups(cluster)?,
        ];
        if !json && io::stdout().is_terminal() {
            io::stdout().write_all(CLEAR_SCREEN)?;
        }
        for table in tables {
            table.print(json)?;
            if !json {
                outln!("");
            }
        }
        (before, then) = (ends, now);
    }
    Ok(())
}

/// The end offset of every partition that has a leader.
fn end_offsets(cluster: &mut Cluster) -> Result<Offsets> {
    let names = cluster.names(Kind::Topic)?;
    let topic_partitions = cluster.expand_partitions(&names)?;
    let topic_partitions = cluster.with_leader(topic_partitions)?;
    cluster.offsets_at(&topic_partitions, LATEST)
}
