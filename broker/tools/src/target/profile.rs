//! The rules of profiles: which one applies, how options override it, and its text. A profile is the properties of a Java
//! client, stored under a name. Pure.

use admin::text::address;
use anyhow::{Context as _, Result, ensure};
use config::client_properties::Properties;

pub(crate) const SERVERS: &str = "bootstrap.servers";
pub(crate) const REGISTRY_URL: &str = "schema.registry.url";
/// The prefixes of the properties with which a client proves its identity to brokers.
const CREDENTIALS: [&str; 4] = ["sasl.", "ssl.keystore.", "ssl.key.", "millrace.jaas.file"];
const REGISTRY_PROPERTIES: [&str; 3] = ["schema.registry.", "basic.auth.", "bearer.auth."];
/// A property whose name contains one of these is not shown.
const SECRET_WORDS: [&str; 6] = [
    "password",
    "secret",
    "jaas.config",
    "keystore.key",
    "user.info",
    "auth.token",
];
pub(crate) const HIDDEN: &str = "[hidden]";
const NAME_LENGTH_MAX: usize = 100;

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Choice<'a> {
    Named(&'a str),
    /// The one in the environment, or the current one.
    Default,
    None,
}

/// A command line that names its brokers uses only a profile that it names too.
pub(super) fn choose<'a>(option: Option<&'a str>, given: &Properties) -> Choice<'a> {
    match option {
        Some(name) => Choice::Named(name),
        None if given.contains_key(SERVERS) => Choice::None,
        None => Choice::Default,
    }
}

/// Overrides a profile with the `given` properties. Its credentials go only to the addresses that it has itself.
pub(super) fn overlay(
    name: &str,
    mut profile: Properties,
    given: Properties,
) -> Result<Properties> {
    let own = profile
        .get(SERVERS)
        .with_context(|| format!("profile {name} has no {SERVERS}"))?;
    if let Some(servers) = given.get(SERVERS).filter(|_| has_credentials(&profile)) {
        let own_servers = parse_servers(own)?;
        ensure!(
            parse_servers(servers)?
                .iter()
                .all(|server| own_servers.contains(server)),
            "profile {name} has credentials for {own}, which are not sent to {servers}; to send them, replace --profile by \
             --command-config \"$(millrace profile path {name})\""
        );
    }
    if given
        .get(REGISTRY_URL)
        .is_some_and(|url| profile.get(REGISTRY_URL) != Some(url))
    {
        profile.retain(|name, _| !has_prefix(name, &REGISTRY_PROPERTIES));
    }
    profile.extend(given);
    Ok(profile)
}

fn has_credentials(profile: &Properties) -> bool {
    // With SASL, the credentials may also come from the environment.
    let protocol = profile.get("security.protocol");
    let uses_sasl = protocol.is_some_and(|name| name.to_ascii_uppercase().contains("SASL"));
    uses_sasl || profile.keys().any(|name| has_prefix(name, &CREDENTIALS))
}

fn has_prefix(name: &str, prefixes: &[&str]) -> bool {
    prefixes.iter().any(|prefix| name.starts_with(prefix))
}

pub(crate) fn parse_servers(list: &str) -> Result<Vec<(String, u16)>> {
    let servers = list.split(',').filter(|server| !server.trim().is_empty());
    let parse = |server| {
        address(server)
            .ok()
            .with_context(|| format!("the bootstrap server {server:?} is not HOST:PORT"))
    };
    let servers = servers.map(parse).collect::<Result<Vec<_>>>()?;
    ensure!(
        !servers.is_empty(),
        "the list of bootstrap servers is empty"
    );
    Ok(servers)
}

/// The name becomes that of a file.
pub(super) fn check_name(name: &str) -> Result<()> {
    let is_allowed =
        |character: char| character.is_ascii_alphanumeric() || "._-".contains(character);
    ensure!(
        name.starts_with(|first: char| first.is_ascii_alphanumeric())
            && name.chars().all(is_allowed)
            && name.len() <= NAME_LENGTH_MAX,
        "{name:?} is not a profile name: it must start with a letter or digit, and have at most {NAME_LENGTH_MAX} letters, digits, '.', '_' and '-'"
    );
    Ok(())
}

/// The value of a property without passwords, keys and tokens.
pub(crate) fn shown_value(name: &str, value: &str) -> String {
    if SECRET_WORDS.iter().any(|word| name.contains(word)) {
        return HIDDEN.to_owned();
    }
    match value.rsplit_once('@') {
        Some((_, address)) if name.ends_with(".url") => format!("{HIDDEN}@{address}"),
        Some(_) | None => value.to_owned(),
    }
}

