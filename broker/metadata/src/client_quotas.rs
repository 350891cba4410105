//! The client quotas of the metadata image, and the `DescribeClientQuotas` response. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::describe_client_quotas_response::{EntityData, EntryData};
use protocol::messages::metadata::{ClientQuotaRecord, client_quota_record};
use protocol::messages::{
    ComponentData, DescribeClientQuotasRequest, DescribeClientQuotasResponse, ValueData,
};

use crate::buckets::BucketMap;
use crate::image::ChangedAt;
use crate::records::MetadataRecord;

pub const USER: &str = "user";
pub const CLIENT_ID: &str = "client-id";
pub const IP: &str = "ip";

const MATCH_EXACT: i8 = 0;
const MATCH_DEFAULT: i8 = 1;
const MATCH_SPECIFIED: i8 = 2;

/// A quota entity: a name for each entity type, where `None` is the default entity.
pub type QuotaEntity = BTreeMap<String, Option<String>>;

/// The quotas of each entity; an entity without any is absent.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ClientQuotasImage {
    entities: BucketMap<Arc<QuotaEntity>, Arc<BTreeMap<String, f64>>>,
    changed_at: ChangedAt,
}

impl ClientQuotasImage {
    pub fn is_empty(&self) -> bool {
        self.entities.len() == 0
    }

    /// Two images with the same version have the same quotas.
    pub fn version(&self) -> i64 {
        self.changed_at.0
    }

    pub fn value(&self, entity: &QuotaEntity, key: &str) -> Option<f64> {
        self.entities.get(entity)?.get(key).copied()
    }

    pub(crate) fn apply(&mut self, record: &ClientQuotaRecord, at: ChangedAt) {
        self.changed_at = at;
        let parts = record.entity.iter();
        let entity: QuotaEntity = parts
            .map(|part| (part.entity_type.clone(), part.entity_name.clone()))
            .collect();
        let mut shared = self.entities.remove(&entity).unwrap_or_default();
        let values = Arc::make_mut(&mut shared);
        if record.remove {
            values.remove(&record.key);
        } else {
            values.insert(record.key.clone(), record.value);
        }
        if !values.is_empty() {
            self.entities.insert(Arc::new(entity), shared);
        }
    }

    pub(crate) fn records(&self) -> impl Iterator<Item = MetadataRecord> {
        self.entities.sorted().flat_map(|(entity, values)| {
            values
                .iter()
                .map(|(key, value)| quota_record(entity, key, Some(*value)))
        })
    }
}

/// The record that sets one quota, or removes it.
pub fn quota_record(entity: &QuotaEntity, key: &str, value: Option<f64>) -> MetadataRecord {
    let parts = entity.iter().map(
        |(entity_type, entity_name)| client_quota_record::EntityData {
            entity_type: entity_type.clone(),
            entity_name: entity_name.clone(),
        },
    );
    ClientQuotaRecord {
        entity: parts.collect(),
        key: key.to_owned(),
        value: value.unwrap_or(0.0),
        remove: value.is_none(),
    }
    .into()
}

pub fn describe_client_quotas(
    quotas: &ClientQuotasImage,
    request: &DescribeClientQuotasRequest,
) -> DescribeClientQuotasResponse {
    let filter = match Filter::read(&request.components) {
        Ok(filter) => filter,
        Err(error) => {
            return DescribeClientQuotasResponse {
                error_code: error.code.code(),
                error_message: error.message,
                entries: None,
                ..Default::default()
            };
        }
    };
    let mut found: Vec<_> = quotas
        .entities
        .iter()
        .filter(|(entity, _)| filter.matches(entity, request.strict))
        .collect();
    found.sort_unstable_by_key(|(entity, _)| *entity);
    DescribeClientQuotasResponse {
        entries: Some(
            found
                .into_iter()
                .map(|(entity, values)| entry(entity, values))
                .collect(),
        ),
        ..Default::default()
    }
}

fn entry(entity: &QuotaEntity, values: &BTreeMap<String, f64>) -> EntryData {
    let part = |(entity_type, entity_name): (&String, &Option<String>)| EntityData {
        entity_type: entity_type.clone(),
        entity_name: entity_name.clone(),
    };
    let value = |(key, value): (&String, &f64)| ValueData {
        key: key.clone(),
        value: *value,
    };
    EntryData {
        entity: entity.iter().map(part).collect(),
        values: values.iter().map(value).collect(),
    }
}

/// The entity filter of a `DescribeClientQuotas` request.
#[derive(Debug, Default)]
struct Filter<'a> {
    /// Types with exactly this name, or with the default.
    exact: BTreeMap<&'a str, Option<&'a str>>,
    /// Types with any name.
    any: BTreeSet<&'a str>,
}

impl<'a> Filter<'a> {
    fn read(components: &'a [ComponentData]) -> Result<Self, ApiError> {
        let mut filter = Self::default();
        for component in components {
            filter.add(component)?;
        }
        if filter.names(IP) && (filter.names(USER) || filter.names(CLIENT_ID)) {
            return Err(invalid(
                "Invalid entity filter component combination. IP filter component should not be \
                 used with user or clientId filter component.",
            ));
        }
        Ok(filter)
    }

