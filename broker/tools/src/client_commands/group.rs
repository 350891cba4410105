//! `millrace group`. Shell.

use admin::cluster::Cluster;
use admin::cluster::denial::Access;
use admin::cluster::offsets::Position;
use admin::group_report::GroupReport;
use admin::group_views::{self, LAGS_TIME, View};
use admin::partial::{despite_unreachable_brokers, skip_unreachable_brokers};
use admin::views::{self, Table};
use anyhow::{Result, bail, ensure};
use clap::{Args, Subcommand};

use crate::client_commands::report::Output;
use crate::client_commands::{Action, selection};
use crate::output::warn;

#[derive(Debug, Subcommand)]
pub(crate) enum GroupAction {
    /// List groups with their state and total lag
    List {
        /// Regular expressions, which match whole names [default: all groups]
        patterns: Vec<String>,
    },
    /// Show a group's committed offset and lag for each partition, or another view of groups
    Describe(DescribeArguments),
    /// Reset the offsets of a group that has no active members
    Reset {
        group: String,
        /// start, end, an offset, -N or +N from the committed offset, a time such as 2026-01-31 or 2026-01-31T12:00:00 (UTC, unless it
        /// has a zone), or an age such as -15m
        #[arg(long, allow_hyphen_values = true)]
        to: Position,
        /// TOPIC or TOPIC:0,1; may be repeated [default: all partitions with a committed offset]
        #[arg(short, long)]
        topic: Vec<String>,
        /// Apply the reset instead of only showing it
        #[arg(long)]
        execute: bool,
    },
    /// Delete a group and its offsets
    Delete { group: String },
}

#[derive(Args, Debug)]
pub(crate) struct DescribeArguments {
    /// Several groups need --summary, --members or --by-topic
    #[arg(required = true)]
    groups: Vec<String>,
    /// The groups are regular expressions, which match whole names
    #[arg(short, long, requires = "view")]
    regex: bool,
    #[command(flatten)]
    view: ViewOptions,
}

#[derive(Args, Debug)]
#[group(id = "view", multiple = false)]
struct ViewOptions {
    /// Show the state, the coordinator, the number of members and the total lag
    #[arg(short, long)]
    summary: bool,
    /// Show each member with its partitions and their lag
    #[arg(short, long)]
    members: bool,
    /// Show the lag in each topic
    #[arg(short = 't', long)]
    by_topic: bool,
}

impl DescribeArguments {
    fn view(&self) -> Option<View> {
        let views = [
            (self.view.summary, View::Summary),
            (self.view.members, View::Members),
            (self.view.by_topic, View::Topics),
        ];
        views
            .into_iter()
            .find_map(|(is_chosen, view)| is_chosen.then_some(view))
    }

    fn run(self, cluster: &mut Cluster, output: &mut Output) -> Result<()> {
        let Some(view) = self.view() else {
            let [group] = self.groups.as_slice() else {
                bail!("several groups need --summary, --members or --by-topic");
            };
            return describe_partitions(cluster, group, output);
        };
        if self.regex || self.groups.len() > 1 {
            output.failures.extend(skip_unreachable_brokers(cluster)?);
        }
        let has_probed = !output.failures.is_empty();
        let mut rows = Vec::new();
        for group in selection::groups(cluster, &self.groups, self.regex)? {
            let read = |cluster: &mut Cluster| {
                let report = GroupReport::read(cluster, &group)?;
                view.table(cluster, &report)
            };
            let table = if has_probed {
                read(cluster)
            } else {
                despite_unreachable_brokers(cluster, &mut output.failures, read)
            };
            match table {
                Ok(table) => rows.extend(table.rows),
                Err(error) => {
                    let error = error.context(format!("group {group:?}"));
                    let needed = [Access::group("Describe", &group)];
                    output.failures.push(cluster.explain_denial(error, &needed));
                }
            }
        }
        output.table(&Table::within(cluster.memory, view.columns(), rows)?)
    }
}

fn describe_partitions(cluster: &mut Cluster, group: &str, output: &mut Output) -> Result<()> {
    let read = |cluster: &mut Cluster| GroupReport::read(cluster, group);
    let report = despite_unreachable_brokers(cluster, &mut output.failures, read)?;
    output.table(&group_views::partitions(&report, cluster.memory)?)?;
    let lag = report.total_lag();
    output.confirm(&format!(
        "State: {}. Members: {}. Total lag: {}.",
        report.group.state,
        report.group.members.len(),
        lag.map_or_else(|| "unknown".to_owned(), |lag| lag.records.to_string())
    ))
}

impl Action for GroupAction {
    fn needs(&self) -> Vec<Access> {
        match self {
            Self::Describe(arguments) if arguments.view().is_none() => {
                let groups = arguments.groups.iter();
                groups
                    .map(|group| Access::group("Describe", group))
                    .collect()
            }
            Self::List { .. } | Self::Describe(_) => Vec::new(),
            Self::Delete { group } => vec![Access::group("Delete", group)],
            Self::Reset {
                group,
                topic,
                execute,
                ..
            } => {
                let operation = if *execute { "Read" } else { "Describe" };
                let mut needed = vec![Access::group(operation, group)];
                let names = topic.iter().filter_map(|text| text.split(':').next());
                needed.extend(names.map(|name| Access::topic(operation, name)));
                if topic.is_empty() {
                    needed.push(Access::every_topic(operation));
                }
                needed
            }
        }
    }

    fn run(self, cluster: &mut Cluster, output: &mut Output) -> Result<()> {
        match self {
            Self::List { patterns } => {
                let is_wanted = selection::filter(&patterns)?;
                output.failures.extend(skip_unreachable_brokers(cluster)?);
                let list = group_views::list(cluster, is_wanted, LAGS_TIME)?;
                output.table(&list.table)?;
                if let Some(warning) = list.warning {
                    warn(&format!("{warning}; select fewer with a pattern"));
                }
                Ok(())
            }
            Self::Describe(arguments) => arguments.run(cluster, output),
            Self::Delete { group } => {
                cluster.delete_group(&group)?;
                output.confirm(&format!("Deleted group {group}."))
            }
            Self::Reset {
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
                if cluster.committed(&group)?.is_empty() {
                    warn(&format!(
                        "group {group:?} has no committed offsets so far; check its name"
                    ));
                }
                if execute {
                    cluster.commit(&group, None, &plan)?;
                } else {
                    errln!("Nothing is changed without --execute.");
                }
                output.table(&views::offsets(&plan))
            }
        }
    }
}
