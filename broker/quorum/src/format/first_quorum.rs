//! Determines the initial voters of a node that has no metadata log, before anything is written. Shell. Startup and
//! `storage format` share it, so they reject the same configurations.

use config::Settings;
use raft::{Quorum, Voter};

use crate::format::bootstrap::BootstrapMetadata;
use crate::format::data_dirs;
use crate::format::initial_quorum::{History, InitialQuorumError, QuorumSources, initial_quorum};
use crate::format::location::locate;

/// # Errors
/// The node would create a cluster although its configuration or one of its directories points to another.
pub fn first_quorum(
    settings: &Settings,
    own: &Voter,
    formatted: &BootstrapMetadata,
    history: History,
) -> Result<Quorum, InitialQuorumError> {
    let quorum = initial_quorum(&QuorumSources {
        own,
        listener: &settings.cluster.controller_listener,
        configured: &settings.cluster.controllers,
        formatted,
        history,
        locate: &|server| locate(server, &settings.listeners),
    })?;
    let is_unformatted = matches!(history, History::Unformatted { .. } | History::Identified);
    let mut directories = settings.log_dirs.iter();
    if is_unformatted
        && quorum.voters.is_only(own.key)
        && !data_dirs::has_metadata_log(&settings.metadata_dir)
        && let Some(directory) = directories.find(|path| data_dirs::belongs_to_cluster(path))
    {
        return Err(InitialQuorumError::MetadataLost(directory.clone()));
    }
    Ok(quorum)
}
