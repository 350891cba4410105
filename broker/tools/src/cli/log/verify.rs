//! `millrace log verify`: checks journals, partitions and the metadata log, and reports corruption.
//! Shell; read-only. `storage::offline` validates logs, and `quorum` the metadata.

use std::fs;
use std::path::Path;

use bytes::Bytes;
use quorum::format::meta_properties::MetaProperties;
use quorum::log::checkpoint;
use quorum::log::codec;
use quorum::log::metadata_log;
use quorum::log::quorum_state;
use storage::offline::{Effect, Finding, Journals, bytes_of, check_partition};

use super::arguments::VerifyArguments;
use super::progress::Progress;
use super::target::Target;
use super::{CORRUPT, ClosedPipe, Output};
use crate::cli::row::Row;

/// Checks what the arguments name; returns the exit code.
pub(super) fn run(target: &Target, arguments: &VerifyArguments) -> anyhow::Result<u8> {
    let mut output = Output::new(arguments.json, ClosedPipe::IsIgnored);
    let mut count = Totals::default();
    let journals = Journals::read(&target.data_dir)?;
    if target.is_whole {
        let listed = target.listed.findings.iter().cloned();
        for finding in journal_findings(&journals)
            .into_iter()
            .chain(metadata_findings(target))
            .chain(listed)
        {
            print_finding(&mut output, &mut count, &finding)?;
        }
    }
    let mut total = 0;
    for dir in &target.partitions {
        total += bytes_of(dir).unwrap_or_default();
    }
    let mut progress = Progress::new(total, arguments.quiet);
    for dir in &target.partitions {
        let name = dir.file_name().unwrap_or_default().to_string_lossy();
        let mut read = |bytes| progress.add(bytes, &name);
        match check_partition(dir, target.listed.topic_of(dir), &journals, &mut read) {
            Ok(report) => {
                count.corrupt_partitions += u64::from(report.has_corruption());
                for finding in &report.findings {
                    print_finding(&mut output, &mut count, finding)?;
                }
            }
            Err(error) => {
                count.corrupt_partitions += 1;
                let finding = unusable(dir, error.to_string());
                print_finding(&mut output, &mut count, &finding)?;
            }
        }
    }
    let (bytes, took) = progress.finish();
    output.row(
        &Row::new("checked")
            .with("partitions", target.partitions.len())
            .with("journals", journals.journals.len())
            .with("bytes", bytes)
            .with(
                "milliseconds",
                u64::try_from(took.as_millis()).unwrap_or(u64::MAX),
            )
            .with("damagedPartitions", count.corrupt_partitions)
            .with("findings", count.findings)
            .with("damage", count.corruptions),
    )?;
    output.finish()?;
    Ok(if count.corruptions > 0 { CORRUPT } else { 0 })
}

#[derive(Debug, Default)]
struct Totals {
    findings: u64,
    corruptions: u64,
    corrupt_partitions: u64,
}

fn print_finding(output: &mut Output, count: &mut Totals, finding: &Finding) -> anyhow::Result<()> {
    count.findings += 1;
    count.corruptions += u64::from(finding.effect.needs_attention());
    output.row(&row_of(finding))?;
    Ok(())
}

/// A finding as a row.
pub(super) fn row_of(finding: &Finding) -> Row {
    let kind = if finding.effect.needs_attention() {
        "damage"
    } else {
        "note"
    };
    let row = Row::new(kind)
        .with("file", finding.file.display().to_string())
        .with("position", finding.position)
        .with("what", finding.what.as_str())
        .with("effect", finding.effect.to_string());
    match &finding.effect {
        Effect::Lost(offsets) if !offsets.is_empty() => row
            .with("firstLostOffset", offsets.start)
            .with("lastLostOffset", offsets.end - 1),
        Effect::Lost(_) | Effect::Harmless | Effect::Rebuildable | Effect::Offline => row,
    }
}

/// Returns the journal problems that would make startup fail.
pub(super) fn journal_findings(journals: &Journals) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (path, reason) in &journals.unreadable {
        findings.push(unusable(path, reason.clone()));
    }
    for journal in &journals.journals {
        for damage in &journal.corruption {
            let what = format!(
                "commits {} to {} are damaged, the one behind them is not{}",
                damage.sequence,
                damage.later - 1,
                describe_contents(damage)
            );
            findings.push(Finding {
                file: journal.path.clone(),
                position: Some(damage.position),
                what,
                effect: Effect::Offline,
            });
        }
    }
    findings
}

/// Describes the contents of a corrupt commit. Its checksum is wrong, so this is only a hint.
fn describe_contents(damage: &storage::offline::JournalCorruption) -> String {
    if damage.held.is_empty() {
        return "; which partitions they were of cannot be read".to_owned();
    }
    let partitions = damage.held.iter().map(|entry| {
        let topic = entry.topic_id;
        let partition = entry.partition;
        let from = entry.append_offset;
        let to = entry.end_offset - 1;
        format!("topic {topic} partition {partition} offsets {from} to {to}")
    });
    let partitions: Vec<String> = partitions.collect();
    format!(
        "; as far as it can be read it held {}",
        partitions.join(", ")
    )
}

/// Checks the metadata log, `meta.properties` and `quorum-state`.
fn metadata_findings(target: &Target) -> Vec<Finding> {
    let mut findings = Vec::new();
    if let Err(error) = MetaProperties::load(&target.data_dir) {
        let path = target.data_dir.join("meta.properties");
        findings.push(unusable(&path, error.to_string()));
    }
    let dir = target.data_dir.join(metadata_log::DIRECTORY);
    let Ok(entries) = fs::read_dir(&dir) else {
        return findings;
    };
    if let Err(error) = quorum_state::check(&dir) {
        findings.push(unusable(&dir.join("quorum-state"), error.to_string()));
    }
    let mut paths: Vec<_> = entries.flatten().map(|entry| entry.path()).collect();
    paths.sort();
    for path in paths {
        if let Some(what) = metadata_corruption(&path) {
            findings.push(unusable(&path, what));
        }
    }
    findings
}

fn metadata_corruption(path: &Path) -> Option<String> {
    let name = path.file_name()?.to_str()?;
    let bytes = || fs::read(path).map(Bytes::from);
    if let Some(base) = name.strip_suffix(".log") {
        let first: i64 = base.parse().ok()?;
        return match bytes() {
            Ok(bytes) => codec::decode(&bytes, first)
                .err()
                .map(|error| error.to_string()),
            Err(error) => Some(error.to_string()),
        };
    }
    checkpoint::parse_name(name)?;
    match bytes() {
        Ok(bytes) => checkpoint::SnapshotContents::decode(&bytes)
            .err()
            .map(|error| error.to_string()),
        Err(error) => Some(error.to_string()),
    }
}

fn unusable(path: &Path, what: String) -> Finding {
    Finding {
        file: path.to_owned(),
        position: None,
        what,
        effect: Effect::Offline,
    }
}
