//! The inputs and the result of a step, which is one operation on a consumer group, and the logic
//! that steps share: updating the group epoch, the target assignment and a member's state. Pure.

use std::collections::BTreeSet;
use std::time::Duration;

use config::consumer_groups::Settings;
use metadata::image::ClusterImage;
use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::consumer_group_heartbeat_request::TopicPartitions as ReportedPartitions;

use crate::group::common::member_timers::{Timer, TimerChange};
use crate::group::common::rebalance_log::{Cause, Reason};
use crate::group::consumer::assignor::Assignment;
use crate::group::consumer::group::ConsumerGroup;
use crate::group::consumer::member::{Member, MemberState};
use crate::group::consumer::reconcile::{Reconciliation, reconcile};
use crate::group::consumer::records::ConsumerRecord;
use crate::group::consumer::subscription::{Preview, is_subscribed};
use crate::group::consumer::target;
use crate::machine::Now;

/// The inputs of a step other than the group and the request.
#[derive(Clone, Copy)]
pub(crate) struct Context<'a> {
    pub(crate) image: &'a ClusterImage,
    pub(crate) settings: &'a Settings,
    pub(crate) now: Now,
    pub(crate) client_id: &'a str,
    pub(crate) client_host: &'a str,
    /// The id to assign to a member that has none.
    pub(crate) new_member_id: &'a str,
}

impl Context<'_> {
    /// Returns the deadline for a timeout. A negative timeout counts as zero.
    pub(super) fn deadline(&self, timeout_ms: i32) -> Duration {
        let timeout = Duration::from_millis(u64::try_from(timeout_ms).unwrap_or(0));
        self.now.monotonic.saturating_add(timeout)
    }
}

/// The result of a request. The response is sent once the records are durable.
#[derive(Debug)]
pub(crate) struct Step<R> {
    pub(crate) records: Vec<ConsumerRecord>,
    pub(crate) timers: Vec<TimerChange>,
    /// Patterns to resolve in the background; see `resolution`.
    pub(crate) resolve: BTreeSet<String>,
    /// Members that are removed.
    pub(crate) removed: BTreeSet<String>,
    /// They have timed out, instead of leaving.
    pub(crate) is_timeout: bool,
    /// A classic member that takes over the instance id of a member of the consumer protocol.
    pub(crate) classic_successor: Option<Member>,
    pub(crate) response: R,
}

impl<R> Step<R> {
    /// The new group epoch and its cause, if this step bumps the epoch of `group`.
    pub(super) fn rebalance(&self, group: &ConsumerGroup) -> Option<(i32, Cause<'_>)> {
        let mut epoch = None;
        let mut cause = Cause::of_group(Reason::TopicsChanged);
        for record in &self.records {
            if let ConsumerRecord::Group(Some(value)) = record {
                epoch = Some(value.epoch);
            } else if let ConsumerRecord::Member(id, Some(_)) = record {
                let reason = match group.member(id) {
                    Some(_) => Reason::SubscriptionChanged,
                    None => Reason::MemberJoined,
                };
                cause = Cause::of_member(reason, id);
            }
        }
        if let Some(id) = self.removed.first() {
            let reason = if self.is_timeout {
                Reason::MemberTimedOut
            } else {
                Reason::MemberLeft
            };
            cause = Cause::of_member(reason, id);
        }
        Some((epoch?, cause))
    }
}

/// A step in progress, with its results so far.
pub(super) struct StepBuilder<'a> {
    pub(super) group: &'a ConsumerGroup,
    pub(super) context: Context<'a>,
    pub(super) records: Vec<ConsumerRecord>,
    pub(super) timers: Vec<TimerChange>,
    pub(super) resolve: BTreeSet<String>,
}

impl<'a> StepBuilder<'a> {
    pub(super) fn new(group: &'a ConsumerGroup, context: Context<'a>) -> Self {
        Self {
            group,
            context,
            records: Vec::new(),
            timers: Vec::new(),
            resolve: BTreeSet::new(),
        }
    }

    pub(super) fn finish<R>(self, response: R) -> Step<R> {
        Step {
            records: self.records,
            timers: self.timers,
            resolve: self.resolve,
            removed: BTreeSet::new(),
            is_timeout: false,
            classic_successor: None,
            response,
        }
    }

