//! Validates topic names and detects collisions between them. Pure.

use std::collections::{HashMap, HashSet};

use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;

use crate::image::{ClusterImage, TopicImage};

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

/// The existing topics whose names differ from a requested name only in `.` versus `_`, so that their metric
/// names would collide. All names of a request are looked up at once.
#[derive(Debug)]
pub struct CollidingTopics<'a>(HashMap<String, &'a TopicImage>);

impl<'a> CollidingTopics<'a> {
    pub fn new<'n>(image: &'a ClusterImage, names: impl Iterator<Item = &'n str>) -> Self {
        let may_collide = names.filter(|name| name.contains(['.', '_']));
        let wanted: HashSet<String> = may_collide.map(folded).collect();
        let mut topics = HashMap::new();
        if wanted.is_empty() {
            return Self(topics);
        }
        for topic in image.topics.iter() {
            let name = folded(&topic.name);
            if wanted.contains(&name) {
                topics.insert(name, &**topic);
            }
        }
        Self(topics)
    }

    /// The topic that would collide with one of this name.
    pub fn with(&self, name: &str) -> Option<&'a TopicImage> {
        let topic = self.0.get(&folded(name)).copied();
        topic.filter(|topic| &*topic.name != name)
    }
}

fn folded(name: &str) -> String {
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
