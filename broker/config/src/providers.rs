//! Resolves `${env:NAME}`, `${file:/path:name}` and `${dir:/path:file}` like Kafka's three built-in
//! config providers. Pure; variables and files are parameters.
//!
//! As in Kafka, an unresolved reference stays in the text, and the validation of the value reports
//! it. A password has no such validation and would silently become the reference itself, so there
//! it fails the startup.

use std::path::{Component, Path};

use super::layers::{Layer, Layers};
use super::problem::Problem;
use super::properties;
use super::setting::{Treatment, list_elements};
use super::table;
use crate::pattern::Pattern;

const JAVA_PROVIDER: &str = "refused: its value comes from a Java class, which cannot be loaded; there is no JVM in this process";

/// Where a provider finds values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Provider {
    Environment,
    File,
    Directory,
    /// A class that would have to be loaded into a Java process.
    Unavailable,
}

/// Reads variables and files for the providers.
pub(crate) struct Sources<'a> {
    pub(crate) variables: &'a [(String, String)],
    pub(crate) file: &'a dyn Fn(&Path) -> Option<String>,
}

/// Replaces the references with their values.
///
/// # Errors
/// Fails for references to a provider that is not built into Kafka, and for unresolved passwords.
pub(crate) fn resolve(layers: &mut Layers, sources: &Sources<'_>) -> Result<(), Vec<Problem>> {
    let text = |name: &str| Some(layers.value_of(name)?.text.trim().to_owned());
    let names = text("config.providers").unwrap_or_default();
    let providers: Vec<_> = list_elements(&names)
        .map(|name| {
            (
                name.to_owned(),
                provider(text(&format!("config.providers.{name}.class"))),
                Allowed {
                    paths: text(&format!("config.providers.{name}.param.allowed.paths")),
                    variables: text(&format!("config.providers.{name}.param.allowlist.pattern")),
                },
            )
        })
        .collect();
    let mut problems = Vec::new();
    let mut store_references = Vec::new();
    layers.for_each(|name, given| {
        let is_secret = table::find_broker(name).is_some_and(|setting| {
            setting.is_sensitive() && setting.treatment == Treatment::Honoured
        });
        if is_store_setting(name) && given.text.contains("${") {
            store_references.push((name.to_owned(), given.clone()));
        }
        let mut error = None;
        given.text = substitute(&given.text, |reference| {
            let mut all = providers.iter();
            let (_, provider, allowed) = all.find(|(name, ..)| name == reference.provider)?;
            let value = sources.value(*provider, allowed, reference);
            if *provider == Provider::Unavailable {
                error = Some(JAVA_PROVIDER.to_owned());
            } else if is_secret && value.is_none() {
                let provider = reference.provider;
                let path = Path::new(reference.path).join(reference.key);
                error = Some(format!(
                    "the provider {provider} does not have, or may not read, {path:?}"
                ));
            }
            value
        });
        problems.extend(error.map(|reason| Problem {
            origin: Some(given.origin.clone()),
            name: name.to_owned(),
            value: None,
            reason,
        }));
    });
    layers.store_references = store_references;
    if problems.is_empty() {
        Ok(())
    } else {
        Err(problems)
    }
}

/// Resolves the references of key stores and trust stores again. A reference whose value has
/// vanished stays in the text, so the store fails to load and the listener keeps its current one.
pub(crate) fn resolve_stores_again(layers: &Layers, sources: &Sources<'_>) -> Layers {
    let mut written = Layers::default();
    for (name, values) in layers.iter() {
        if name.starts_with("config.providers")
            && let Some(given) = values
                .iter()
                .find(|given| given.layer < Layer::DynamicCluster)
        {
            written.add(name, given.clone());
        }
    }
    for (name, given) in &layers.store_references {
        written.add(name, given.clone());
    }
    drop(resolve(&mut written, sources)); // loading the store reports what is missing
    let mut current = layers.clone();
    for (name, reference) in &layers.store_references {
        let value_in = |layers: &Layers| {
            let mut values = layers.given(name).iter();
            values
                .find(|given| given.layer == reference.layer && !given.text.trim().is_empty())
                .cloned()
        };
        // an emptied file must not read as "no trust store"
        let vanished = || value_in(layers).map(|_| reference.clone());
        if let Some(given) = value_in(&written).or_else(vanished) {
            current.add(name, given);
        }
    }
    current
}

fn is_store_setting(name: &str) -> bool {
    let parts = ["ssl.keystore.", "ssl.truststore.", "ssl.key.password"];
    parts.iter().any(|part| name.contains(part))
}

fn provider(class: Option<String>) -> Provider {
    match class.unwrap_or_default().rsplit('.').next() {
        Some("EnvVarConfigProvider") => Provider::Environment,
        Some("FileConfigProvider") => Provider::File,
        Some("DirectoryConfigProvider") => Provider::Directory,
        _ => Provider::Unavailable,
    }
}

#[derive(Clone, Copy)]
struct Reference<'a> {
    provider: &'a str,
    path: &'a str,
    key: &'a str,
}

/// What a provider may read. `None` means no restriction.
struct Allowed {
    paths: Option<String>,
    variables: Option<String>,
}

impl Allowed {
    fn has_path(&self, path: &Path) -> bool {
        let goes_up = path.components().any(|part| part == Component::ParentDir);
        let paths = self.paths.as_deref().filter(|paths| !paths.is_empty());
        paths.is_none_or(|paths| {
            !goes_up && list_elements(paths).any(|allowed| path.starts_with(allowed))
        })
    }

