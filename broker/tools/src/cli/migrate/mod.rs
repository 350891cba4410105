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

use admin::cluster::denial::Access;

use self::arguments::MigrateCommand;
use super::cluster::{reassigning, with_cluster};

/// Runs a `migrate` subcommand, and returns the exit code.
pub(super) fn run(command: &MigrateCommand) -> anyhow::Result<u8> {
    match command {
        MigrateCommand::Check(arguments) => {
            let needed = [
                Access::cluster("Describe"),
                Access::cluster("DescribeConfigs"),
                Access::every_topic("DescribeConfigs"),
            ];
            with_cluster(&arguments.cluster, &needed, |cluster| {
                check::run(cluster, arguments)
            })
        }
        MigrateCommand::Run(arguments) => {
            reassigning(&arguments.cluster, |cluster| run::run(cluster, arguments))
        }
    }
}
