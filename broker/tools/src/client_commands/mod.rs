//! Millrace's own client commands, one in each file. This one connects, runs a command and reports its errors. Shell.

mod acl;
mod acl_check;
pub(crate) mod arguments;
mod configs;
mod consume;
mod controller;
mod group;
mod json_record;
mod password;
mod produce;
mod profile;
mod quota;
mod report;
mod selection;
mod top;
mod topic;
mod transaction;
mod user;

use std::process::ExitCode;
use std::time::Duration;

use admin::cluster::Cluster;
use admin::cluster::denial::Access;
use anyhow::Result;
use clap::{Args, Subcommand};

use self::arguments::{ClientCommand, CommandArguments, ConfigCommand, Subcommands};
pub(crate) use self::consume::print_records;
use self::report::{Failures, Output};
use crate::target::{LoadSettings, PROFILE_PROPERTY};

const RETRY_TIMEOUT: Duration = Duration::from_secs(10);

/// A command that is a client of a cluster.
trait Action {
    /// The operations that the user must be authorized for, to name them in a denial.
    fn needs(&self) -> Vec<Access>;

    /// How long the first connection is retried. By default a wrong address is reported at once.
    fn connect_timeout(&self) -> Duration {
        Duration::ZERO
    }

    fn run(self, cluster: &mut Cluster, output: &mut Output) -> Result<()>;
}

impl<T: Subcommand + Action> Action for Subcommands<T> {
    fn needs(&self) -> Vec<Access> {
        self.action.needs()
    }

    fn connect_timeout(&self) -> Duration {
        self.action.connect_timeout()
    }

    fn run(self, cluster: &mut Cluster, output: &mut Output) -> Result<()> {
        self.action.run(cluster, output)
    }
}

impl ClientCommand {
    pub(crate) fn run(self, load_settings: LoadSettings) -> ExitCode {
        match self {
            Self::Profile(arguments) => {
                let mut output = Output::new(arguments.json);
                let done = arguments.action.run(&mut output);
                report::finish(output.failures, done)
            }
            Self::Topic(command) => run(command),
            Self::Group(command) => run(command),
            Self::Acl(command) => run(command),
            Self::User(command) => run(command),
            Self::Quota(command) => run(command),
            Self::Transaction(command) => run(command),
            Self::Controller(mut command) => {
                command
                    .target
                    .set_node_file(command.what.action.node_file(), load_settings);
                run(command)
            }
            Self::Produce(command) => run(command),
            Self::Top(command) => run(command),
            Self::Consume(mut command) => {
                if let Some(url) = &command.what.schema_registry {
                    command.target.set_schema_registry(url);
                }
                run(command)
            }
        }
    }
}

impl ConfigCommand {
    pub(crate) fn run(self) -> ExitCode {
        match self {
            Self::Get(command) => run(command),
            Self::Set(command) => run(command),
        }
    }
}

fn run<T: Args + Action>(command: CommandArguments<T>) -> ExitCode {
    let opened = command
        .target
        .open("millrace", command.what.connect_timeout());
    let mut cluster = match opened.and_then(connect) {
        Ok(cluster) => cluster,
        Err(error) => return report::finish(Failures::new(), Err(error)),
    };
    cluster.retry_timeout = RETRY_TIMEOUT;
    let needed = command.what.needs();
    let mut output = Output::new(command.json);
    let done = command.what.run(&mut cluster, &mut output);
    let explain = |error| cluster.explain_denial(error, &needed);
    let failures = output.failures.into_iter().map(explain).collect();
    report::finish(failures, done.map_err(explain))
}

fn connect(mut cluster: Cluster) -> Result<Cluster> {
    match (
        cluster.connect_and_authenticate(),
        cluster.property(PROFILE_PROPERTY),
    ) {
        (Ok(()), _) => Ok(cluster),
        (Err(error), Some(name)) => Err(error.context(format!("profile {name}"))),
        (Err(error), None) => Err(error),
    }
}
