//! Validates and handles `AlterClientQuotas`: the quotas of users, client ids and IP addresses. Pure.

use std::collections::BTreeMap;
use std::net::IpAddr;

use metadata::client_quotas::{CLIENT_ID, IP, QuotaEntity, USER, quota_record};
use metadata::image::ClusterImage;
use metadata::records::MetadataRecord;
use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::alter_client_quotas_request::{
    EntityData as RequestEntity, EntryData as Entry,
};
use protocol::messages::alter_client_quotas_response::{EntityData, EntryData};
use protocol::messages::{AlterClientQuotasRequest, AlterClientQuotasResponse, OpData};
use security::quota::limits::{
    CONNECTIONS, FETCHED_BYTES, MUTATIONS, PRODUCED_BYTES, REQUEST_PERCENTAGE,
};

use crate::Outcome;
use crate::configs::push_or_reject;

/// The type of a quota's value.
#[derive(Clone, Copy)]
enum Unit {
    Any,
    Whole { max: f64, name: &'static str },
}

#[expect(clippy::cast_precision_loss, reason = "the bound is Kafka's, a double")]
const LONG: Unit = Unit::Whole {
    max: i64::MAX as f64,
    name: "LONG",
};
const INT: Unit = Unit::Whole {
    max: 2_147_483_647.0,
    name: "INTEGER",
};
const CLIENT_QUOTAS: [(&str, Unit); 4] = [
    (PRODUCED_BYTES, LONG),
    (FETCHED_BYTES, LONG),
    (REQUEST_PERCENTAGE, Unit::Any),
    (MUTATIONS, Unit::Any),
];
const IP_QUOTAS: [(&str, Unit); 1] = [(CONNECTIONS, INT)];

/// A value further than this from an integer counts as fractional.
const FRACTION: f64 = 1e-6;

pub fn alter_client_quotas(
    image: &ClusterImage,
    request: &AlterClientQuotasRequest,
) -> Outcome<AlterClientQuotasResponse> {
    let mut requested: BTreeMap<QuotaEntity, Vec<&Entry>> = BTreeMap::new();
    for entry in &request.entries {
        requested
            .entry(entity_of(&entry.entity))
            .or_default()
            .push(entry);
    }
    let mut records = Vec::new();
    let mut entries = Vec::new();
    for (entity, entity_entries) in requested {
        let altered = match entity_entries.as_slice() {
            [entry] => alter_entity(image, &entity, &entry.ops),
            _ => Err(repeated(&entity)),
        };

        let error = push_or_reject(&mut records, altered);
        let parts = entity
            .into_iter()
            .map(|(entity_type, entity_name)| EntityData {
                entity_type,
                entity_name,
            });
        entries.push(EntryData {
            error_code: error.code.code(),
            error_message: error.message,
            entity: parts.collect(),
        });
    }
    if request.validate_only {
        records.clear();
    }
    let response = AlterClientQuotasResponse {
        entries,
        ..Default::default()
    };
    (records, response)
}

fn entity_of(parts: &[RequestEntity]) -> QuotaEntity {
    let parts = parts.iter();
    parts
        .map(|part| (part.entity_type.clone(), part.entity_name.clone()))
        .collect()
}

fn alter_entity(
    image: &ClusterImage,
    entity: &QuotaEntity,
    ops: &[OpData],
) -> Result<Vec<MetadataRecord>, ApiError> {
    let mut changes = BTreeMap::new();
    for op in ops {
        let value = (!op.remove).then_some(op.value);
        if changes.insert(op.key.as_str(), value).is_some() {
            return Err(repeated(entity));
        }
    }
    let keys = keys_of(entity)?;
    let mut records = Vec::new();
    for (key, value) in changes {
        if let Some(value) = value {
            check_value(keys, key, value)?;
        }
        if image.client_quotas.value(entity, key) != value {
            records.push(quota_record(entity, key, value));
        }
    }
    Ok(records)
}

/// The quotas that an entity may have.
fn keys_of(entity: &QuotaEntity) -> Result<&'static [(&'static str, Unit)], ApiError> {
    if entity.is_empty() {
        return Err(invalid("Invalid empty client quota entity"));
    }
    for (kind, name) in entity {
        if !matches!(kind.as_str(), USER | CLIENT_ID | IP) {
            return Err(invalid(format!(
                "Unhandled client quota entity type: {kind}"
            )));
        }
        if name.as_deref() == Some("") {
            return Err(invalid(format!("Empty {kind} not supported")));
        }
    }
    let Some(address) = entity.get(IP) else {
        return Ok(&CLIENT_QUOTAS);
    };
    if entity.len() > 1 {
        return Err(invalid(
            "Invalid quota entity combination, IP entity shouldnot be combined with User or ClientId",
        ));
    }
    match address {
        // Kafka also accepts and resolves a host name. This controller does not resolve names.
        Some(address) if address.parse::<IpAddr>().is_err() => Err(invalid(format!(
            "{address} is not a valid IP or resolvable host."
        ))),
        Some(_) | None => Ok(&IP_QUOTAS),
    }
}

fn check_value(keys: &[(&str, Unit)], key: &str, value: f64) -> Result<(), ApiError> {
    let Some((_, unit)) = keys.iter().find(|(name, _)| *name == key) else {
        return Err(invalid(format!("Invalid configuration key {key}")));
    };
    if value.is_nan() || value <= 0.0 {
        return Err(invalid(format!("Quota {key} must be greater than 0")));
    }
    match unit {
        Unit::Whole { max, name } if value > *max => Err(invalid(format!(
            "Proposed value for {key} is too large for a {name}."
        ))),
        Unit::Whole { .. } if (value - value.trunc()).abs() > FRACTION => {
            Err(invalid(format!("{key} cannot be a fractional value.")))
        }
        Unit::Whole { .. } | Unit::Any => Ok(()),
    }
}

