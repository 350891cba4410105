//! What happens to a node whose log directories are not formatted. Shell: it only reads.
//!
//! An empty directory does not show whether the node is new or its disk is not mounted. A node that started on it would
//! acknowledge records that are gone when the disk returns, so it exits and prints the command that formats it.

use std::path::{Path, PathBuf};

use admin::package;
use admin::text::join;
use anyhow::{bail, ensure};
use config::layers::Layer;
use config::load::MOUNTED_FILE;
use config::problem::Origin;
use config::{Settings, table};
use quorum::format::{data_dirs, location};

use super::format::format;
use crate::cli::arguments::{FormatArguments, FormatIfNewArguments, StartArguments};

/// Lets an unformatted node start only if it formats itself: a new standalone node that has neither a configuration
/// file nor a controller listener.
pub(crate) fn check_formatted(settings: &Settings, start: &StartArguments) -> anyhow::Result<()> {
    let empty = data_dirs::unformatted(settings);
    if empty.is_empty() {
        return Ok(());
    }
    let has_file = start.file.is_some() || Path::new(MOUNTED_FILE).exists();
    let formats_itself = !has_file
        && !has_controller_listener(settings)
        && is_new(settings, &empty)
        && is_standalone(settings);
    if formats_itself {
        return Ok(());
    }
    refuse(settings, start.file.as_deref(), &empty)
}

/// `storage format-if-new`. One empty directory beside formatted ones is never formatted, since the node is not new.
pub(super) fn format_if_new(
    settings: &Settings,
    arguments: &FormatIfNewArguments,
) -> anyhow::Result<String> {
    let empty = data_dirs::unformatted(settings);
    if empty.is_empty() {
        return Ok(String::new());
    }
    let has_cluster_id = arguments.any_with_cluster_id && settings.cluster_id.is_some();
    if !(is_new(settings, &empty) && (has_cluster_id || is_standalone(settings))) {
        return refuse(settings, arguments.start.file.as_deref(), &empty);
    }
    let options = FormatArguments {
        no_initial_controllers: has_dynamic_voter(settings) && !location::is_alone(settings),
        ..FormatArguments::default()
    };
    format(settings, &options)
}

/// Rejects a new directory whose name ends with what was meant as a comment.
pub(super) fn check_name(directory: &Path) -> anyhow::Result<()> {
    let name = directory.to_string_lossy();
    ensure!(
        directory.exists() || ![" #", "\t#"].iter().any(|start| name.contains(start)),
        "the log directory \"{name}\" does not exist, and its name includes a comment: a properties file has comments \
         only on lines of their own"
    );
    Ok(())
}

/// The command that formats the node with this file. `options` are printed as they are.
pub(crate) fn format_command(file: Option<&Path>, options: &[String]) -> String {
    let config = file.map(|file| format!("--config {}", quoted(&file.to_string_lossy())));
    let command = String::from("millrace storage format");
    join([&command].into_iter().chain(&config).chain(options), " ")
}

fn is_new(settings: &Settings, empty: &[PathBuf]) -> bool {
    data_dirs::in_use(settings).len() == empty.len()
}

fn is_standalone(settings: &Settings) -> bool {
    settings.cluster.has_broker && location::is_alone(settings)
}

fn has_controller_listener(settings: &Settings) -> bool {
    let mut listeners = settings.listeners.iter();
    listeners.any(|listener| listener.controller)
}

fn has_dynamic_voter(settings: &Settings) -> bool {
    settings.cluster.has_controller && !settings.cluster.has_static_voters()
}

fn refuse<T>(settings: &Settings, file: Option<&Path>, empty: &[PathBuf]) -> anyhow::Result<T> {
    // These know more than that a directory is empty.
    empty.iter().try_for_each(|path| check_name(path))?;
    data_dirs::check_all(settings)?;
    let overrides = overrides(settings, file);
    let command = |(purpose, mut options): (&str, Vec<String>)| {
        options.extend_from_slice(&overrides);
        format!("{purpose}:\n    {}", format_command(file, &options))
    };
    let names = empty.iter().map(|path| format!("\"{}\"", path.display()));
    bail!(
        "{} is not formatted (it has no meta.properties). If this node has run before, check log.dirs and that its disks \
         are mounted, and format only a disk whose records are lost for good.\n{}",
        join(names, " and "),
        join(remedies(settings, empty).into_iter().map(command), "\n")
    )
}

/// The ways to format the node, each with its options.
fn remedies(settings: &Settings, empty: &[PathBuf]) -> Vec<(&'static str, Vec<String>)> {
    let id = settings.cluster_id.as_deref().unwrap_or("CLUSTER_ID");
    let with_id = |option: &str| format!("--cluster-id {} {option}", quoted(id));
    let with_id = |option| vec![with_id(option).trim_end().to_owned()];
    let identity = data_dirs::identity_directory(settings);
    if !empty.iter().any(|path| path == identity) {
        return vec![("For a new disk", Vec::new())];
    }
    let is_alone = location::is_alone(settings);
    if !has_dynamic_voter(settings) {
        let options = if is_alone { Vec::new() } else { with_id("") };
        return vec![("For a new node or a new disk", options)];
    }
    let create = if settings.cluster.controllers.len() <= 1 {
        vec![String::from("--standalone")]
    } else {
        with_id("--initial-controllers ID@HOST:PORT:DIRECTORY_ID,...")
    };
    let mut remedies = vec![("To create a new cluster", create)];
    if has_controller_listener(settings) {
        remedies.push((
            "To join the cluster of controller.quorum.bootstrap.servers, also with a new disk",
            with_id("--no-initial-controllers"),
        ));
    }
    remedies
}

/// Repeats the settings of the command line, without secrets and those that have no bearing on formatting.
fn overrides(settings: &Settings, file: Option<&Path>) -> Vec<String> {
    // With the service's file, every command has the service's default.
    let has_defaults = file.is_some_and(package::is_config_file);
    let repeated = settings.layers().iter().filter_map(|(name, given)| {
        let given = given.first()?;
        let is_repeated = matches!(given.origin, Origin::CommandLine(_))
            && !(has_defaults && given.layer == Layer::Fallback)
            && !name.starts_with("millrace.")
            && table::find_broker(name).is_some_and(|setting| !setting.is_sensitive());
        let value = format!("{name}={}", given.text);
        is_repeated.then(|| format!("--override {}", quoted(&value)))
    });
    repeated.collect()
}

/// As one word of a shell.
fn quoted(text: &str) -> String {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "/.,:=@_-".contains(letter);
    if text.chars().all(is_plain) {
        text.to_owned()
    } else {
        format!("'{}'", text.replace('\'', r"'\''"))
    }
}
