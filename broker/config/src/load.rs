//! Loads the configuration from files, the environment and the command line. Shell: files.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use host::directory::LOCK_FILE;
use host::log_dir::FURTHER_MARK;

use super::effective::{Machine, Settings};
use super::environment;
use super::exposure;
use super::layers::{Given, Layer, Layers};
use super::memory;
use super::problem::{ConfigError, Notice, Place, Weight};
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
    if let Some(bytes) = machine.memory_bytes {
        memory::add_defaults(&mut layers, bytes);
    }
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
    let assignments = assignments.into_iter().map(|a| (Layer::Environment, a));
    let listeners = listeners.map(|a| (Layer::Fallback, a));
    for (layer, assignment) in assignments.chain(listeners) {
        let (text, place) = (assignment.value, Place::Environment(assignment.variable));
        layers.add(&assignment.name, Given { layer, text, place });
    }
    add_values(&mut layers, Layer::CommandLine, &inputs.overrides);
    let sources = provider_sources(&inputs.environment);
    providers::resolve(&mut layers, &sources).map_err(ConfigError::Invalid)?;
    if let Some((name, given)) = ordered_directories(&layers) {
        layers.add(name, given);
    }
    let (mut settings, mut notices) =
        Settings::resolve(layers, machine).map_err(ConfigError::Invalid)?;
    notices.extend(exposure::warnings(&settings));
    notices.extend(environment::notice(&variables));
    notices.extend(keep_identity(&mut settings));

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
    let of = |name| {
        let given = layers.given(name).first()?;
        (!given.text.trim().is_empty()).then(|| (name, given.clone()))
    };
    let (name, given) = of("log.dirs").or_else(|| of("log.dir"))?;
    let mut directories: Vec<_> = list_elements(&given.text).collect();
    let has = |directory: &str, file| Path::new(directory).join(file).exists();
    let first = (0..directories.len()).min_by_key(|at| {
        (
            has(directories[*at], FURTHER_MARK),
            !has(directories[*at], LOCK_FILE),
        )
    })?;
    directories[..=first].rotate_right(1);
    let text = directories.join(",");
    (first > 0).then_some((name, Given { text, ..given }))
}

/// [`environment::IDENTITY_OF_NEW_DATA`] is for a new data directory; one that has an identity keeps it.
fn keep_identity(settings: &mut Settings) -> Option<Notice> {
    let place = Place::Environment(environment::IDENTITY_OF_NEW_DATA.to_owned());
    let given = settings.value_of("cluster.id")?;
    if given.place != Some(&place) {
        return None;
    }
    let bytes = fs::read(settings.metadata_dir.join("meta.properties")).ok()?;
    let kept = properties::parse(&properties::decode(&bytes));
    let kept = kept
        .into_iter()
        .find(|property| property.name == "cluster.id")?;
    if kept.value == given.text.trim() {
        return None;
    }
    let reason = format!(
        "not used: the data directory belongs to cluster {}",
        kept.value
    );
    settings.cluster_id = Some(kept.value);
    Some(Notice {
        weight: Weight::Warning,
        names: vec![("cluster.id".to_owned(), place)],
        reason,
    })
}

fn add_values(layers: &mut Layers, layer: Layer, values: &[Override]) {
    for Override { name, value, flag } in values {
        let (text, place) = (value.clone(), Place::CommandLine(flag));
        layers.add(name, Given { layer, text, place });
    }
}

pub fn read_file(path: &Path) -> Result<String, ConfigError> {
    let unreadable = |source| ConfigError::Unreadable {
        path: path.to_owned(),
        source,
    };
    let bytes = fs::metadata(path).map_err(unreadable)?.len();
    if bytes > FILE_BYTES_MAX {
        let (path, bytes_max) = (path.to_owned(), FILE_BYTES_MAX);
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
        let place = Place::File {
            path: Arc::clone(&path),
            line: property.line,
        };
        layers.add(
            &property.name,
            Given {
                layer,
                text: property.value,
                place,
            },
        );
    }
}
