//! Formats the directory of a local broker, with Millrace's storage tool or Apache Kafka's. Shell.

use std::fs;
use std::io;
use std::path::Path;
use std::process::Command;

use crate::workload::Settings;

pub(super) const SETTINGS_FILE: &str = "server.properties";
/// Relative, because a properties file cannot hold every path unescaped.
pub(super) const LOG_DIRECTORY: &str = "data";

/// Creates `directory` with the broker's settings and its formatted log directory. A restarted broker has both.
pub(super) fn format(
    mut tool: Command,
    mut settings: Settings,
    directory: &Path,
) -> io::Result<()> {
    if directory.exists() {
        return Ok(());
    }
    let cluster_id = settings.remove("cluster.id").unwrap_or_default();
    let log_dirs = settings.entry("log.dirs".to_owned());
    log_dirs.or_insert_with(|| LOG_DIRECTORY.to_owned());
    let lines = settings
        .iter()
        .map(|(name, value)| format!("{name}={value}\n"));
    fs::create_dir(directory)?;
    fs::write(directory.join(SETTINGS_FILE), lines.collect::<String>())?;
    tool.args(["format", "-c", SETTINGS_FILE, "-t", &cluster_id]);
    let formatted = tool.current_dir(directory).output()?;
    if !formatted.status.success() {
        let output = [formatted.stdout, formatted.stderr].concat();
        return Err(io::Error::other(String::from_utf8_lossy(&output)));
    }
    Ok(())
}
