//! Starts a quorum node from its data directory. Shell. The steps are: check the directory's identity, recover
//! the log, determine the voters.

use std::collections::BTreeSet;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use async_channel::Sender;
use config::Settings;
use config::listeners::SecurityProtocol;
use host::random::random_source;
use metadata::delta;
use metadata::image::ClusterImage;
use metadata::records::MetadataRecord;
use metadata::uuid::random_id;
use protocol::types::Uuid;
use raft::{Batch, Node, Quorum, RandomSource, RecoveredState, Snapshot, Voter};
use runtime::clock;

use crate::driver::peers::Peers;
use crate::driver::thread::ControlOptions;
use crate::driver::{DriverError, InitialState, QuorumEvent, RaftDriver};
use crate::format::bootstrap::{BootstrapError, BootstrapMetadata, Intent};
use crate::format::data_dirs::{self, DataDirsError};
use crate::format::initial_quorum::{History, InitialQuorumError, QuorumSources, initial_quorum};
use crate::format::location::is_this_node;
use crate::format::meta_properties::{MetaProperties, MetaPropertiesError};
use crate::log::batches::{self, Entry};
use crate::log::checkpoint;
use crate::log::disk_full::DiskFullPolicy;
use crate::log::metadata_log::{self, MetadataLog, MetadataLogError, RecoveredLog};
use crate::log::voters::{ControlBatches, replica_key, voter};
use crate::node_options::{controller_endpoints, raft_config};

