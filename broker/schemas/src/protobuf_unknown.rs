//! Finds what a Protobuf message has beyond its schema: unknown fields, and an `Any` of a type that is not imported. Pure.
//!
//! The library cannot write such an `Any` as JSON. So its content is wrapped in a stand-in type, whose name is appended to the
//! type URL and removed from the JSON again.

use std::collections::HashMap;

use anyhow::{Result, ensure};
use prost::Message as _;
use prost::encoding::bytes;
use prost_reflect::prost_types::Any;
use prost_reflect::{DynamicMessage, ReflectMessage as _, Value};

pub(crate) const STAND_IN_FILE: &str = "millrace/unknown-type.proto";
pub(crate) const STAND_IN_TEXT: &str =
    r#"syntax = "proto3"; package millrace; message UnknownType { bytes value = 1; }"#;
const STAND_IN_SUFFIX: &str = "/millrace.UnknownType";
const STAND_IN_FIELD: u32 = 1;
/// Each `Any` holds a copy of all that is nested in it, and begins the library's count of the depth anew.
const ANY_DEPTH_MAX: usize = 8;

/// Describes the first of each kind.
#[derive(Default)]
pub(crate) struct Unknown {
    field: Option<String>,
    any: Option<String>,
}

impl Unknown {
    /// Also puts the stand-ins into the message. Fails if `Any` is nested deeply.
    pub(crate) fn find(message: &mut DynamicMessage) -> Result<Self> {
        let mut unknown = Self::default();
        unknown.visit_message(message, 0)?;
        Ok(unknown)
    }

    pub(crate) fn without_stand_ins(&self, json: String) -> String {
        if self.any.is_none() {
            return json;
        }
        let following = r#"","value":"#;
        json.replace(&format!("{STAND_IN_SUFFIX}{following}"), following)
    }

    pub(crate) fn note(self) -> Option<String> {
        let notes = self.field.into_iter().chain(self.any);
        notes.reduce(|first, second| format!("{first}; {second}"))
    }

    fn visit_message(&mut self, message: &mut DynamicMessage, any_depth: usize) -> Result<()> {
        let descriptor = message.descriptor();
        let name = descriptor.full_name();
        if let Some(number) = message.unknown_fields().next().map(|field| field.number()) {
            self.field.get_or_insert_with(|| {
                format!("{name} has no field {number}, so that field is not shown")
            });
        }
        if name == "google.protobuf.Any" {
            return self.visit_any(message, any_depth + 1);
        }
        for (_, value) in message.fields_mut() {
            self.visit_value(value, any_depth)?;
        }
        for (_, value) in message.extensions_mut() {
            self.visit_value(value, any_depth)?;
        }
        Ok(())
    }

    fn visit_value(&mut self, value: &mut Value, any_depth: usize) -> Result<()> {
        if let Some(message) = value.as_message_mut() {
            return self.visit_message(message, any_depth);
        }
        for item in value.as_list_mut().into_iter().flatten() {
            self.visit_value(item, any_depth)?;
        }
        for entry in value.as_map_mut().into_iter().flat_map(HashMap::values_mut) {
            self.visit_value(entry, any_depth)?;
        }
        Ok(())
    }

    fn visit_any(&mut self, message: &mut DynamicMessage, any_depth: usize) -> Result<()> {
        ensure!(
            any_depth <= ANY_DEPTH_MAX,
            "Any is nested more than {ANY_DEPTH_MAX} times"
        );
        let mut any: Any = message.transcode_to()?;
        let name = any.type_url.rsplit('/').next().unwrap_or_default();
        let descriptor = message.descriptor();
        if let Some(known) = descriptor.parent_pool().get_message_by_name(name) {
            let mut content = DynamicMessage::decode(known, any.value.as_slice())?;
            self.visit_message(&mut content, any_depth)?;
            any.value = content.encode_to_vec();
        } else {
            self.any.get_or_insert_with(|| {
                format!("an Any holds {name:?}, which is not imported, so it is shown in Base64")
            });
            let mut wrapped = Vec::new();
            bytes::encode(STAND_IN_FIELD, &any.value, &mut wrapped);
            any.value = wrapped;
            any.type_url.push_str(STAND_IN_SUFFIX);
        }
        *message = DynamicMessage::decode(descriptor, any.encode_to_vec().as_slice())?;
        Ok(())
    }
}
