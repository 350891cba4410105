//! `kafka-console-share-consumer`. Shell.

use std::io::{self, BufWriter, IsTerminal as _, StdoutLock, Write as _};
use std::time::Duration;

use admin::cluster::Cluster;
use admin::records::acquired::Acknowledgement;
use admin::records::reader::Consumed;
use anyhow::{Result, ensure};
use clap::{Args, Command};

use super::formatter::{Formatter, FormatterOptions};
use crate::kafka_scripts::Script;
use crate::records::share_consumer::{ShareConsumer, Sink};
use crate::text::escape_for_terminal;

const DEFAULT_GROUP: &str = "console-share-consumer";

#[derive(Args, Debug)]
pub(super) struct ConsoleShareConsumer {
    /// The topic to read
    #[arg(long)]
    topic: String,
    /// The share group to join [default: console-share-consumer]
    #[arg(long)]
    group: Option<String>,
    /// Exit after this many records; -1 means no limit
    #[arg(long, default_value_t = -1)]
    max_messages: i64,
    /// Exit after this long without a record; -1 means no limit
    #[arg(long, default_value_t = -1)]
    timeout_ms: i64,
    /// Reject the records, so that they are not delivered again
    #[arg(long, conflicts_with = "release")]
    reject: bool,
    /// Release the records, so that they are delivered again
    #[arg(long)]
    release: bool,
    /// Reject a record that cannot be formatted, and go on
    #[arg(long)]
    reject_message_on_error: bool,
    /// Print `shutdown_complete` at the end, for Kafka's system tests
    #[arg(long)]
    enable_systest_events: bool,
    #[command(flatten)]
    formatter: FormatterOptions,
}

struct Printer {
    out: BufWriter<StdoutLock<'static>>,
    is_terminal: bool,
    formatter: Formatter,
    acknowledgement: Acknowledgement,
    rejects_on_error: bool,
}

impl Sink for Printer {
    fn record(&mut self, record: &Consumed<'_>, delivery_count: i16) -> Result<Acknowledgement> {
        let mut line = match self.formatter.format(record, Some(delivery_count)) {
            Err(error) if self.rejects_on_error => {
                errln!("Error processing message, rejecting this message: {error:#}");
                return Ok(Acknowledgement::Reject);
            }
            line => line?,
        };
        if self.is_terminal {
            line = escape_for_terminal(&String::from_utf8_lossy(&line)).into_bytes();
        }
        self.out.write_all(&line)?;
        Ok(self.acknowledgement)
    }

    fn flush(&mut self) -> Result<()> {
        Ok(self.out.flush()?)
    }
}

impl Script for ConsoleShareConsumer {
    fn adjust_grammar(grammar: Command) -> Command {
        grammar.mut_arg("command_config", |option| {
            option.visible_alias("consumer-config")
        })
    }

    fn run(self, cluster: &mut Cluster) -> Result<()> {
        let property = cluster.property("group.id");
        if let Some((option, property)) = self.group.as_deref().zip(property) {
            ensure!(
                option == property,
                "--group is {option:?}, but the property group.id is {property:?}"
            );
        }
        let group = self.group.as_deref().or(property).unwrap_or(DEFAULT_GROUP);
        let mut consumer = ShareConsumer::new(group.to_owned(), self.topic);
        consumer.count_max = self.max_messages.try_into().ok();
        consumer.idle_timeout = self.timeout_ms.try_into().ok().map(Duration::from_millis);
        let mut printer = Printer {
            out: BufWriter::new(io::stdout().lock()),
            is_terminal: io::stdout().is_terminal(),
            formatter: self.formatter.build()?,
            acknowledgement: match (self.reject, self.release) {
                (true, _) => Acknowledgement::Reject,
                (false, true) => Acknowledgement::Release,
                (false, false) => Acknowledgement::Accept,
            },
            rejects_on_error: self.reject_message_on_error,
        };
        let read = consumer.run(cluster, &mut printer);
        errln!("Processed a total of {} messages", consumer.count);
        if self.enable_systest_events {
            outln!("shutdown_complete");
        }
        read
    }
}
