//! The list of Millrace's own client commands, and the options that they share. Pure.

use clap::{Args, Subcommand};

use crate::client_commands::acl::AclAction;
use crate::client_commands::configs::{GetArguments, SetArguments};
use crate::client_commands::consume::ConsumeArguments;
use crate::client_commands::controller::ControllerAction;
use crate::client_commands::group::GroupAction;
use crate::client_commands::produce::ProduceArguments;
use crate::client_commands::profile::ProfileArguments;
use crate::client_commands::quota::QuotaAction;
use crate::client_commands::top::TopArguments;
use crate::client_commands::topic::TopicAction;
use crate::client_commands::transaction::TransactionAction;
use crate::client_commands::user::UserAction;
use crate::target::Target;

#[derive(Debug, Subcommand)]
pub(crate) enum ClientCommand {
    /// Store the address and credentials of a cluster under a name
    Profile(ProfileArguments),
    /// List, describe, create and delete topics, add partitions, delete records, and show sizes
    Topic(CommandArguments<Subcommands<TopicAction>>),
    /// List and describe consumer groups with their lag, and reset their offsets
    Group(CommandArguments<Subcommands<GroupAction>>),
    /// List, add and remove ACLs
    Acl(CommandArguments<Subcommands<AclAction>>),
    /// List, create and delete SCRAM users, and change their passwords
    User(CommandArguments<Subcommands<UserAction>>),
    /// List, set and delete client quotas
    Quota(CommandArguments<Subcommands<QuotaAction>>),
    /// List, describe and abort transactions, and find those that hang
    Transaction(CommandArguments<Subcommands<TransactionAction>>),
    /// List, add and remove the controllers of the metadata quorum
    Controller(CommandArguments<Subcommands<ControllerAction>>),
    /// Produce each line of standard input as a record
    Produce(CommandArguments<ProduceArguments>),
    /// Consume topics and print their records
    Consume(CommandArguments<ConsumeArguments>),
    /// Monitor what limits the brokers, the busiest topics and clients, and consumer lag
    Top(CommandArguments<TopArguments>),
}

#[derive(Args, Debug, Clone)]
pub(crate) struct CommandArguments<T: Args> {
    #[command(flatten)]
    pub(super) what: T,
    #[command(flatten)]
    pub(super) target: Target,
    /// Print one JSON object per line
    #[arg(long, global = true)]
    pub(super) json: bool,
}

#[derive(Args, Debug)]
pub(crate) struct Subcommands<T: Subcommand> {
    #[command(subcommand)]
    pub(super) action: T,
}

#[derive(Debug, Clone, Subcommand)]
pub(crate) enum ConfigCommand {
    /// Show the configs of a topic, broker or group in a running cluster
    Get(CommandArguments<GetArguments>),
    /// Change configs in a running cluster: millrace config set topic orders retention.ms=7d
    Set(CommandArguments<SetArguments>),
}