/// A JAAS entry for a mechanism that has a user and a password.
pub(crate) fn jaas_entry(login_module: &str, user: &str, password: &str) -> String {
    let quoted = |text: &str| {
        let text = text.replace('\\', r"\\").replace('"', "\\\"");
        text.replace('\n', r"\n").replace('\r', r"\r")
    };
    format!(
        r#"{login_module} required username="{}" password="{}";"#,
        quoted(user),
        quoted(password)
    )
}

/// The properties as a file in ASCII, which Java reads too.
pub(super) fn file_text(properties: &Properties) -> String {
    let line = |(name, value): (&String, &String)| {
        let name = name.chars().map(|character| escape(character, " =:#!\\"));
        let value = value
            .char_indices()
            .map(|(index, character)| escape(character, if index == 0 { " \\" } else { "\\" }));
        name.chain(["=".to_owned()])
            .chain(value)
            .chain(["\n".to_owned()])
            .collect::<String>()
    };
    properties.iter().map(line).collect()
}

fn escape(character: char, special: &str) -> String {
    if special.contains(character) {
        format!("\\{character}")
    } else if matches!(character, ' '..='~') {
        character.to_string()
    } else {
        let mut units = [0; 2];
        let units = character.encode_utf16(&mut units).iter();
        units.map(|unit| format!("\\u{unit:04x}")).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn properties(pairs: &[(&str, &str)]) -> Properties {
        pairs
            .iter()
            .map(|&(name, value)| (name.to_owned(), value.to_owned()))
            .collect()
    }

    #[test]
    fn named_brokers_turn_the_default_profile_off() {
        let named = properties(&[(SERVERS, "other:1")]);
        assert_eq!(choose(None, &named), Choice::None);
        assert_eq!(choose(None, &Properties::new()), Choice::Default);
        assert_eq!(choose(Some("p"), &named), Choice::Named("p"));
    }

    #[test]
    fn credentials_go_only_to_the_addresses_of_their_profile() {
        let with = |credential: (&str, &str), servers: &str| {
            let profile = properties(&[(SERVERS, "a:1,b:1"), credential]);
            overlay("p", profile, properties(&[(SERVERS, servers)]))
        };
        for credential in [
            ("sasl.jaas.config", "x"),
            ("ssl.keystore.location", "x"),
            ("security.protocol", "sasl_ssl"),
        ] {
            assert_eq!(with(credential, "b:1").unwrap()[SERVERS], "b:1");
            assert!(with(credential, "b:1,c:1").is_err() && with(credential, "b:2").is_err());
        }
        assert_eq!(with(("client.id", "x"), "c:1").unwrap()[SERVERS], "c:1");
    }

    #[test]
    fn another_registry_does_not_get_the_credentials_of_the_profile() {
        let profile = properties(&[
            (SERVERS, "a:1"),
            (REGISTRY_URL, "http://a"),
            ("basic.auth.user.info", "u:p"),
        ]);
        let with = |url| overlay("p", profile.clone(), properties(&[(REGISTRY_URL, url)])).unwrap();
        assert_eq!(with("http://a"), profile);
        assert_eq!(
            with("http://b"),
            properties(&[(SERVERS, "a:1"), (REGISTRY_URL, "http://b")])
        );
    }

    #[test]
    fn any_password_survives_the_file() {
        let password = " a\"b\\c\n=é\u{1f600}\\";
        let entry = jaas_entry("Module", "u", password);
        let written = properties(&[("sasl.jaas.config", &entry), ("#a b=", password)]);
        let parsed = config::properties::parse(&file_text(&written)).into_iter();
        assert_eq!(
            Properties::from_iter(parsed.map(|property| (property.name, property.value))),
            written
        );
        assert_eq!(
            sasl::jaas::setting(&entry).unwrap().option("password"),
            Some(password)
        );
    }

    #[test]
    fn secrets_are_hidden_and_names_are_no_paths() {
        assert_eq!(shown_value("ssl.key.password", "x"), HIDDEN);
        assert_eq!(
            shown_value(REGISTRY_URL, "https://u:p@host"),
            "[hidden]@host"
        );
        assert!(check_name("prod-1.eu").is_ok());
        assert!(
            ["", "../a", ".a", "a/b"]
                .iter()
                .all(|name| check_name(name).is_err())
        );
    }
}