#[derive(Debug, thiserror::Error)]
pub enum ControlError {
    #[error(transparent)]
    MetaProperties(#[from] MetaPropertiesError),
    #[error(transparent)]
    DataDirs(#[from] DataDirsError),
    #[error(transparent)]
    Driver(#[from] DriverError),
    #[error(transparent)]
    InitialQuorum(#[from] InitialQuorumError),
    #[error(transparent)]
    Formatted(#[from] BootstrapError),
    #[error(
        "this node stopped while installing a metadata snapshot; start it once to finish the installation, then retry"
    )]
    HalfInstalled,
    #[error("control thread: {0}")]
    Io(#[from] io::Error),
    #[error("control thread cannot set up its I/O: {cause}")]
    Executor { cause: String },
    #[error("control thread died during startup")]
    Died,
}

impl From<MetadataLogError> for ControlError {
    fn from(error: MetadataLogError) -> Self {
        Self::Driver(error.into())
    }
}

/// The state that is recovered before the executor starts.
#[derive(Debug)]
pub(crate) struct Prepared {
    options: ControlOptions,
    pub identity: MetaProperties,
    directory: PathBuf,
    recovered: RecoveredLog,
}

impl Prepared {
    /// The topics deleted by retained batches that the snapshot covers. These batches are not replayed.
    pub(crate) fn deleted_topics(&self) -> BTreeSet<Uuid> {
        let snapshot = self.recovered.snapshot.as_ref();
        let applied = snapshot.map_or(0, |snapshot| snapshot.end.offset);
        let batches = self.recovered.batches.iter();
        deleted_topics(batches.filter(|batch| batch.next_offset <= applied))
    }

    /// An image with only the SCRAM users stored on this node, because controllers authenticate to each other
    /// before anything is known to be committed. Unreadable data is skipped here; [`start`] reports it.
    pub(crate) fn stored_users(&self) -> ClusterImage {
        let empty = ClusterImage::empty("".into());
        if !self.options.controllers.iter().any(|endpoint| {
            endpoint.security_protocol >= SecurityProtocol::SaslPlaintext.wire_code()
        }) {
            return empty;
        }
        let is_of_user = |record: &MetadataRecord| {
            matches!(
                record,
                MetadataRecord::UserScramCredential(_)
                    | MetadataRecord::RemoveUserScramCredential(_)
            )
        };
        let first = match &self.recovered.snapshot {
            Some(snapshot) => {
                let mut records = Vec::new();
                let keep = |record| records.extend(Some(record).filter(is_of_user));
                checkpoint::scan(&snapshot.data, keep).ok().map(|_| records)
            }
            None => BootstrapMetadata::read(&self.options.data_dir)
                .ok()
                .map(|formatted| formatted.records),
        };
        let records = first
            .into_iter()
            .flatten()
            .chain(records_of(self.recovered.batches.iter()));
        delta::after(&empty, &records.filter(is_of_user).collect::<Vec<_>>()).unwrap_or(empty)
    }

    /// This node as a voter.
    pub(crate) fn voter(&self) -> Voter {
        let identity = &self.identity;
        voter(
            identity.node_id,
            identity.directory_id,
            &self.options.controllers,
        )
    }
}

/// Rejects a directory that belongs to another node or cluster, or with which the node can neither create a cluster
/// nor join one. Read-only.
///
/// # Errors
/// The directory is rejected, or its files are unreadable.
pub fn check_identity(settings: &Settings) -> Result<(), ControlError> {
    let cluster = &settings.cluster;
    if !cluster.has_controller {
        if let Some(identity) = MetaProperties::load(&settings.data_dir)? {
            identity.check(settings.node_id, None)?;
        }
        return Ok(());
    }
    let Some(identity) = MetaProperties::load(&settings.metadata_dir)? else {
        return Ok(()); // the node formats itself
    };
    identity.check(settings.node_id, settings.cluster_id.as_deref())?;
    if data_dirs::has_metadata_log(&settings.metadata_dir) {
        return Ok(()); // `start` checks the quorum when it has read the log
    }
    let endpoints = controller_endpoints(settings);
    let formatted = BootstrapMetadata::read(&settings.metadata_dir)?;
    let own = voter(settings.node_id, identity.directory_id, &endpoints);
    let history = History::without_log(&formatted);
    let quorum = initial_quorum(&QuorumSources {
        own: &own,
        listener: &cluster.controller_listener,
        configured: &cluster.controllers,
        formatted: &formatted,
        history,
        is_this_node: &|server| is_this_node(server, &settings.listeners),
    })?;
    if history == History::Identified && quorum.voters.is_only(own.key) {
        data_dirs::check_unused(settings)?;
    }
    Ok(())
}

/// Loads `meta.properties`, or creates it for a node that formats itself, and recovers the metadata log.
pub(crate) fn prepare(options: ControlOptions) -> Result<Prepared, ControlError> {
    let node_id = options.settings.node_id;
    std::fs::create_dir_all(&options.data_dir)?;
    let found = MetaProperties::load(&options.data_dir)?;
    let identity = match found {
        Some(identity) => {
            identity.check(node_id, options.cluster_id.as_deref())?;
            identity
        }
        None => {
            let mut random = random_source();
            let cluster_id = options.cluster_id.clone();
            let identity = MetaProperties {
                cluster_id: cluster_id.unwrap_or_else(|| random_id(&mut random).to_string()),
                node_id,
                directory_id: random_id(&mut random),
            };
            identity.store(&options.data_dir)?;
            identity
        }
    };
    let directory = options.data_dir.join(metadata_log::DIRECTORY);
    metadata_log::wait_for_segment_locks(&directory).map_err(MetadataLogError::Io)?;
    let local = replica_key(node_id, identity.directory_id);
    let recovered = metadata_log::recover(&directory, local)?;
    if recovered.torn_bytes > 0 {
        tracing::warn!(
            bytes = recovered.torn_bytes,
            "truncated an incomplete write at the end of the metadata log"
        );
    }
    Ok(Prepared {
        options,
        identity,
        directory,
        recovered,
    })
}

/// The topics that these batches delete. Their remaining files may be removed.
fn deleted_topics<'a>(batches: impl Iterator<Item = &'a Batch>) -> BTreeSet<Uuid> {
    let deleted = |record| {
        let MetadataRecord::RemoveTopic(removed) = record else {
            return None;
        };
        Some(removed.topic_id)
    };
    records_of(batches).filter_map(deleted).collect()
}

fn records_of<'a>(
    batches: impl Iterator<Item = &'a Batch>,
) -> impl Iterator<Item = MetadataRecord> {
    let parsed = batches.filter_map(|batch| batches::split(&batch.bytes).ok());
    let entries = parsed
        .flat_map(|(batches, _)| batches)
        .flat_map(|batch| batch.entries().collect::<Vec<_>>());
    entries.filter_map(|entry| match entry {
        Ok(Entry::Record(record)) => Some(record),
        _ => None,
    })
}

/// Creates the Raft node and its driver. No leader is known yet.
pub(crate) fn start(
    prepared: Prepared,
    events: Sender<QuorumEvent>,
    disk_full_policy: DiskFullPolicy,
) -> Result<RaftDriver, ControlError> {
    let local = prepared.voter();
    let Prepared {
        options,
        identity,
        directory,
        mut recovered,
    } = prepared;
    let formatted = BootstrapMetadata::read(&options.data_dir)?;
    let snapshot = recovered.snapshot.take();
    // The bootstrap records of a log that has metadata are never used.
    if snapshot.is_none() && records_of(recovered.batches.iter()).next().is_none() {
        formatted.check_supported()?;
    }
    let stored = StoredQuorum {
        formatted: &formatted,
        log: &recovered,
        snapshot: snapshot.as_ref(),
    };
    let (configured, quorum) = stored.recover(&options, &local)?;
    let is_empty = snapshot.is_none() && recovered.batches.is_empty();
    if is_empty && configured.voters.is_empty() {
        tracing::info!(
            "joining the quorum of controller.quorum.bootstrap.servers; to create a new cluster instead, empty the \
             directory and run millrace storage format with --standalone or --initial-controllers"
        );
    }
    let state = RecoveredState {
        vote: recovered.vote,
        snapshot: snapshot
            .as_ref()
            .map(|snapshot| snapshot.end)
            .unwrap_or_default(),
        quorum: quorum.clone(),
        log_start: recovered.start,
        batches: std::mem::take(&mut recovered.batches),
    };
    let random = Box::new(RandomFn(random_source()));
    let records = Box::new(ControlBatches { configured });
    let config = raft_config(local.clone(), options.timeouts);
    let node = Node::new(config, state, random, records, clock::monotonic());
    let node = node.map_err(DriverError::from)?;
    let initial_state = InitialState {
        node,
        lost_records: recovered.lost_records,
        log: MetadataLog::open(&directory, recovered, disk_full_policy)?,
        cluster_id: Arc::from(identity.cluster_id.as_str()),
        local,
        quorum,
        snapshot,
        peers: Peers::new(
            identity.node_id,
            options.listener.clone(),
            options.configured,
        ),
        bootstrap: formatted.records,
    };
    let (settings, bytes) = (options.settings, options.snapshot_bytes);
    Ok(RaftDriver::new(
        initial_state,
        settings,
        bytes,
        options.listener,
        events,
    )?)
}

/// What the metadata directory holds about the quorum.
pub(crate) struct StoredQuorum<'a> {
    pub formatted: &'a BootstrapMetadata,
    pub log: &'a RecoveredLog,
    pub snapshot: Option<&'a Snapshot>,
}

impl StoredQuorum<'_> {
    /// Returns the initial quorum, which applies if neither log nor snapshot names voters, and the quorum as of the
    /// snapshot.
    pub(crate) fn recover(
        &self,
        options: &ControlOptions,
        own: &Voter,
    ) -> Result<(Quorum, Quorum), ControlError> {
        let snapshot_quorum = match self.snapshot {
            Some(snapshot) => checkpoint::scan(&snapshot.data, drop).map_err(DriverError::from)?,
            None => Quorum::default(),
        };
        let configured = initial_quorum(&QuorumSources {
            own,
            listener: &options.listener,
            configured: &options.configured,
            formatted: self.formatted,
            history: self.history(&snapshot_quorum, own),
            is_this_node: &|server| is_this_node(server, &options.listeners),
        })?;
        Ok(match snapshot_quorum.kraft_version {
            0 => (configured.clone(), configured),
            _ => (configured, snapshot_quorum),
        })
    }

