//! The client properties of a command, completed as Kafka's tools do it: by config providers, and by the Java options in
//! `KAFKA_OPTS`. Shell: providers read files.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::anyhow;

use super::environment::{jaas_file, path_property, system_property};
use super::layers::Layers;
use super::load::{provider_sources, read_file};
use super::problem::ConfigError;
use super::{properties, providers};

/// The properties of a Java client.
pub type Properties = BTreeMap<String, String>;

/// Reads a properties file. The last value of a name wins.
///
/// # Errors
/// The file is unreadable or too long.
pub fn read_properties(path: &Path) -> anyhow::Result<Properties> {
    let parsed = properties::parse(&read_file(path)?).into_iter();
    Ok(parsed
        .map(|property| (property.name, property.value))
        .collect())
}

/// Returns the properties in the form in which settings are read.
pub fn to_layers(properties: &Properties) -> Layers {
    let values = properties.iter();
    Layers::of(values.map(|(name, value)| (name.as_str(), value.as_str())))
}

/// Resolves references such as `${file:...}`, and adds the JAAS file and the trust store that `KAFKA_OPTS` names.
///
/// # Errors
/// A provider is a custom Java class, or does not have a password.
pub fn complete(
    mut properties: Properties,
    variables: &[(String, String)],
) -> anyhow::Result<Properties> {
    let mut layers = to_layers(&properties);
    let sources = provider_sources(variables);
    providers::resolve(&mut layers, &sources).map_err(|mut problems| {
        for problem in &mut problems {
            problem.origin = None;
        }
        anyhow!("{}", ConfigError::Invalid(problems))
    })?;
    layers.for_each(|name, given| {
        properties.insert(name.to_owned(), given.text.clone());
    });
    if let Some((_, options)) = variables.iter().find(|(name, _)| name == "KAFKA_OPTS") {
        add_java_options(&mut properties, options);
    }
    Ok(properties)
}

/// The client's own properties take precedence.
fn add_java_options(properties: &mut Properties, options: &str) {
    if let Some(path) = jaas_file(options) {
        properties
            .entry("millrace.jaas.file".to_owned())
            .or_insert_with(|| path.to_owned());
    }
    let has_trust_store = ["ssl.truststore.location", "ssl.truststore.certificates"]
        .iter()
        .any(|name| properties.contains_key(*name));
    if !has_trust_store && let Some(path) = path_property(options, "javax.net.ssl.trustStore") {
        properties.insert("ssl.truststore.location".to_owned(), path.to_owned());
        if let Some(password) = system_property(options, "javax.net.ssl.trustStorePassword") {
            properties.insert("ssl.truststore.password".to_owned(), password.to_owned());
        }
    }
}
