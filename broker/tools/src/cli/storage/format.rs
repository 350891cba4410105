//! `millrace storage format`: writes the directories' ids, and the initial voters, features and
//! SCRAM users of a new cluster. Shell. It validates and writes the same as Kafka's tool, except
//! that a standalone node may omit all options.

use std::fmt::Write as _;
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context as _, anyhow, bail};
use bytes::Bytes;
use config::Settings;
use controller::initial_features::{FeatureOptions, initial_levels};
use host::owner::as_owner_of;
use host::random::random_source;
use metadata::records::MetadataRecord;
use metadata::uuid::random_id;
use protocol::releases::name_of;
use protocol::types::Uuid;
use quorum::format::bootstrap::BootstrapMetadata;
use quorum::format::data_dirs;
use quorum::format::initial_quorum::{QuorumSources, initial_quorum};
use quorum::format::meta_properties::MetaProperties;
use quorum::log::voters::{uuid_of, voter};
use quorum::node_options::controller_endpoints;
use raft::{Quorum, Voter, VoterSet};

use super::{directories, initial_controllers, password_files, scram};
use crate::cli::arguments::FormatArguments;

/// The first `metadata.version` level that supports SCRAM credentials.
const SCRAM_LEVEL: i16 = 11;

/// Formats the unformatted directories and returns the text to print.
pub(crate) fn format(settings: &Settings, arguments: &FormatArguments) -> anyhow::Result<String> {
    if settings.cluster.has_controller {
        data_dirs::check(&settings.data_dir, &settings.metadata_dir)?
    } else {
        data_dirs::check_broker_only(&settings.data_dir)?
    }
    let bootstrap = Bootstrap::new(settings, arguments)?;
    let mut cluster_id = arguments.cluster_id.clone();
    let mut unformatted = Vec::new();
    for directory in directories(settings) {
        match MetaProperties::load(&directory)? {
            None => unformatted.push(directory),
            Some(found) => {
                found.check(settings.node_id, cluster_id.as_deref())?;
                let is_other = directory == settings.metadata_dir
                    && bootstrap.has_explicit_quorum
                    && found.directory_id != bootstrap.directory_id;
                if is_other && !arguments.ignore_formatted {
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
    let has_others = bootstrap.has_explicit_quorum || !settings.cluster.has_controller;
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
        let (level, records) = initial_records(arguments, !is_static)?;
        Ok(Self {
            directory_id: uuid_of(listed.unwrap_or(&own).key),
            records,
            version: name_of(level),
            has_explicit_quorum: has_explicit_quorum && settings.cluster.has_controller,
            quorum,
        })
    }

    /// Formats one directory and returns a description of its kind.
    fn write(
        &self,
        directory: &Path,
        settings: &Settings,
        cluster_id: &str,
    ) -> anyhow::Result<&'static str> {
        let is_metadata = *directory == settings.metadata_dir;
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
        let records = self.records.clone();
        let written = std::fs::create_dir_all(directory)
            .and_then(|()| BootstrapMetadata { quorum, records }.write(directory));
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
        None => {
            let found = QuorumSources {
                own,
                listener,
                configured: &cluster.controllers,
                formatted: None,
                is_standalone: true,
                is_own_host: host::host_name::is_own,
            };
            return Ok(Some(initial_quorum(found)?).filter(|quorum| quorum.kraft_version > 0));
        }
    };
    // The voters are not recorded if the node has no controller listener.
    let has_addresses = voters.iter().all(|voter| !voter.endpoints.is_empty());
    Ok(has_addresses.then(|| Quorum {
        kraft_version: 1,
        voters: Arc::new(voters),
    }))
}

/// The level of `metadata.version`, and the records of all levels and users.
fn initial_records(
    arguments: &FormatArguments,
    has_dynamic_quorum: bool,
) -> anyhow::Result<(i16, Vec<MetadataRecord>)> {
    let chosen = FeatureOptions {
        release: arguments.release_version.as_deref(),
        levels: &arguments.feature,
        has_dynamic_quorum,
    };
    let mut records = initial_levels(&chosen).map_err(anyhow::Error::msg)?;
    let level = match records.first() {
        Some(MetadataRecord::FeatureLevel(version)) => version.feature_level,
        _ => 0,
    };
    let has_users = !(arguments.add_scram.is_empty() && arguments.add_scram_from.is_empty());
    if has_users && level < SCRAM_LEVEL {
        let name = name_of(SCRAM_LEVEL);
        bail!("SCRAM is only supported in metadata.version {name} or later.");
    }
    let salt = || Bytes::from(sasl::scram::nonce()); // in the form of the decoy salts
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
    Ok((level, records))
}
