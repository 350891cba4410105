//! The `format.version` file of a data directory. Shell; the file has two lines.
//!
//! One number covers all file formats. A release that changes a format so that older releases would
//! misread it writes a higher number, and older releases reject the directory before they modify
//! anything. A directory without the file predates it and has format 1.

use std::io;
use std::path::{Path, PathBuf};

use runtime::ring::if_there;
use thiserror::Error;

use crate::durable_file;

/// The mark's file.
const FILE: &str = "format.version";
/// The newest format that this release reads.
const FORMAT: u32 = 4;
const FIRST_LINE: &str = "Millrace data directory";

/// The formats of a data directory, each with what older versions cannot handle.
#[derive(Debug, Clone, Copy)]
pub enum Format {
    /// The broker has never been part of a cluster.
    Alone = 1,
    /// Other nodes may join, so the metadata log names the quorum's voters and has records of several nodes.
    InCluster = 2,
    /// Some records may be where older versions would not look: in further data directories, or in the remote tier.
    Spread = 3,
    /// The cluster has `metadata.version` 32 or later, so the host of an ACL may be a CIDR range, which older versions
    /// would ignore.
    CidrMetadata = 4,
}

/// Why a data directory is rejected.
#[derive(Debug, Error)]
pub enum FormatMarkError {
    #[error(
        "{path} says that a newer Millrace has written this directory: format {found}, this version reads up to {FORMAT}; start that newer version, or give an empty or restored directory"
    )]
    Newer { path: PathBuf, found: u32 },
    #[error(
        "{path} is damaged; when no newer Millrace has written the directory, remove that file and start again"
    )]
    Corrupt { path: PathBuf },
    #[error("{path}: {source}")]
    Io { path: PathBuf, source: io::Error },
}

/// Rejects a directory of a newer format, and writes the version file if it is missing.
///
/// # Errors
/// The format is newer or unknown, or the file cannot be read or written.
pub fn check_format(data_dir: &Path) -> Result<(), FormatMarkError> {
    let path = data_dir.join(FILE);
    let io = |source| FormatMarkError::Io {
        path: path.clone(),
        source,
    };
    let Some(text) = if_there(std::fs::read(&path)).map_err(io)? else {
        std::fs::create_dir_all(data_dir).map_err(io)?;
        let text = text_of(Format::Alone as u32);
        return durable_file::replace(data_dir, FILE, text.as_bytes()).map_err(io);
    };
    match format_in(&String::from_utf8_lossy(&text)) {
        Some(found) if found <= FORMAT => Ok(()),
        Some(found) => Err(FormatMarkError::Newer { path, found }),
        None => Err(FormatMarkError::Corrupt { path }),
    }
}

/// Raises the format of a directory. The caller does so before it writes anything that needs the format.
///
/// # Errors
/// The mark cannot be read or written.
pub fn raise_format(data_dir: &Path, least: Format) -> io::Result<()> {
    let least = least as u32;
    let text = std::fs::read_to_string(data_dir.join(FILE))?;
    if format_in(&text).is_some_and(|format| format >= least) {
        return Ok(());
    }
    durable_file::replace(data_dir, FILE, text_of(least).as_bytes())
}

fn text_of(format: u32) -> String {
    format!("{FIRST_LINE}\nformat: {format}\n")
}

fn format_in(text: &str) -> Option<u32> {
    let mut lines = text.lines();
    if lines.next()? != FIRST_LINE {
        return None;
    }
    lines.next()?.strip_prefix("format: ")?.parse().ok()
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn a_new_directory_is_marked_and_a_newer_one_rejected() {
        let dir = tempfile::tempdir().unwrap();
        check_format(dir.path()).unwrap();
        check_format(dir.path()).unwrap();
        std::fs::write(dir.path().join(FILE), text_of(FORMAT + 1)).unwrap();
        let newer = check_format(dir.path()).unwrap_err().to_string();
        assert!(
            newer.contains("format 5, this version reads up to 4"),
            "{newer}"
        );
        std::fs::write(dir.path().join(FILE), text_of(Format::Alone as u32)).unwrap();
        raise_format(dir.path(), Format::InCluster).unwrap();
        raise_format(dir.path(), Format::InCluster).unwrap();
        let text = std::fs::read_to_string(dir.path().join(FILE)).unwrap();
        assert_eq!(text, text_of(Format::InCluster as u32));
        check_format(dir.path()).unwrap();
        raise_format(dir.path(), Format::CidrMetadata).unwrap();
        raise_format(dir.path(), Format::Spread).unwrap();
        let text = std::fs::read_to_string(dir.path().join(FILE)).unwrap();
        assert_eq!(text, text_of(Format::CidrMetadata as u32));
        check_format(dir.path()).unwrap();
        std::fs::write(dir.path().join(FILE), "garbage").unwrap();
        let corrupt = check_format(dir.path());
        assert_matches!(corrupt, Err(FormatMarkError::Corrupt { .. }));
    }
}
