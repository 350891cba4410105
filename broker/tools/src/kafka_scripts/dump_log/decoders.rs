//! The decoders of `kafka-dump-log`, which turn a record's key and value into text. Pure.

use anyhow::{Context as _, Result, bail};
use bytes::Bytes;
use metadata::config_catalog::ConfigCatalog;
use metadata::image::ResourceType;
use protocol::codec::Reader;
use protocol::records::{ControlRecord, Record};

use super::remote_metadata;
use super::schema::{Kind, Message};
use super::schemas::{DATA, GROUPS, METADATA, SHARE_STATES, Schemas, TRANSACTIONS};
use super::value::Value;

/// What decoding one record may allocate.
const DECODED_BYTES_MAX: usize = 256 << 20;
/// By the status id in the transaction log.
const TRANSACTION_STATES: [&str; 8] = [
    "Empty",
    "Ongoing",
    "PrepareCommit",
    "PrepareAbort",
    "CompleteCommit",
    "CompleteAbort",
    "Dead",
    "PrepareEpochFence",
];

#[derive(Debug, Clone, Copy)]
pub(super) enum Decoder {
    Classes { key: Class, value: Class },
    Offsets,
    Transactions,
    ShareStates,
    ClusterMetadata,
    RemoteLogMetadata,
}

/// The classes in `org.apache.kafka.tools.api` that decode a key or a value.
#[derive(Debug, Clone, Copy)]
pub(super) enum Class {
    String,
    Integer,
    Long,
}

impl Class {
    pub(super) fn named(name: &str) -> Result<Self> {
        Ok(match name.strip_prefix("org.apache.kafka.tools.api.") {
            Some("StringDecoder") => Self::String,
            Some("IntegerDecoder") => Self::Integer,
            Some("LongDecoder") => Self::Long,
            Some(_) | None => bail!(
                "{name} needs a JVM class; StringDecoder, IntegerDecoder and LongDecoder of \
                 org.apache.kafka.tools.api are built in"
            ),
        })
    }

    fn decode(self, bytes: &[u8]) -> Result<String> {
        Ok(match self {
            Self::String => String::from_utf8_lossy(bytes).into_owned(),
            Self::Integer => reader_of(bytes).i32()?.to_string(),
            Self::Long => reader_of(bytes).i64()?.to_string(),
        })
    }
}

/// A record as text. A missing part is not printed.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Contents {
    pub(super) key: Option<String>,
    pub(super) payload: Option<String>,
}

impl Decoder {
    /// As in Kafka, the decoders of internal topics describe a corrupt record instead of failing.
    pub(super) fn decode(self, offset: i64, record: &Record<'_>) -> Result<Contents> {
        let payload = |text: String| Contents {
            key: None,
            payload: Some(text),
        };
        let value = record.value.unwrap_or_default();
        let schemas = match self {
            Self::Offsets => &GROUPS,
            Self::Transactions => &TRANSACTIONS,
            Self::ShareStates => &SHARE_STATES,
            Self::Classes { key, value } => {
                return Ok(Contents {
                    key: record.key.map(|bytes| key.decode(bytes)).transpose()?,
                    payload: record.value.map(|bytes| value.decode(bytes)).transpose()?,
                });
            }
            Self::ClusterMetadata => {
                let skipped = |error| format!("Error at {offset}, skipping. {error}");
                return Ok(payload(cluster_metadata(value).unwrap_or_else(skipped)));
            }
            Self::RemoteLogMetadata => {
                let skipped = |error| format!("Error at offset {offset}, skipping. {error}");
                return Ok(payload(remote_log_metadata(value).unwrap_or_else(skipped)));
            }
        };
        let key = record.key.with_context(|| {
            format!(
                "Failed to decode message at offset {offset} using the specified decoder (message had a missing key)"
            )
        })?;
        let decoded = coordinator_record(schemas, offset, key, record.value);
        Ok(decoded.unwrap_or_else(|error| Contents {
            key: Some(format!("Error at offset {offset}, skipping. {error}")),
            payload: None,
        }))
    }
}

