//! The rules of dead-letter topics (KIP-1191): which topics may be used, what a dead letter
//! contains, and what follows a failed produce. Pure.

pub mod batch;
pub mod retries;
#[cfg(test)]
mod tests;

use config::dead_letters::{
    AUTO_CREATE, DeadLetterSettings, GROUP_ENABLE, NAME_PREFIX, RESERVED_PREFIX,
};

/// Why a record is not delivered again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    Rejected,
    DeliveryLimit,
}

impl Cause {
    /// Kafka's text, which consumers of the dead-letter topic may match.
    fn message(self) -> &'static str {
        match self {
            Self::Rejected => "Offset rejected by client.",
            Self::DeliveryLimit => "Offset delivery count exceeded the threshold.",
        }
    }
}

/// A record of a share partition that is to be written to the dead-letter topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DeadLetter {
    pub offset: i64,
    pub delivery_count: i16,
    pub cause: Cause,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TopicState {
    Missing,
    /// The topic exists, but does not accept dead letters.
    Disabled,
    Enabled,
}

/// Checks that a group may use the topic that it names. A missing topic passes if the broker is to
/// create it.
///
/// # Errors
/// The reason and the remedy, for the log.
pub fn check_topic(
    settings: &DeadLetterSettings,
    name: &str,
    state: TopicState,
) -> Result<(), String> {
    let prefix = &settings.name_prefix;
    if name.starts_with(RESERVED_PREFIX) {
        Err(format!(
            "topic {name} has a reserved name; choose one that does not start with {RESERVED_PREFIX}"
        ))
    } else if !name.starts_with(prefix.as_str()) {
        Err(format!(
            "the name of topic {name} does not start with {prefix}; choose another, or change {NAME_PREFIX}"
        ))
    } else if state == TopicState::Disabled {
        Err(format!(
            "topic {name} does not accept dead letters; set {GROUP_ENABLE}=true on it"
        ))
    } else if state == TopicState::Missing && !settings.auto_create {
        Err(format!(
            "topic {name} does not exist; create it with {GROUP_ENABLE}=true, or set {AUTO_CREATE}=true"
        ))
    } else {
        Ok(())
    }
}