    fn history(&self, snapshot_quorum: &Quorum, own: &Voter) -> History {
        let newest_first = || self.log.batches.iter().rev();
        let in_log = newest_first().find_map(|batch| batch.voters.as_ref());
        let in_snapshot = (snapshot_quorum.kraft_version > 0).then_some(&snapshot_quorum.voters);
        if let Some(voters) = in_log.or(in_snapshot) {
            let is_sole_voter = voters.is_only(own.key);
            return History::DynamicQuorum { is_sole_voter };
        }
        let is_empty = self.snapshot.is_none() && self.log.batches.is_empty();
        if is_empty || self.formatted.intent == Some(Intent::Join) {
            return History::without_log(self.formatted);
        }
        let has_led_alone = match newest_first().find_map(batches::electorate) {
            Some(voters) => voters.iter().all(|id| *id == own.key.id),
            None => self.log.vote.voted.is_some_and(|key| key.id == own.key.id),
        };
        if has_led_alone {
            History::Standalone
        } else {
            History::StaticQuorum
        }
    }
}

struct RandomFn<F>(F);

impl<F> std::fmt::Debug for RandomFn<F> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("RandomFn")
    }
}

impl<F: FnMut() -> u64> RandomSource for RandomFn<F> {
    fn next_u64(&mut self) -> u64 {
        (self.0)()
    }
}
