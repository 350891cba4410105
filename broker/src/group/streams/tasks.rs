//! Sets of tasks, from and to the lists of messages and records. Pure.

use std::collections::BTreeMap;
use std::rc::Rc;

use protocol::messages::coordinator::streams_group_current_member_assignment_value::TaskIds;

use super::{Current, Target};
use crate::group::lists::by_key;

/// A subtopology, and a partition of its source topics.
pub(super) type Task = (Rc<str>, i32);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Role {
    Active,
    Standby,
}

/// Each with the member's epoch when it got it, where that is kept.
pub(super) type Tasks = BTreeMap<(Role, Task), i32>;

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
                .map(|it| (role, (Rc::clone(&subtopology), *it)));
            tasks.extend(keys.zip(epochs.iter().copied().chain(std::iter::repeat(i32::MAX))));
        }
    }
    tasks
}

fn recorded_parts(it: &TaskIds) -> (&str, &[i32], &[i32]) {
    (
        &it.subtopology_id,
        &it.partitions,
        it.assignment_epochs.as_deref().unwrap_or_default(),
    )
}

pub(super) fn assigned(current: &Current) -> Tasks {
    of_lists(
        &current.active_tasks,
        &current.standby_tasks,
        recorded_parts,
    )
}

/// What the member is told to give up, and may still run.
pub(super) fn revoked(current: &Current) -> Tasks {
    of_lists(
        &current.active_tasks_pending_revocation,
        &current.standby_tasks_pending_revocation,
        recorded_parts,
    )
}

pub(super) fn held(current: &Current) -> Tasks {
    assigned(current)
        .into_iter()
        .chain(revoked(current))
        .collect()
}

pub(super) fn targeted(target: Option<&Target>) -> Tasks {
    target
        .map(|target| {
            of_lists(&target.active_tasks, &target.standby_tasks, |it| {
                (&it.subtopology_id, &it.partitions, &[])
            })
        })
        .unwrap_or_default()
}

/// The active tasks and the standbys; `entry` is given a subtopology, its partitions and their epochs.
pub(super) fn lists<T>(
    tasks: &Tasks,
    entry: impl Fn(String, Vec<i32>, Vec<i32>) -> T,
) -> [Vec<T>; 2] {
    [Role::Active, Role::Standby].map(|role| {
        let of_role = tasks
            .iter()
            .filter(|(key, _)| key.0 == role)
            .map(|((_, task), epoch)| (&*task.0, (task.1, *epoch)));
        by_key(of_role, |subtopology, each| {
            let (partitions, epochs) = each.into_iter().unzip();
            entry(subtopology.to_owned(), partitions, epochs)
        })
    })
}
