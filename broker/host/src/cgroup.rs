//! Finds the directories of the process's cgroup. Shell.

use std::fs;
use std::path::{Path, PathBuf};

/// The directories that may have a controller's files for the process's cgroup and its ancestors, in cgroup v1 and v2.
/// Some may not exist: a container may see its path on the host, and its own files at the top.
pub(crate) fn directories(root: &Path, controller: &str) -> Vec<PathBuf> {
    let cgroups = fs::read_to_string(root.join("proc/self/cgroup")).unwrap_or_default();
    let mount = root.join("sys/fs/cgroup");
    let mut directories = Vec::new();
    for line in cgroups.lines() {
        let mut fields = line.splitn(3, ':').skip(1);
        let top = match fields.next() {
            Some("") => mount.clone(),
            Some(names) if names.split(',').any(|name| name == controller) => {
                mount.join(controller)
            }
            _ => continue,
        };
        let group = Path::new(fields.next().unwrap_or_default().trim_start_matches('/'));
        directories.extend(group.ancestors().map(|group| top.join(group)));
    }
    directories
}
