//! The assignor `sticky`: members get equally many active tasks, a task stays where its state is, and no process gets a
//! task twice. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use super::layout::Part;
use super::tasks::{Role, Task, Tasks};

pub(super) struct Candidate<'a> {
    pub(super) process: &'a str,
    pub(super) before: Tasks,
}

/// Members are named by their places.
struct Board<'a> {
    members: &'a [Candidate<'a>],
    before: BTreeMap<&'a (Role, Task), Vec<usize>>,
    assigned: Vec<Tasks>,
    /// The number of a member among those of its process: equally loaded ones take turns by process.
    ranks: Vec<usize>,
    /// Load, rank and place.
    by_load: BTreeSet<(usize, usize, usize)>,
    copies: BTreeSet<(Task, &'a str)>,
}

/// In the order of the members. With too few processes there are fewer standbys.
pub(super) fn assign(
    members: &[Candidate<'_>],
    subtopologies: &BTreeMap<Rc<str>, Part>,
    standbys: i32,
) -> Vec<Tasks> {
    let tasks = |has_state: bool| {
        subtopologies
            .iter()
            .filter(move |(_, it)| it.has_state == has_state)
            .flat_map(|(id, it)| (0..it.tasks).map(|index| (Rc::clone(id), index)))
    };
    let mut board = Board::new(members);
    board.deal(Role::Active, tasks(true).chain(tasks(false)).collect());
    let processes = board.ranks.iter().filter(|rank| **rank == 0).count();
    for _ in (0..standbys).take(processes.saturating_sub(1)) {
        board.deal(Role::Standby, tasks(true).collect());
    }
    board.assigned
}

impl<'a> Board<'a> {
    fn new(members: &'a [Candidate<'a>]) -> Self {
        let mut board = Self {
            members,
            before: BTreeMap::new(),
            assigned: vec![Tasks::new(); members.len()],
            ranks: Vec::new(),
            by_load: BTreeSet::new(),
            copies: BTreeSet::new(),
        };
        let mut seen: BTreeMap<&str, usize> = BTreeMap::new();
        for (place, member) in members.iter().enumerate() {
            let rank = *seen
                .entry(member.process)
                .and_modify(|it| *it += 1)
                .or_default();
            board.ranks.push(rank);
            board.by_load.insert((0, rank, place));
            for key in member.before.keys() {
                board.before.entry(key).or_default().push(place);
            }
        }
        board
    }

    /// Gives out one copy of each task: to who had it in this role, else in the other, else to the least loaded.
    fn deal(&mut self, role: Role, mut tasks: Vec<Task>) {
        let (total, members) = (self.copies.len() + tasks.len(), self.members.len().max(1));
        let (each, mut extra) = (total / members, total % members);
        // who must give some up keeps a share of every subtopology
        let order = tasks.clone();
        tasks.sort_by_key(|task| task.1);
        for former in if role == Role::Active {
            [Role::Active, Role::Standby]
        } else {
            [Role::Standby, Role::Active]
        } {
            tasks.retain(|task| {
                let key = (former, task.clone());
                let holders = self
                    .before
                    .get(&key)
                    .into_iter()
                    .flatten()
                    .filter(|place| self.may_take(**place, task));
                let least = holders
                    .map(|place| (self.assigned[*place].len(), *place))
                    .min();
                let Some((load, place)) = least.filter(|(load, _)| *load < each + extra.min(1))
                else {
                    return true;
                };
                extra -= usize::from(load == each);
                self.give(place, role, task);
                false
            });
        }
        let left: BTreeSet<Task> = tasks.into_iter().collect();
        for task in order.iter().filter(|task| left.contains(task)) {
            if let Some(&(.., place)) = self
                .by_load
                .iter()
                .find(|(.., place)| self.may_take(*place, task))
            {
                self.give(place, role, task);
            }
        }
    }

    fn may_take(&self, place: usize, task: &Task) -> bool {
        !self
            .copies
            .contains(&(task.clone(), self.members[place].process))
    }

    fn give(&mut self, place: usize, role: Role, task: &Task) {
        let (load, rank) = (self.assigned[place].len(), self.ranks[place]);
        self.by_load.remove(&(load, rank, place));
        self.by_load.insert((load + 1, rank, place));
        self.assigned[place].insert((role, task.clone()), 0);
        self.copies
            .insert((task.clone(), self.members[place].process));
    }
}
