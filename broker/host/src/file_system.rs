//! The file system that a path is on. Shell.

use std::fs;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

#[derive(Debug)]
pub struct FileSystem {
    pub kind: String,
    lacks_direct_io: bool,
}

impl FileSystem {
    /// Direct I/O support can be detected only if `path` is a file.
    pub fn of(path: &Path) -> Self {
        let (mounts, whole) = (
            fs::read_to_string("/proc/self/mounts").unwrap_or_default(),
            path.canonicalize().unwrap_or_default(),
        );
        let mounts = mounts.lines().filter_map(|line| {
            let mut fields = line.split(' ').skip(1);
            Some((fields.next()?.replace("\\040", " "), fields.next()?))
        });
        let kind = mounts
            .filter(|(mount_point, _)| whole.starts_with(mount_point))
            .max_by_key(|(mount_point, _)| mount_point.len())
            .map_or("unknown", |(_, kind)| kind);
        let opened = fs::OpenOptions::new()
            .read(true)
            .custom_flags(libc::O_DIRECT)
            .open(path);
        Self {
            kind: kind.to_owned(),
            lacks_direct_io: path.is_file()
                && opened.is_err_and(|error| error.raw_os_error() == Some(libc::EINVAL)),
        }
    }

    pub fn weakness(&self) -> Option<String> {
        let all = [
            self.lacks_direct_io
                .then_some("no direct I/O, so writes are buffered and synced"),
            ["tmpfs", "ramfs"]
                .contains(&self.kind.as_str())
                .then_some("in memory, so nothing outlives the machine"),
        ];
        let found: Vec<_> = all.into_iter().flatten().collect();
        (!found.is_empty()).then(|| format!("{}: {}", self.kind, found.join("; ")))
    }
}
