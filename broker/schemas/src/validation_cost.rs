//! Estimates what validating JSON data would cost. The validator cannot be interrupted, and keeps the errors of every
//! alternative that it tries: with a recursive `oneOf`, its time and memory grow exponentially with the data's depth. Pure.

use serde_json::{Map, Value};

const MEMORY_BYTES_MAX: usize = 32 << 20;
const RECURSION_MAX: usize = 5000;
/// The memory of an error, of each step of its location, and of each missing property that it names.
const ERROR_BYTES: usize = 128;
const STEP_BYTES: usize = 32;
const NAME_BYTES: usize = 16;

/// Finds the registered document that a `$ref` names.
pub(crate) type Documents<'a> = &'a dyn Fn(&str) -> Option<&'a Value>;

/// Assumes that every subschema that may apply is tried, and fails. False also if a reference cannot be followed.
pub(crate) fn is_affordable<'a>(schema: &'a Value, documents: Documents<'a>, data: &Value) -> bool {
    let mut estimate = Estimate {
        documents,
        bytes: 0,
        recursion: 0,
    };
    estimate.visit(schema, schema, data, 0)
}

struct Estimate<'a> {
    documents: Documents<'a>,
    bytes: usize,
    recursion: usize,
}

impl<'a> Estimate<'a> {
    /// `base` is the schema to which `#` refers, and `depth` is that of `data` in the record.
    fn visit(&mut self, schema: &'a Value, base: &'a Value, data: &Value, depth: usize) -> bool {
        let required = items(&schema["required"]).count();
        self.bytes += ERROR_BYTES + STEP_BYTES * depth + NAME_BYTES * required;
        let is_dynamic = schema["$dynamicRef"].is_string() || schema["$recursiveRef"].is_string();
        if self.bytes > MEMORY_BYTES_MAX || self.recursion == RECURSION_MAX || is_dynamic {
            return false;
        }
        let id = schema["$id"].as_str().or_else(|| schema["id"].as_str());
        let is_resource = id.is_some_and(|id| !id.starts_with('#'));
        let base = if is_resource { schema } else { base };
        self.recursion += 1;
        let referenced = schema["$ref"].as_str().map(|url| self.resolve(url, base));
        let is_affordable = referenced.is_none_or(|found| {
            found.is_some_and(|(target, base)| self.visit(target, base, data, depth))
        }) && for_same_value(schema)
            .all(|sub| self.visit(sub, base, data, depth))
            && items(data).enumerate().all(|(index, item)| {
                for_item(schema, index).all(|sub| self.visit(sub, base, item, depth + 1))
            })
            && data.as_object().into_iter().flatten().all(|(name, field)| {
                for_property(schema, name).all(|sub| self.visit(sub, base, field, depth + 1))
            });
        self.recursion -= 1;
        self.bytes += items(data).len() + data.as_object().map_or(0, Map::len);
        is_affordable
    }

    /// The target of a reference, and its document.
    fn resolve(&self, url: &str, base: &'a Value) -> Option<(&'a Value, &'a Value)> {
        let (name, pointer) = url.split_once('#').unwrap_or((url, ""));
        let document = if name.is_empty() || base["$id"] == name {
            base
        } else {
            (self.documents)(name)?
        };
        Some((document.pointer(pointer)?, document))
    }
}

fn items(value: &Value) -> std::slice::Iter<'_, Value> {
    value
        .as_array()
        .map(|items| items.iter())
        .unwrap_or_default()
}

fn values(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_object().into_iter().flat_map(Map::values)
}

fn is_schema(value: &Value) -> bool {
    value.is_object() || value.is_boolean()
}

fn for_same_value(schema: &Value) -> impl Iterator<Item = &Value> {
    let single = ["not", "if", "then", "else"].map(|keyword| &schema[keyword]);
    let lists = ["allOf", "anyOf", "oneOf"].map(|keyword| items(&schema[keyword]));
    let maps = ["dependencies", "dependentSchemas"].map(|keyword| values(&schema[keyword]));
    let all = single.into_iter().chain(lists.into_iter().flatten());
    all.chain(maps.into_iter().flatten())
        .filter(|value| is_schema(value))
}

fn for_item(schema: &Value, index: usize) -> impl Iterator<Item = &Value> {
    let any = ["items", "additionalItems", "contains", "unevaluatedItems"];
    let any = any.map(|keyword| &schema[keyword]);
    let at_index = ["items", "prefixItems"].map(|keyword| &schema[keyword][index]);
    any.into_iter()
        .chain(at_index)
        .filter(|value| is_schema(value))
}

fn for_property<'a>(schema: &'a Value, name: &str) -> impl Iterator<Item = &'a Value> + use<'a> {
    let declared = schema["properties"].get(name);
    let own = declared.unwrap_or_else(|| &schema["additionalProperties"]);
    [
        own,
        &schema["propertyNames"],
        &schema["unevaluatedProperties"],
    ]
    .into_iter()
    .chain(values(&schema["patternProperties"]))
    .filter(|value| is_schema(value))
}
