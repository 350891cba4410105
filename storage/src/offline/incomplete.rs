//! Marks a replica before a repair drops records, so that it cannot become leader with fewer
//! records than it had. Shell.

use std::fs::File;
use std::io::{self, Write as _};
use std::path::Path;

use crate::durable_file::sync_directory;
use crate::log::repair::incomplete;
use runtime::ring::if_there;

/// With this file in its log directory a broker tells the controller that it has every record that it acknowledged.
const CLEAN_SHUTDOWN_FILE: &str = "clean-shutdown";
const MARKER_TEXT: &str = "`millrace log repair` may have dropped records of this replica\n";

/// Durably makes the next startup treat the last shutdown as unclean.
pub(super) fn forget_clean_shutdown(data_dir: &Path) -> io::Result<()> {
    if_there(std::fs::remove_file(data_dir.join(CLEAN_SHUTDOWN_FILE)))?;
    sync_directory(data_dir)
}

/// Writes the marker of [`incomplete`] durably.
pub(super) fn mark(partition_dir: &Path) -> io::Result<()> {
    match File::create_new(partition_dir.join(incomplete::FILE)) {
        Ok(mut file) => {
            file.write_all(MARKER_TEXT.as_bytes())?;
            file.sync_all()?;
        }
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
        Err(error) => return Err(error),
    }
    sync_directory(partition_dir)
}
