//! The `sticky` assignor: active tasks are spread evenly, a task stays with its state, and no
//! process gets the same task twice. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use super::layout::SubtopologyLayout;
use super::tasks::{Role, Task, Tasks};

pub(super) struct Candidate<'a> {
    pub(super) process: &'a str,
    pub(super) before: Tasks,
}

/// An assignment in progress. Members are identified by their index.
struct AssignmentBuilder<'a> {
    members: &'a [Candidate<'a>],
    before: BTreeMap<&'a (Role, Task), Vec<usize>>,
    assigned: Vec<Tasks>,
    /// Each member's position within its process, so that ties in load alternate between processes.
    ranks: Vec<usize>,
    /// The members, sorted by load, rank and index.
    by_load: BTreeSet<(usize, usize, usize)>,
    /// The tasks that each process has, in any role.
    copies: BTreeSet<(Task, &'a str)>,
}

/// Returns the assignments in member order. With too few processes there are fewer standby tasks.
pub(super) fn assign(
    members: &[Candidate<'_>],
    subtopologies: &BTreeMap<Rc<str>, SubtopologyLayout>,
    standbys: i32,
) -> Vec<Tasks> {
    let tasks = |has_state: bool| {
        subtopologies
            .iter()
            .filter(move |(_, part)| part.has_state == has_state)
            .flat_map(|(id, part)| (0..part.tasks).map(|index| (Rc::clone(id), index)))
    };
    let mut builder = AssignmentBuilder::new(members);
    builder.assign_role(Role::Active, tasks(true).chain(tasks(false)).collect());
    let processes = builder.ranks.iter().filter(|rank| **rank == 0).count();
    for _ in (0..standbys).take(processes.saturating_sub(1)) {
        builder.assign_role(Role::Standby, tasks(true).collect());
    }
    builder.assigned
}

impl<'a> AssignmentBuilder<'a> {
    fn new(members: &'a [Candidate<'a>]) -> Self {
        let mut builder = Self {
            members,
            before: BTreeMap::new(),
            assigned: vec![Tasks::new(); members.len()],
            ranks: Vec::new(),
            by_load: BTreeSet::new(),
            copies: BTreeSet::new(),
        };
        let mut seen: BTreeMap<&str, usize> = BTreeMap::new();
        for (member_index, member) in members.iter().enumerate() {
            let rank = *seen
                .entry(member.process)
                .and_modify(|count| *count += 1)
                .or_default();
            builder.ranks.push(rank);
            builder.by_load.insert((0, rank, member_index));
            for key in member.before.keys() {
                builder.before.entry(key).or_default().push(member_index);
            }
        }
        builder
    }

    /// Assigns one copy of each task. Prefers its previous owner in this role, then in the other
    /// role, then the least loaded member.
    fn assign_role(&mut self, role: Role, mut tasks: Vec<Task>) {
        let total = self.copies.len() + tasks.len();
        let members = self.members.len().max(1);
        let each = total / members;
        let mut extra = total % members;
        // Sort by partition, so that a member that must give up tasks keeps some of every
        // subtopology.
        let order = tasks.clone();
        tasks.sort_by_key(|(_, partition)| *partition);
        let former_roles = match role {
            Role::Active => [Role::Active, Role::Standby],
            Role::Standby => [Role::Standby, Role::Active],
        };
        for former in former_roles {
            tasks.retain(|task| {
                let key = (former, task.clone());
                let holders = self
                    .before
                    .get(&key)
                    .into_iter()
                    .flatten()
                    .filter(|member_index| self.can_assign(**member_index, task));
                let least = holders
                    .map(|member_index| (self.assigned[*member_index].len(), *member_index))
                    .min();
                let Some((load, member_index)) =
                    least.filter(|(load, _)| *load < each + extra.min(1))
                else {
                    return true;
                };
                extra -= usize::from(load == each);
                self.assign_task(member_index, role, task);
                false
            });
        }
        let left: BTreeSet<Task> = tasks.into_iter().collect();
        for task in order.iter().filter(|task| left.contains(task)) {
            if let Some(&(.., member_index)) = self
                .by_load
                .iter()
                .find(|(.., member_index)| self.can_assign(*member_index, task))
            {
                self.assign_task(member_index, role, task);
            }
        }
    }

    fn can_assign(&self, member_index: usize, task: &Task) -> bool {
        !self
            .copies
            .contains(&(task.clone(), self.members[member_index].process))
    }

    fn assign_task(&mut self, member_index: usize, role: Role, task: &Task) {
        let (load, rank) = (self.assigned[member_index].len(), self.ranks[member_index]);
        self.by_load.remove(&(load, rank, member_index));
        self.by_load.insert((load + 1, rank, member_index));
        self.assigned[member_index].insert((role, task.clone()), 0);
        self.copies
            .insert((task.clone(), self.members[member_index].process));
    }
}
