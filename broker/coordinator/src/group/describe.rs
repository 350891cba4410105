//! `DescribeGroups` and `ListGroups`. Pure.

use std::collections::BTreeMap;
use std::ops::Bound;

use metadata::image::ClusterImage;
use protocol::error_code::ErrorCode;
use protocol::messages::ListedGroup;
use protocol::messages::describe_groups_response::DescribedGroup;
use protocol::partition_id::PartitionId;

use crate::group::consumer::embedded::PROTOCOL_TYPE;
use crate::group::{Group, Groups, Kind};

/// From this version on a group that does not exist is an error.
const NOT_FOUND_FROM_VERSION: i16 = 6;
/// The state of a group that does not exist.
const DEAD: &str = "Dead";

/// Selects the groups to list, by lower-case names. An empty list matches all groups.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ListFilter {
    pub states: Vec<String>,
    pub types: Vec<String>,
}

impl ListFilter {
    fn accepts(&self, group: &ListedGroup) -> bool {
        let has = |names: &[String], name: &str| {
            names.is_empty()
                || names
                    .iter()
                    .any(|wanted| wanted.trim().eq_ignore_ascii_case(name))
        };
        has(&self.states, &group.group_state) && has(&self.types, &group.group_type)
    }
}

/// The data that the metrics report for a group.
#[derive(Debug)]
pub struct GroupSummary {
    pub listed: ListedGroup,
    /// The member count, for classic and consumer groups only.
    pub members: Option<usize>,
    pub offsets: Vec<(PartitionId, i64)>,
    /// The partitions that its members consume without having committed an offset.
    pub uncommitted: Vec<PartitionId>,
}

impl Groups {
    /// Adds the number of groups in each state to `counts`.
    pub fn count_states(&self, counts: &mut BTreeMap<&'static str, usize>) {
        for group in self.groups.values() {
            *counts.entry(group.state_name()).or_default() += 1;
        }
    }

    /// Returns the summary of the group that follows `last` in id order, among those with members or those without.
    pub fn summary_after(
        &self,
        last: Option<&str>,
        has_members: bool,
        partitions_max: usize,
        image: &ClusterImage,
    ) -> Option<GroupSummary> {
        let (_, group) = self
            .groups
            .range::<str, _>((
                last.map_or(Bound::Unbounded, Bound::Excluded),
                Bound::Unbounded,
            ))
            .find(|(_, group)| group.has_no_members() != has_members)?;
        let offsets = group.offsets.iter().flat_map(|(_, of_topic)| {
            of_topic.partitions.iter().map(|(index, committed)| {
                (
                    PartitionId::new(of_topic.topic_id, *index),
                    committed.offset,
                )
            })
        });
        let members = match &group.kind {
            Kind::Classic(group) => Some(group.member_count()),
            Kind::Consumer(group) => Some(group.member_count()),
            Kind::Share(_) | Kind::Streams(_) => None,
        };
        let offsets: Vec<_> = offsets.take(partitions_max).collect();
        Some(GroupSummary {
            listed: group.listed(),
            members,
            uncommitted: group.uncommitted(image, partitions_max - offsets.len()),
            offsets,
        })
    }

    /// Describes a classic group and its members.
    pub fn describe_classic(&self, group_id: &str, version: i16) -> DescribedGroup {
        match self.get(group_id).map(|group| &group.kind) {
            Some(Kind::Classic(classic)) => classic.describe(group_id),
            Some(_) => {
                let cause = format!("Group {group_id} is not a classic group.");
                not_found(group_id, version, cause)
            }
            None => not_found(group_id, version, format!("Group {group_id} not found.")),
        }
    }

    pub fn list(&self, filter: &ListFilter) -> Vec<ListedGroup> {
        let all = self.groups.values().map(Group::listed);
        all.filter(|group| filter.accepts(group)).collect()
    }
}

impl Group {
    fn uncommitted(&self, image: &ClusterImage, count_max: usize) -> Vec<PartitionId> {
        if count_max == 0 || self.has_no_members() {
            return Vec::new();
        }
        let partitions_of = |name: &str| {
            image.topic(name).into_iter().flat_map(|topic| {
                let indexes = (0..).take(topic.partitions.len());
                indexes.map(|index| PartitionId::new(topic.id, index))
            })
        };
        let consumed: Box<dyn Iterator<Item = PartitionId>> = match &self.kind {
            Kind::Classic(group) => Box::new(group.subscribed_topics().flat_map(partitions_of)),
            Kind::Consumer(group) => Box::new(group.owned_partitions()),
            Kind::Streams(group) => {
                Box::new(group.input_topics().into_iter().flat_map(partitions_of))
            }
            Kind::Share(_) => return Vec::new(),
        };
        let lacks_offset = |id: &PartitionId| {
            let topic = image.topic_by_id(id.topic_id);
            topic.is_some_and(|topic| self.offsets.get(&topic.name, id.index).is_none())
        };
        consumed.filter(lacks_offset).take(count_max).collect()
    }

    fn state_name(&self) -> &'static str {
        match &self.kind {
            Kind::Classic(group) => group.state().name(),
            Kind::Consumer(group) => group.state().name(),
            Kind::Share(group) => group.state(),
            Kind::Streams(group) => group.state(),
        }
    }

    fn listed(&self) -> ListedGroup {
        let (protocol_type, kind) = match &self.kind {
            Kind::Classic(group) => (group.protocol_type(), "classic"),
            Kind::Consumer(_) => (PROTOCOL_TYPE, "consumer"),
            Kind::Share(_) => ("share", "share"),
            Kind::Streams(_) => ("streams", "streams"),
        };
        ListedGroup {
            group_id: self.id.as_ref().to_owned(),
            protocol_type: protocol_type.to_owned(),
            group_state: self.state_name().to_owned(),
            group_type: kind.to_owned(),
        }
    }
}

fn not_found(group_id: &str, version: i16, cause: String) -> DescribedGroup {
    let mut described = DescribedGroup {
        group_id: group_id.to_owned(),
        group_state: DEAD.to_owned(),
        ..DescribedGroup::default()
    };
    if version >= NOT_FOUND_FROM_VERSION {
        described.error_code = ErrorCode::GroupIdNotFound.into();
        described.error_message = Some(cause);
    }
    described
}
