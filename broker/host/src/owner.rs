#![expect(unsafe_code, reason = "user ids have no safe interface in std")]
//! Lets root write into a data directory as its owner, so that the node can open the files afterwards. Shell.

use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{self, Path};

use anyhow::Context as _;

use crate::directory::LOCK_FILE;

const ROOT: u32 = 0;

#[derive(Clone, Copy, Debug)]
pub struct Owner {
    pub user: u32,
    group: u32,
}

impl Owner {
    /// The owner of a data directory, if this process is root and the owner is not.
    ///
    /// The lock file shows which user runs the node, whoever owns the volume. Before the first startup, the directory
    /// or its nearest existing parent decides.
    pub fn other_than_root(directory: &Path) -> Option<Self> {
        let lock_file = path::absolute(directory).ok()?.join(LOCK_FILE);
        let found = lock_file
            .ancestors()
            .find_map(|path| path.metadata().ok())?;
        (Self::effective().user == ROOT && found.uid() != ROOT).then(|| Self {
            user: found.uid(),
            group: found.gid(),
        })
    }

    fn effective() -> Self {
        Self {
            // SAFETY: it has no arguments and cannot fail
            user: unsafe { libc::geteuid() },
            // SAFETY: likewise
            group: unsafe { libc::getegid() },
        }
    }
}

/// Runs `work` with the ids of [`Owner::other_than_root`], if there is one. They apply to the whole process. Unlike a
/// `chown` afterwards, this leaves no file of root if the process is killed.
///
/// # Errors
/// The ids cannot be changed, or `work` fails.
pub fn as_owner_of<T>(
    directory: &Path,
    work: impl FnOnce() -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    let Some(owner) = Owner::other_than_root(directory) else {
        return work();
    };
    let root = Owner::effective();
    let who = format!("user {}, the owner of {}", owner.user, directory.display());
    set_group(owner.group)
        .and_then(|()| set_user(owner.user))
        .with_context(|| format!("run this command as {who}: cannot switch to that user"))?;
    let done = work().with_context(|| format!("as {who}"));
    set_user(root.user).and_then(|()| set_group(root.group))?;
    done
}

fn set_user(user: u32) -> io::Result<()> {
    // SAFETY: it takes no pointer
    match unsafe { libc::seteuid(user) } {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}

fn set_group(group: u32) -> io::Result<()> {
    // SAFETY: it takes no pointer
    match unsafe { libc::setegid(group) } {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}