    fn add(&mut self, component: &'a ComponentData) -> Result<(), ApiError> {
        let kind = component.entity_type.as_str();
        if kind.is_empty() {
            return Err(invalid("Invalid empty entity type."));
        }
        if self.names(kind) {
            let text = format!("Entity type {kind} cannot appear more than once in the filter.");
            return Err(invalid(text));
        }
        if !matches!(kind, USER | CLIENT_ID | IP) {
            let text = format!("Unsupported entity type {kind}");
            return Err(ApiError::new(ErrorCode::UnsupportedVersion, text));
        }
        match (component.match_type, component.r#match.as_deref()) {
            (MATCH_EXACT, Some(name)) => drop(self.exact.insert(kind, Some(name))),
            (MATCH_DEFAULT, None) => drop(self.exact.insert(kind, None)),
            (MATCH_SPECIFIED, None) => drop(self.any.insert(kind)),
            (MATCH_EXACT, None) => {
                return Err(invalid(
                    "Request specified MATCH_TYPE_EXACT, but set match string to null.",
                ));
            }
            (MATCH_DEFAULT, Some(_)) => return Err(also_a_match_string("MATCH_TYPE_DEFAULT")),
            (MATCH_SPECIFIED, Some(_)) => return Err(also_a_match_string("MATCH_TYPE_SPECIFIED")),
            (other, _) => return Err(invalid(format!("Unknown match type {other}"))),
        }
        Ok(())
    }

    fn names(&self, kind: &str) -> bool {
        self.exact.contains_key(kind) || self.any.contains(kind)
    }

    /// Whether the entity matches. With `strict`, it must have no entity types beyond those in the filter.
    fn matches(&self, entity: &QuotaEntity, strict: bool) -> bool {
        let exact = |(kind, name): (&&str, &Option<&str>)| {
            entity.get(*kind).map(Option::as_deref) == Some(*name)
        };
        self.exact.iter().all(exact)
            && self.any.iter().all(|kind| entity.contains_key(*kind))
            && (!strict || entity.len() == self.exact.len() + self.any.len())
    }
}

fn also_a_match_string(kind: &str) -> ApiError {
    invalid(format!(
        "Request specified {kind}, but also specified a match string."
    ))
}

fn invalid(text: impl Into<String>) -> ApiError {
    ApiError::new(ErrorCode::InvalidRequest, text)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entity(parts: &[(&str, Option<&str>)]) -> QuotaEntity {
        parts
            .iter()
            .map(|(kind, name)| ((*kind).to_owned(), name.map(str::to_owned)))
            .collect()
    }

    fn component(kind: &str, match_type: i8, name: Option<&str>) -> ComponentData {
        ComponentData {
            entity_type: kind.to_owned(),
            match_type,
            r#match: name.map(str::to_owned),
        }
    }

    fn found(components: Vec<ComponentData>, strict: bool) -> Option<usize> {
        let entities = [
            entity(&[(USER, Some("a"))]),
            entity(&[(USER, Some("a")), (CLIENT_ID, Some("c"))]),
            entity(&[(USER, None)]),
            entity(&[(IP, Some("10.0.0.1"))]),
        ];
        let mut quotas = ClientQuotasImage::default();
        for entity in &entities {
            let record = quota_record(entity, "request_percentage", Some(50.0));
            let MetadataRecord::ClientQuota(record) = record else {
                unreachable!("a quota's record")
            };
            quotas.apply(&record, ChangedAt::default());
        }
        let request = DescribeClientQuotasRequest { components, strict };
        let response = describe_client_quotas(&quotas, &request);
        response.entries.map(|entries| entries.len())
    }

    #[test]
    fn a_filter_finds_names_defaults_and_types() {
        assert_eq!(found(Vec::new(), false), Some(4));
        assert_eq!(found(Vec::new(), true), Some(0));
        let user = |kind, name| vec![component(USER, kind, name)];
        assert_eq!(found(user(MATCH_EXACT, Some("a")), false), Some(2));
        assert_eq!(found(user(MATCH_EXACT, Some("a")), true), Some(1));
        assert_eq!(found(user(MATCH_EXACT, Some("b")), false), Some(0));
        assert_eq!(found(user(MATCH_DEFAULT, None), false), Some(1));
        assert_eq!(found(user(MATCH_SPECIFIED, None), true), Some(2));
        let both = vec![
            component(USER, MATCH_EXACT, Some("a")),
            component(CLIENT_ID, MATCH_SPECIFIED, None),
        ];
        assert_eq!(found(both, true), Some(1));
    }

    #[test]
    fn an_invalid_filter_is_rejected() {
        for components in [
            vec![component("", MATCH_SPECIFIED, None)],
            vec![component("group", MATCH_SPECIFIED, None)],
            vec![component(USER, MATCH_EXACT, None)],
            vec![component(USER, MATCH_DEFAULT, Some("a"))],
            vec![component(USER, 7, None)],
            vec![component(USER, MATCH_SPECIFIED, None); 2],
            vec![
                component(USER, MATCH_SPECIFIED, None),
                component(IP, MATCH_SPECIFIED, None),
            ],
        ] {
            assert_eq!(found(components, false), None);
        }
    }
}
