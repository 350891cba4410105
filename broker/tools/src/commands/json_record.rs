//! Parses a line of `consume --json`, for `produce --json`. Pure.

use anyhow::{Context as _, Result, bail, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value};

/// What `consume --json` prints beside the contents of a record.
const IGNORED_FIELDS: [&str; 10] = [
    "topic",
    "partition",
    "offset",
    "time",
    "key_decoded",
    "key_schema_id",
    "key_error",
    "value_decoded",
    "value_schema_id",
    "value_error",
];

type Header = (Vec<u8>, Option<Vec<u8>>);

#[derive(Debug, PartialEq, Eq)]
pub(super) struct JsonRecord {
    pub(super) key: Option<Vec<u8>>,
    pub(super) value: Option<Vec<u8>>,
    pub(super) headers: Vec<Header>,
}

impl JsonRecord {
    pub(super) fn parse(line: &[u8]) -> Result<Self> {
        const EXPECTED: &str = r#"expected an object such as {"key": "k", "value": "v", "headers": [["name", "value"]]}"#;
        let mut fields: Map<String, Value> = serde_json::from_slice(line).context(EXPECTED)?;
        // A missing value must not become a tombstone, which deletes its key.
        let value = fields
            .remove("value")
            .context(r#"there is no "value"; to produce the line itself, omit --json"#)?;
        let key = fields.remove("key").unwrap_or_default();
        let headers = fields.remove("headers").unwrap_or_default();
        if let Some(unknown) = fields
            .keys()
            .find(|name| !IGNORED_FIELDS.contains(&name.as_str()))
        {
            bail!("unknown field {unknown:?}; {EXPECTED}");
        }
        Ok(Self {
            key: bytes(key).context("key")?,
            value: bytes(value).context("value")?,
            headers: parse_headers(headers).context("headers")?,
        })
    }
}

fn parse_headers(headers: Value) -> Result<Vec<Header>> {
    let pairs: Option<Vec<(Value, Value)>> =
        serde_json::from_value(headers).context(r#"expected [["name", "value"], ...]"#)?;
    let header = |(name, value)| Ok((bytes(name)?.context("a name is null")?, bytes(value)?));
    pairs.unwrap_or_default().into_iter().map(header).collect()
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

    #[test]
    fn binary_null_and_empty_stay_distinct() {
        let line =
            br#"{"offset":1,"key":{"base64":"/wA="},"value":null,"headers":[["a",""],["a",null]]}"#;
        let expected = JsonRecord {
            key: Some(vec![0xff, 0]),
            value: None,
            headers: vec![(b"a".to_vec(), Some(Vec::new())), (b"a".to_vec(), None)],
        };
        assert_eq!(JsonRecord::parse(line).unwrap(), expected);
    }

    #[test]
    fn other_json_is_refused() {
        for line in [
            r#"{"key":"k"}"#,
            r#"{"value":1}"#,
            r#"{"value":{"a":1}}"#,
            r#"{"value":"v","Key":"k"}"#,
            "[]",
            "text",
        ] {
            assert!(JsonRecord::parse(line.as_bytes()).is_err(), "{line}");
        }
    }
}
