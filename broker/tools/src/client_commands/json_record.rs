//! Parses a line of `produce --json`, which has fields of `consume --json`. Pure.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, Result, bail, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value;

/// The fields that `consume --json` always prints.
const FIELDS: [&str; 7] = [
    "topic",
    "partition",
    "offset",
    "time",
    "key",
    "value",
    "headers",
];
const CONTENT_FIELDS: [&str; 3] = ["key", "value", "headers"];
/// The fields that it adds when it decodes.
const DECODING_FIELDS: [&str; 8] = [
    "key_decoded",
    "key_schema_id",
    "key_note",
    "key_error",
    "value_decoded",
    "value_schema_id",
    "value_note",
    "value_error",
];

/// An object with this many of `FIELDS` is probably an edited record.
const RESEMBLING_FIELDS_MIN: usize = 4;

type Header = (Vec<u8>, Option<Vec<u8>>);

/// The other fields are skipped, because a decoded value may be nested deeper than the parser allows.
#[derive(Deserialize)]
struct Contents {
    #[serde(default)]
    key: Value,
    value: Value,
    #[serde(default)]
    headers: Vec<(Value, Value)>,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct JsonRecord {
    pub(super) key: Option<Vec<u8>>,
    pub(super) value: Option<Vec<u8>>,
    pub(super) headers: Vec<Header>,
}

impl JsonRecord {
    pub(super) fn parse(line: &[u8]) -> Result<Self> {
        check_fields(line)?;
        let contents: Contents = serde_json::from_slice(line)?;
        let header = |(name, value)| Ok((bytes(name)?.context("a name is null")?, bytes(value)?));
        let headers: Result<_> = contents.headers.into_iter().map(header).collect();
        Ok(Self {
            key: bytes(contents.key).context("key")?,
            value: bytes(contents.value).context("value")?,
            headers: headers.context("headers")?,
        })
    }
}

/// Whether the first line of an input shows that all are records.
pub(super) fn begins_records(line: &[u8]) -> bool {
    let is_from_consume = field_names(line).is_ok_and(|fields| !is_short(&fields));
    if is_from_consume {
        check_fields(line).is_ok()
    } else {
        JsonRecord::parse(line).is_ok()
    }
}

fn is_short(fields: &BTreeSet<String>) -> bool {
    fields.len() > 1
        && fields.contains("value")
        && fields
            .iter()
            .all(|name| CONTENT_FIELDS.contains(&name.as_str()))
}

/// Checks that the line is an object with the field names of `consume --json`, or only with a value and a key or headers.
fn check_fields(line: &[u8]) -> Result<()> {
    let fields = field_names(line)?;
    if is_short(&fields) {
        return Ok(());
    }
    for name in FIELDS {
        ensure!(fields.contains(name), "there is no {name:?}");
    }
    for name in fields.iter().map(String::as_str) {
        ensure!(
            FIELDS.contains(&name) || DECODING_FIELDS.contains(&name),
            "unknown field {name:?}"
        );
    }
    Ok(())
}

/// For a line of an input that is produced as values: why it is no record, if it looks as if it was meant to be one.
pub(super) fn near_miss(line: &[u8]) -> Option<String> {
    let line = line.trim_ascii();
    if matches!(line, b"{" | b"[" | b"[{") {
        return Some(String::from(
            "JSON spans several lines; `jq -c` prints each object on one",
        ));
    }
    if let Some(items) = line.strip_prefix(b"[") {
        let mut objects = serde_json::Deserializer::from_slice(items).into_iter::<IgnoredAny>();
        objects.next()?.ok()?;
        return resembles_record(&items[..objects.byte_offset()]).then(|| {
            String::from("the records are in an array; `jq -c '.[]'` prints each on a line")
        });
    }
    resembles_record(line).then(|| match JsonRecord::parse(line) {
        Ok(_) => String::from("the first line is no record"),
        Err(error) => format!("{error:#}"),
    })
}

fn resembles_record(object: &[u8]) -> bool {
    field_names(object).is_ok_and(|fields| {
        let known = FIELDS.iter().filter(|name| fields.contains(**name));
        known.count() >= RESEMBLING_FIELDS_MIN
            || (fields.contains("value") && (fields.contains("key") || fields.contains("headers")))
    })
}

fn field_names(object: &[u8]) -> Result<BTreeSet<String>> {
    #[expect(
        clippy::zero_sized_map_values,
        reason = "a set cannot be parsed from an object"
    )]
    let fields: BTreeMap<String, IgnoredAny> = serde_json::from_slice(object)?;
    Ok(fields.into_keys().collect())
}

