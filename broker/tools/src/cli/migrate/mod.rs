//! `millrace migrate`: examines a running Apache Kafka cluster, and moves its partitions to Millrace brokers or back.
//! Shell.

pub(crate) mod arguments;
mod check;
mod finding;
mod inspect;
mod node_files;
mod readiness;
mod run;
mod settings;
mod survey;
mod targets;

use self::arguments::MigrateCommand;
use super::cluster::open;

/// Runs a `migrate` subcommand, and returns the exit code.
pub(super) fn run(command: &MigrateCommand) -> anyhow::Result<u8> {
    match command {
        MigrateCommand::Check(arguments) => check::run(&mut open(&arguments.cluster)?, arguments),
        MigrateCommand::Run(arguments) => {
            run::run(&mut open(&arguments.cluster)?, arguments).map(|()| 0)
        }
    }
}
