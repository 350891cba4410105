//! `millrace storage format`: writes the directories' ids, and the initial voters, features and
//! SCRAM users of a new cluster. Shell. It validates and writes the same as Kafka's tool, except
//! that a standalone node may omit all options, and that the same command may be repeated.

use std::fmt::Write as _;
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context as _, anyhow, bail};
use bytes::Bytes;
use config::Settings;
use controller::initial_features::{FeatureOptions, initial_levels};
use host::owner::as_owner_of;
use host::random::random_source;
use metadata::image::METADATA_VERSION;
use metadata::records::MetadataRecord;
use metadata::uuid::random_id;
use protocol::releases::name_of;
use protocol::types::Uuid;
use quorum::format::bootstrap::{BootstrapMetadata, Intent};
use quorum::format::meta_properties::MetaProperties;
use quorum::format::{data_dirs, location};
use quorum::log::voters::{uuid_of, voter};
use quorum::node_options::controller_endpoints;
use raft::{Quorum, Voter, VoterSet};

use super::unformatted::check_name;
use super::{directories, initial_controllers, password_files, scram};
use crate::cli::arguments::FormatArguments;

/// The first `metadata.version` level that supports SCRAM credentials.
const SCRAM_LEVEL: i16 = 11;

/// Formats the unformatted directories and returns the text to print.
pub(crate) fn format(settings: &Settings, arguments: &FormatArguments) -> anyhow::Result<String> {
    data_dirs::check_all(settings)?;
    let bootstrap = Bootstrap::new(settings, arguments)?;
    let mut cluster_id = arguments.cluster_id.clone();
    let mut unformatted = Vec::new();
    for directory in directories(settings) {
        match MetaProperties::load(&directory)? {
            None => unformatted.push(directory),
            Some(found) => {
                found.check(settings.node_id, cluster_id.as_deref())?;
                if data_dirs::is_same(&directory, &settings.metadata_dir)
                    && settings.cluster.has_controller
                    && !arguments.ignore_formatted
                    && !bootstrap.is_repeated(&directory, &found, arguments)?
                {
                    let directory = directory.display();
                    bail!(
                        "Log directory {directory} is already formatted. Use --ignore-formatted to ignore this directory \
                         and format the others."
                    );
                }
                cluster_id = Some(found.cluster_id);
            }
        }
    }
    if unformatted.is_empty() {
        return Ok(String::from(
            "All of the log directories are already formatted.\n",
        ));
    }
    unformatted.iter().try_for_each(|path| check_name(path))?;
    let is_static = settings.cluster.has_static_voters();
    let has_others = bootstrap.has_explicit_quorum
        || !settings.cluster.has_controller
        || (is_static && !location::is_alone(settings));
    let cluster_id = match cluster_id.or_else(|| settings.cluster_id.clone()) {
        Some(id) => id,
        None if has_others => {
            bail!("--cluster-id is missing: all nodes of a cluster have the same")
        }
        None => random_id(&mut random_source()).to_string(),
    };
    let mut text = String::new();
    for directory in unformatted {
        let kind = as_owner_of(&directory, || {
            bootstrap.write(&directory, settings, &cluster_id)
        })?;
        let name = directory.display();
        let version = bootstrap.version;
        writeln!(
            text,
            "Formatting {kind} {name} with metadata.version {version}."
        )?;
    }
    Ok(text)
}

/// Like [`format`], for a startup script of Kafka's images. It runs at every startup, often with a random cluster id. So
/// with `--ignore-formatted`, the cluster id of a formatted directory or the configured one takes precedence.
pub(super) fn format_in_image(
    settings: &Settings,
    arguments: &FormatArguments,
) -> anyhow::Result<String> {
    let mut has_cluster_id = settings.cluster_id.is_some();
    for directory in directories(settings) {
        has_cluster_id |= MetaProperties::load(&directory)?.is_some();
    }
    let is_overridden = has_cluster_id && arguments.ignore_formatted;
    let arguments = FormatArguments {
        cluster_id: arguments.cluster_id.clone().filter(|_| !is_overridden),
        ..arguments.clone()
    };
    format(settings, &arguments)
}

/// Whether the arguments specify voters, features or users.
pub(super) fn has_bootstrap_options(arguments: &FormatArguments) -> bool {
    arguments.standalone
        || arguments.no_initial_controllers
        || arguments.initial_controllers.is_some()
        || arguments.release_version.is_some()
        || !arguments.feature.is_empty()
        || has_users(arguments)
}

fn has_users(arguments: &FormatArguments) -> bool {
    !(arguments.add_scram.is_empty() && arguments.add_scram_from.is_empty())
}

