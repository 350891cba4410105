//! The command line: dispatches the commands of `millrace` and chooses the exit code. Shell.
//!
//! `main` passes [`run`] the function that starts a broker. This module handles everything around
//! it: argument parsing, configuration, logging and error reporting.

mod arguments;
mod check;
mod cluster;
mod generate;
mod json;
mod kubernetes;
mod log;
mod migrate;
mod preflight;
mod property_lists;
mod row;
mod show;
mod storage;
mod suggestion;

use std::env;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use admin::package;
use admin::text::with_causes;
use arguments::{Command, CommandLine, ConfigArguments, StartArguments};
use clap::{CommandFactory as _, Parser};
use config::Settings;
use config::effective::Machine;
use config::load::{Inputs, MOUNTED_FILE, load, process_environment};
use config::problem::{ConfigError, Notice, Severity};
use host::logging;
use host::owner::Owner;
use host::{cores, host_name, memory};

use crate::kafka_scripts::{SCRIPTS, server};

/// Exit code for a failure at startup or at run time. A clean shutdown exits with 0.
const FAILED: u8 = 1;
/// Exit code for invalid usage or configuration. Nothing was started or written.
const INVALID_USAGE: u8 = 2;

/// Runs the command on the command line. `start` runs a broker until it shuts down.
pub fn run(start: impl FnOnce(Settings) -> anyhow::Result<()>) -> ExitCode {
    let mut line: Vec<_> = env::args_os().collect();
    let program = PathBuf::from(line.first().cloned().unwrap_or_default());
    let is_invoked_as = |name: &str| program.file_stem().is_some_and(|stem| stem == name);
    if let Some((name, runner)) = SCRIPTS.iter().find(|script| is_invoked_as(script.0)) {
        return runner.run(name, &line);
    }
    let is_daemon =
        is_invoked_as("kafka-server-start") && line.get(1).is_some_and(|word| word == "-daemon");
    if is_daemon {
        line.remove(1);
    }
    if let Some((_, command)) = generate::OWN_SCRIPTS
        .iter()
        .find(|script| is_invoked_as(script.0))
    {
        line.insert(1, command.into());
    }
    if let Some(warning) = property_lists::ambiguity(&line) {
        print_error(&warning);
    }
    let line = property_lists::expand(line);
    let is_file = |word: &str| Path::new(word).exists();
    if let Some(message) = suggestion::unknown_command(&CommandLine::command(), &line, is_file) {
        return fail(&message, INVALID_USAGE);
    }
    let parsed = match CommandLine::try_parse_from(&line) {
        Ok(parsed) => parsed,
        Err(error) => {
            let printed = error.print();
            // clap also returns `--help` and `--version` as errors.
            if !error.use_stderr() {
                return exit_code(check_written(printed).map(|()| 0));
            }
            if is_invoked_as("kafka-storage") {
                return ExitCode::from(FAILED); // Kafka's code for a usage error
            }
            return ExitCode::from(u8::try_from(error.exit_code()).unwrap_or(INVALID_USAGE));
        }
    };
    match parsed.command {
        None => run_broker(&parsed.start, start),
        Some(Command::Start(arguments)) if is_daemon => {
            match configure(&arguments, Environment::Included) {
                Ok(_) => exit_code(server::start_daemon(&program, &line[1..]).map(|()| 0)),
                Err(error) => fail_invalid_config(&error),
            }
        }
        Some(Command::Start(arguments)) => run_broker(&arguments, start),
        Some(Command::Client(command)) => command.run(node_settings),
        Some(Command::Check(arguments)) => exit_code(check::check(&arguments)),
        Some(Command::Tune(arguments)) => exit_code(check::tune::run(&arguments)),
        Some(Command::Generate(command)) => exit_code(generate::run(command)),
        Some(Command::Config(ConfigArguments {
            running: Some(command),
            ..
        })) => command.run(),
        Some(Command::Config(arguments)) => print_config(&arguments),
        Some(Command::Cluster(command)) => cluster::run(&command),
        Some(Command::Migrate(command)) => exit_code(migrate::run(&command)),
        Some(Command::Kubernetes(command)) => {
            kubernetes::run(&command).unwrap_or_else(|error| fail(&format!("{error:#}"), FAILED))
        }
        Some(Command::Log(command)) => log::run(&command),
        Some(Command::Storage(command)) => storage::run(&command),
        Some(Command::Version) => print(&CommandLine::command().render_version()),
    }
}

