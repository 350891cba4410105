//! Establishes the identity of this broker's directories. Shell: it reads and writes files.

use std::path::Path;

use host::log_dir::{LogDirs, ids};
use host::random::random_source;
use metadata::uuid::random_id;

use super::JoinError;
use crate::format::meta_properties::MetaProperties;

/// The directory's identity, or a new one for an unused directory. Only reads.
pub(super) fn identify(
    data_dir: &Path,
    node_id: i32,
    cluster_id: &str,
) -> Result<MetaProperties, JoinError> {
    if let Some(identity) = MetaProperties::load(data_dir)? {
        identity.check(node_id, None)?;
        if identity.cluster_id != cluster_id {
            return Err(JoinError::OtherCluster {
                directory: data_dir.to_owned(),
                local: identity.cluster_id,
                remote: cluster_id.to_owned(),
            });
        }
        return Ok(identity);
    }
    Ok(MetaProperties {
        cluster_id: cluster_id.to_owned(),
        node_id,
        directory_id: random_id(&mut random_source()),
    })
}

fn load_or_create(
    data_dir: &Path,
    node_id: i32,
    cluster_id: &str,
) -> Result<MetaProperties, JoinError> {
    let identity = identify(data_dir, node_id, cluster_id)?;
    if MetaProperties::load(data_dir)?.is_none() {
        identity.store(data_dir)?;
    }
    Ok(identity)
}

/// Loads or assigns the id of each log directory. An additional directory that belongs to another node goes
/// offline.
pub(super) fn assign_directory_ids(dirs: &LogDirs, primary: &MetaProperties) {
    dirs[0].id.get_or_init(|| primary.directory_id);
    for dir in dirs[1..].iter().filter(|dir| !dir.is_offline()) {
        match load_or_create(&dir.path, primary.node_id, &primary.cluster_id) {
            Ok(found) if ids(dirs, |_| true).contains(&found.directory_id) => {
                dir.take_offline("another log directory has the same directory.id")
            }
            Ok(found) => {
                dir.id.get_or_init(|| found.directory_id);
            }
            Err(error) => dir.take_offline(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unused_directory_gets_an_identity_and_a_foreign_one_is_rejected() {
        let folder = tempfile::tempdir().unwrap();
        let claimed = load_or_create(folder.path(), 2, "ours").unwrap();
        assert_eq!(load_or_create(folder.path(), 2, "ours").unwrap(), claimed);
        assert!(load_or_create(folder.path(), 3, "ours").is_err());
        let other = load_or_create(folder.path(), 2, "theirs")
            .unwrap_err()
            .to_string();
        assert!(other.contains("belongs to cluster ours"), "{other}");
    }
}
