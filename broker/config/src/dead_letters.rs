//! The settings of dead-letter topics (KIP-1191), of the cluster, a share group and a topic. Pure.

use super::effective::Reader;
use super::group_overrides::GroupOverrides;
use crate::dynamic::{ConfigMap, DynamicConfigs};

/// The level of `share.version` from which groups use their dead-letter topics.
pub const SHARE_VERSION_MIN: i16 = 2;
/// Names that begin with this are reserved for internal topics.
pub const RESERVED_PREFIX: &str = "__";
/// A group setting.
pub const TOPIC_NAME: &str = "errors.deadletterqueue.topic.name";
/// A topic setting.
pub const GROUP_ENABLE: &str = "errors.deadletterqueue.group.enable";
/// A broker setting.
pub const AUTO_CREATE: &str = "errors.deadletterqueue.auto.create.topics.enable";
/// A broker setting.
pub const NAME_PREFIX: &str = "errors.deadletterqueue.topic.name.prefix";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeadLetterSettings {
    pub auto_create: bool,
    /// An empty prefix allows every name.
    pub name_prefix: String,
}

impl DeadLetterSettings {
    pub(crate) fn read(read: &Reader<'_>) -> Self {
        Self {
            auto_create: read.bool(AUTO_CREATE),
            name_prefix: read.text(NAME_PREFIX).trim().to_owned(),
        }
    }
}

/// The dead-letter topic that a group names.
pub fn topic_of<'a>(group_id: &str, configs: &'a dyn DynamicConfigs) -> Option<&'a str> {
    let name = GroupOverrides::new(group_id, configs).text(TOPIC_NAME);
    name.filter(|name| !name.is_empty())
}

/// Whether a group's dead letters have the key and value of the original record.
pub fn copies_records(group_id: &str, configs: &dyn DynamicConfigs) -> bool {
    GroupOverrides::new(group_id, configs)
        .text("errors.deadletterqueue.copy.record.enable")
        .is_some_and(is_true)
}

/// Whether a topic with these overrides accepts dead letters. The setting has no broker default.
pub fn is_enabled_on(topic: &ConfigMap) -> bool {
    topic.get(GROUP_ENABLE).is_some_and(|text| is_true(text))
}

fn is_true(text: &str) -> bool {
    text.trim().eq_ignore_ascii_case("true")
}
