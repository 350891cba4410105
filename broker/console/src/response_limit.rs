//! Bounds the size of a console response. Pure.

use std::io;

use anyhow::{anyhow, ensure};
use serde_json::Value;

const RESPONSE_BYTES_MAX: usize = 16 << 20;

/// Escapes make JSON up to six times as long as its text, so the limit applies while it is written.
pub(crate) fn to_json(value: &Value) -> anyhow::Result<String> {
    let mut writer = Bounded(Vec::new());
    serde_json::to_writer(&mut writer, value).map_err(|_| too_large())?;
    writer.0.shrink_to_fit();
    Ok(String::from_utf8(writer.0)?)
}

pub(crate) fn check_size(bytes: usize) -> anyhow::Result<()> {
    ensure!(bytes <= RESPONSE_BYTES_MAX, too_large());
    Ok(())
}

fn too_large() -> anyhow::Error {
    anyhow!(
        "the response is larger than {} MiB; use the command line",
        RESPONSE_BYTES_MAX >> 20
    )
}

struct Bounded(Vec<u8>);

impl io::Write for Bounded {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.0.len() + bytes.len() > RESPONSE_BYTES_MAX {
            return Err(io::ErrorKind::OutOfMemory.into());
        }
        self.0.extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
