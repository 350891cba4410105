//! Avro data as JSON. A union is its value, bytes are Base64, and a decimal is a string of digits. Pure.

use std::collections::BTreeMap;

use anyhow::{Context as _, anyhow, bail, ensure};
use apache_avro::reader::datum::GenericDatumReader;
use apache_avro::schema::{NamesRef, ResolvedSchema};
use apache_avro::types::Value;
use apache_avro::validator::{
    self, RecordFieldNameValidator, SchemaNameValidator, SchemaNamespaceValidator,
};
use apache_avro::{AvroResult, BigDecimal, Schema, util};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::ser::{Error as _, Serialize, Serializer};
use serde_json::json;

use crate::json_text::json_text;
use crate::schema::Source;

/// The library's limits for one record. A few bytes can announce an array of any length.
const ALLOCATION_BYTES_MAX: usize = 64 << 20;
const DEPTH_MAX: usize = 64;
/// Converting a number to decimal digits takes quadratic time.
const DECIMAL_BITS_MAX: u64 = 4096;
/// The library copies a namespace into every name that inherits it.
const NAME_BYTES_MAX: usize = 512;
/// The references and the schema are parsed as the fields of this record, so that each can use every type that those before it
/// define. The library's own lists of schemas take only named types, in no particular order.
const ENCLOSING_RECORD: &str = "registered schemas";

pub(crate) struct AvroSchema {
    root: Schema,
    references: Vec<Schema>,
}

impl AvroSchema {
    pub(crate) fn compile(source: &Source) -> anyhow::Result<Self> {
        util::max_allocation_bytes(ALLOCATION_BYTES_MAX);
        util::max_decode_recursion_depth(DEPTH_MAX);
        // Only the first call of each has an effect.
        drop(validator::set_schema_name_validator(Box::new(AnyName)));
        drop(validator::set_schema_namespace_validator(Box::new(AnyName)));
        drop(validator::set_record_field_name_validator(Box::new(
            AnyName,
        )));
        let references = source.references.iter().map(|reference| &reference.text);
        let mut fields = Vec::new();
        for (index, text) in references.chain([&source.text]).enumerate() {
            fields.push(json!({"name": format!("schema{index}"), "type": writer_schema(text)?}));
        }
        let all = json!({"type": "record", "name": ENCLOSING_RECORD, "fields": fields});
        let Schema::Record(record) = Schema::parse(all)? else {
            bail!("the parser returned no record");
        };
        let mut references = Vec::from_iter(record.fields.into_iter().map(|field| field.schema));
        let root = references.pop().context("the parser returned no field")?;
        Ok(Self { root, references })
    }

    pub(crate) fn decode(&self, mut data: &[u8]) -> anyhow::Result<String> {
        // Confluent's serializers write top-level bytes without their length.
        if matches!(self.root, Schema::Bytes) {
            return json_text(|serializer| STANDARD.encode(data).serialize(serializer));
        }
        let resolved = ResolvedSchema::new_with_schemata(
            self.references.iter().chain([&self.root]).collect(),
        )?;
        let names = resolved.get_names().clone();
        let reader = GenericDatumReader::builder(&self.root)
            .resolved_writer_schemata(resolved)
            .build()?;
        // The library's messages already include their causes.
        let value = reader
            .read_value(&mut data)
            .map_err(|error| anyhow!("{error}"))?;
        ensure!(
            data.is_empty(),
            "{} bytes follow the end of the data",
            data.len()
        );
        let json = Json {
            value: &value,
            schema: Some(&self.root),
            names: &names,
        };
        json_text(|serializer| json.serialize(serializer))
    }
}

/// Data is read with its writer's schema, which needs neither defaults nor aliases. Registries accept defaults of the wrong
/// type, which the library rejects, in some cases by a panic. It also copies a type for each of its aliases, and rejects
/// a `uuid` string that is no UUID, which serializers write.
fn writer_schema(text: &str) -> anyhow::Result<serde_json::Value> {
    fn simplify(schema: &mut serde_json::Value) -> anyhow::Result<()> {
        if let Some(attributes) = schema.as_object_mut() {
            attributes.remove("default");
            attributes.remove("aliases");
            if attributes.get("type").is_some_and(|name| name == "string") {
                attributes.remove("logicalType");
            }
            let is_too_long = |key: &str| {
                let name = attributes.get(key).and_then(serde_json::Value::as_str);
                name.is_some_and(|name| name.len() > NAME_BYTES_MAX)
            };
            ensure!(
                !is_too_long("name") && !is_too_long("namespace"),
                "a name or namespace is longer than {NAME_BYTES_MAX} bytes"
            );
            attributes.values_mut().try_for_each(simplify)?;
        } else if let Some(items) = schema.as_array_mut() {
            items.iter_mut().try_for_each(simplify)?;
        }
        Ok(())
    }
    let mut schema = serde_json::from_str(text)?;
    simplify(&mut schema)?;
    Ok(schema)
}