    /// Returns the new group epoch. It is bumped if the subscription changed (`bump`), or if the
    /// topic metadata changed, which is checked whenever there is a newer image. The topics are
    /// hashed only if one of them may have changed.
    pub(super) fn next_epoch(&mut self, preview: Preview<'_>, bump: bool) -> i32 {
        let image = self.context.image;
        let image_offset = image.applied.offset;
        let epoch = self.group.epoch();
        let checked_at = self
            .group
            .timers
            .metadata_checked_at(epoch)
            .filter(|_| !bump);
        if checked_at == Some(image_offset) {
            return epoch;
        }
        let is_unchanged = checked_at.is_some_and(|offset| {
            let mut names = preview.topic_names().into_iter();
            !names.any(|name| image.is_assignment_newer(name, offset))
        });
        let hash = if is_unchanged {
            self.group.metadata_hash()
        } else {
            preview.metadata_hash(image)
        };
        let bumps_epoch = bump || hash != self.group.metadata_hash();
        let next = if bumps_epoch {
            epoch.saturating_add(1)
        } else {
            epoch
        };
        if bumps_epoch {
            self.records.push(ConsumerRecord::epoch(next, hash));
        }
        self.timers.push(TimerChange::MetadataChecked {
            image_offset,
            group_epoch: next,
        });
        if self.group.has_partitions_record() {
            self.records.push(ConsumerRecord::PartitionsEnd);
        }
        next
    }

    /// Whether the target assignment is behind the group epoch and the assignment interval has
    /// passed, so that many members that join at once cause one assignment. A timestamp in the
    /// future means that the clock was set back, and is ignored.
    pub(super) fn is_target_due(&self, group_epoch: i32) -> bool {
        let interval = i64::from(self.context.settings.assignment_interval_ms);
        let last = self.group.target_timestamp_ms();
        let age = self.context.now.wall_ms.saturating_sub(last);
        self.group.target_epoch() < group_epoch && !(0..interval).contains(&age)
    }

    /// Returns the target epoch and the target assignment of `member`. A new target is computed if
    /// one is due.
    pub(super) fn next_target(
        &mut self,
        preview: Preview<'_>,
        member: &Member,
        group_epoch: i32,
    ) -> (i32, Assignment) {
        if !self.is_target_due(group_epoch) {
            return (
                self.group.target_epoch(),
                self.group.target_of(member).clone(),
            );
        }
        let mut next = target::next(preview, self.context);
        self.records.extend(target::changes(self.group, &next));
        self.records.push(ConsumerRecord::target_epoch(
            group_epoch,
            self.context.now.wall_ms,
        ));
        (
            group_epoch,
            next.remove(member.id.as_str()).unwrap_or_default(),
        )
    }

    /// Reconciles the member with its target as far as possible.
    ///
    /// # Errors
    /// The member must rejoin.
    pub(super) fn next_member(
        &mut self,
        member: Member,
        (target_epoch, target): (i32, &Assignment),
        subscription_changed: bool,
        reported: Option<&[ReportedPartitions]>,
    ) -> Result<Member, ApiError> {
        if !subscription_changed && member.is_reconciled_to(target_epoch) {
            return Ok(member);
        }
        let next = reconcile(
            &member,
            &Reconciliation {
                target_epoch,
                target,
                is_subscribed: &|topic| {
                    is_subscribed(&member, topic, self.group, self.context.image)
                },
                subscription_changed,
                reported,
                is_owned: &|topic, partition| self.group.is_owned(topic, partition),
            },
        )
        .map_err(|_| {
            let message = "The consumer group member is in a unknown state. The member must \
                           abandon all its partitions and rejoin.";
            ApiError::new(ErrorCode::FencedMemberEpoch, message)
        })?;
        if next != member {
            self.records.push(ConsumerRecord::current(&next));
            if next.classic.is_none() {
                self.timers.push(self.revocation_timer(&next));
            }
        }
        Ok(next)
    }

    fn revocation_timer(&self, member: &Member) -> TimerChange {
        if member.state == MemberState::UnrevokedPartitions {
            self.start(&member.id, Timer::Revocation, member.rebalance_timeout_ms)
        } else {
            TimerChange::Stop {
                member: member.id.clone(),
                timer: Timer::Revocation,
            }
        }
    }

    pub(super) fn start(&self, member: &str, timer: Timer, timeout_ms: i32) -> TimerChange {
        TimerChange::Start {
            member: member.to_owned(),
            timer,
            deadline: self.context.deadline(timeout_ms),
        }
    }
}
