//! What the brokers in maintenance still lead, and why. Pure.

use std::collections::BTreeSet;

use admin::text::join;
use operations::state::{ClusterState, Partition};

use crate::cli::row::{Row, table};

#[derive(Debug)]
pub(super) struct Leadership {
    pub(super) state: ClusterState,
    pub(super) in_maintenance: Vec<i32>,
}

impl Leadership {
    pub(super) fn led_by(&self, id: i32) -> impl Iterator<Item = &Partition> {
        let partitions = self.state.partitions.iter();
        partitions.filter(move |partition| partition.leader == Some(id))
    }

    /// Whether the broker is in maintenance, and leads only what no other broker can.
    pub(super) fn is_drained(&self, id: i32) -> bool {
        let must_stay = |partition: &Partition| self.obstacle(partition).is_some();
        self.in_maintenance.contains(&id) && self.led_by(id).all(must_stay)
    }

    /// The partitions whose preferred leader is this broker, and could be elected.
    pub(super) fn due_to_return(&self, id: i32) -> impl Iterator<Item = &Partition> {
        let is_available = self.state.is_available(id);
        self.state.partitions.iter().filter(move |partition| {
            is_available
                && partition.replicas.first() == Some(&id)
                && partition.can_take_over(id)
                && partition.leader != Some(id)
        })
    }

    /// The brokers that now lead what broker `id` led `before`.
    pub(super) fn successors(&self, before: &Self, id: i32) -> BTreeSet<i32> {
        let led: BTreeSet<_> = before.led_by(id).map(Partition::id).collect();
        let partitions = self.state.partitions.iter();
        let leaders = partitions
            .filter(|partition| led.contains(&partition.id()))
            .filter_map(|partition| partition.leader);
        leaders.filter(|leader| *leader != id).collect()
    }

    /// Why leadership cannot move now.
    fn obstacle(&self, partition: &Partition) -> Option<&'static str> {
        let is_follower = |id: &&i32| Some(**id) != partition.leader;
        let in_sync = || partition.isr.iter().filter(is_follower);
        let is_in_maintenance = |id: &i32| self.in_maintenance.contains(id);
        if partition.replicas.len() == 1 {
            Some("no other replica")
        } else if in_sync().next().is_none() {
            Some("no other in-sync replica")
        } else if in_sync().all(is_in_maintenance) {
            Some("the other in-sync replicas are in maintenance")
        } else if in_sync().all(|id| is_in_maintenance(id) || !partition.can_take_over(*id)) {
            Some("the replicas that could take over are on full or failed disks, or corrupt")
        } else {
            None
        }
    }

    /// These brokers, and the partitions that those in maintenance lead.
    pub(super) fn text(&self, ids: &[i32], json: bool) -> String {
        let mut brokers = Vec::new();
        let mut partitions = Vec::new();
        for &id in ids {
            let is_in_maintenance = self.in_maintenance.contains(&id);
            brokers.push(
                Row::new("broker")
                    .with("id", id)
                    .with("maintenance", is_in_maintenance)
                    .with("leads", self.led_by(id).count()),
            );
            if is_in_maintenance {
                partitions.extend(self.led_by(id).map(|partition| self.row(partition)));
            }
        }
        if json {
            let rows = brokers.iter().chain(&partitions);
            rows.map(|row| row.render(true)).collect()
        } else if brokers.is_empty() {
            String::from("no broker is in maintenance\n")
        } else {
            let tables = [table(&brokers), table(&partitions)];
            join(tables.iter().filter(|text| !text.is_empty()), "\n")
        }
    }

    fn row(&self, partition: &Partition) -> Row {
        Row::new("partition")
            .with("name", partition.name())
            .with("leader", partition.leader)
            .with("replicas", join(&partition.replicas, ","))
            .with("isr", join(&partition.isr, ","))
            .with(
                "reason",
                self.obstacle(partition).unwrap_or("not moved yet"),
            )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_broker_is_drained_when_each_of_its_partitions_has_a_reason_to_stay() {
        let mut leadership = Leadership {
            state: ClusterState::example(&[None; 3], &[&[1], &[1, 2], &[1, 3], &[1, 3]]),
            in_maintenance: vec![1, 2],
        };
        leadership.state.partitions[2].isr = vec![1];
        let partitions = leadership.state.partitions.iter();
        let obstacles = Vec::from_iter(partitions.map(|partition| leadership.obstacle(partition)));
        let expected = [
            Some("no other replica"),
            Some("the other in-sync replicas are in maintenance"),
            Some("no other in-sync replica"),
            None,
        ];
        assert_eq!(obstacles, expected);
        assert!(!leadership.is_drained(1));
        leadership.state.partitions[3].leader = Some(3);
        assert!(leadership.is_drained(1));
        let due = Vec::from_iter(leadership.due_to_return(1).map(Partition::name));
        assert_eq!(due, ["t-3"]);
    }
}