/// The state that a node finds at its first startup.
struct Bootstrap {
    /// Id of the metadata directory.
    directory_id: Uuid,
    quorum: Option<Quorum>,
    records: Vec<MetadataRecord>,
    /// The name of its `metadata.version`.
    version: &'static str,
    /// Whether this controller was given `--initial-controllers` or `--no-initial-controllers`.
    has_explicit_quorum: bool,
    intent: Option<Intent>,
}

impl Bootstrap {
    fn new(settings: &Settings, arguments: &FormatArguments) -> anyhow::Result<Self> {
        let endpoints = controller_endpoints(settings);
        let own = voter(
            settings.node_id,
            random_id(&mut random_source()),
            &endpoints,
        );
        let is_static = settings.cluster.has_static_voters();
        let quorum = initial_voters(settings, arguments, &own)?;
        let voters = quorum.as_ref().map(|quorum| &quorum.voters);
        let listed = voters.and_then(|voters| voters.get(own.key.id));
        let has_explicit_quorum =
            arguments.initial_controllers.is_some() || arguments.no_initial_controllers;
        let (level, mut records) = feature_records(arguments, !is_static)?;
        records.extend(user_records(arguments, &[])?);
        Ok(Self {
            directory_id: uuid_of(listed.unwrap_or(&own).key),
            records,
            version: name_of(level),
            has_explicit_quorum: has_explicit_quorum && settings.cluster.has_controller,
            intent: intent(settings, arguments).filter(|_| quorum.is_none()),
            quorum,
        })
    }

    /// Whether a formatted metadata directory already has everything that the arguments specify.
    fn is_repeated(
        &self,
        directory: &Path,
        identity: &MetaProperties,
        arguments: &FormatArguments,
    ) -> anyhow::Result<bool> {
        let stored = BootstrapMetadata::read(directory)?;
        // The initial voters are deleted with the first records of the log.
        let are_deleted = stored.quorum.is_none() && data_dirs::has_metadata_log(directory);
        let has_same_voters =
            are_deleted || voter_ids(stored.quorum.as_ref()) == voter_ids(self.quorum.as_ref());
        let was_formatted_to_join = stored.intent == Some(Intent::Join);
        let has_quorum = if arguments.no_initial_controllers {
            was_formatted_to_join
        } else if self.has_explicit_quorum {
            has_same_voters && identity.directory_id == self.directory_id
        } else {
            !arguments.standalone || (has_same_voters && !was_formatted_to_join)
        };
        let release = arguments.release_version.as_ref().map(|_| METADATA_VERSION);
        let features = arguments.feature.iter().map(|(name, _)| name.as_str());
        let has_level = |name| level_of(&stored.records, name) == level_of(&self.records, name);
        let has_levels = features.chain(release).all(has_level);
        let users = user_records(arguments, &stored.records)?;
        Ok(has_quorum && has_levels && users.iter().all(|user| stored.records.contains(user)))
    }

    /// Formats one directory and returns a description of its kind.
    fn write(
        &self,
        directory: &Path,
        settings: &Settings,
        cluster_id: &str,
    ) -> anyhow::Result<&'static str> {
        let is_metadata = data_dirs::is_same(directory, &settings.metadata_dir);
        let quorum = self.quorum.clone().filter(|_| is_metadata);
        let kind = match &quorum {
            None if is_metadata => "metadata directory",
            None => "data directory",
            Some(quorum) if quorum.voters.get(settings.node_id).is_some() => {
                "dynamic metadata voter directory"
            }
            Some(_) => "dynamic metadata directory",
        };
        let identity = MetaProperties {
            cluster_id: cluster_id.to_owned(),
            node_id: settings.node_id,
            directory_id: if is_metadata {
                self.directory_id
            } else {
                random_id(&mut random_source())
            },
        };
        let formatted = BootstrapMetadata {
            quorum,
            records: self.records.clone(),
            intent: self.intent.filter(|_| is_metadata),
        };
        let written = std::fs::create_dir_all(directory).and_then(|()| formatted.write(directory));
        written.with_context(|| directory.display().to_string())?;
        identity.store(directory)?; // written last, because it marks the directory as formatted
        Ok(kind)
    }
}

