//! The names under which a registry keeps schemas. Pure.

use std::fmt;

/// A subject outside the default context is `:.CONTEXT:NAME`.
const CONTEXT_PREFIX: &str = ":.";

/// The keys or the values of a topic. A schema id is unique only within a context, which the registry finds by the subject.
#[derive(Clone, Copy, Debug)]
pub enum Subject<'a> {
    Key(&'a str),
    Value(&'a str),
}

/// The name that Confluent's serializers use by default.
impl fmt::Display for Subject<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Key(topic) => write!(formatter, "{topic}-key"),
            Self::Value(topic) => write!(formatter, "{topic}-value"),
        }
    }
}

/// A reference that names no context is in that of the schema which refers to it.
pub(crate) fn in_context_of(parent: &str, reference: &str) -> String {
    let context = parent
        .strip_prefix(CONTEXT_PREFIX)
        .and_then(|rest| rest.split_once(':'));
    match context {
        Some((context, _)) if !reference.starts_with(CONTEXT_PREFIX) => {
            format!("{CONTEXT_PREFIX}{context}:{reference}")
        }
        Some(_) | None => reference.to_owned(),
    }
}
