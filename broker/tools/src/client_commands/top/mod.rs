//! `millrace top`. Shell.

mod load_tables;
mod screen;
mod terminal;

use std::cmp::Reverse;
use std::io::{self, IsTerminal as _};
use std::time::Duration;

use admin::broker_status::{self, Survey};
use admin::cluster::Cluster;
use admin::cluster::configs::Kind;
use admin::cluster::denial::Access;
use admin::cluster::error::is_denial;
use admin::group_views::{self, LAGS_TIME_BRIEF};
use admin::partial::{
    despite_deleted_topics, despite_unreachable_brokers, skip_unreachable_brokers,
};
use admin::topic_summary::LogOffsets;
use admin::views::Table;
use anyhow::Result;
use clap::Args;
use host::escape::escaped;
use runtime::clock;
use serde_json::json;

use self::terminal::Keys;
use crate::client_commands::Action;
use crate::client_commands::report::Output;
use crate::output::warn;
use crate::tables::print_table;
use crate::text::positive_seconds;

const BUSIEST: usize = 20;
const LOAD_IS_DENIED: &str = "The load of the brokers needs Describe on the cluster.";

#[derive(Args, Debug)]
pub(crate) struct TopArguments {
    /// Time between refreshes
    #[arg(long, value_name = "SECONDS", default_value_t = 2, value_parser = positive_seconds::<u32>)]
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

/// What one refresh shows.
struct Refresh {
    topics: Table,
    groups: Table,
    survey: Option<Survey>,
}

fn top(cluster: &mut Cluster, arguments: &TopArguments, output: &mut Output) -> Result<()> {
    let is_on_screen = !output.is_json && io::stdout().is_terminal();
    let interval = Duration::from_secs(arguments.interval.into());
    let unreachable = &mut output.failures;
    *unreachable = skip_unreachable_brokers(cluster)?;
    let mut before = log_offsets(cluster)?;
    let mut then = clock::monotonic();
    let mut may_describe_cluster = true;
    for _ in 0..arguments.count.unwrap_or(u64::MAX) {
        match is_on_screen.then(Keys::capture).flatten() {
            Some(keys) if keys.wait_for_quit(interval)? => break,
            Some(_) => {}
            None => cluster.pause(interval),
        }
        if !unreachable.is_empty() {
            *unreachable = skip_unreachable_brokers(cluster)?;
        }
        let offsets = despite_unreachable_brokers(cluster, unreachable, log_offsets)?;
        let now = clock::monotonic();
        let list = |cluster: &mut Cluster| group_views::list(cluster, |_| true, LAGS_TIME_BRIEF);
        let groups = despite_unreachable_brokers(cluster, unreachable, list)?;
        let refresh = Refresh {
            topics: busiest_topics(&before, &offsets, now - then)?,
            groups: groups.table,
            // A denied request is not repeated, because the broker logs each.
            survey: if may_describe_cluster {
                survey(cluster)?
            } else {
                None
            },
        };
        may_describe_cluster = refresh.survey.is_some();
        // With a count, these are printed at the end.
        let warnings = unreachable.iter().filter(|_| arguments.count.is_none());
        let mut warnings: Vec<_> = warnings.map(ToString::to_string).collect();
        warnings.extend(
            refresh
                .survey
                .iter()
                .flat_map(|survey| survey.failures.clone()),
        );
        warnings.extend(groups.warning);
        if is_on_screen {
            refresh.draw(&warnings)?;
        } else {
            refresh.print(output.is_json)?;
            warnings.iter().for_each(|warning| warn(warning));
        }
        before = offsets;
        then = now;
    }
    Ok(())
}

fn log_offsets(cluster: &mut Cluster) -> Result<LogOffsets> {
    despite_deleted_topics(cluster, |cluster| {
        let names = cluster.names(Kind::Topic)?;
        LogOffsets::read(cluster, &names)
    })
}

fn busiest_topics(before: &LogOffsets, now: &LogOffsets, elapsed: Duration) -> Result<Table> {
    let millis = i64::try_from(elapsed.as_millis())?;
    let added = now.added_since(before);
    let added_to = |topic: &str| added.get(topic).copied().unwrap_or(0);
    let mut topics = Vec::from_iter(now.record_counts());
    topics.sort_by_key(|(topic, records)| Reverse((added_to(topic), *records)));
    let rows = topics
        .into_iter()
        .take(BUSIEST)
        .map(|(topic, records)| json!([topic, added_to(topic) * 1000 / millis, records]));
    Ok(Table::new(
        &["topic", "records_per_second", "records"],
        rows,
    ))
}

/// `None` if the principal may not describe the cluster.
fn survey(cluster: &mut Cluster) -> Result<Option<Survey>> {
    match broker_status::describe_all(cluster) {
        Err(error) if is_denial(&error) => Ok(None),
        survey => survey.map(Some),
    }
}

impl Refresh {
    fn draw(mut self, warnings: &[String]) -> Result<()> {
        // A group whose lag is unknown comes after those that lag.
        self.groups.rows.sort_by_key(|row| {
            let lag = row.as_array().and_then(|cells| cells.last()?.as_i64());
            (Reverse(lag.unwrap_or(0)), lag.is_some())
        });
        let mut tables = vec![self.topics, self.groups];
        let mut notes: Vec<_> = warnings
            .iter()
            .map(|text| format!("Warning: {}", escaped(text)))
            .collect();
        if let Some(Survey { statuses, .. }) = &self.survey {
            tables.extend(load_tables::tables(statuses));
            notes.extend(load_tables::limit_lines(statuses));
        } else {
            notes.push(LOAD_IS_DENIED.to_owned());
        }
        Ok(terminal::draw(&screen::lines(
            &tables,
            &notes,
            terminal::size(),
        ))?)
    }

    fn print(&self, json: bool) -> Result<()> {
        for table in [&self.topics, &self.groups] {
            print_table(table, json)?;
            if !json {
                outln!("");
            }
        }
        match &self.survey {
            Some(Survey { statuses, .. }) if json => {
                for (broker, status) in statuses {
                    outln!("{}", status.to_json(*broker));
                }
            }
            Some(Survey { statuses, .. }) if !statuses.is_empty() => {
                for table in load_tables::tables(statuses) {
                    print_table(&table, false)?;
                    outln!("");
                }
                for line in load_tables::limit_lines(statuses) {
                    outln!("{line}");
                }
            }
            None if !json => outln!("{LOAD_IS_DENIED}"),
            Some(_) | None => {}
        }
        Ok(())
    }
}
