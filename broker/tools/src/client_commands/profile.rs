//! `millrace profile`. It reads and writes local files only. Shell.

use std::path::{self, PathBuf};

use admin::views::Table;
use anyhow::{Context as _, Result, ensure};
use clap::{Args, Subcommand};
use config::client_properties::Properties;
use config::environment::PROFILE_VARIABLE;
use config::listeners::SecurityProtocol;
use sasl::Mechanism;
use serde_json::json;

use crate::client_commands::password::PasswordSource;
use crate::client_commands::report::Output;
use crate::output::warn;
use crate::target::ClientOptions;
use crate::target::profile::{REGISTRY_URL, SERVERS, jaas_entry, parse_servers, shown_value};
use crate::target::profile_store::ProfileStore;

const PROTOCOL: &str = "security.protocol";
const MECHANISM: &str = "sasl.mechanism";
const DEFAULT_MECHANISM: &str = "SCRAM-SHA-512";

#[derive(Args, Debug)]
pub(crate) struct ProfileArguments {
    #[command(subcommand)]
    pub(super) action: ProfileAction,
    /// Print one JSON object per line
    #[arg(long, global = true)]
    pub(super) json: bool,
}

#[derive(Debug, Subcommand)]
pub(crate) enum ProfileAction {
    /// List the profiles
    List,
    /// Show a profile's properties, without its secrets
    Show {
        /// The profile [default: the one in use]
        name: Option<String>,
    },
    /// Create or change a profile: millrace profile set prod -b broker:9093 --tls --user alice
    Set(Box<Changes>),
    /// Make a profile the current one, which applies to commands that name neither brokers nor a profile
    Use {
        #[arg(required_unless_present = "none")]
        name: Option<String>,
        /// Use no profile
        #[arg(long, conflicts_with = "name")]
        none: bool,
    },
    /// Print the path of a profile's file, for the --command-config of Kafka's scripts
    Path {
        /// The profile [default: the one in use]
        name: Option<String>,
    },
    /// Delete a profile
    Delete { name: String },
}

#[derive(Args, Debug)]
pub(crate) struct Changes {
    name: String,
    #[command(flatten)]
    options: ClientOptions,
    /// Connect with TLS
    #[arg(long)]
    tls: bool,
    /// Trust the CAs in this PEM file instead of the system's; implies --tls
    #[arg(long, value_name = "FILE")]
    ca: Option<PathBuf>,
    /// Authenticate with SASL as this user, and store the password
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
    /// The user's SASL mechanism [default: the profile's, or SCRAM-SHA-512]
    #[arg(long, requires = "user", value_parser = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"], ignore_case = true)]
    mechanism: Option<String>,
    #[command(flatten)]
    password: PasswordSource,
    /// The schema registry with which `consume` decodes records
    #[arg(long, value_name = "URL")]
    schema_registry: Option<String>,
    /// Remove a property; may be repeated
    #[arg(long, value_name = "NAME")]
    unset: Vec<String>,
}

impl ProfileAction {
    pub(super) fn run(self, output: &mut Output) -> Result<()> {
        let store = ProfileStore::locate()?;
        match self {
            Self::List => list(&store, output),
            Self::Show { name } => {
                let properties = store.read(&or_default(name)?)?;
                let rows = properties
                    .iter()
                    .map(|(name, value)| json!([name, shown_value(name, value)]));
                output.table(&Table::new(&["property", "value"], rows))
            }
            Self::Set(changes) => {
                let name = &changes.name;
                let exists = store.contains(name)?;
                let stored = if exists {
                    store.read(name)?
                } else {
                    Properties::new()
                };
                let properties = changes.apply(stored)?;
                store.write(name, &properties)?;
                let verb = if exists { "Updated" } else { "Created" };
                output.confirm(&format!("{verb} profile {name}."))
            }
            Self::Use { name, .. } => {
                store.set_current(name.as_deref())?;
                if ProfileStore::default_name()? != name {
                    warn(&format!(
                        "{PROFILE_VARIABLE} is set, and takes precedence over the current profile"
                    ));
                }
                output.confirm(&name.map_or_else(
                    || "There is no current profile.".to_owned(),
                    |name| format!("The current profile is {name}."),
                ))
            }
            Self::Path { name } => {
                let path = store.path(&or_default(name)?)?.display().to_string();
                if output.is_json {
                    return output.table(&Table::new(&["path"], [json!([path])]));
                }
                outln!("{path}");
                Ok(())
            }
            Self::Delete { name } => {
                store.delete(&name)?;
                output.confirm(&format!("Deleted profile {name}."))
            }
        }
    }
}