fn run_broker(
    arguments: &StartArguments,
    start: impl FnOnce(Settings) -> anyhow::Result<()>,
) -> ExitCode {
    let (settings, notices) = match configure(arguments, Environment::Included) {
        Ok(configured) => configured,
        Err(error) => return fail_invalid_config(&error),
    };
    let log = match logging::start(&settings.log_filter, settings.log_format) {
        Ok(log) => log,
        Err(error) => return fail(&error.to_string(), INVALID_USAGE),
    };
    for notice in &notices {
        match notice.severity {
            Severity::Info => tracing::info!(target: "millrace::config", "{notice}"),
            Severity::Warning => tracing::warn!(target: "millrace::config", "{notice}"),
        }
    }
    if let Some(owner) = Owner::other_than_root(&settings.data_dir) {
        tracing::warn!(
            directory = %settings.data_dir.display(),
            owner = owner.user,
            "running as root in the data directory of another user; run chown -R on it before that user starts the node"
        );
    }
    let result = storage::check_formatted(&settings, arguments).and_then(|()| {
        let _marker = server::mark_as_node(&settings);
        start(settings)
    });
    drop(log);
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => fail(&with_causes(&error), FAILED),
    }
}

/// Whether environment variables are a source of settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Environment {
    Included,
    Ignored,
}

fn configure(
    arguments: &StartArguments,
    environment: Environment,
) -> Result<(Settings, Vec<Notice>), ConfigError> {
    let environment = match environment {
        Environment::Included => process_environment(),
        Environment::Ignored => Vec::new(),
    };
    let inputs = Inputs {
        file: arguments.file.clone(),
        mounted_file: PathBuf::from(MOUNTED_FILE),
        environment,
        overrides: arguments.values(),
        defaults: arguments.default_values(),
    };
    load(
        &inputs,
        &Machine {
            cores: cores::count(),
            memory_bytes: memory::bytes(),
            host_name: host_name::canonical,
        },
    )
}

/// The settings of the node that has this configuration file.
fn node_settings(file: &Path) -> Result<Settings, ConfigError> {
    let arguments = StartArguments {
        file: Some(file.to_owned()),
        ..StartArguments::default()
    };
    configure_like_service(arguments).map(|(settings, _)| settings)
}

/// For the commands that work on a node's files: with the service's file, they get the default that its unit passes.
fn configure_like_service(
    mut arguments: StartArguments,
) -> Result<(Settings, Vec<Notice>), ConfigError> {
    if arguments
        .file
        .as_deref()
        .is_some_and(package::is_config_file)
        && let Some(directory) = package::data_dir()
    {
        let default = (String::from("log.dir"), directory.to_owned());
        arguments.defaults.insert(0, default);
    }
    configure(&arguments, Environment::Included)
}

fn print_config(arguments: &ConfigArguments) -> ExitCode {
    if arguments.doc {
        return print(&show::documentation());
    }
    let (settings, notices) = match configure_like_service(arguments.start.clone()) {
        Ok(configured) => configured,
        Err(error) => return fail_invalid_config(&error),
    };
    let unknown = settings.unknown_names();
    if !unknown.is_empty() {
        let text = format!(
            "{}\na broker starts without them",
            ConfigError::Invalid(unknown)
        );
        return fail(&text, INVALID_USAGE);
    }
    if arguments.json {
        return print(&show::json(settings.layers()));
    }
    let values = show::text(settings.layers(), &notices, arguments.all);
    let printed = print(&format!("{values}{}", show::ports(&settings)));
    // This is only a warning, because a file is often checked on a machine that lacks its key
    // stores and trust stores.
    if let Err(error) = preflight::check_stores(&settings) {
        print_error(&format!("warning: a node would not start here: {error:#}"));
    }
    printed
}

/// Ends a command with its output.
fn print(text: &str) -> ExitCode {
    exit_code(write_output(text).map(|()| 0))
}

fn write_output(text: &str) -> anyhow::Result<()> {
    check_written(io::stdout().lock().write_all(text.as_bytes()))
}

fn check_written(written: io::Result<()>) -> anyhow::Result<()> {
    match written {
        // A reader that closes the pipe early (`| head`) is not a failure.
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
            anyhow::bail!("cannot write: {error}")
        }
        _ => Ok(()),
    }
}

/// Reports an invalid configuration, one line per problem.
fn fail_invalid_config(error: &ConfigError) -> ExitCode {
    let code = fail(&error.to_string(), INVALID_USAGE);
    drop(writeln!(
        io::stderr(),
        "millrace: not started; `millrace config --doc` explains every setting"
    ));
    code
}

fn fail(text: &str, code: u8) -> ExitCode {
    print_error(text);
    ExitCode::from(code)
}

fn print_error(text: &str) {
    let mut stderr = io::stderr().lock();
    for line in text.lines() {
        // A failure to write to stderr cannot be reported anywhere.
        drop(writeln!(stderr, "millrace: {line}"));
    }
}

fn exit_code(done: anyhow::Result<u8>) -> ExitCode {
    done.map_or_else(|error| fail(&with_causes(&error), FAILED), ExitCode::from)
}