/// The text that follows the metadata of a control record.
pub(super) fn control_record(record: &Record<'_>) -> Result<String> {
    let marker = |kind, epoch| format!("endTxnMarker: {kind} coordinatorEpoch: {epoch}");
    let Some(control) = ControlRecord::from_record(record)? else {
        let mut key = reader_of(record.key.unwrap_or_default());
        key.i16()?;
        return Ok(format!("controlType: UNKNOWN({})", key.i16()?));
    };
    let (label, schema) = match control {
        ControlRecord::Abort { coordinator_epoch } => {
            return Ok(marker("ABORT", coordinator_epoch));
        }
        ControlRecord::Commit { coordinator_epoch } => {
            return Ok(marker("COMMIT", coordinator_epoch));
        }
        ControlRecord::LeaderChange { .. } => ("LeaderChange:", "LeaderChangeMessage"),
        ControlRecord::SnapshotHeader { .. } => ("SnapshotHeader", "SnapshotHeaderRecord"),
        ControlRecord::SnapshotFooter => ("SnapshotFooter", "SnapshotFooterRecord"),
        ControlRecord::KraftVersion { .. } => ("KRaftVersion", "KRaftVersionRecord"),
        ControlRecord::KraftVoters { .. } => ("KRaftVoters", "VotersRecord"),
    };
    let mut reader = reader_of(record.value.unwrap_or_default());
    // The version is also the first field.
    let version = reader.clone().i16()?;
    let value = Value::decode(data_schema(schema)?, version, &mut reader)?;
    Ok(format!("{label} {value}"))
}

/// Whether a dump hides the value of a config. An unknown config is treated as sensitive.
pub(crate) fn is_sensitive_config(resource_type: i8, name: &str) -> bool {
    ResourceType::from_code(resource_type)
        .and_then(|kind| ConfigCatalog::setting(kind, name))
        .is_none_or(|setting| setting.is_sensitive())
}

fn reader_of(bytes: &[u8]) -> Reader {
    Reader::with_memory(Bytes::copy_from_slice(bytes), DECODED_BYTES_MAX)
}

fn schema_of(schemas: &'static Schemas, kind: Kind, id: i16) -> Option<&'static Message> {
    let mut schemas = schemas.iter();
    schemas.find(|message| message.kind == kind && message.id == Some(id))
}

fn data_schema(name: &str) -> Result<&'static Message> {
    let found = DATA.iter().find(|message| message.name() == name);
    found.with_context(|| format!("no schema {name}"))
}

/// A record of a coordinator's topic.
#[derive(Debug)]
pub(crate) struct CoordinatorRecord {
    pub(crate) key: Value,
    /// With its version; `None` for a tombstone.
    pub(crate) value: Option<(i16, Value)>,
}

impl CoordinatorRecord {
    pub(crate) fn type_id(key: &[u8]) -> Result<i16> {
        Ok(reader_of(key).i16()?)
    }

    /// Returns `None` if `schemas` does not have the record's type.
    pub(crate) fn decode(
        schemas: &'static Schemas,
        key: &[u8],
        value: Option<&[u8]>,
    ) -> Result<Option<Self>> {
        let mut key = reader_of(key);
        let id = key.i16()?;
        let key_schema = schema_of(schemas, Kind::Key, id);
        let Some((key_schema, value_schema)) = key_schema.zip(schema_of(schemas, Kind::Value, id))
        else {
            return Ok(None);
        };
        let versioned = |mut reader: Reader| -> Result<(i16, Value)> {
            let version = reader.i16()?;
            let mut value = Value::decode(value_schema, version, &mut reader)?;
            name_transaction_status(&mut value);
            Ok((version, value))
        };
        Ok(Some(Self {
            key: Value::decode(key_schema, 0, &mut key)?,
            value: value.map(reader_of).map(versioned).transpose()?,
        }))
    }
}

