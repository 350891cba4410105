//! `millrace config get` and `millrace config set`. Shell.

use admin::cluster::Cluster;
use admin::cluster::configs::Kind;
use admin::cluster::denial::Access;
use admin::text::join;
use admin::views;
use anyhow::Result;
use clap::{Args, ValueEnum};

use crate::client_commands::Action;
use crate::client_commands::report::Output;
use crate::text::config_pair;

#[derive(ValueEnum, Debug, Clone, Copy)]
enum KindArgument {
    Topic,
    Broker,
    BrokerLogger,
    ClientMetrics,
    Group,
}

impl From<KindArgument> for Kind {
    fn from(argument: KindArgument) -> Self {
        match argument {
            KindArgument::Topic => Self::Topic,
            KindArgument::Broker => Self::Broker,
            KindArgument::BrokerLogger => Self::BrokerLogger,
            KindArgument::ClientMetrics => Self::ClientMetrics,
            KindArgument::Group => Self::Group,
        }
    }
}

#[derive(Args, Debug, Clone)]
pub(crate) struct GetArguments {
    kind: KindArgument,
    /// The resource name; "" for the defaults of all brokers
    name: String,
    /// Include default values
    #[arg(long)]
    all: bool,
    /// Add a column with sizes and times in their units, such as 7d
    #[arg(long)]
    units: bool,
}

#[derive(Args, Debug, Clone)]
pub(crate) struct SetArguments {
    kind: KindArgument,
    /// The resource name; "" for the defaults of all brokers
    name: String,
    /// A size or a time may have a unit, as in retention.bytes=10GiB
    #[arg(value_name = "NAME=VALUE", value_parser = config_pair, required_unless_present = "unset")]
    values: Vec<(String, String)>,
    /// Reset a config to its default; may be repeated
    #[arg(long, value_name = "NAME")]
    unset: Vec<String>,
}

impl Action for GetArguments {
    fn needs(&self) -> Vec<Access> {
        vec![access("DescribeConfigs", self.kind.into(), &self.name)]
    }

    fn run(self, cluster: &mut Cluster, output: &mut Output) -> Result<()> {
        let mut table = views::configs(cluster, self.kind.into(), &self.name, self.all)?;
        if self.units {
            table = views::with_units(table);
        }
        output.table(&table)
    }
}

impl Action for SetArguments {
    fn needs(&self) -> Vec<Access> {
        vec![access("AlterConfigs", self.kind.into(), &self.name)]
    }

    fn run(self, cluster: &mut Cluster, output: &mut Output) -> Result<()> {
        let set = self
            .values
            .into_iter()
            .map(|(name, value)| (name, Some(value)));
        let changes: Vec<_> = set
            .chain(self.unset.into_iter().map(|name| (name, None)))
            .collect();
        // Only the names: a value may be a password.
        let names = join(changes.iter().map(|(name, _)| name), ", ");
        let kind = self.kind.into();
        cluster.alter_configs(kind, &self.name, changes)?;
        let name = self.name;
        let resource = match kind {
            Kind::Broker if name.is_empty() => "all brokers".to_owned(),
            Kind::Broker | Kind::BrokerLogger => format!("broker {name}"),
            Kind::Topic => format!("topic {name}"),
            Kind::Group => format!("group {name}"),
            Kind::ClientMetrics => format!("client metrics subscription {name}"),
        };
        output.confirm(&format!("Updated {names} of {resource}."))
    }
}

fn access(operation: &'static str, kind: Kind, name: &str) -> Access {
    match kind {
        Kind::Topic => Access::topic(operation, name),
        Kind::Group => Access::group(operation, name),
        Kind::Broker | Kind::BrokerLogger | Kind::ClientMetrics => Access::cluster(operation),
    }
}
