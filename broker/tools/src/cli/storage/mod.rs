//! `millrace storage`: formats log directories and shows their ids, like `kafka-storage.sh`. Shell.

mod format;
mod initial_controllers;
mod password_files;
mod scram;
mod unformatted;

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use admin::text::with_causes;
use anyhow::{Context as _, ensure};
use config::Settings;
use host::random::random_source;
use metadata::uuid::random_id;
use quorum::format::data_dirs;
use quorum::format::meta_properties::MetaProperties;

pub(super) use self::format::format;
pub(super) use self::unformatted::{check_formatted, format_command};
use super::arguments::{FormatArguments, StartArguments, StorageCommand};
use super::{FAILED, configure_like_service, fail, fail_invalid_config, print};

/// The files that the images of Confluent and Apache Kafka generate from the environment. Startup scripts for those
/// images format with them. Millrace's image reads the environment itself, so it has none of them.
const IMAGE_CONFIG_FILES: [&str; 3] = [
    "/etc/kafka/kafka.properties",
    "/opt/kafka/config/server.properties",
    "/opt/kafka/config/kraft/server.properties",
];
/// The default for `log.dir` in `deploy/image/run`.
const IMAGE_DATA_DIR: &str = "/var/lib/kafka/data";

pub(super) fn run(command: &StorageCommand) -> ExitCode {
    match command {
        StorageCommand::RandomUuid => print(&format!("{}\n", random_id(&mut random_source()))),
        StorageCommand::Release(command) => match command.text() {
            Ok(text) => print(&text),
            Err(error) => fail(&error.to_string(), FAILED),
        },
        StorageCommand::Info { config } => {
            let start = StartArguments {
                file: config.clone(),
                ..StartArguments::default()
            };
            run_with(start, &|settings| info(&directories(settings)))
        }
        StorageCommand::Format(arguments) => {
            if let Some(file) = arguments.config.as_deref().filter(|file| !file.exists()) {
                return format_without_file(file, arguments);
            }
            let start = StartArguments {
                file: arguments.config.clone(),
                overrides: arguments.overrides.clone(),
                ..StartArguments::default()
            };
            run_with(start, &|settings| {
                format(settings, arguments).map(Report::success)
            })
        }
        StorageCommand::FormatIfNew(arguments) => run_with(arguments.start.clone(), &|settings| {
            unformatted::format_if_new(settings, arguments).map(Report::success)
        }),
    }
}

fn run_with(start: StartArguments, work: Work<'_>) -> ExitCode {
    let settings = match configure_like_service(start) {
        Ok((settings, _)) => settings,
        Err(error) => return fail_invalid_config(&error),
    };
    match work(&settings) {
        Ok(Report { text, is_ok }) => {
            let printed = print(&text);
            if is_ok {
                printed
            } else {
                ExitCode::from(FAILED)
            }
        }
        Err(error) => fail(&with_causes(&error), FAILED),
    }
}

/// Only a file of Kafka's images may be missing. A call without bootstrap options then does nothing, because the image's
/// startup does the same, and some scripts write their configuration only afterwards. Any other call needs the node's
/// settings in the environment.
fn format_without_file(file: &Path, arguments: &FormatArguments) -> ExitCode {
    let missing = format!("the configuration file {} does not exist", file.display());
    if !IMAGE_CONFIG_FILES.map(Path::new).contains(&file) {
        return fail(&format!("{missing}; nothing was formatted"), FAILED);
    }
    if !format::has_bootstrap_options(arguments) {
        return print(&format!(
            "Nothing was formatted, because {missing}. The image formats the log directories when it starts, with \
             the cluster id in CLUSTER_ID; only a standalone node needs none.\n"
        ));
    }
    let mut start = StartArguments {
        overrides: arguments.overrides.clone(),
        ..StartArguments::default()
    };
    if Path::new(IMAGE_DATA_DIR).is_dir() {
        let default = (String::from("log.dir"), IMAGE_DATA_DIR.to_owned());
        start.defaults.push(default);
    }
    run_with(start, &|settings| {
        let is_given = |name| settings.layers().is_given(name);
        let has_node_id = is_given("node.id") || is_given("broker.id");
        let has_directories = is_given("log.dirs") || is_given("log.dir");
        ensure!(
            has_node_id && has_directories,
            "{missing}, and the environment does not set both KAFKA_NODE_ID and KAFKA_LOG_DIRS; nothing was formatted"
        );
        let source = format!("the settings are those of the environment, because {missing}");
        let text = format::format_in_image(settings, arguments).context(source.clone())?;
        Ok(Report::success(format!("Note: {source}.\n{text}")))
    })
}

type Work<'a> = &'a dyn Fn(&Settings) -> anyhow::Result<Report>;

/// The output of a command. The exit code is a failure unless `is_ok` is set.
struct Report {
    text: String,
    is_ok: bool,
}

impl Report {
    fn success(text: String) -> Self {
        Self { text, is_ok: true }
    }
}

fn directories(settings: &Settings) -> Vec<PathBuf> {
    let mut all = settings.log_dirs.clone();
    if !all
        .iter()
        .any(|directory| data_dirs::is_same(directory, &settings.metadata_dir))
    {
        all.push(settings.metadata_dir.clone());
    }
    all
}

fn info(directories: &[PathBuf]) -> anyhow::Result<Report> {
    let mut text = String::new();
    let mut problems = String::new();
    let mut found = None;
    for directory in directories {
        match read_meta_properties(directory) {
            Ok(identity) => found = found.or(Some(identity)),
            Err(problem) => writeln!(problems, "  {problem}")?,
        }
    }
    let existing: Vec<_> = directories
        .iter()
        .filter(|directory| directory.is_dir())
        .collect();
    if !existing.is_empty() {
        text.push_str(match existing.len() {
            1 => "Found log directory:\n",
            _ => "Found log directories:\n",
        });
        for directory in existing {
            writeln!(text, "  {}", directory.display())?;
        }
        text.push('\n');
    }
    if let Some(MetaProperties {
        cluster_id,
        node_id,
        directory_id,
    }) = found
    {
        writeln!(
            text,
            "Found metadata: {{cluster.id={cluster_id}, directory.id={directory_id}, node.id={node_id}, version=1}}\n"
        )?;
    }
    let is_ok = problems.is_empty();
    if !is_ok {
        let plural = if problems.lines().count() > 1 {
            "s"
        } else {
            ""
        };
        write!(text, "Found problem{plural}:\n{problems}\n")?;
    }
    Ok(Report { text, is_ok })
}

fn read_meta_properties(directory: &Path) -> Result<MetaProperties, String> {
    let name = directory.display();
    if !directory.exists() {
        return Err(format!("{name} does not exist"));
    }
    match MetaProperties::load(directory) {
        Ok(Some(identity)) => Ok(identity),
        Ok(None) => Err(format!("{name} is not formatted.")),
        Err(error) => Err(format!("{name}: {error}")),
    }
}

#[cfg(test)]
mod tests {
    use protocol::types::Uuid;

    use super::*;

    #[test]
    fn an_unformatted_directory_is_reported() {
        let folder = tempfile::tempdir().unwrap();
        let directories = [folder.path().to_owned()];
        let report = info(&directories).unwrap();
        assert!(!report.is_ok && report.text.contains("is not formatted."));
        let identity = MetaProperties {
            cluster_id: String::from("c"),
            node_id: 1,
            directory_id: Uuid::from_u128(7),
        };
        identity.store(folder.path()).unwrap();
        let report = info(&directories).unwrap();
        assert!(
            report.is_ok && report.text.contains("cluster.id=c"),
            "{}",
            report.text
        );
    }
}