    fn has_variable(&self, name: &str) -> bool {
        self.variables
            .as_ref()
            .is_none_or(|text| Pattern::compile(text).is_ok_and(|pattern| pattern.matches(name)))
    }
}

impl Sources<'_> {
    fn value(
        &self,
        provider: Provider,
        allowed: &Allowed,
        reference: Reference<'_>,
    ) -> Option<String> {
        let path = Path::new(reference.path);
        let file = |path: &Path| allowed.has_path(path).then(|| (self.file)(path)).flatten();
        match provider {
            Provider::Unavailable => None,
            Provider::Environment => {
                let mut variables = self.variables.iter();
                let found =
                    variables.find(|(name, _)| name == reference.key && allowed.has_variable(name));
                found.map(|(_, value)| value.clone())
            }
            Provider::File => file(path).and_then(|text| {
                let mut properties = properties::parse(&text).into_iter().rev();
                let found = properties.find(|property| property.name == reference.key);
                found.map(|property| property.value)
            }),
            Provider::Directory => file(&path.join(reference.key)),
        }
    }
}

/// Replaces each reference in the text that has a value.
fn substitute<'a>(text: &'a str, mut value: impl FnMut(Reference<'a>) -> Option<String>) -> String {
    let mut plain = String::new();
    let mut rest = text;
    while let Some((before, after)) = rest.split_once("${") {
        plain.push_str(before);
        let reference = after.split_once('}').and_then(|(inner, remainder)| {
            let (provider, inner) = inner.split_once(':')?;
            let (path, key) = inner.split_once(':').unwrap_or(("", inner));
            let reference = Reference {
                provider,
                path,
                key,
            };
            Some((reference, remainder))
        });
        let resolved_value =
            reference.and_then(|(reference, remainder)| Some((value(reference)?, remainder)));
        match resolved_value {
            Some((value, remainder)) => {
                plain.push_str(&value);
                rest = remainder;
            }
            None => {
                plain.push_str("${");
                rest = after;
            }
        }
    }
    plain.push_str(rest);
    plain
}

#[cfg(test)]
mod tests {
    use super::super::layers::Given;
    use super::super::problem::Origin;
    use super::*;

    const CLASSES: &str = "org.apache.kafka.common.config.provider";

    /// The value of `broker.rack` after everything was resolved.
    fn rack(text: &str) -> Result<String, Vec<Problem>> {
        resolved("broker.rack", text)
    }

    fn resolved(setting: &str, text: &str) -> Result<String, Vec<Problem>> {
        let mut layers = Layers::default();
        let values = [
            ("config.providers", "env,files,dir,own".to_owned()),
            (
                "config.providers.env.class",
                format!("{CLASSES}.EnvVarConfigProvider"),
            ),
            (
                "config.providers.files.class",
                format!("{CLASSES}.FileConfigProvider"),
            ),
            (
                "config.providers.dir.class",
                format!("{CLASSES}.DirectoryConfigProvider"),
            ),
            ("config.providers.own.class", "org.example.Vault".to_owned()),
            (
                "config.providers.dir.param.allowed.paths",
                "/run/secrets".to_owned(),
            ),
            (setting, text.to_owned()),
        ];
        for (name, text) in values {
            let (layer, origin) = (Layer::File, Origin::CommandLine("--override"));
            layers.add(
                name,
                Given {
                    layer,
                    text,
                    origin,
                },
            );
        }
        let sources = Sources {
            variables: &[("ZONE".to_owned(), "a".to_owned())],
            file: &|path| match path.to_str()? {
                "/etc/rack.properties" => Some("zone=b\n".to_owned()),
                "/run/secrets/zone" => Some("c".to_owned()),
                _ => None,
            },
        };
        resolve(&mut layers, &sources)?;
        Ok(layers.value_of(setting).unwrap().text.to_owned())
    }

    #[test]
    fn a_password_that_is_not_found_or_not_allowed_is_refused() {
        assert_eq!(
            resolved("ssl.key.password", "${dir:/run/secrets:zone}"),
            Ok("c".to_owned())
        );
        for text in [
            "${env:NONE}",
            "${dir:/etc:rack.properties}",
            "${dir:/run/secrets:/etc/rack.properties}",
        ] {
            assert!(resolved("ssl.key.password", text).is_err(), "{text}");
        }
    }

    #[test]
    fn references_become_what_kafkas_providers_find() {
        let resolved =
            rack("${env:ZONE}-${files:/etc/rack.properties:zone}-${dir:/run/secrets:zone}");
        assert_eq!(resolved, Ok("a-b-c".to_owned()));
    }

    #[test]
    fn an_unresolved_reference_stays_in_the_text() {
        for text in [
            "${env:NONE}",
            "${other:ZONE}",
            "${env}",
            "${env:ZONE",
            "$",
            "a}b",
            "${files:/x:y}",
        ] {
            assert_eq!(rack(text), Ok(text.to_owned()));
        }
    }

    #[test]
    fn a_provider_that_is_a_java_class_is_refused_when_a_value_needs_it() {
        let problems = rack("${own:zone}").unwrap_err();
        assert_eq!(problems[0].name, "broker.rack");
        assert!(problems[0].reason.contains("Java class"));
    }
}
