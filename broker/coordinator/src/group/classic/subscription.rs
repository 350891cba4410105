//! Derives a classic group's subscribed topics from its members' protocol metadata. Pure.

use std::collections::BTreeSet;

use protocol::codec::{Message, Reader};
use protocol::messages::data::ConsumerProtocolSubscription;

use super::{CONSUMER_PROTOCOL, ClassicGroup};

impl ClassicGroup {
    pub(crate) fn has_consumer_protocol_type(&self) -> bool {
        self.protocol_type.as_deref() == Some(CONSUMER_PROTOCOL)
    }

    /// Whether any member subscribes to the topic. True for consumers whose subscriptions are
    /// unknown.
    pub(crate) fn is_subscribed_to(&self, topic: &str) -> bool {
        match &self.subscribed {
            Some(topics) => topics.contains(topic),
            None => self.has_consumer_protocol_type(),
        }
    }

    /// Is empty if the subscriptions are unknown.
    pub(crate) fn subscribed_topics(&self) -> impl Iterator<Item = &str> {
        self.subscribed.iter().flatten().map(String::as_str)
    }

    /// Returns all topics of this generation's members, or `None` if they are not consumers or a
    /// subscription cannot be parsed.
    pub(super) fn subscription(&self) -> Option<BTreeSet<String>> {
        if !self.has_consumer_protocol_type() {
            return None;
        }
        if self.members.is_empty() {
            return Some(BTreeSet::new());
        }
        let protocol = self.protocol.as_deref()?;
        let mut topics = BTreeSet::new();
        for member in self.members.values() {
            let mut reader = Reader::new(member.metadata(Some(protocol)));
            // Every version begins with the fields of version 0, which include the topics.
            reader.i16().ok()?;
            let read = ConsumerProtocolSubscription::decode(&mut reader, 0);
            topics.extend(read.ok()?.topics);
        }
        Some(topics)
    }
}