/// Serializers accept names that the specification does not, such as a namespace with a hyphen.
struct AnyName;

impl SchemaNameValidator for AnyName {
    /// Returns where the name begins, after its namespace.
    fn validate(&self, full_name: &str) -> AvroResult<usize> {
        Ok(full_name.rfind('.').map_or(0, |dot| dot + 1))
    }
}

impl SchemaNamespaceValidator for AnyName {
    fn validate(&self, _: &str) -> AvroResult<()> {
        Ok(())
    }
}

impl RecordFieldNameValidator for AnyName {
    fn validate(&self, _: &str) -> AvroResult<()> {
        Ok(())
    }
}

/// A value with its schema, which has the scale of a decimal.
struct Json<'a> {
    value: &'a Value,
    schema: Option<&'a Schema>,
    names: &'a NamesRef<'a>,
}

impl<'a> Json<'a> {
    /// An item of an array or map, or the field or union variant at `index`.
    fn child(&self, value: &'a Value, index: usize) -> Self {
        let schema = match self.schema {
            Some(Schema::Array(array)) => Some(&*array.items),
            Some(Schema::Map(map)) => Some(&*map.types),
            Some(Schema::Union(union)) => union.variants().get(index),
            Some(Schema::Record(record)) => record.fields.get(index).map(|field| &field.schema),
            _ => None,
        };
        let schema = match schema {
            Some(Schema::Ref { name }) => self.names.get(name).copied(),
            defined => defined,
        };
        Self {
            value,
            schema,
            names: self.names,
        }
    }

    fn scale(&self) -> Option<i64> {
        let Some(Schema::Decimal(decimal)) = self.schema else {
            return None;
        };
        decimal.scale.try_into().ok()
    }
}

impl Serialize for Json<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.value {
            Value::Null => serializer.serialize_unit(),
            Value::Boolean(value) => value.serialize(serializer),
            Value::Int(number) | Value::Date(number) | Value::TimeMillis(number) => {
                number.serialize(serializer)
            }
            Value::Long(number)
            | Value::TimeMicros(number)
            | Value::TimestampMillis(number)
            | Value::TimestampMicros(number)
            | Value::TimestampNanos(number)
            | Value::LocalTimestampMillis(number)
            | Value::LocalTimestampMicros(number)
            | Value::LocalTimestampNanos(number) => number.serialize(serializer),
            Value::Float(number) if number.is_finite() => number.serialize(serializer),
            Value::Double(number) if number.is_finite() => number.serialize(serializer),
            Value::Float(number) => serializer.collect_str(number),
            Value::Double(number) => serializer.collect_str(number),
            Value::String(text) | Value::Enum(_, text) => text.serialize(serializer),
            Value::Bytes(bytes) | Value::Fixed(_, bytes) => {
                STANDARD.encode(bytes).serialize(serializer)
            }
            Value::Uuid(uuid) => serializer.collect_str(uuid),
            Value::Decimal(unscaled) => {
                let scale = self
                    .scale()
                    .ok_or_else(|| S::Error::custom("a decimal has no scale"))?;
                serialize_decimal(&BigDecimal::new(unscaled.clone().into(), scale), serializer)
            }
            Value::BigDecimal(number) => serialize_decimal(number, serializer),
            Value::Duration(duration) => serializer.collect_map([
                ("months", u32::from(duration.months())),
                ("days", u32::from(duration.days())),
                ("milliseconds", u32::from(duration.millis())),
            ]),
            Value::Union(index, value) => self.child(value, *index as usize).serialize(serializer),
            Value::Array(items) => {
                serializer.collect_seq(items.iter().map(|item| self.child(item, 0)))
            }
            Value::Map(entries) => {
                let entries = entries
                    .iter()
                    .map(|(key, value)| (key, self.child(value, 0)));
                entries.collect::<BTreeMap<_, _>>().serialize(serializer)
            }
            Value::Record(fields) => {
                let fields = fields.iter().enumerate();
                serializer.collect_map(
                    fields.map(|(index, (name, value))| (name, self.child(value, index))),
                )
            }
        }
    }
}

fn serialize_decimal<S: Serializer>(number: &BigDecimal, serializer: S) -> Result<S::Ok, S::Error> {
    let (unscaled, scale) = number.as_bigint_and_scale();
    if unscaled.bits() > DECIMAL_BITS_MAX || scale.unsigned_abs() > DECIMAL_BITS_MAX {
        return Err(S::Error::custom("a decimal has too many digits"));
    }
    number.to_plain_string().serialize(serializer)
}
