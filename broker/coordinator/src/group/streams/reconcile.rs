//! Reconciles a member's tasks with its target assignment. Pure.
//!
//! A member revokes tasks first, and receives a task only when it is free: no two members run it,
//! and no two members of one process use its state directory. A task that changes its role on a
//! member does so within one response, so that the member keeps its state stores open.

use config::group_overrides::millis;
use protocol::messages::coordinator::streams_group_current_member_assignment_value::TaskIds;

use super::tasks::{self, Role, Task, Tasks};
use super::{Current, Stored, StreamsGroup, StreamsRecord};
use crate::group::common::member_timers::{MemberTimers, Timer};
use crate::group::operation::OperationContext;

pub(super) const STABLE: i8 = 1;
/// The member keeps its epoch until it has revoked tasks.
const UNREVOKED: i8 = 2;
/// The member waits for tasks that others still own.
pub(super) const UNRELEASED: i8 = 3;

impl StreamsGroup {
    /// Returns the member's next assignment. `owned` has the tasks that it reports, if it reports
    /// any.
    pub(super) fn reconcile(
        &mut self,
        context: &mut OperationContext<'_>,
        id: &str,
        before: &Current,
        owned: Option<&Tasks>,
    ) -> Current {
        let epoch = self.stored.assignment_epoch();
        let runs_any = |tasks: &Tasks| {
            tasks
                .keys()
                .any(|key| owned.is_none_or(|owned| owned.contains_key(key)))
        };
        if (before.state == STABLE && before.member_epoch == epoch)
            || runs_any(&tasks::revoked(before))
        {
            return before.clone();
        }
        let target = tasks::targeted(self.stored.targets.get(id));
        // A standby task that is to be promoted stays until the active task is free.
        let (mut kept, revoked): (Tasks, Tasks) = tasks::assigned(before)
            .into_iter()
            .partition(|(key, _)| target.contains_key(key) || target.contains_key(&as_active(key)));
        let mut wanted: Tasks = target
            .keys()
            .filter(|key| !kept.contains_key(key))
            .map(|key| (key.clone(), epoch))
            .collect();
        let mut after = Current {
            // A revocation that follows another one has an epoch of its own.
            member_epoch: before.member_epoch + i32::from(before.state == UNREVOKED),
            previous_member_epoch: before.member_epoch,
            state: UNREVOKED,
            ..Current::default()
        };
        if runs_any(&revoked) {
            [
                after.active_tasks_pending_revocation,
                after.standby_tasks_pending_revocation,
            ] = recorded(&revoked);
            // Only an active task that is demoted gets its new role before the revocation ends.
            wanted.retain(|key, _| revoked.contains_key(&as_active(key)));
            kept.extend(self.free_tasks(id, wanted));
        } else {
            let granted = self.free_tasks(id, wanted);
            kept.retain(|key, _| !granted.contains_key(&as_active(key)));
            kept.extend(granted);
            after.member_epoch = epoch;
            after.state = if kept.keys().eq(target.keys()) {
                STABLE
            } else {
                UNRELEASED
            };
        }
        [after.active_tasks, after.standby_tasks] = recorded(&kept);
        if after != *before {
            self.stored.write(
                context,
                StreamsRecord::Current(id.to_owned(), Some(after.clone())),
            );
            self.stored
                .update_revocation_timer(context, &mut self.timers, id);
        }
        after
    }

    /// Returns those of the `wanted` tasks that no other member blocks.
    fn free_tasks(&self, id: &str, mut wanted: Tasks) -> Tasks {
        let process = |id: &str| self.stored.members.get(id).map(|member| &member.process_id);
        for (other, current) in self.stored.current.iter().filter(|(other, _)| *other != id) {
            if wanted.is_empty() {
                break;
            }
            let is_same_process = process(other) == process(id);
            for (role, task) in tasks::owned(current).into_keys() {
                if is_same_process {
                    wanted.remove(&(Role::Standby, task.clone()));
                }
                if is_same_process || role == Role::Active {
                    wanted.remove(&(Role::Active, task));
                }
            }
        }
        wanted
    }
}

impl Stored {
    pub(super) fn update_revocation_timer(
        &self,
        context: &OperationContext<'_>,
        timers: &mut MemberTimers,
        id: &str,
    ) {
        match self.members.get(id).zip(self.current.get(id)) {
            Some((member, current)) if current.state == UNREVOKED => timers.start(
                id.to_owned(),
                Timer::Revocation,
                context.now.monotonic + millis(member.rebalance_timeout_ms),
            ),
            _ => timers.stop(&(id.to_owned(), Timer::Revocation)),
        }
    }
}

fn as_active((_, task): &(Role, Task)) -> (Role, Task) {
    (Role::Active, task.clone())
}

fn recorded(tasks: &Tasks) -> [Vec<TaskIds>; 2] {
    let mut lists = tasks::lists(tasks, |subtopology_id, partitions, epochs| TaskIds {
        subtopology_id,
        partitions,
        assignment_epochs: Some(epochs),
    });
    for standby in &mut lists[1] {
        standby.assignment_epochs = None;
    }
    lists
}
