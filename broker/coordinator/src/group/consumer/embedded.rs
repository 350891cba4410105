//! The embedded consumer protocol: the subscriptions and assignments that classic consumers
//! exchange through the broker. Pure.
//!
//! In a classic group the members interpret them. In a consumer group the broker takes the leader's
//! role, so it must interpret them too.

use bytes::Bytes;
use metadata::image::ClusterImage;
use protocol::codec::{DecodeError, Message, Reader};
use protocol::embedded::{decode, encode};
use protocol::messages::consumer_group_heartbeat_request::TopicPartitions as ReportedPartitions;
use protocol::messages::data::consumer_protocol_assignment::TopicPartition;
use protocol::messages::data::{ConsumerProtocolAssignment, ConsumerProtocolSubscription};

use crate::group::consumer::member::{Member, Owned};

/// The protocol type that consumers join with.
pub(crate) const PROTOCOL_TYPE: &str = "consumer";

/// Decodes a subscription. An empty rack id counts as none.
///
/// # Errors
/// The bytes are not a valid subscription.
pub(crate) fn subscription(metadata: &Bytes) -> Result<ConsumerProtocolSubscription, DecodeError> {
    let mut subscription: ConsumerProtocolSubscription = decode(metadata)?;
    subscription.rack_id.take_if(|rack| rack.is_empty());
    Ok(subscription)
}

/// Returns the owned partitions that a subscription reports, without those of unknown topics.
pub(crate) fn reported(
    subscription: &ConsumerProtocolSubscription,
    image: &ClusterImage,
) -> Vec<ReportedPartitions> {
    let owned = subscription.owned_partitions.iter();
    owned
        .filter_map(|owned| {
            Some(ReportedPartitions {
                topic_id: image.topic(&owned.topic)?.id,
                partitions: owned.partitions.clone(),
            })
        })
        .collect()
}

/// Whether an assignment has data of a custom assignor, which the broker's assignors would lose.
pub(crate) fn has_user_data(assignment: &Bytes) -> bool {
    let decoded: Option<ConsumerProtocolAssignment> = decode(assignment).ok();
    let user_data = decoded.and_then(|assignment| assignment.user_data);
    user_data.is_some_and(|data| !data.is_empty())
}

/// Decodes the assignment of a classic member, and tags each partition with `epoch`.
///
/// # Errors
/// The bytes are not a valid assignment.
pub(crate) fn assigned(
    bytes: &Bytes,
    epoch: i32,
    image: &ClusterImage,
) -> Result<Owned, DecodeError> {
    let mut owned = Owned::new();
    // The member has not received an assignment yet.
    if bytes.is_empty() {
        return Ok(owned);
    }
    let assignment: ConsumerProtocolAssignment = decode(bytes)?;
    for topic in assignment.assigned_partitions {
        if let Some(known) = image.topic(&topic.topic)
            && !topic.partitions.is_empty()
        {
            let partitions = topic
                .partitions
                .into_iter()
                .map(|partition| (partition, epoch));
            owned.entry(known.id).or_default().extend(partitions);
        }
    }
    Ok(owned)
}

/// Encodes a classic member's assignment in the version of its subscription.
pub(crate) fn assignment(member: &Member, image: &ClusterImage) -> Bytes {
    let subscription_version = member
        .classic
        .as_ref()
        .and_then(|classic| classic.protocols.first())
        .and_then(|(_, metadata)| Reader::new(metadata.clone()).i16().ok())
        .unwrap_or(0);
    let version = subscription_version.clamp(0, ConsumerProtocolAssignment::VERSIONS.max);
    let topics = member.assigned.iter().filter_map(|(topic, partitions)| {
        Some(TopicPartition {
            topic: image.topic_by_id(*topic)?.name.as_ref().to_owned(),
            partitions: partitions.keys().copied().collect(),
        })
    });
    let assignment = ConsumerProtocolAssignment {
        assigned_partitions: topics.collect(),
        user_data: None,
    };
    encode(&assignment, version)
}
