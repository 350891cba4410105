//! A JAAS file as Java reads it: named by a path or a `file:` URL, with `${system.property}` in its values. Shell: it reads
//! the file and `KAFKA_OPTS`.

use std::{env, fs};

use anyhow::{Context as _, ensure};
use config::environment::system_property;
use sasl::jaas::{self, Module};
use sasl::scram::Scram;
use sasl::{Mechanism, Secret};
use zeroize::Zeroizing;

/// The login modules of the first of these sections that has any.
pub(super) fn section(location: &str, names: &[&str]) -> anyhow::Result<Option<Vec<Module>>> {
    let bytes = Zeroizing::new(fs::read(path_of(location)?)?);
    let text = Secret::new(String::from_utf8_lossy(&bytes));
    let mut sections = jaas::file(text.expose())?;
    check_byte_order_mark(text.expose(), names)?;
    // Java expands every section, used or not.
    let options = sections
        .values_mut()
        .flatten()
        .flat_map(Module::options_mut);
    for (name, value) in options {
        *value = Secret::new(expand(value.expose()).with_context(|| format!("option {name}"))?);
    }
    let mut named = names.iter().filter_map(|name| sections.remove(*name));
    let modules = named.find(|modules| !modules.is_empty());
    modules.iter().flatten().try_for_each(check_class)?;
    Ok(modules)
}

/// Java reads the mark as the first letter of a section name, which is harmless only in a section that is not used.
fn check_byte_order_mark(text: &str, names: &[&str]) -> anyhow::Result<()> {
    let is_harmless = |rest: &str| {
        rest.starts_with(char::is_alphabetic) && !names.iter().any(|name| rest.starts_with(name))
    };
    ensure!(
        text.strip_prefix('\u{feff}').is_none_or(is_harmless),
        "begins with a byte order mark; save it as UTF-8 without one"
    );
    Ok(())
}

/// A misspelled class of Kafka's would otherwise pass for the module of a mechanism that is not enabled.
fn check_class(module: &Module) -> anyhow::Result<()> {
    let class = &module.class;
    let known = [
        Mechanism::Plain,
        Mechanism::Scram(Scram::Sha256),
        Mechanism::OAuthBearer,
    ];
    let is_misspelled = class.starts_with("org.apache.kafka.")
        && !known
            .iter()
            .any(|mechanism| mechanism.login_module() == class);
    ensure!(
        !(is_misspelled && module.is_mandatory),
        "{class} is not a login module of Apache Kafka"
    );
    Ok(())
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
        "java.io.tmpdir" => Some(String::from("/tmp")),
        "java.home" => env::var("JAVA_HOME").ok(),
        "user.home" => env::var("HOME").ok(),
        "user.name" => env::var("USER").ok(),
        "user.dir" => env::current_dir().ok()?.to_str().map(str::to_owned),
        _ => None,
    })
}