fn or_default(name: Option<String>) -> Result<String> {
    match name {
        Some(name) => Ok(name),
        None => ProfileStore::default_name()?.context("no profile is in use: name one"),
    }
}

fn list(store: &ProfileStore, output: &mut Output) -> Result<()> {
    let in_use = ProfileStore::default_name()?;
    let mut rows = Vec::new();
    for name in store.names()? {
        match store.read(&name) {
            Ok(properties) => {
                let shown = |name: &str| properties.get(name).map(|value| shown_value(name, value));
                let protocol = shown(PROTOCOL).unwrap_or_else(|| "PLAINTEXT".to_owned());
                rows.push(json!([
                    name,
                    in_use.as_ref() == Some(&name),
                    shown(SERVERS),
                    protocol,
                    shown(REGISTRY_URL)
                ]));
            }
            Err(error) => output.failures.push(error),
        }
    }
    output.table(&Table::new(
        &[
            "profile",
            "in_use",
            "brokers",
            "protocol",
            "schema_registry",
        ],
        rows,
    ))
}

impl Changes {
    fn apply(&self, mut properties: Properties) -> Result<Properties> {
        for name in &self.unset {
            ensure!(
                properties.remove(name).is_some(),
                "profile {} has no property {name:?}",
                self.name
            );
        }
        properties.extend(self.options.properties()?);
        parse_servers(
            properties
                .get(SERVERS)
                .context("a profile needs brokers: add -b HOST:PORT")?,
        )?;
        let protocol = properties
            .get(PROTOCOL)
            .map_or_else(String::new, |name| name.trim().to_ascii_uppercase());
        ensure!(
            !properties.contains_key(PROTOCOL) || SecurityProtocol::parse(&protocol).is_some(),
            "{PROTOCOL} is {protocol:?}; expected PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL"
        );
        let mechanism = self
            .mechanism
            .as_ref()
            .or_else(|| properties.get(MECHANISM));
        let mechanism = mechanism
            .map_or(DEFAULT_MECHANISM, |name| name.trim())
            .to_ascii_uppercase();
        let mut set =
            |name: &str, value: &str| properties.insert(name.to_owned(), value.to_owned());
        let adds_tls = self.tls || self.ca.is_some();
        if adds_tls || self.user.is_some() {
            let has_sasl = self.user.is_some() || protocol.starts_with("SASL");
            set(
                PROTOCOL,
                protocol_name(has_sasl, adds_tls || protocol.ends_with("SSL")),
            );
        }
        if let Some(file) = &self.ca {
            ensure!(file.is_file(), "--ca: {} is not a file", file.display());
            set("ssl.truststore.type", "PEM");
            set("ssl.truststore.location", &file.to_string_lossy());
        }
        if let Some(url) = &self.schema_registry {
            set(REGISTRY_URL, url);
        }
        if let Some(user) = &self.user {
            let known = Mechanism::named(&mechanism)
                .filter(|known| matches!(known, Mechanism::Plain | Mechanism::Scram(_)));
            let known =
                known.with_context(|| format!("{mechanism} has no password: add --mechanism"))?;
            set(MECHANISM, known.name());
            set(
                "sasl.jaas.config",
                &jaas_entry(known.login_module(), user, &self.password.read(user)?),
            );
        } else {
            ensure!(
                self.password.password_file.is_none(),
                "--password-file needs --user"
            );
        }
        make_paths_absolute(&mut properties)?;
        Ok(properties)
    }
}

fn protocol_name(has_sasl: bool, has_tls: bool) -> &'static str {
    match (has_sasl, has_tls) {
        (true, true) => "SASL_SSL",
        (true, false) => "SASL_PLAINTEXT",
        (false, true) => "SSL",
        (false, false) => "PLAINTEXT",
    }
}

/// A profile is used from any directory.
fn make_paths_absolute(properties: &mut Properties) -> Result<()> {
    for (name, value) in properties {
        let is_path = name.ends_with("store.location") || name == "millrace.jaas.file";
        let is_reference = value.starts_with("${");
        if is_path && !is_reference && !value.trim().is_empty() {
            *value = path::absolute(value.trim())?.to_string_lossy().into_owned();
        }
    }
    Ok(())
}
