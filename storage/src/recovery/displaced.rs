//! Handles renamed and unknown partition directories at startup. Shell.
//!
//! Only directories of topics that the metadata has deleted are removed. An unknown topic may be
//! due to metadata restored from a backup, to a disk from elsewhere, or to a deletion that only a
//! snapshot reflects. Its directory is renamed to `-stray` if this broker wrote it, and is renamed
//! back once the metadata knows the topic.

use std::io;
use std::path::{Path, PathBuf};

use super::Topics;
use crate::log::DirectoryTopic;
use crate::log::directory::{self, DELETED_SUFFIX, STRAY_SUFFIX};
use crate::log::partition_dir::{remove_own, rename_for_deletion, set_aside, topic_of};
use runtime::ring::Ring;

/// Resumes interrupted deletions, and restores the `-stray` directories of known topics.
pub(super) async fn resolve_displaced(
    ring: &Ring,
    data_dir: &Path,
    topics: &Topics<'_>,
) -> io::Result<()> {
    let mut is_synced = false;
    for entry in ring.list_dir(data_dir)? {
        let name = entry.name();
        let path = data_dir.join(&entry.name);
        if let Some(before) = directory::name_before(name, STRAY_SUFFIX) {
            if is_of_known_topic(ring, &path, &before, topics)? {
                restore_stray(ring, &path, &data_dir.join(before), topics).await?;
            } else if is_of_deleted_topic(ring, &path, topics)? {
                remove_own(ring, &path).await?;
            }
        } else if directory::name_before(name, directory::MOVED_SUFFIX).is_some() {
            ring.sync_dir(data_dir).await?;
            remove_own(ring, &path).await?;
        } else if directory::name_before(name, directory::FUTURE_SUFFIX).is_some() {
            if is_of_deleted_topic(ring, &path, topics)? {
                remove_own(ring, &path).await?;
            }
        } else if let Some(before) = directory::name_before(name, DELETED_SUFFIX) {
            if is_of_known_topic(ring, &path, &before, topics)? {
                tracing::warn!(
                    "kept {}: it was being deleted, but its topic exists in the metadata",
                    path.display()
                );
                continue;
            }
            if !is_synced {
                // The rename may not be durable yet, and a power failure would bring back part of
                // the log.
                ring.sync_dir(data_dir).await?;
                is_synced = true;
            }
            remove_own(ring, &path).await?;
        }
    }
    Ok(())
}

/// Checks the directories that the inventory does not list. Removes those of deleted topics, and
/// logs those of unknown topics.
pub(super) async fn check_unlisted(
    ring: &Ring,
    unlisted: Vec<PathBuf>,
    topics: &Topics<'_>,
) -> io::Result<()> {
    let mut unknown = Vec::new();
    for path in unlisted {
        let Ok(DirectoryTopic::Is(topic_id)) = topic_of(ring, &path) else {
            continue;
        };
        if (topics.name_of)(topic_id).is_some() {
            continue;
        }
        if (topics.is_deleted)(topic_id) {
            let stale = rename_for_deletion(ring, &path).await?;
            remove_own(ring, &stale).await?;
        } else {
            unknown.push(path);
        }
    }
    if let Some(first) = unknown.first() {
        tracing::warn!(
            "the metadata does not know the topics of {} partition directories, {} is the first: they stay as they are, and \
             are served again with the metadata that they belong to",
            unknown.len(),
            first.display()
        );
    }
    Ok(())
}

fn is_of_deleted_topic(ring: &Ring, dir: &Path, topics: &Topics<'_>) -> io::Result<bool> {
    Ok(matches!(topic_of(ring, dir)?, DirectoryTopic::Is(id) if (topics.is_deleted)(id)))
}

/// Whether `dir` belongs to a known topic, and `name` is that partition's directory name.
fn is_of_known_topic(ring: &Ring, dir: &Path, name: &str, topics: &Topics<'_>) -> io::Result<bool> {
    let DirectoryTopic::Is(topic_id) = topic_of(ring, dir)? else {
        return Ok(false);
    };
    let topic = (topics.name_of)(topic_id);
    let partition = directory::partition_in(name);
    let original = topic
        .zip(partition)
        .map(|(topic, partition)| directory::partition_path(Path::new(""), &topic, partition));
    Ok(original.is_some_and(|original| original == Path::new(name)))
}

async fn restore_stray(
    ring: &Ring,
    stray: &Path,
    original: &Path,
    topics: &Topics<'_>,
) -> io::Result<()> {
    if ring.exists(original) {
        match topic_of(ring, original)? {
            DirectoryTopic::Is(other) if (topics.name_of)(other).is_none() => {
                set_aside(ring, original).await?;
            }
            DirectoryTopic::Is(_) | DirectoryTopic::Nothing | DirectoryTopic::Unreadable => {
                tracing::warn!(
                    "cannot restore stray directory {} of a known topic, because {} exists",
                    stray.display(),
                    original.display()
                );
                return Ok(());
            }
        }
    }
    ring.rename(stray, original).await?;
    ring.sync_dir(original.parent().unwrap_or(original)).await?;
    tracing::warn!(
        "restored {} from a stray directory: the metadata knows its topic again",
        original.display()
    );
    Ok(())
}
