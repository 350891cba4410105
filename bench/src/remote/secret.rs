//! The secret that a coordinator shares with its workers. Shell.

use std::fmt;
use std::fs::File;
use std::io::Read;
use std::path::Path;

use anyhow::{Result, anyhow, bail};

/// Anyone who poses as a worker can test guesses offline, so a short password is not enough.
const BYTES_MIN: usize = 16;
const BYTES_MAX: usize = 4096;

#[derive(Clone)]
pub(crate) struct Secret(Vec<u8>);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[hidden]")
    }
}

impl Secret {
    pub(crate) fn read(path: &Path) -> Result<Self> {
        let failed = |why: &dyn fmt::Display| anyhow!("--secret-file {}: {why}", path.display());
        let mut bytes = Vec::new();
        let file = File::open(path).map_err(|error| failed(&error))?;
        let read = file.take(BYTES_MAX as u64 + 1).read_to_end(&mut bytes);
        read.map_err(|error| failed(&error))?;
        Self::new(&bytes).map_err(|why| failed(&why))
    }

    /// A byte order mark and surrounding whitespace, which editors add, are not part of the secret.
    pub(super) fn new(content: &[u8]) -> Result<Self> {
        let without_mark = content.strip_prefix("\u{feff}".as_bytes());
        let secret = without_mark.unwrap_or(content).trim_ascii();
        if secret.len() < BYTES_MIN || content.len() > BYTES_MAX {
            bail!(
                "the secret must have {BYTES_MIN} to {BYTES_MAX} bytes; \
                 `head -c 24 /dev/urandom | base64` prints one"
            );
        }
        // The first random number takes 0.1 s of CPU time, which must not count against a handshake's timeout.
        aws_lc_rs::rand::fill(&mut [0]).map_err(|_| anyhow!("no random numbers"))?;
        Ok(Self(secret.to_vec()))
    }

    pub(super) fn bytes(&self) -> &[u8] {
        &self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_ends_do_not_matter_and_short_secrets_are_rejected() {
        let saved_on_windows = Secret::new("\u{feff}0123456789abcdef\r\n".as_bytes());
        assert_eq!(saved_on_windows.unwrap().bytes(), b"0123456789abcdef");
        assert!(Secret::new(b"password         \n").is_err());
        assert!(Secret::read(Path::new("/dev/zero")).is_err());
    }
}
