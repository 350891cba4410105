//! Loads the configuration from files, the environment and the command line. Shell: files.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use host::directory::LOCK_FILE;
use host::log_dir::ADDITIONAL_DIR_MARKER;

use super::effective::{Machine, Settings};
use super::environment;
use super::exposure;
use super::layers::{Given, Layer, Layers};
use super::memory;
use super::problem::{ConfigError, Notice, Origin, Problem, Severity};
use super::properties;
use super::providers::{self, Sources};
use super::setting::list_elements;

/// Where container images of Kafka mount a file.
pub const MOUNTED_FILE: &str = "/mnt/shared/config/server.properties";

/// Configuration files are small. A larger file was named by mistake.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// A value from the command line. Later ones take precedence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Override {
    pub name: String,
    pub value: String,
    pub flag: &'static str,
}

/// The sources of the configuration.
#[derive(Clone, Debug, Default)]
pub struct Inputs {
    pub file: Option<PathBuf>,
    /// Read when it exists.
    pub mounted_file: PathBuf,
    pub environment: Vec<(String, String)>,
    pub overrides: Vec<Override>,
    /// Values that apply if no other source has one.
    pub defaults: Vec<Override>,
}

/// Reads, validates and resolves the configuration. Precedence, highest first: command line,
/// environment, the given file, the mounted file, `--default`, machine-dependent defaults, table
/// defaults.
///
/// # Errors
/// A file that cannot be read, or every problem with its values.
pub fn load(inputs: &Inputs, machine: &Machine) -> Result<(Settings, Vec<Notice>), ConfigError> {
    let mut layers = Layers::default();
    add_values(&mut layers, Layer::Fallback, &inputs.defaults);
    match read_file(&inputs.mounted_file) {
        Err(ConfigError::Unreadable { source, .. })
            if source.kind() == io::ErrorKind::NotFound
                || source.kind() == io::ErrorKind::NotADirectory => {}
        text => add_file(
            &mut layers,
            Layer::MountedFile,
            &inputs.mounted_file,
            &text?,
        ),
    }
    if let Some(file) = &inputs.file {
        add_file(&mut layers, Layer::File, file, &read_file(file)?);
    }
    let variables = environment::without_empty(&inputs.environment);
    let assignments = environment::assignments(&variables);
    let listeners = environment::advertised_listeners(&assignments);
    let assignments = assignments
        .into_iter()
        .map(|assignment| (Layer::Environment, assignment));
    let listeners = listeners.map(|assignment| (Layer::Fallback, assignment));
    for (layer, assignment) in assignments.chain(listeners) {
        let text = assignment.value;
        let origin = Origin::Environment(assignment.variable);
        layers.add(
            &assignment.name,
            Given {
                layer,
                text,
                origin,
            },
        );
    }
    add_values(&mut layers, Layer::CommandLine, &inputs.overrides);
    let sources = provider_sources(&inputs.environment);
    providers::resolve(&mut layers, &sources).map_err(ConfigError::Invalid)?;
    if let Some((name, given)) = ordered_directories(&layers) {
        layers.add(name, given);
    }
    let (mut settings, mut notices) = resolve(layers, machine).map_err(ConfigError::Invalid)?;
    notices.extend(exposure::warnings(&settings));
    notices.extend(environment::notice(&variables));
    notices.extend(keep_stored_cluster_id(&mut settings));

    Ok((settings, notices))
}

/// Resolves the settings, and again if their shards or roles change some defaults.
fn resolve(mut layers: Layers, machine: &Machine) -> Result<(Settings, Vec<Notice>), Vec<Problem>> {
    let defaults = memory::Defaults::add(&mut layers, machine.memory_bytes);
    let (settings, notices) = Settings::resolve(layers.clone(), machine)?;
    let changes_defaults = |defaults: memory::Defaults| {
        defaults.add_for_shards(&mut layers, settings.shards)
            | defaults.add_partitions_max(&mut layers, settings.cluster.has_broker)
    };
    if defaults.is_some_and(changes_defaults) {
        return Settings::resolve(layers, machine);
    }
    Ok((settings, notices))
}

