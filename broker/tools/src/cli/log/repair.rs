//! `millrace log repair`: prints the repair plan and its data loss, and applies it with
//! `--execute`. Shell; `storage::offline` plans and repairs.

use anyhow::Context as _;
use host::directory::DirectoryLock;
use host::owner::as_owner_of;
use protocol::types::Uuid;
use runtime::clock;
use storage::offline::{
    JournalRepair, Journals, PartitionReport, RepairOptions, RepairPlan, check_partition,
};

use super::arguments::RepairArguments;
use super::target::Target;
use super::verify::{journal_findings, row_of};
use super::{CORRUPT, ClosedPipe, Output};
use crate::cli::row::Row;

/// What the marker means, printed once after the steps.
const INCOMPLETE: &str = "in a cluster the broker replicates an incomplete replica again from a healthy one, and nothing is \
                          lost. The only replica of a partition is served as repaired; one of several leads only after an \
                          unclean leader election";

/// Plans, and repairs with `--execute`; returns the exit code.
pub(super) fn run(arguments: &RepairArguments) -> anyhow::Result<u8> {
    let mut target = Target::lock_for_reading(&arguments.what)?;
    target.unlock();
    as_owner_of(&target.data_dir, || repair(&target, arguments))
}

fn repair(target: &Target, arguments: &RepairArguments) -> anyhow::Result<u8> {
    let data_dir = &target.data_dir;
    // Take the same lock as a broker, which records this process's id.
    let _lock = DirectoryLock::take(data_dir)?;
    let mut output = Output::new(arguments.what.json, ClosedPipe::IsIgnored);
    let mut repairer = Repairer {
        execute: arguments.execute,
        steps: 0,
        refused: 0,
        leaves_incomplete: false,
    };
    let mut journals = Journals::read(data_dir)?;
    if target.is_whole && repairer.journals(data_dir, &journals, &mut output)? {
        journals = Journals::read(data_dir)?;
    }
    let options = RepairOptions {
        log_start_offset: arguments.log_start_offset,
        topic_id: arguments.topic_id.as_deref().map(topic_id).transpose()?,
    };
    for dir in &target.partitions {
        let listed = target.listed.topic_of(dir);
        let report = check_partition(dir, listed, &journals, &mut |_| {});
        let report = report.with_context(|| dir.display().to_string())?;
        repairer.partition(&report, &journals, options, &mut output)?;
    }
    if repairer.leaves_incomplete {
        output.line(INCOMPLETE)?;
    }
    if repairer.steps == 0 && repairer.refused == 0 {
        output.line("nothing to repair")?;
    } else if !repairer.execute && repairer.steps > 0 {
        output.line("nothing was changed; --execute does it")?;
    }
    output.finish()?;
    let needs_repair = repairer.refused > 0 || (repairer.steps > 0 && !repairer.execute);
    Ok(if needs_repair { CORRUPT } else { 0 })
}

fn topic_id(text: &str) -> anyhow::Result<Uuid> {
    let parsed = text.parse().ok();
    parsed.with_context(|| format!("{text} is not a topic id"))
}

/// What has been planned so far.
struct Repairer {
    execute: bool,
    steps: usize,
    refused: usize,
    leaves_incomplete: bool,
}

impl Repairer {
    fn marking_step(&mut self, partition: &str) -> Row {
        self.leaves_incomplete = true;
        let what = format!("mark the replica of {partition} as incomplete");
        Row::new("step").with("what", what)
    }

    /// Replaces each journal that has a corrupt commit with a copy of its intact commits. Returns
    /// whether any was replaced.
    fn journals(
        &mut self,
        data_dir: &std::path::Path,
        journals: &Journals,
        output: &mut Output,
    ) -> anyhow::Result<bool> {
        for finding in journal_findings(journals) {
            output.row(&row_of(&finding))?;
        }
        let mut repaired = false;
        for repair in JournalRepair::all(journals) {
            self.steps += 1;
            for dir in repair.affected(data_dir)? {
                let name = dir.file_name().unwrap_or_default().to_string_lossy();
                output.row(&self.marking_step(&name))?;
            }
            output.row(&Row::new("step").with("what", repair.to_string()))?;
            if self.execute {
                let backup = repair.apply(data_dir, journals, clock::now_ms())?;
                output.row(&Row::new("done").with("kept", backup.display().to_string()))?;
                repaired = true;
            }
        }
        Ok(repaired)
    }

    fn partition(
        &mut self,
        report: &PartitionReport,
        journals: &Journals,
        options: RepairOptions,
        output: &mut Output,
    ) -> anyhow::Result<()> {
        let plan = match RepairPlan::new(report, options) {
            Ok(plan) if plan.steps.is_empty() => return Ok(()),
            Ok(plan) => plan,
            Err(error) => {
                self.refused += 1;
                let row = Row::new("refused").with("partition", report.files.name.as_str());
                output.row(&row.with("reason", error.to_string()))?;
                return Ok(());
            }
        };
        output.row(&Row::new("partition").with("name", report.files.name.as_str()))?;
        for finding in report
            .findings
            .iter()
            .filter(|finding| finding.effect.needs_attention())
        {
            output.row(&row_of(finding).at_depth(1))?;
        }
        if plan.leaves_incomplete {
            output.row(&self.marking_step(&report.files.name).at_depth(1))?;
        }
        for step in &plan.steps {
            self.steps += 1;
            output.row(&Row::new("step").with("what", step.to_string()).at_depth(1))?;
        }
        if self.execute {
            let backup = plan.apply(journals, report, clock::now_ms())?;
            let row = Row::new("done").with("kept", backup.display().to_string());
            output.row(&row.at_depth(1))?;
        }
        Ok(())
    }
}
