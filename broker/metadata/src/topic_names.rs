//! Validates topic names and detects collisions between them. Pure.

use std::sync::Arc;

use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;

use crate::buckets::BucketMap;

const NAME_BYTES_MAX: usize = 249;

/// Checks a topic name.
///
/// # Errors
/// `InvalidTopicException` with Kafka's text.
pub fn validate(name: &str) -> Result<(), ApiError> {
    let cause = if name.is_empty() {
        String::from("the empty string is not allowed")
    } else if name == "." || name == ".." {
        format!("'{name}' is not allowed")
    } else if name.chars().count() > NAME_BYTES_MAX {
        format!("the length of '{name}' is longer than the max allowed length {NAME_BYTES_MAX}")
    } else if !name.bytes().all(is_legal) {
        format!(
            "'{name}' contains one or more characters other than ASCII alphanumerics, '.', '_' \
             and '-'"
        )
    } else {
        return Ok(());
    };
    let message = format!("Topic name is invalid: {cause}");
    Err(ApiError::new(ErrorCode::InvalidTopicException, message))
}

fn is_legal(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'-')
}

/// The topic names that contain a dot, by their folded form. Each list is sorted, and has several names only if one
/// request created them.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct DottedNames(BucketMap<Arc<str>, Arc<[Arc<str>]>>);

impl DottedNames {
    pub(crate) fn of(&self, folded: &str) -> &[Arc<str>] {
        self.0.get(folded).map_or(&[], |names| names)
    }

    pub(crate) fn add(&mut self, name: &Arc<str>) {
        self.change(name, |names| {
            names.insert(
                names.partition_point(|other| other < name),
                Arc::clone(name),
            );
        });
    }

    pub(crate) fn remove(&mut self, name: &Arc<str>) {
        self.change(name, |names| names.retain(|other| other != name));
    }

    fn change(&mut self, name: &str, change: impl FnOnce(&mut Vec<Arc<str>>)) {
        if !name.contains('.') {
            return;
        }
        let folded = folded(name);
        let mut names = self.of(&folded).to_vec();
        change(&mut names);
        if names.is_empty() {
            self.0.remove(folded.as_str());
        } else {
            self.0.insert(folded.into(), names.into());
        }
    }
}

/// The name as it appears in the names of metrics.
pub(crate) fn folded(name: &str) -> String {
    name.replace('.', "_")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message(name: &str) -> Option<String> {
        validate(name).err().and_then(|error| error.message)
    }

    #[test]
    fn names_of_legal_characters_up_to_249_bytes_are_accepted() {
        for name in [
            "a",
            "A-z_0.9",
            "...",
            "__consumer_offsets",
            &"x".repeat(249),
        ] {
            assert_eq!(validate(name), Ok(()), "{name}");
        }
    }

    #[test]
    fn each_kind_of_illegal_name_has_its_own_text() {
        let check = |name: &str, text: &str| assert_eq!(message(name).as_deref(), Some(text));
        check("", "Topic name is invalid: the empty string is not allowed");
        check(".", "Topic name is invalid: '.' is not allowed");
        check("..", "Topic name is invalid: '..' is not allowed");
        check(
            "a b",
            "Topic name is invalid: 'a b' contains one or more characters other than ASCII \
             alphanumerics, '.', '_' and '-'",
        );
        let long = "x".repeat(250);
        check(
            &long,
            &format!(
                "Topic name is invalid: the length of '{long}' is longer than the max allowed \
                 length 249"
            ),
        );
    }
}
