//! A JAAS file as Java reads it: named by a path or a `file:` URL, with `${system.property}` in its values. Shell: it reads
//! the file and `KAFKA_OPTS`.

use std::{env, fs};

use anyhow::{Context as _, ensure};
use sasl::Secret;
use sasl::jaas::{self, Module};

use crate::config::environment::system_property;

/// The login modules of the first of these sections that has any.
pub(super) fn section(location: &str, names: &[&str]) -> anyhow::Result<Option<Vec<Module>>> {
    let text = Secret::new(fs::read_to_string(path_of(location)?)?);
    let mut sections = jaas::file(text.expose())?;
    let mut named = names.iter().filter_map(|name| sections.remove(*name));
    let Some(mut modules) = named.find(|modules| !modules.is_empty()) else {
        return Ok(None);
    };
    for (name, value) in modules.iter_mut().flat_map(Module::options_mut) {
        *value = Secret::new(expand(value.expose()).with_context(|| format!("option {name}"))?);
    }
    Ok(Some(modules))
}

/// A leading `=` tells Java to read no other JAAS file.
fn path_of(location: &str) -> anyhow::Result<String> {
    let location = expand(location.strip_prefix('=').unwrap_or(location))?;
    let mut schemes = ["file://localhost", "file://", "file:"].into_iter();
    match schemes.find_map(|scheme| location.strip_prefix(scheme)) {
        Some(path) => percent_decoded(path).context("is not a valid URL"),
        None => Ok(location),
    }
}

fn percent_decoded(text: &str) -> Option<String> {
    let mut pieces = text.split('%');
    let mut bytes = pieces.next()?.as_bytes().to_vec();
    for piece in pieces {
        let (code, rest) = piece.split_at_checked(2)?;
        bytes.push(u8::from_str_radix(code, 16).ok()?);
        bytes.extend_from_slice(rest.as_bytes());
    }
    String::from_utf8(bytes).ok()
}

/// Replaces each `${name}`; `${{...}}` stays. An error does not name the property, which may be part of a password.
fn expand(text: &str) -> anyhow::Result<String> {
    let (mut expanded, mut rest) = (String::new(), text);
    while let Some((before, after)) = rest.split_once("${") {
        let is_literal = after.starts_with('{');
        let Some((name, behind)) = after.split_once(if is_literal { "}}" } else { "}" }) else {
            break;
        };
        if is_literal {
            expanded.push_str(&rest[..rest.len() - behind.len()]);
        } else {
            let undefined =
                "refers to an undefined system property; add -DNAME=VALUE to KAFKA_OPTS";
            expanded.push_str(before);
            expanded.push_str(&property(name).context(undefined)?);
        }
        rest = behind;
    }
    expanded.push_str(rest);
    ensure!(
        text.is_empty() || !expanded.is_empty(),
        "expands to an empty value"
    );
    Ok(expanded)
}

/// From `KAFKA_OPTS`, or one of the properties that every JVM defines and that paths are built from.
fn property(name: &str) -> Option<String> {
    let options = Secret::new(env::var("KAFKA_OPTS").unwrap_or_default());
    let given = system_property(options.expose(), name).map(str::to_owned);
    given.or_else(|| match name {
        "/" | "file.separator" => Some(String::from("/")),
        "user.home" => env::var("HOME").ok(),
        "user.name" => env::var("USER").ok(),
        "user.dir" => env::current_dir().ok()?.to_str().map(str::to_owned),
        _ => None,
    })
}
