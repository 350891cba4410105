//! JSON data, validated against its JSON Schema. Pure: a `$ref` reaches only the registered references, never a file or
//! another server.

use std::error::Error;

use anyhow::{anyhow, ensure};
use boon::{Compiler, Draft, SchemaIndex, Schemas, UrlLoader, ValidationError};
use serde_json::Value;

use crate::schema::{Reference, Source};

/// The base of relative references in a schema that has no `$id`.
const ROOT_URL: &str = "registry:///registered-schema";
/// Validation can recurse through every subschema at each level of the data.
const RECURSION_MAX: usize = 20_000;

pub(crate) struct JsonSchema {
    schemas: Schemas,
    root: SchemaIndex,
}

impl JsonSchema {
    pub(crate) fn compile(source: &Source) -> anyhow::Result<Self> {
        let mut compiler = Compiler::new();
        compiler.set_default_draft(Draft::V7); // as in Confluent's registry
        compiler.use_loader(Box::new(RegisteredDocuments(source.references.clone())));
        let mut schemas = Schemas::new();
        let invalid = |error| anyhow!("{error:#}");
        compiler
            .add_resource(ROOT_URL, serde_json::from_str(&source.text)?)
            .map_err(invalid)?;
        let root = compiler.compile(ROOT_URL, &mut schemas).map_err(invalid)?;
        Ok(Self { schemas, root })
    }

    /// Returns the producer's own text, so the order of fields and the digits of numbers are kept.
    pub(crate) fn decode(&self, data: &[u8]) -> anyhow::Result<String> {
        let text = str::from_utf8(data)?;
        let value: Value = serde_json::from_str(text)?;
        ensure!(
            depth(&value) * self.schemas.size() <= RECURSION_MAX,
            "it is nested too deeply for so large a schema"
        );
        self.schemas
            .validate(&value, self.root)
            .map_err(|error| anyhow!("{}", first_cause(&error)))?;
        // Valid JSON has line breaks only between tokens.
        Ok(text.replace(['\n', '\r'], " "))
    }
}

fn depth(value: &Value) -> usize {
    let items = value.as_array().into_iter().flatten();
    let fields = value
        .as_object()
        .into_iter()
        .flat_map(|fields| fields.values());
    1 + items.chain(fields).map(depth).max().unwrap_or(0)
}

fn first_cause<'e, 's, 'v>(error: &'e ValidationError<'s, 'v>) -> &'e ValidationError<'s, 'v> {
    error.causes.first().map_or(error, first_cause)
}

struct RegisteredDocuments(Vec<Reference>);

impl UrlLoader for RegisteredDocuments {
    /// `url` is absolute, while a reference's name may be relative. The longest name that matches is the right one.
    fn load(&self, url: &str) -> Result<Value, Box<dyn Error>> {
        let is_match = |reference: &&Reference| {
            let path = reference.name.trim_start_matches(['.', '/']);
            url.strip_suffix(path)
                .is_some_and(|base| base.is_empty() || base.ends_with('/'))
        };
        let reference = self
            .0
            .iter()
            .filter(is_match)
            .max_by_key(|reference| reference.name.len());
        Ok(serde_json::from_str(
            &reference.ok_or("it is not a registered reference")?.text,
        )?)
    }
}
