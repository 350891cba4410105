//! `millrace top`. Shell.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::io::{self, IsTerminal as _, Write as _};
use std::time::Duration;

use admin::broker_status::{self, Survey};
use admin::cluster::Cluster;
use admin::cluster::configs::Kind;
use admin::cluster::denial::Access;
use admin::cluster::error::is_denial;
use admin::cluster::offsets::Offsets;
use admin::partial::{despite_unreachable_brokers, skip_unreachable_brokers};
use admin::views::{self, Table};
use anyhow::Result;
use clap::Args;
use protocol::list_offsets::LATEST;
use runtime::clock;
use serde_json::json;

use crate::client_commands::report::{Output, warn};
use crate::client_commands::{Action, load_tables};
use crate::tables::print_table;

const BUSIEST: usize = 20;
const CLEAR_SCREEN: &[u8] = b"\x1b[H\x1b[2J\n";

#[derive(Args, Debug)]
pub(crate) struct TopArguments {
    /// Time between refreshes
    #[arg(long, value_name = "SECONDS", default_value_t = 2, value_parser = clap::value_parser!(u32).range(1..))]
    interval: u32,
    /// Exit after this many refreshes
    #[arg(short = 'n', long)]
    count: Option<u64>,
}

impl Action for TopArguments {
    fn needs(&self) -> Vec<Access> {
        vec![Access::every_topic("Describe")]
    }

    fn run(self, cluster: &mut Cluster, output: &mut Output) -> Result<()> {
        top(cluster, &self, output)
    }
}

fn top(cluster: &mut Cluster, arguments: &TopArguments, output: &mut Output) -> Result<()> {
    let json = output.is_json;
    let unreachable = &mut output.failures;
    *unreachable = skip_unreachable_brokers(cluster)?;
    let mut before = end_offsets(cluster)?;
    let mut then = clock::monotonic();
    let mut may_describe_cluster = true;
    for _ in 0..arguments.count.unwrap_or(u64::MAX) {
        cluster.pause(Duration::from_secs(arguments.interval.into()));
        if !unreachable.is_empty() {
            *unreachable = skip_unreachable_brokers(cluster)?;
        }
        let ends = despite_unreachable_brokers(cluster, unreachable, end_offsets)?;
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
            despite_unreachable_brokers(cluster, unreachable, views::groups)?,
        ];
        // A denied request is not repeated, because the broker logs each.
        let survey = if may_describe_cluster {
            survey(cluster)?
        } else {
            None
        };
        may_describe_cluster = survey.is_some();
        if !json && io::stdout().is_terminal() {
            io::stdout().write_all(CLEAR_SCREEN)?;
        }
        for table in tables {
            print_table(&table, json)?;
            if !json {
                outln!("");
            }
        }
        match survey {
            Some(survey) => print_load(&survey, json)?,
            None if json => {}
            None => outln!("The load of the brokers needs Describe on the cluster."),
        }
        if arguments.count.is_none() {
            unreachable
                .iter()
                .for_each(|failure| warn(&failure.to_string()));
        }
        (before, then) = (ends, now);
    }
    Ok(())
}

/// `None` if the principal may not describe the cluster.
fn survey(cluster: &mut Cluster) -> Result<Option<Survey>> {
    match broker_status::describe_all(cluster) {
        Err(error) if is_denial(&error) => Ok(None),
        survey => survey.map(Some),
    }
}

fn print_load(Survey { statuses, failures }: &Survey, json: bool) -> Result<()> {
    if json {
        for (broker, status) in statuses {
            outln!("{}", status.to_json(*broker));
        }
    } else if !statuses.is_empty() {
        for table in load_tables::tables(statuses) {
            print_table(&table, false)?;
            outln!("");
        }
        for line in load_tables::limit_lines(statuses) {
            outln!("{line}");
        }
    }
    for failure in failures {
        warn(failure);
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
