//! Task sets, and their conversion to and from the lists in messages and records. Pure.

use std::collections::BTreeMap;
use std::rc::Rc;

use protocol::messages::coordinator::streams_group_current_member_assignment_value::TaskIds;

use super::{Current, Target};
use crate::group::common::lists::by_key;

/// A subtopology, and a partition of its source topics.
pub(super) type Task = (Rc<str>, i32);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Role {
    Active,
    Standby,
}

/// Tasks, each with the member epoch in which it was assigned, where that is stored.
pub(super) type Tasks = BTreeMap<(Role, Task), i32>;

const NO_EPOCH: i32 = i32::MAX;

/// `parts` gives an entry's subtopology, partitions and epochs.
pub(super) fn of_lists<T>(
    active: &[T],
    standby: &[T],
    parts: impl Fn(&T) -> (&str, &[i32], &[i32]),
) -> Tasks {
    let mut tasks = Tasks::new();
    for (role, list) in [(Role::Active, active), (Role::Standby, standby)] {
        for (subtopology, partitions, epochs) in list.iter().map(&parts) {
            let subtopology: Rc<str> = subtopology.into();
            let keys = partitions
                .iter()
                .map(|partition| (role, (Rc::clone(&subtopology), *partition)));
            tasks.extend(keys.zip(epochs.iter().copied().chain(std::iter::repeat(NO_EPOCH))));
        }
    }
    tasks
}

/// Records of older Kafka releases have no epochs. Their active tasks count as assigned in
/// `member_epoch`.
fn of_record(active: &[TaskIds], standby: &[TaskIds], member_epoch: i32) -> Tasks {
    let mut tasks = of_lists(active, standby, |ids| {
        let epochs = ids.assignment_epochs.as_deref().unwrap_or_default();
        (&ids.subtopology_id, &ids.partitions, epochs)
    });
    for ((role, _), epoch) in &mut tasks {
        if *role == Role::Active && *epoch == NO_EPOCH {
            *epoch = member_epoch;
        }
    }
    tasks
}

pub(super) fn assigned(current: &Current) -> Tasks {
    of_record(
        &current.active_tasks,
        &current.standby_tasks,
        current.member_epoch,
    )
}

/// Returns the tasks that are pending revocation, which the member may still run.
pub(super) fn revoked(current: &Current) -> Tasks {
    of_record(
        &current.active_tasks_pending_revocation,
        &current.standby_tasks_pending_revocation,
        current.member_epoch,
    )
}

pub(super) fn owned(current: &Current) -> Tasks {
    assigned(current)
        .into_iter()
        .chain(revoked(current))
        .collect()
}

pub(super) fn targeted(target: Option<&Target>) -> Tasks {
    target
        .map(|target| {
            of_lists(&target.active_tasks, &target.standby_tasks, |ids| {
                (&ids.subtopology_id, &ids.partitions, &[])
            })
        })
        .unwrap_or_default()
}

/// Returns the lists of active and standby tasks. `entry` receives a subtopology, its partitions
/// and their epochs.
pub(super) fn lists<T>(
    tasks: &Tasks,
    entry: impl Fn(String, Vec<i32>, Vec<i32>) -> T,
) -> [Vec<T>; 2] {
    [Role::Active, Role::Standby].map(|role| {
        let of_role = tasks
            .iter()
            .filter(|((task_role, _), _)| *task_role == role)
            .map(|((_, (subtopology, partition)), epoch)| (&**subtopology, (*partition, *epoch)));
        by_key(of_role, |subtopology, each| {
            let (partitions, epochs) = each.into_iter().unzip();
            entry(subtopology.to_owned(), partitions, epochs)
        })
    })
}