fn coordinator_record(
    schemas: &'static Schemas,
    offset: i64,
    key: &[u8],
    value: Option<&[u8]>,
) -> Result<Contents> {
    let id = CoordinatorRecord::type_id(key)?;
    let Some(CoordinatorRecord { key, value }) = CoordinatorRecord::decode(schemas, key, value)?
    else {
        return Ok(Contents {
            key: Some(format!(
                "Unknown record type {id} at offset {offset}, skipping."
            )),
            payload: None,
        });
    };
    let payload = match value {
        None => "<DELETE>".to_owned(),
        Some((version, mut value)) => {
            expand_consumer_protocol(&mut value);
            format!(r#"{{"version":"{version}","data":{value}}}"#)
        }
    };
    Ok(Contents {
        key: Some(format!(r#"{{"type":"{id}","data":{key}}}"#)),
        payload: Some(payload),
    })
}

/// Decodes the subscriptions and assignments of a classic consumer group. Invalid ones stay bytes.
fn expand_consumer_protocol(group: &mut Value) {
    if group.field("protocol_type").text() != Some("consumer") {
        return;
    }
    let Some(Value::Array(members)) = group.field_mut("members") else {
        return;
    };
    let decode = |schema: &str, bytes: &[u8]| -> Result<Value> {
        let mut reader = reader_of(bytes);
        let version = reader.i16()?;
        Ok(Value::decode(data_schema(schema)?, version, &mut reader)?)
    };
    for member in members {
        for (name, schema) in [
            ("subscription", "ConsumerProtocolSubscription"),
            ("assignment", "ConsumerProtocolAssignment"),
        ] {
            if let Some(field) = member.field_mut(name)
                && let Value::Bytes(bytes) = &*field
                && let Ok(decoded) = decode(schema, bytes)
            {
                *field = decoded;
            }
        }
    }
}

fn name_transaction_status(transaction: &mut Value) {
    if let Some(status) = transaction.field_mut("transaction_status") {
        let index = status.integer().and_then(|id| usize::try_from(id).ok());
        let name = index.and_then(|index| TRANSACTION_STATES.get(index));
        *status = Value::Text(name.map_or_else(|| status.to_string(), |name| (*name).to_owned()));
    }
}

/// Reads the frame of a metadata record: its type and its version.
fn frame(reader: &mut Reader) -> Result<(i16, i16)> {
    let frame_version = reader.unsigned_varint()?;
    if frame_version != 1 {
        bail!("frame version {frame_version} is unknown");
    }
    let id = reader.unsigned_varint()?.try_into()?;
    Ok((id, reader.unsigned_varint()?.try_into()?))
}

fn cluster_metadata(bytes: &[u8]) -> Result<String> {
    let mut reader = reader_of(bytes);
    let (id, version) = frame(&mut reader)?;
    let schema = schema_of(&METADATA, Kind::Record, id);
    let schema = schema.with_context(|| format!("Unknown metadata id {id}"))?;
    let mut record = Value::decode(schema, version, &mut reader)?;
    hide_secrets(schema.name(), &mut record);
    let mut type_name = String::new();
    for character in schema.name().chars() {
        if character.is_ascii_uppercase() && !type_name.is_empty() {
            type_name.push('_');
        }
        type_name.push(character.to_ascii_uppercase());
    }
    Ok(format!(
        r#"{{"type":"{type_name}","version":{version},"data":{record}}}"#
    ))
}

fn hide_secrets(schema: &str, record: &mut Value) {
    let is_sensitive = || {
        let resource_type = record.field("resource_type").integer();
        let resource_type = resource_type.and_then(|code| i8::try_from(code).ok());
        let config = resource_type.zip(record.field("name").text());
        config.is_none_or(|(resource_type, name)| is_sensitive_config(resource_type, name))
    };
    let secrets: &[&str] = match schema {
        "UserScramCredentialRecord" => &["salt", "stored_key", "server_key"],
        "ConfigRecord" if is_sensitive() => &["value"],
        _ => &[],
    };
    for name in secrets {
        if let Some(secret) = record.field_mut(name)
            && *secret != Value::Null
        {
            *secret = Value::Text("[hidden]".to_owned());
        }
    }
}

pub(crate) fn remote_log_metadata(bytes: &[u8]) -> Result<String> {
    let mut reader = reader_of(bytes);
    let (id, version) = frame(&mut reader)?;
    let (schema, describe): (_, fn(&Value) -> String) = match id {
        0 => ("RemoteLogSegmentMetadataRecord", remote_metadata::segment),
        1 => (
            "RemoteLogSegmentMetadataUpdateRecord",
            remote_metadata::update,
        ),
        _ => bail!("Unknown metadata id {id}"),
    };
    let record = Value::decode(data_schema(schema)?, version, &mut reader)?;
    Ok(describe(&record))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tombstone_and_an_unknown_type_are_described() {
        let tombstone = coordinator_record(&GROUPS, 7, &[0, 2, 0, 1, b'g'], None).unwrap();
        assert_eq!(
            tombstone.key.unwrap(),
            r#"{"type":"2","data":{"group":"g"}}"#
        );
        assert_eq!(tombstone.payload.unwrap(), "<DELETE>");
        let unknown = coordinator_record(&GROUPS, 7, &[0, 99], None).unwrap();
        assert_eq!(
            unknown.key.unwrap(),
            "Unknown record type 99 at offset 7, skipping."
        );
    }

    #[test]
    fn a_password_is_hidden_and_no_prefix_of_a_record_decodes() {
        let mut record = vec![1, 4, 0, 4, 2, b'1', 17];
        record.extend(b"ssl.key.password");
        record.extend([2, b'x', 0]);
        assert_eq!(
            cluster_metadata(&record).unwrap(),
            r#"{"type":"CONFIG_RECORD","version":0,"data":{"resourceType":4,"resourceName":"1","name":"ssl.key.password","value":"[hidden]"}}"#
        );
        for length in 0..record.len() {
            assert!(cluster_metadata(&record[..length]).is_err());
        }
    }

    #[test]
    fn a_custom_decoder_is_refused() {
        let error = Class::named("com.example.StringDecoder").unwrap_err();
        assert!(error.to_string().contains("needs a JVM class"));
    }
}
