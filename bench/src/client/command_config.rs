//! Reads `--command-config`, the properties of a Java client, as the broker's commands do. Shell.

use std::path::Path;

use anyhow::Result;
use client::Security;
use config::client_properties::{Properties, complete, read_properties, to_layers};
use config::load::process_environment;
use security::outbound;

#[derive(Debug, Default)]
pub(crate) struct CommandConfig {
    pub(crate) properties: Properties,
    pub(crate) security: Security,
}

impl CommandConfig {
    /// Reads the file, if there is one. `overrides` take precedence over it.
    pub(crate) fn read(path: Option<&Path>, overrides: &[(String, String)]) -> Result<Self> {
        let mut properties = path.map(read_properties).transpose()?.unwrap_or_default();
        properties.extend(overrides.iter().cloned());
        let properties = complete(properties, &process_environment())?;
        let security = outbound::of_tool(&to_layers(&properties))?;
        Ok(Self {
            properties,
            security,
        })
    }
}