fn bytes(value: Value) -> Result<Option<Vec<u8>>> {
    const EXPECTED: &str = r#"expected a string, null or {"base64": "..."}"#;
    match value {
        Value::Null => Ok(None),
        Value::String(text) => Ok(Some(text.into_bytes())),
        Value::Object(fields) => {
            ensure!(fields.len() == 1, EXPECTED);
            let encoded = fields
                .get("base64")
                .and_then(Value::as_str)
                .context(EXPECTED)?;
            Ok(Some(STANDARD.decode(encoded).context("invalid Base64")?))
        }
        Value::Bool(_) | Value::Number(_) | Value::Array(_) => bail!(EXPECTED),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(contents: &str) -> Result<JsonRecord> {
        let line = format!(r#"{{"topic":"t","partition":0,"offset":1,"time":"",{contents}}}"#);
        JsonRecord::parse(line.as_bytes())
    }

    #[test]
    fn binary_null_and_empty_stay_distinct() {
        let contents = r#""key":{"base64":"/wA="},"value":null,"headers":[["a",""],["a",null]]"#;
        let expected = JsonRecord {
            key: Some(vec![0xff, 0]),
            value: None,
            headers: vec![(b"a".to_vec(), Some(Vec::new())), (b"a".to_vec(), None)],
        };
        assert_eq!(parse(contents).unwrap(), expected);
    }

    #[test]
    fn a_tombstone_needs_only_a_key_and_a_value() {
        let record = JsonRecord::parse(br#"{"key":"a","value":null}"#).unwrap();
        assert_eq!((record.key, record.value), (Some(b"a".to_vec()), None));
        assert!(!begins_records(br#"{"key":"a","value":21.5}"#));
        assert!(!begins_records(br#"{"key":"a","value":"v","partition":2}"#));
    }

    #[test]
    fn a_decoded_value_is_skipped_however_deep_it_is() {
        let decoded = "[".repeat(500) + &"]".repeat(500);
        let contents = format!(r#""key":null,"value":"v","headers":[],"value_decoded":{decoded}"#);
        assert_eq!(parse(&contents).unwrap().value.unwrap(), b"v");
    }

    #[test]
    fn other_json_is_refused() {
        for contents in [
            r#""key":"k","headers":[]"#,
            r#""key":"k","value":1,"headers":[]"#,
            r#""key":"k","value":{"a":1},"headers":[]"#,
            r#""key":"k","value":"v","headers":[],"id":1"#,
        ] {
            assert!(parse(contents).is_err(), "{contents}");
        }
        for line in [r#"{"time":1,"value":"v"}"#, "[]", "text", ""] {
            assert!(JsonRecord::parse(line.as_bytes()).is_err(), "{line}");
        }
    }

    #[test]
    fn an_edited_record_is_noticed_and_other_objects_are_not() {
        let whole =
            r#""topic":"t","partition":0,"offset":1,"time":"","key":"k","value":"v","headers":[]"#;
        for (line, reason) in [
            (
                r#"{"key":"k","value":"v","ts":1}"#,
                r#"there is no "topic""#,
            ),
            (r#"{"key":"k","value":21.5}"#, "expected a string"),
            (
                format!(r#"{{{whole},"id":1}}"#).as_str(),
                r#"unknown field "id""#,
            ),
            (
                format!("{{{}}}", whole.replace("value", "payload")).as_str(),
                r#"there is no "value""#,
            ),
            (format!("{{{whole}}}").as_str(), "the first line"),
            (format!("[{{{whole}}},{{{whole}}}]").as_str(), "array"),
            ("{", "several lines"),
        ] {
            assert!(
                near_miss(line.as_bytes()).unwrap().contains(reason),
                "{line}"
            );
        }
        for line in [
            r#"{"time":1,"value":2}"#,
            r#"[{"id":1}]"#,
            "[1,2]",
            "[]",
            "[x",
            "text",
            "",
        ] {
            assert_eq!(near_miss(line.as_bytes()), None, "{line}");
        }
    }
}
