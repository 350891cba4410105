//! The options of `--reset-offsets`, and the offsets that they select. Shell.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use admin::cluster::limits::check_repetition;
use admin::cluster::offsets::{Offsets, Position};
use admin::cluster::{Cluster, TopicPartition};
use admin::text::{join, time_ms};
use anyhow::{Result, bail, ensure};
use clap::Args;
use host::escape::escaped;
use protocol::list_offsets::{EARLIEST, LATEST};
use runtime::clock;

use super::offsets_csv::{self, parse_rows};
use super::read_text;
use crate::text::{columns, duration_ms};

/// The new offsets of each group.
pub(super) type Plans = BTreeMap<String, Offsets>;

/// The options that choose the new offsets form the argument group `position`.
#[derive(Args, Debug)]
pub(super) struct ResetOptions {
    /// A topic, or some of its partitions as TOPIC:0,1
    #[arg(long)]
    pub(super) topic: Vec<String>,
    /// Every topic for which the group has offsets
    #[arg(long)]
    pub(super) all_topics: bool,
    /// Reset to the start of the log
    #[arg(long, group = "position")]
    to_earliest: bool,
    /// Reset to the end of the log
    #[arg(long, group = "position")]
    to_latest: bool,
    /// Keep the committed offsets, for example to export them
    #[arg(long, group = "position")]
    to_current: bool,
    /// Reset to this offset
    #[arg(long, group = "position")]
    to_offset: Option<i64>,
    /// Add this number, which may be negative, to the committed offsets
    #[arg(long, group = "position")]
    shift_by: Option<i64>,
    /// Reset to the first record at or after this time, such as 2026-01-31T12:00:00.000
    #[arg(long, group = "position", value_parser = time_ms)]
    to_datetime: Option<i64>,
    /// Reset to the first record of this past period, such as PT1H30M
    #[arg(long, group = "position", value_parser = duration_ms)]
    by_duration: Option<i64>,
    /// Reset to the offsets in a CSV file, as --export prints them
    #[arg(long, group = "position")]
    from_file: Option<PathBuf>,
    /// Commit the new offsets
    #[arg(long)]
    pub(super) execute: bool,
    /// Print the new offsets without committing them
    #[arg(long, conflicts_with = "execute")]
    pub(super) dry_run: bool,
    /// Print the new offsets as CSV
    #[arg(long)]
    pub(super) export: bool,
}

impl ResetOptions {
    /// Computes the new offsets of a group whose offsets are `current`. It changes nothing.
    pub(super) fn plan(
        &self,
        cluster: &mut Cluster,
        group: &str,
        current: &Offsets,
    ) -> Result<Offsets> {
        let plan = match &self.from_file {
            Some(file) => self.plan_from_file(cluster, group, file)?,
            None => self.plan_from_options(cluster, current)?,
        };
        check_repetition([(plan.len(), group.len())])?;
        Ok(plan)
    }

    /// Refuses a file that has the offsets of one unnamed group, which would move every group to them.
    pub(super) fn check_file_names_groups(&self) -> Result<()> {
        let Some(file) = &self.from_file else {
            return Ok(());
        };
        let text = read_text(file)?;
        ensure!(
            parse_rows(&text)?.iter().all(offsets_csv::Row::has_group),
            "{} is for a single --group; for several, each line must be group,topic,partition,offset",
            file.display()
        );
        Ok(())
    }

    fn plan_from_options(&self, cluster: &mut Cluster, current: &Offsets) -> Result<Offsets> {
        let partitions = if self.all_topics {
            current.keys().cloned().collect()
        } else {
            ensure!(
                !self.topic.is_empty(),
                "One of the reset scopes should be defined: --all-topics, --topic."
            );
            cluster.expand_partitions(&self.topic)?
        };
        cluster.check_leaders(&partitions)?;
        let duration_ago = self.by_duration.map(|ms| clock::now_ms() - ms);
        if let Some(time) = self.to_datetime.or(duration_ago) {
            return self.offsets_at_time(cluster, &partitions, time);
        }
        if let Some(offset) = self.to_offset {
            return cluster.resolve_position(&partitions, Position::Offset(offset), current);
        }
        if let Some(count) = self.shift_by {
            let mut uncommitted = partitions.iter().filter(|id| !current.contains_key(*id));
            if let Some((topic, index)) = uncommitted.next() {
                bail!(
                    "Cannot shift offset for partition {topic}-{index} since there is no current committed offset"
                );
            }
            return cluster.resolve_position(&partitions, Position::Shift(count), current);
        }
        if self.to_earliest {
            return cluster.offsets_at(&partitions, EARLIEST);
        }
        ensure!(self.to_latest || self.to_current, "no position is given");
        let mut plan = cluster.offsets_at(&partitions, LATEST)?;
        if self.to_current {
            for (partition, offset) in &mut plan {
                *offset = *current.get(partition).unwrap_or(offset);
            }
        }
        Ok(plan)
    }

    fn offsets_at_time(
        &self,
        cluster: &mut Cluster,
        partitions: &[TopicPartition],
        time: i64,
    ) -> Result<Offsets> {
        let mut plan = cluster.offsets_at(partitions, LATEST)?;
        let found = cluster.offsets_at(partitions, time.max(0))?;
        for (topic, index) in plan.keys().filter(|id| !found.contains_key(*id)) {
            self.print_notice(&format!(
                "Warn: Partition {index} from topic {topic} is empty. Falling back to latest known offset."
            ))?;
        }
        plan.extend(found);
        Ok(plan)
    }

    fn plan_from_file(&self, cluster: &mut Cluster, group: &str, file: &Path) -> Result<Offsets> {
        let text = read_text(file)?;
        let mut plan = Offsets::new();
        for row in parse_rows(&text)? {
            if row.applies_to(group) {
                plan.insert((row.topic, row.partition), row.offset);
            }
        }
        if plan.is_empty() {
            self.print_notice(&format!(
                "Error: No reset plan for group {} found.",
                escaped(group)
            ))?;
        }
        let partitions: Vec<_> = plan.keys().cloned().collect();
        cluster.check_leaders(&partitions)?;
        // A shift by nothing limits each offset to its log's range.
        cluster.resolve_position(&partitions, Position::Shift(0), &plan)
    }

    /// Kafka prints these on standard output. They are kept out of an export, so that it can be read again.
    pub(super) fn print_notice(&self, text: &str) -> Result<()> {
        if self.export {
            errln!("\n{text}");
        } else {
            outln!("\n{text}");
        }
        Ok(())
    }

    /// Prints a table, or with `--export` CSV, which has no group column if `is_single_group` is set.
    pub(super) fn print(&self, plans: &Plans, is_single_group: bool) -> Result<()> {
        let mut rows = Vec::new();
        for (group, plan) in plans {
            rows.extend(plan.iter().map(|((topic, index), offset)| {
                vec![
                    group.clone(),
                    topic.clone(),
                    index.to_string(),
                    offset.to_string(),
                ]
            }));
        }
        if self.export {
            for row in rows {
                let cells = row.iter().skip(is_single_group.into());
                outln!("{}", join(cells.map(|cell| offsets_csv::field(cell)), ","));
            }
            outln!("");
        } else if !plans.is_empty() {
            let head = [
                ("GROUP", 15),
                ("TOPIC", 15),
                ("PARTITION", 10),
                ("NEW-OFFSET", 0),
            ];
            outln!("\n{}", columns(&head, &rows, " "));
        }
        Ok(())
    }
}
