//! Reads and parses a workload file or a driver file. Shell.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Result, anyhow, ensure};
use serde::de::{DeserializeOwned, IgnoredAny};

/// Every key has a default, so an empty file, as a failed download leaves it, would otherwise be a valid load.
pub(super) fn read(path: &Path) -> Result<String> {
    let text = std::fs::read_to_string(path);
    let text = text.map_err(|error| anyhow!("{}: {error}", path.display()))?;
    ensure!(
        !is_empty(&text),
        "{}: the file has no settings",
        path.display()
    );
    Ok(text)
}

/// Like the OpenMessaging Benchmark, it accepts numbers and booleans in quotes.
pub(super) fn parse<T: DeserializeOwned>(text: &str) -> Result<T, serde_saphyr::Error> {
    let options = serde_saphyr::options! { coerce_quoted_scalars: true };
    serde_saphyr::from_str_with_options(text, options)
}

fn is_empty(text: &str) -> bool {
    let keys = serde_saphyr::from_str::<Option<BTreeMap<String, IgnoredAny>>>(text);
    keys.is_ok_and(|keys| keys.unwrap_or_default().is_empty())
}
