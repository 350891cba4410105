//! The file `relaxed-topics`: the topics of which this broker may lack acknowledged records if it stops now. Shell.
//!
//! The link thread lists a topic before any shard treats it as relaxed. Only a clean shutdown takes it off the list, so a
//! change of the setting after a crash hides nothing.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use arc_swap::ArcSwap;
use config::topic::{DURABILITY, Durability};
use host::log_dir::LogDirs;
use metadata::config_catalog::is_always_durable;
use metadata::delta::ImageChange;
use metadata::image::{ClusterImage, ConfigResource, TopicImage};
use protocol::types::Uuid;
use storage::durable_file;

const FILE: &str = "relaxed-topics";

type Topics = BTreeSet<Uuid>;

#[derive(Debug, Default)]
pub(crate) struct RelaxedTopics {
    data_dir: PathBuf,
    dirs: LogDirs,
    /// `None` if the file was unreadable.
    at_startup: Option<Topics>,
    listed: ArcSwap<Topics>,
    /// What a clean shutdown leaves in the file.
    kept: ArcSwap<Topics>,
}

impl RelaxedTopics {
    pub(crate) fn open(data_dir: &Path, dirs: &LogDirs) -> Self {
        let file = data_dir.join(FILE);
        let at_startup = read(&file).inspect_err(|error| {
            tracing::warn!(file = %file.display(), %error, "unreadable file; assuming that all relaxed topics have lost records");
        });
        let at_startup = at_startup.ok();
        Self {
            data_dir: data_dir.to_owned(),
            dirs: Arc::clone(dirs),
            listed: ArcSwap::from_pointee(at_startup.clone().unwrap_or_default()),
            at_startup,
            kept: ArcSwap::default(),
        }
    }

    /// Whether the topic's records may be acknowledged from memory.
    pub(crate) fn is_listed(&self, topic: Uuid) -> bool {
        self.listed.load().contains(&topic)
    }

    /// Whether an earlier process may have lost records of a topic of the first image.
    pub(crate) fn may_have_lost(&self, topic: Uuid) -> bool {
        match &self.at_startup {
            Some(topics) => topics.contains(&topic),
            None => self.is_listed(topic),
        }
    }

    /// Lists the topics that have become relaxed. `default` is the broker's setting.
    pub(crate) fn update(&self, image: &ClusterImage, change: &ImageChange, default: Durability) {
        let is_relaxed = |topic: &TopicImage| {
            let own = image
                .configs
                .value(&ConfigResource::topic(&topic.name), DURABILITY);
            own.map_or(default, Durability::from_name) == Durability::Relaxed
                && !is_always_durable(&topic.name)
        };
        let reconfigured = change
            .configs_changed
            .iter()
            .filter_map(|resource| image.topic(&resource.name));
        let changed = change.topics_created.iter().chain(reconfigured);
        let mut topics: Topics = changed
            .filter(|topic| is_relaxed(topic) && !self.is_listed(topic.id))
            .map(|topic| topic.id)
            .collect();
        if topics.is_empty() {
            return;
        }
        topics.extend(
            self.listed
                .load()
                .iter()
                .filter(|id| image.topic_by_id(**id).is_some()),
        );
        match self.write(&topics) {
            Ok(()) => self.listed.store(Arc::new(topics)),
            Err(error) => {
                tracing::warn!(%error, "cannot write {FILE}; topics that have just become relaxed stay durable until their configuration changes or the broker restarts")
            }
        }
    }

    /// Keeps topics on the list beyond a clean shutdown.
    pub(crate) fn keep(&self, topics: &Topics) {
        self.kept.rcu(|kept| &**kept | topics);
    }

    /// Call this when the logs of the online directories are flushed and closed.
    pub(crate) fn close(&self) {
        let has_written_all = !self.dirs.iter().any(|dir| dir.is_offline());
        if has_written_all
            && self.data_dir.join(FILE).exists()
            && let Err(error) = self.write(&self.kept.load())
        {
            tracing::warn!(%error, "cannot write {FILE}; for relaxed topics this shutdown counts as a crash");
        }
    }

    fn write(&self, topics: &Topics) -> io::Result<()> {
        let lines: Vec<String> = topics.iter().map(|id| format!("{id}\n")).collect();
        durable_file::replace(&self.data_dir, FILE, lines.concat().as_bytes())
    }
}

fn read(file: &Path) -> io::Result<Topics> {
    let text = match fs::read_to_string(file) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
        read => read?,
    };
    text.lines()
        .map(|line| line.parse().map_err(io::Error::other))
        .collect()
}

#[cfg(test)]
mod tests {
    use host::log_dir::LogDir;

    use super::*;

    #[test]
    fn a_shutdown_with_an_offline_directory_keeps_the_list() {
        for is_offline in [true, false] {
            let (folder, topic) = (tempfile::tempdir().unwrap(), Uuid::from_u128(7));
            let dirs: LogDirs = [LogDir::new(folder.path())].into();
            let open = || RelaxedTopics::open(folder.path(), &dirs);
            open().write(&Topics::from([topic])).unwrap();
            if is_offline {
                dirs[0].take_offline("failed");
            }
            open().close();
            assert_eq!(open().may_have_lost(topic), is_offline);
        }
    }
}
