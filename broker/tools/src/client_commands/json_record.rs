//! Parses a line of `produce --json`, which has fields of `consume --json`. Pure.

use std::collections::BTreeMap;

use admin::text::{time, time_ms};
use anyhow::{Context as _, Result, anyhow, bail, ensure};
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

type Header = (Vec<u8>, Option<Vec<u8>>);

/// The other fields are skipped, because a decoded value may be nested deeper than the parser allows.
#[derive(Deserialize)]
struct Contents {
    #[serde(default)]
    key: Value,
    value: Value,
    #[serde(default)]
    headers: Vec<(Value, Value)>,
    partition: Option<u32>,
    time: Option<Value>,
}

#[derive(Debug)]
pub(super) struct JsonRecord {
    pub(super) key: Option<Vec<u8>>,
    pub(super) value: Option<Vec<u8>>,
    pub(super) headers: Vec<Header>,
    pub(super) partition: Option<u32>,
    pub(super) time: Option<Value>,
    /// It has an offset, so its partition and time describe the original.
    pub(super) is_from_consume: bool,
}

impl JsonRecord {
    pub(super) fn parse(line: &[u8]) -> Result<Self> {
        let line = str::from_utf8(line).context("it is not UTF-8")?;
        ensure!(
            !line.starts_with('['),
            "it is an array; `jq -c '.[]'` prints each item on a line"
        );
        ensure!(
            line.starts_with('{'),
            "it is not a JSON object; to produce lines as values, omit --json"
        );
        #[expect(
            clippy::zero_sized_map_values,
            reason = "a set cannot be parsed from an object"
        )]
        let fields: BTreeMap<String, IgnoredAny> = from_json(line)?;
        fields.keys().try_for_each(|name| check_field(name))?;
        let contents: Contents = from_json(line)?;
        let header = |(name, value)| Ok((bytes(name)?.context("a name is null")?, bytes(value)?));
        let headers: Result<_> = contents.headers.into_iter().map(header).collect();
        Ok(Self {
            key: bytes(contents.key).context("key")?,
            value: bytes(contents.value).context("value")?,
            headers: headers.context("headers")?,
            partition: contents.partition,
            time: contents.time,
            is_from_consume: fields.contains_key("offset"),
        })
    }

    /// A number is refused, because it could be seconds or milliseconds.
    pub(super) fn timestamp(&self) -> Result<i64> {
        let text = self.time.as_ref().and_then(Value::as_str);
        let text = text.context(r#"expected a time such as "2026-01-31T12:00:00.000Z""#)?;
        // `consume` prints the milliseconds of a timestamp that is beyond the calendar.
        let beyond_calendar = text.parse().ok().filter(|ms| time(*ms) == text);
        beyond_calendar.map_or_else(|| time_ms(text), Ok)
    }
}

fn from_json<'a, T: Deserialize<'a>>(line: &'a str) -> Result<T> {
    serde_json::from_str(line).map_err(|error| {
        if error.is_eof() {
            anyhow!("it ends within its object; if that spans lines, `jq -c .` prints it on one")
        } else {
            anyhow!(
                error
                    .to_string()
                    .replace(" at line 1 column ", " at column ")
            )
        }
    })
}

fn check_field(name: &str) -> Result<()> {
    ensure!(
        name != "transaction",
        "its field \"transaction\" marks it as uncommitted, but the copy would be committed"
    );
    ensure!(
        FIELDS.contains(&name) || DECODING_FIELDS.contains(&name),
        "unknown field {name:?}; to produce lines as values, omit --json"
    );
    Ok(())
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
        let record = parse(contents).unwrap();
        assert_eq!((record.key, record.value), (Some(vec![0xff, 0]), None));
        let headers = [(b"a".to_vec(), Some(Vec::new())), (b"a".to_vec(), None)];
        assert_eq!(record.headers, headers);
    }

    #[test]
    fn a_tombstone_needs_only_a_key_and_a_value() {
        let record = JsonRecord::parse(br#"{"key":"a","value":null}"#).unwrap();
        assert_eq!((record.key, record.value), (Some(b"a".to_vec()), None));
    }

    #[test]
    fn every_printed_time_is_read_back() {
        for ms in [-1, 0, 1_767_225_600_123, 400_000_000_000_000, i64::MAX] {
            let line = format!(r#"{{"value":null,"time":"{}"}}"#, time(ms));
            let record = JsonRecord::parse(line.as_bytes()).unwrap();
            assert_eq!(record.timestamp().unwrap(), ms);
        }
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
            r#""key":"k","value":"v","value":"w""#,
            r#""key":"k","value":"v","transaction":"aborted""#,
        ] {
            assert!(parse(contents).is_err(), "{contents}");
        }
        for line in [r#"["k","v"]"#, "{", "text", ""] {
            assert!(JsonRecord::parse(line.as_bytes()).is_err(), "{line}");
        }
    }
}
