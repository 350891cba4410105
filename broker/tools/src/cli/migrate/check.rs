//! `millrace migrate check`: prints the findings, and prints or writes the nodes' properties. Shell.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::Write as _;
use std::path::Path;

use admin::cluster::Cluster;
use admin::text::join;
use anyhow::{Context as _, Result, bail};

use super::arguments::CheckArguments;
use super::finding::{Finding, Level, Subject};
use super::node_files::{NodeFile, node_files};
use super::survey::Survey;
use super::{inspect, readiness, settings};
use crate::cli::row::{Row, table};
use crate::cli::write_output;

/// Exit code when something blocks the migration.
const BLOCKED: u8 = 3;

pub(super) fn run(cluster: &mut Cluster, arguments: &CheckArguments) -> Result<u8> {
    let features = cluster.features()?;
    let (findings, files) = if readiness::is_kraft(&features) {
        let survey = inspect::survey(cluster, features)?;
        let files = node_files(&survey);
        (findings(&survey, &files), files)
    } else {
        (
            vec![Level::Blocker.finding(Subject::Release, readiness::NOT_KRAFT)],
            Vec::new(),
        )
    };
    if let Some(directory) = &arguments.output {
        write_files(directory, &files)?;
    }
    let blockers = findings
        .iter()
        .filter(|finding| finding.level == Level::Blocker)
        .count();
    write_output(&if arguments.json {
        json(&findings, &files, arguments.output.as_deref())
    } else {
        text(&findings, blockers, &files, arguments.output.as_deref())
    })?;
    Ok(if blockers == 0 { 0 } else { BLOCKED })
}

/// A finding that only some brokers have names them.
fn findings(survey: &Survey, files: &[NodeFile]) -> Vec<Finding> {
    let mut of_brokers: BTreeMap<Finding, BTreeSet<i32>> = BTreeMap::new();
    // The brokers' files come first, in the same order.
    for (broker, file) in survey.brokers.iter().zip(files) {
        for finding in settings::of_broker(broker, &file.values) {
            of_brokers.entry(finding).or_default().insert(broker.id);
        }
    }
    let mut findings = readiness::findings(survey);
    findings.extend(settings::of_topics(&survey.topics));
    for (mut finding, brokers) in of_brokers {
        if brokers.len() < survey.brokers.len() {
            finding.detail = format!("on broker {}: {}", join(brokers, ","), finding.detail);
        }
        findings.push(finding);
    }
    findings.sort();
    findings
}

fn row(finding: &Finding) -> Row {
    Row::new("finding")
        .with("level", finding.level.name())
        .with("subject", finding.subject.name())
        .with("detail", finding.detail.as_str())
}

fn json(findings: &[Finding], files: &[NodeFile], directory: Option<&Path>) -> String {
    let files = files.iter().map(|file| {
        Row::new("properties")
            .with("file", file.name())
            .with("role", file.role)
            .with("node_id", file.node_id)
            .with("replaces", file.replaces)
            .with("text", file.text())
            .with("format_command", file.format_command(directory))
    });
    findings
        .iter()
        .map(row)
        .chain(files)
        .map(|row| row.render(true))
        .collect()
}

fn text(
    findings: &[Finding],
    blockers: usize,
    files: &[NodeFile],
    directory: Option<&Path>,
) -> String {
    let mut parts = vec![table(&Vec::from_iter(findings.iter().map(row)))];
    match directory {
        Some(directory) => {
            let line =
                |file: &NodeFile| format!("wrote {}\n", directory.join(file.name()).display());
            parts.push(files.iter().map(line).collect());
        }
        None => parts.extend(files.iter().map(NodeFile::text)),
    }
    if !files.is_empty() {
        let commands = files.iter().map(|file| file.format_command(directory));
        parts.push(format!(
            "Complete each file, and format its node before the first startup:\n    {}\n",
            join(commands, "\n    ")
        ));
    }
    parts.push(match blockers {
        0 => String::from("Nothing blocks the migration.\n"),
        _ => format!("Blockers to resolve before the migration: {blockers}.\n"),
    });
    parts.join("\n")
}

/// Overwrites nothing, because the operator completes these files.
fn write_files(directory: &Path, files: &[NodeFile]) -> Result<()> {
    let mut paths = files.iter().map(|file| directory.join(file.name()));
    if let Some(path) = paths.find(|path| path.exists()) {
        bail!(
            "{} exists: remove it, or choose another --output",
            path.display()
        );
    }
    fs::create_dir_all(directory)
        .with_context(|| format!("cannot create {}", directory.display()))?;
    for file in files {
        let path = directory.join(file.name());
        let written = File::create_new(&path)
            .and_then(|mut created| created.write_all(file.text().as_bytes()));
        written.with_context(|| format!("cannot write {}", path.display()))?;
    }
    Ok(())
}
