//! Parses the initial SCRAM users of a new cluster, in the format of Kafka's tool:
//! `SCRAM-SHA-256=[name=alice,password=secret]`, with `iterations` and `salt`, or with
//! `saltedpassword` and `salt`. Pure.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use controller::scram_credentials::upsert;
use metadata::records::MetadataRecord;
use protocol::messages::ScramCredentialUpsertion;
use sasl::Mechanism;

const ITERATIONS: i32 = 4_096;

/// `fresh_salt` is used where none is given.
///
/// # Errors
/// Fails if a field is missing or malformed.
pub(super) fn credential(text: &str, fresh_salt: Bytes) -> Result<Vec<MetadataRecord>, String> {
    let parts = text.trim().split_once('=');
    let (mechanism, settings) = parts.ok_or("expected MECHANISM=[name=...,password=...]")?;
    let settings = settings
        .strip_prefix('[')
        .and_then(|inner| inner.strip_suffix(']'));
    let settings = pairs(settings.ok_or("expected the settings in square brackets")?)?;
    records(mechanism, settings, fresh_salt)
}

/// The credential for a password, which may contain any character.
///
/// # Errors
/// Fails if the mechanism is not a SCRAM mechanism.
pub(super) fn of_password(
    mechanism: &str,
    name: &str,
    password: &str,
    salt: Bytes,
) -> Result<Vec<MetadataRecord>, String> {
    let settings = [("name", name), ("password", password)];
    records(mechanism, settings.into(), salt)
}

fn records(
    mechanism: &str,
    mut settings: BTreeMap<&str, &str>,
    fresh_salt: Bytes,
) -> Result<Vec<MetadataRecord>, String> {
    let Some(Mechanism::Scram(scram)) = Mechanism::named(mechanism) else {
        return Err(format!(
            "The add-scram mechanism {mechanism} is not supported."
        ));
    };
    let name = settings
        .remove("name")
        .ok_or("You must supply 'name' to add-scram")?;
    let salt = settings.remove("salt").map(decode).transpose()?;
    let iterations = settings
        .remove("iterations")
        .map_or(Ok(ITERATIONS), str::parse);
    let iterations: i32 = iterations.map_err(|_| "Failed to parse iterations count")?;
    let password = settings.remove("password");
    let salted = settings.remove("saltedpassword");
    if let Some(name) = settings.keys().next() {
        return Err(format!("Unknown SCRAM configurations: {name}"));
    }
    let has_salt = salt.is_some();
    let salt = salt.unwrap_or(fresh_salt);
    let salted_password = match (password, salted) {
        (Some(password), _) => scram.salted_password(password, &salt, iterations),
        (None, Some(salted)) if has_salt => decode(salted)?,
        (None, Some(_)) => {
            return Err("You must supply 'salt' with 'saltedpassword' to add-scram".to_owned());
        }
        (None, None) => {
            return Err(
                "You must supply one of 'password' or 'saltedpassword' to add-scram".to_owned(),
            );
        }
    };
    let wanted = ScramCredentialUpsertion {
        name: name.to_owned(),
        mechanism: scram.code(),
        iterations,
        salt,
        salted_password,
    };
    upsert(&wanted).map_err(|refusal| refusal.message.unwrap_or_default())
}

fn pairs(text: &str) -> Result<BTreeMap<&str, &str>, String> {
    text.split(',').map(split_pair).collect()
}

fn split_pair(text: &str) -> Result<(&str, &str), String> {
    let (name, value) = (text.split_once('='))
        .ok_or_else(|| String::from("No equals sign found in a SCRAM component"))?;
    let quoted = value
        .strip_prefix('"')
        .and_then(|value| value.strip_suffix('"'));
    Ok((name, quoted.unwrap_or(value)))
}

fn decode(text: &str) -> Result<Bytes, String> {
    let bytes = STANDARD.decode(text);
    bytes
        .map(Bytes::from)
        .map_err(|_| format!("Failed to decode {text}: it is not valid Base64"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(text: &str) -> Result<(String, i8, i32, String, String), String> {
        let records = credential(text, Bytes::from_static(b"fresh"))?;
        let [MetadataRecord::UserScramCredential(record)] = &records[..] else {
            panic!("{records:?}");
        };
        let text = |bytes: &Bytes| STANDARD.encode(bytes);
        let (stored, server) = (text(&record.stored_key), text(&record.server_key));
        Ok((
            record.name.clone(),
            record.mechanism,
            record.iterations,
            stored,
            server,
        ))
    }

    #[test]
    fn keys_are_those_of_the_standard() {
        // the example of RFC 7677; the server key follows from its signature
        let text = "SCRAM-SHA-256=[name=user,password=pencil,salt=W22ZaJ0SNY7soEsUEjb6gQ==,iterations=4096]";
        let (name, mechanism, iterations, stored, server) = record(text).unwrap();
        assert_eq!((name.as_str(), mechanism, iterations), ("user", 1, 4096));
        assert_eq!(stored, "WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY=");
        assert_eq!(server, "wfPLwcE6nTWhTAmQ7tl2KeoiWGPlZqQxSrmfPwDl2dU=");
    }

    #[test]
    fn a_salted_password_comes_with_its_salt() {
        let text =
            r#"SCRAM-SHA-512=[name=alice,iterations=8192,salt="N3E=",saltedpassword="YCE="]"#;
        assert_eq!(record(text).unwrap().2, 8192);
        assert!(
            record("SCRAM-SHA-512=[name=alice,saltedpassword=YCE=]")
                .unwrap_err()
                .contains("'salt'")
        );
    }

    #[test]
    fn an_invalid_credential_is_explained() {
        for (settings, expected) in [
            ("name=alice", "one of 'password'"),
            ("password=b", "supply 'name'"),
            ("name=a,password=b,foo=3", "configurations: foo"),
            ("name=a,password=b,iterations=3", "Too few"),
            ("name=a,password=b,iterations=99999", "Too many"),
            ("name=a,password=b,iterations=x", "iterations count"),
            ("name=a,password=b,salt=%", "not valid Base64"),
            ("name=a,password", "No equals sign"),
        ] {
            let text = record(&format!("SCRAM-SHA-256=[{settings}]")).unwrap_err();
            assert!(text.contains(expected), "{text}");
        }
        assert!(
            record("SCRAM-SHA-1=[name=a,password=b]")
                .unwrap_err()
                .contains("not supported")
        );
        assert!(record("SCRAM-SHA-256=name").is_err() && record("x").is_err());
    }
}
