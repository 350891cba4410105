//! JSON data, validated against its JSON Schema. Pure: a `$ref` reaches only the registered references, never a file or
//! another server.

use std::error::Error;

use anyhow::anyhow;
use boon::{Compiler, Draft, Format, SchemaIndex, Schemas, UrlLoader, ValidationError};
use serde_json::Value;

use crate::decoding::short_line;
use crate::schema::Source;
use crate::validation_cost::is_affordable;

/// The base of relative references in a schema that has no `$id`.
const ROOT_URL: &str = "registry:///registered-schema";
/// Not all serializers check the keyword `format`, so a record that they accepted may violate it.
const UNCHECKED_FORMATS: &str = "date date-time duration email hostname idn-email idn-hostname ipv4 ipv6 iri \
    iri-reference json-pointer period relative-json-pointer time uri uri-reference uri-template uuid";

/// Confluent's serializers do not validate by default, so neither invalid data nor an unusable schema hides a record.
pub(crate) struct JsonSchema(Result<Validator, String>);

impl JsonSchema {
    pub(crate) fn compile(source: &Source) -> Self {
        Self(Validator::compile(source).map_err(|error| short_line(&format!("{error:#}"))))
    }

    /// Returns the producer's own text, so the order of fields and the digits of numbers are kept, and a note.
    pub(crate) fn decode(&self, data: &[u8]) -> anyhow::Result<(String, Option<String>)> {
        let text = str::from_utf8(data)?;
        let value: Value = serde_json::from_str(text)?;
        let note = match &self.0 {
            Ok(validator) => validator.violation(&value),
            Err(reason) => Some(format!("the data is not validated: {reason}")),
        };
        // Valid JSON has line breaks only between tokens.
        Ok((text.replace(['\n', '\r'], " "), note))
    }
}

struct Validator {
    schemas: Schemas,
    root: SchemaIndex,
    document: Value,
    references: RegisteredDocuments,
}

impl Validator {
    fn compile(source: &Source) -> anyhow::Result<Self> {
        let mut compiler = Compiler::new();
        compiler.set_default_draft(Draft::V7); // as in Confluent's registry
        for name in UNCHECKED_FORMATS.split(' ') {
            let func = |_: &Value| Ok(());
            compiler.register_format(Format { name, func });
        }
        let document: Value = serde_json::from_str(&source.text)?;
        let mut references = RegisteredDocuments(Vec::new());
        for reference in &source.references {
            let parsed = serde_json::from_str(&reference.text)?;
            references.0.push((reference.name.clone(), parsed));
        }
        compiler.use_loader(Box::new(references.clone()));
        let mut schemas = Schemas::new();
        let invalid = |error| anyhow!("{error:#}");
        compiler
            .add_resource(ROOT_URL, document.clone())
            .map_err(invalid)?;
        let root = compiler.compile(ROOT_URL, &mut schemas).map_err(invalid)?;
        Ok(Self {
            schemas,
            root,
            document,
            references,
        })
    }

    /// Data whose validation could take too much time or memory has none.
    fn violation(&self, value: &Value) -> Option<String> {
        if !is_affordable(&self.document, &|url| self.references.find(url), value) {
            return None;
        }
        let error = self.schemas.validate(value, self.root).err()?;
        Some(format!("the data is invalid: {}", first_cause(&error)))
    }
}

fn first_cause<'e, 's, 'v>(error: &'e ValidationError<'s, 'v>) -> &'e ValidationError<'s, 'v> {
    error.causes.first().map_or(error, first_cause)
}

/// With their names.
#[derive(Clone)]
struct RegisteredDocuments(Vec<(String, Value)>);

impl RegisteredDocuments {
    /// `url` may be absolute while a reference's name is relative. The longest name that matches is the right one.
    fn find(&self, url: &str) -> Option<&Value> {
        let matching = self.0.iter().filter(|(name, _)| {
            url.strip_suffix(name.trim_start_matches(['.', '/']))
                .is_some_and(|base| base.is_empty() || base.ends_with('/'))
        });
        let (_, document) = matching.max_by_key(|(name, _)| name.len())?;
        Some(document)
    }
}

impl UrlLoader for RegisteredDocuments {
    fn load(&self, url: &str) -> Result<Value, Box<dyn Error>> {
        let document = self.find(url).ok_or("it is not a registered reference")?;
        Ok(document.clone())
    }
}