/// Resolves the config provider references of key stores and trust stores again, because mounted
/// secrets are renewed in place.
pub fn with_current_stores(layers: &Layers) -> Layers {
    providers::resolve_stores_again(layers, &provider_sources(&process_environment()))
}

/// The environment variables of this process, without those that are not UTF-8.
pub fn process_environment() -> Vec<(String, String)> {
    std::env::vars_os()
        .filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()))
        .collect()
}

pub(crate) fn provider_sources(variables: &[(String, String)]) -> Sources<'_> {
    Sources {
        variables,
        file: &|path| read_file(path).ok(),
    }
}

/// Moves the directory that was first on earlier runs to the front, whatever the configured order,
/// because it holds the node's identity.
fn ordered_directories(layers: &Layers) -> Option<(&'static str, Given)> {
    let configured = |name| {
        let given = layers.given(name).first()?;
        (!given.text.trim().is_empty()).then(|| (name, given.clone()))
    };
    let (name, given) = configured("log.dirs").or_else(|| configured("log.dir"))?;
    let mut directories: Vec<_> = list_elements(&given.text).collect();
    let has = |directory: &str, file| Path::new(directory).join(file).exists();
    let first = (0..directories.len()).min_by_key(|index| {
        (
            has(directories[*index], ADDITIONAL_DIR_MARKER),
            !has(directories[*index], LOCK_FILE),
        )
    })?;
    directories[..=first].rotate_right(1);
    let text = directories.join(",");
    (first > 0).then_some((name, Given { text, ..given }))
}

/// [`environment::INITIAL_CLUSTER_ID`] is for a new data directory; one that has an identity keeps it.
fn keep_stored_cluster_id(settings: &mut Settings) -> Option<Notice> {
    let origin = Origin::Environment(environment::INITIAL_CLUSTER_ID.to_owned());
    let given = settings.value_of("cluster.id")?;
    if given.origin != Some(&origin) {
        return None;
    }
    let bytes = fs::read(settings.metadata_dir.join("meta.properties")).ok()?;
    let stored = properties::parse(&properties::decode(&bytes));
    let stored = stored
        .into_iter()
        .find(|property| property.name == "cluster.id")?;
    if stored.value == given.text.trim() {
        return None;
    }
    let reason = format!(
        "not used: the data directory belongs to cluster {}",
        stored.value
    );
    settings.cluster_id = Some(stored.value);
    Some(Notice {
        severity: Severity::Warning,
        names: vec![("cluster.id".to_owned(), origin)],
        reason,
    })
}

fn add_values(layers: &mut Layers, layer: Layer, values: &[Override]) {
    for Override { name, value, flag } in values {
        let text = value.clone();
        let origin = Origin::CommandLine(flag);
        layers.add(
            name,
            Given {
                layer,
                text,
                origin,
            },
        );
    }
}

pub(crate) fn read_file(path: &Path) -> Result<String, ConfigError> {
    let unreadable = |source| ConfigError::Unreadable {
        path: path.to_owned(),
        source,
    };
    let bytes = fs::metadata(path).map_err(unreadable)?.len();
    if bytes > FILE_BYTES_MAX {
        let path = path.to_owned();
        let bytes_max = FILE_BYTES_MAX;
        return Err(ConfigError::TooLong {
            path,
            bytes,
            bytes_max,
        });
    }
    let bytes = fs::read(path).map_err(unreadable)?;
    Ok(properties::decode(&bytes))
}

fn add_file(layers: &mut Layers, layer: Layer, path: &Path, text: &str) {
    let path: Arc<str> = path.to_string_lossy().into();
    for property in properties::parse(text) {
        let origin = Origin::File {
            path: Arc::clone(&path),
            line: property.line,
        };
        layers.add(
            &property.name,
            Given {
                layer,
                text: property.value,
                origin,
            },
        );
    }
}
