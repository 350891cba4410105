//! Parses a script's command line as Kafka does, runs the script and chooses the exit code. Shell.

use std::ffi::OsString;
use std::io;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use admin::cluster::Cluster;
use admin::cluster::error::BrokerError;
use admin::text::with_causes;
use anyhow::Result;
use clap::{ArgMatches, Args, Command, FromArgMatches};

use super::one_dash::with_two_dashes;
use super::{LocalScript, Script};
use crate::output::exit_code;
use crate::target::Target;
use crate::text::pair;

/// Init containers that create topics rely on this timeout while their broker starts.
const RETRY_TIMEOUT: Duration = Duration::from_mins(1);
const RETRY_TIMEOUT_AFTER_FAILURE: Duration = Duration::from_secs(1);
/// What `--version` prints: the release whose scripts these are.
const KAFKA_VERSION: &str = "4.4.0";

/// Options that do not go together. As in Kafka, it is printed on standard error only.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(super) struct UsageError(pub(super) String);

/// The connection options in Kafka's forms, in which one option may have several values.
#[derive(Args, Debug)]
struct ScriptTarget {
    /// Brokers to connect to [default: 127.0.0.1:9092]
    #[arg(short, long, global = true, value_name = "HOST:PORT,...")]
    bootstrap_server: Option<String>,
    /// Properties file of a Java client: security.protocol, ssl.*, sasl.*
    #[arg(long, global = true, value_name = "FILE", visible_aliases = ["producer.config", "consumer.config", "admin.config"])]
    command_config: Option<PathBuf>,
    /// A client property; may be repeated
    #[arg(long, global = true, value_name = "NAME=VALUE", value_parser = pair, num_args = 1.., visible_aliases = ["producer-property", "consumer-property", "producer-props"])]
    command_property: Vec<(String, String)>,
}

#[derive(Args, Debug)]
struct ControllerTarget {
    /// Controllers to connect to, instead of brokers
    #[arg(
        short = 'C',
        long,
        global = true,
        value_name = "HOST:PORT,...",
        conflicts_with = "bootstrap_server"
    )]
    bootstrap_controller: Option<String>,
}

/// A script, whatever its type.
#[derive(Debug)]
pub(crate) struct Runner {
    /// Adds the script's options to a command.
    pub(super) grammar: fn(Command) -> Command,
    run: fn(&str, Command, &[OsString]) -> ExitCode,
}

impl Runner {
    pub(super) const fn of<S: Script>() -> Self {
        Self {
            grammar: grammar::<S>,
            run: run::<S>,
        }
    }

    pub(super) const fn of_local<S: LocalScript>() -> Self {
        Self {
            grammar: S::augment_args,
            run: |_, grammar, line| run_local::<S>(grammar, line),
        }
    }

    pub(crate) fn run(&self, name: &'static str, line: &[OsString]) -> ExitCode {
        (self.run)(name, (self.grammar)(Command::new(name)), line)
    }
}

fn grammar<S: Script>(command: Command) -> Command {
    let mut grammar = ScriptTarget::augment_args(S::augment_args(command));
    if S::ACCEPTS_CONTROLLERS {
        grammar = ControllerTarget::augment_args(grammar);
    }
    S::adjust_grammar(grammar)
}

fn run<S: Script>(name: &str, grammar: Command, line: &[OsString]) -> ExitCode {
    let matches = match parse(grammar, &S::adjust_line(line)) {
        Ok(matches) => matches,
        Err(code) => return code,
    };
    let run = || {
        let script = S::from_arg_matches(&matches)?;
        script.run(&mut connect::<S>(name, &matches)?)
    };
    exit_code(run(), |error| {
        if let Some(words) = S::FAILURE.filter(|_| !error.is::<UsageError>()) {
            outln!("{words}{}", with_causes(error));
        }
        errln!("{}", BrokerError::java_style(error));
        Ok(())
    })
}

fn run_local<S: LocalScript>(grammar: Command, line: &[OsString]) -> ExitCode {
    let matches = match parse(grammar, line) {
        Ok(matches) => matches,
        Err(code) => return code,
    };
    let run = || S::from_arg_matches(&matches)?.run();
    run().unwrap_or_else(|error| {
        exit_code(Err(error), |error| {
            errln!("{}", BrokerError::java_style(error));
            Ok(())
        })
    })
}

/// Returns the exit code instead after `--help`, `--version` or a usage error, which it has printed.
fn parse(grammar: Command, line: &[OsString]) -> Result<ArgMatches, ExitCode> {
    let grammar = grammar
        .about("Millrace's stand-in for Kafka's script of this name; the options mean the same.")
        .version(KAFKA_VERSION)
        .infer_long_args(true);
    let grammar = grammar.mut_args(|argument| {
        let takes_values = argument.get_action().takes_values();
        argument.allow_negative_numbers(takes_values)
    });
    let line = with_two_dashes(grammar.clone(), line);
    grammar.try_get_matches_from(line).map_err(|error| {
        if error.kind() == clap::error::ErrorKind::DisplayVersion {
            return exit_code(print_version(), |_| Ok(()));
        }
        drop(error.print());
        ExitCode::from(u8::from(error.use_stderr()))
    })
}

fn print_version() -> Result<()> {
    outln!("{KAFKA_VERSION}");
    Ok(())
}

fn connect<S: Script>(name: &str, matches: &ArgMatches) -> Result<Cluster> {
    let given = ScriptTarget::from_arg_matches(matches)?;
    let controllers = if S::ACCEPTS_CONTROLLERS {
        ControllerTarget::from_arg_matches(matches)?.bootstrap_controller
    } else {
        None
    };
    let uses_controllers = controllers.is_some();
    let target = Target::of_script(
        controllers.or(given.bootstrap_server),
        given.command_config,
        given.command_property,
    );
    let mut cluster = target.open(name.trim_start_matches("kafka-"), RETRY_TIMEOUT)?;
    if uses_controllers {
        cluster.connect_to_controllers()?;
    }
    Ok(cluster)
}

/// Runs `action` for every item, also after a failure. Returns the last error, and prints the earlier ones.
pub(super) fn try_all<T>(
    cluster: &mut Cluster,
    items: impl IntoIterator<Item = T>,
    mut action: impl FnMut(&mut Cluster, T) -> Result<()>,
) -> Result<()> {
    let mut last_error = None;
    for item in items {
        let Err(error) = action(cluster, item) else {
            continue;
        };
        if error.is::<io::Error>() {
            return Err(error);
        }
        if let Some(earlier) = last_error.replace(error) {
            errln!("{}", BrokerError::java_style(&earlier));
        }
        // If the cluster is down, each remaining item would wait as long again.
        cluster.retry_timeout = cluster.retry_timeout.min(RETRY_TIMEOUT_AFTER_FAILURE);
    }
    last_error.map_or(Ok(()), Err)
}
