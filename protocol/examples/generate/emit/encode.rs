//! The Rust text that encodes a structure. Pure.

use std::collections::BTreeMap;

use super::super::schema::{Field, Primitive, Type, Versions};
use super::definition::{default, ident, nullable, rust_type};
use super::statements::{Statements, guarded_flexible, untagged};
use super::{Scope, When, condition};

/// The body of `encode`.
pub(super) fn encode(scope: &Scope<'_>) -> String {
    let mut plain = Statements::default();
    let mut tags = BTreeMap::new();
    for field in scope.fields() {
        let expression = format!("self.{}", ident(field));
        let tagged = field.tagged.intersect(scope.reach);
        let untagged = untagged(scope, field);
        if !untagged.is_empty() {
            let statement = write_field(scope, field, &expression, untagged);
            plain.push(&format!("{statement}\n"), untagged, scope.reach);
        }
        if let (Some(tag), false) = (field.tag, tagged.is_empty()) {
            let guard = match When::of(tagged, scope.message.flexible.intersect(scope.reach)) {
                When::Always | When::Never => String::new(),
                When::Sometimes => format!("{} && ", condition(tagged, scope.reach)),
            };
            let write = write_field(&scope.in_tag(), field, &expression, tagged);
            let write = write.trim_end_matches(';');
            let set = is_set(field, &expression, nullable(scope, field) != When::Never);
            let statement =
                format!("if {guard}{set} {{\ntags.field({tag}, |writer| {write});\n}}\n");
            tags.insert(tag, statement);
        }
    }
    let section = if tags.is_empty() {
        "writer.empty_tagged_fields();\n".to_owned()
    } else {
        let tags: String = tags.into_values().collect();
        format!("let mut tags = writer.tagged_fields();\n{tags}tags.finish();\n")
    };
    plain.finish() + &guarded_flexible(scope, section)
}

/// True when the field differs from its default, so that a tagged one is sent.
fn is_set(field: &Field, expression: &str, nullable: bool) -> String {
    let (value, is_rusts) = default(field, nullable);
    match &field.ty {
        _ if nullable && is_rusts => format!("{expression}.is_some()"),
        Type::Array(_) | Type::Primitive(Primitive::String | Primitive::Bytes) if nullable => {
            format!("{expression}.as_ref().is_none_or(|value| !value.is_empty())")
        }
        Type::Array(_) | Type::Primitive(Primitive::String | Primitive::Bytes) => {
            format!("!{expression}.is_empty()")
        }
        Type::Primitive(Primitive::Bool) if value == "true" => format!("!{expression}"),
        Type::Primitive(Primitive::Bool) => expression.to_owned(),
        Type::Primitive(_) | Type::Struct(_) => format!("{expression} != {value}"),
    }
}

fn write_field(scope: &Scope<'_>, field: &Field, expression: &str, versions: Versions) -> String {
    match When::of(field.nullable, versions) {
        When::Always => write(scope, &field.ty, expression, Form::Nullable),
        When::Never if nullable(scope, field) == When::Never => {
            write(scope, &field.ty, expression, Form::Plain)
        }
        When::Never => write(scope, &field.ty, expression, Form::Emptied),
        When::Sometimes => format!(
            "if {} {{\n{}\n}} else {{\n{}\n}}",
            condition(field.nullable, scope.reach),
            write(scope, &field.ty, expression, Form::Nullable),
            write(scope, &field.ty, expression, Form::Emptied),
        ),
    }
}

/// How a value is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Form {
    Plain,
    Nullable,
    /// Null becomes the empty value.
    Emptied,
}

fn write(scope: &Scope<'_>, ty: &Type, expression: &str, form: Form) -> String {
    let flexible = scope.flexible_argument();
    let null = if form == Form::Nullable {
        "nullable_"
    } else {
        ""
    };
    let slice = match form {
        Form::Plain => format!("&{expression}"),
        Form::Nullable => format!("{expression}.as_deref()"),
        Form::Emptied => format!("{expression}.as_deref().unwrap_or_default()"),
    };
    match ty {
        Type::Struct(_) => match form {
            Form::Plain => format!("{expression}.encode(writer, version);"),
            Form::Nullable => format!(
                "writer.{}({expression}.as_ref(), \
                 |writer, value| value.encode(writer, version));",
                scope.nullable_struct()
            ),
            Form::Emptied => unreachable!("a structure is always or never nullable"),
        },
        Type::Array(element) => {
            let inner = match &**element {
                Type::Struct(_) => "value.encode(writer, version)".to_owned(),
                Type::Primitive(Primitive::String | Primitive::Bytes) => {
                    let call = write(scope, element, "value", Form::Plain);
                    call.trim_end_matches(';').replace("&value", "value")
                }
                Type::Primitive(_) | Type::Array(_) => write(scope, element, "*value", Form::Plain)
                    .trim_end_matches(';')
                    .to_owned(),
            };
            format!("writer.{null}array({flexible}, {slice}, |writer, value| {inner});")
        }
        Type::Primitive(primitive @ (Primitive::String | Primitive::Bytes)) => {
            let kind = if *primitive == Primitive::String {
                "string"
            } else {
                "bytes"
            };
            match scope.flexible {
                When::Always => format!("writer.compact_{null}{kind}({slice});"),
                When::Never => format!("writer.{null}{kind}({slice});"),
                When::Sometimes => format!("writer.flex_{null}{kind}(flexible, {slice});"),
            }
        }
        Type::Primitive(_) => format!("writer.{}({expression});", rust_type(ty).to_lowercase()),
    }
}