/// Returns the initial voters, or `None` if the node joins a cluster or has static voters.
fn initial_voters(
    settings: &Settings,
    arguments: &FormatArguments,
    own: &Voter,
) -> anyhow::Result<Option<Quorum>> {
    let cluster = &settings.cluster;
    let is_static = cluster.has_static_voters();
    if is_static && (arguments.initial_controllers.is_some() || arguments.standalone) {
        bail!(
            "You cannot specify controller.quorum.voters and format the node with --initial-controllers or --standalone. If \
             you want to use dynamic quorum, please remove controller.quorum.voters and specify \
             controller.quorum.bootstrap.servers instead."
        );
    }
    if arguments.standalone && !cluster.has_controller {
        bail!("You can only use --standalone on a controller.");
    }
    let listener = &cluster.controller_listener;
    let voters = match &arguments.initial_controllers {
        Some(list) => initial_controllers::parse(list, listener)
            .map_err(|text| anyhow!("--initial-controllers: {text}"))?,
        None if arguments.standalone => VoterSet::new([own.clone()]),
        None if arguments.no_initial_controllers || !cluster.has_controller || is_static => {
            return Ok(None);
        }
        // Without an option there is nothing to decide for a formatted metadata directory.
        None if MetaProperties::load(&settings.metadata_dir)?.is_some() => return Ok(None),
        None if !location::is_alone(settings) => bail!(
            "controller.quorum.bootstrap.servers names other nodes: pass --no-initial-controllers to join their cluster, or \
             --initial-controllers or --standalone to create one"
        ),
        None => {
            data_dirs::check_unused(settings)?;
            VoterSet::new([own.clone()])
        }
    };
    // The voters are not recorded if the node has no controller listener.
    let has_addresses = voters.iter().all(|voter| !voter.endpoints.is_empty());
    Ok(has_addresses.then(|| Quorum {
        kraft_version: 1,
        voters: Arc::new(voters),
    }))
}

/// What a directory without initial voters is for. It is `None` for a broker, and for one of several static voters.
fn intent(settings: &Settings, arguments: &FormatArguments) -> Option<Intent> {
    let cluster = &settings.cluster;
    let addresses = cluster.controllers.iter();
    let static_voters = addresses.filter(|address| address.id.is_some()).count();
    if !cluster.has_controller {
        None
    } else if arguments.no_initial_controllers {
        Some(Intent::Join)
    } else {
        (static_voters <= 1).then_some(Intent::Lead)
    }
}

fn voter_ids(quorum: Option<&Quorum>) -> Vec<i32> {
    quorum.map_or_else(Vec::new, |quorum| quorum.voters.ids().collect())
}

/// A feature without a record has level 0.
fn level_of(records: &[MetadataRecord], name: &str) -> i16 {
    let level = records.iter().find_map(|record| {
        let MetadataRecord::FeatureLevel(feature) = record else {
            return None;
        };
        (feature.name == name).then_some(feature.feature_level)
    });
    level.unwrap_or(0)
}

/// The level of `metadata.version`, and the records of all levels.
fn feature_records(
    arguments: &FormatArguments,
    has_dynamic_quorum: bool,
) -> anyhow::Result<(i16, Vec<MetadataRecord>)> {
    let chosen = FeatureOptions {
        release: arguments.release_version.as_deref(),
        levels: &arguments.feature,
        has_dynamic_quorum,
    };
    let records = initial_levels(&chosen).map_err(anyhow::Error::msg)?;
    let level = level_of(&records, METADATA_VERSION);
    if has_users(arguments) && level < SCRAM_LEVEL {
        let name = name_of(SCRAM_LEVEL);
        bail!("SCRAM is only supported in metadata.version {name} or later.");
    }
    Ok((level, records))
}

/// The records of the SCRAM users. They take the salts of the users in `stored`, in order, so that the same
/// arguments result in equal records.
fn user_records(
    arguments: &FormatArguments,
    stored: &[MetadataRecord],
) -> anyhow::Result<Vec<MetadataRecord>> {
    let mut stored_salts = stored.iter().filter_map(|record| {
        let MetadataRecord::UserScramCredential(user) = record else {
            return None;
        };
        Some(user.salt.clone())
    });
    let new_salt = || Bytes::from(sasl::scram::nonce()); // in the form of the decoy salts
    let mut salt = || stored_salts.next().unwrap_or_else(new_salt);
    let mut records = Vec::new();
    for user in &arguments.add_scram {
        let credential = scram::credential(user, salt());
        records.extend(credential.map_err(|text| anyhow!("--add-scram: {text}"))?);
    }
    for (mechanism, directory) in &arguments.add_scram_from {
        for (user, password) in password_files::read(Path::new(directory))? {
            let credential = scram::of_password(mechanism, &user, &password, salt());
            records.extend(credential.map_err(|text| anyhow!("--add-scram-from: {text}"))?);
        }
    }
    Ok(records)
}