fn repeated(entity: &QuotaEntity) -> ApiError {
    let parts = text_of(entity);
    invalid(format!(
        "Ignoring duplicate entity ClientQuotaEntity(entries={{{parts}}})"
    ))
}

/// Formats an entity as `client-id=a, user=null`, where null is the default entity.
fn text_of(entity: &QuotaEntity) -> String {
    let name = |name: &Option<String>| name.clone().unwrap_or_else(|| "null".to_owned());
    let parts = entity.iter();
    let parts: Vec<_> = parts
        .map(|(kind, entity_name)| format!("{kind}={}", name(entity_name)))
        .collect();
    parts.join(", ")
}

fn invalid(text: impl Into<String>) -> ApiError {
    ApiError::new(ErrorCode::InvalidRequest, text)
}

#[cfg(test)]
mod tests {
    use metadata::client_quotas::describe_client_quotas;

    use super::*;
    use crate::fixtures::{apply, cluster};

    fn entry(parts: &[(&str, Option<&str>)], ops: &[(&str, Option<f64>)]) -> Entry {
        let part = |(kind, name): &(&str, Option<&str>)| RequestEntity {
            entity_type: (*kind).to_owned(),
            entity_name: name.map(str::to_owned),
        };
        let op = |(key, value): &(&str, Option<f64>)| OpData {
            key: (*key).to_owned(),
            value: value.unwrap_or(0.0),
            remove: value.is_none(),
        };
        Entry {
            entity: parts.iter().map(part).collect(),
            ops: ops.iter().map(op).collect(),
        }
    }

    fn alter(image: &ClusterImage, entries: Vec<Entry>) -> Outcome<AlterClientQuotasResponse> {
        let request = AlterClientQuotasRequest {
            entries,
            validate_only: false,
        };
        alter_client_quotas(image, &request)
    }

    fn rejected(entry: Entry) -> String {
        let (records, response) = alter(&cluster(1), vec![entry]);
        assert!(records.is_empty(), "{response:?}");
        response.entries[0]
            .error_message
            .clone()
            .unwrap_or_default()
    }

    #[test]
    fn quotas_are_set_changed_and_removed() {
        let image = cluster(1);
        let user = [(USER, Some("a"))];
        let (records, _) = alter(
            &image,
            vec![
                entry(
                    &user,
                    &[
                        ("producer_byte_rate", Some(1024.0)),
                        ("request_percentage", Some(0.5)),
                    ],
                ),
                entry(&[(IP, None)], &[("connection_creation_rate", Some(5.0))]),
            ],
        );
        assert_eq!(records.len(), 3);
        let image = apply(&image, &records);
        let same = entry(
            &user,
            &[
                ("producer_byte_rate", Some(1024.0)),
                ("consumer_byte_rate", None),
            ],
        );
        assert!(alter(&image, vec![same]).0.is_empty(), "nothing changes");
        let removal = entry(
            &user,
            &[("producer_byte_rate", None), ("request_percentage", None)],
        );
        let image = apply(&image, &alter(&image, vec![removal]).0);
        let all = describe_client_quotas(&image.client_quotas, &Default::default());
        assert_eq!(all.entries.unwrap().len(), 1);
    }

    #[test]
    fn values_have_kafkas_bounds() {
        let user = |key, value| entry(&[(USER, Some("b"))], &[(key, Some(value))]);
        for value in [0.0, -1.0, f64::NAN, f64::NEG_INFINITY] {
            let text = rejected(user("producer_byte_rate", value));
            assert_eq!(text, "Quota producer_byte_rate must be greater than 0");
        }
        for value in [1e300, f64::INFINITY] {
            let text = rejected(user("producer_byte_rate", value));
            assert_eq!(
                text,
                "Proposed value for producer_byte_rate is too large for a LONG."
            );
        }
        let text = rejected(user("consumer_byte_rate", 1.5));
        assert_eq!(text, "consumer_byte_rate cannot be a fractional value.");
        let text = rejected(user("connection_creation_rate", 5.0));
        assert_eq!(text, "Invalid configuration key connection_creation_rate");
    }

    #[test]
    fn invalid_entities_are_rejected() {
        let rate = [("producer_byte_rate", Some(5.0))];
        assert_eq!(
            rejected(entry(&[], &rate)),
            "Invalid empty client quota entity"
        );
        let text = rejected(entry(&[("group", Some("g"))], &rate));
        assert_eq!(text, "Unhandled client quota entity type: group");
        let text = rejected(entry(&[(USER, Some(""))], &rate));
        assert_eq!(text, "Empty user not supported");
        let text = rejected(entry(&[(IP, Some("here"))], &rate));
        assert_eq!(text, "here is not a valid IP or resolvable host.");
        let both = [(IP, Some("10.0.0.1")), (USER, Some("a"))];
        assert!(rejected(entry(&both, &rate)).contains("combination"));
        let twice = entry(&[(USER, None)], &[rate[0], rate[0]]);
        let text = "Ignoring duplicate entity ClientQuotaEntity(entries={user=null})";
        assert_eq!(rejected(twice), text);
    }
}
