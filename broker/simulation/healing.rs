//! Audits that healing never leaves the corrupt replica with less than it had, across all processes of its broker.

use std::path::Path;
use std::time::Duration;

use metadata::image::PartitionImage;
use metadata::image::directories::LOST;

use super::broker::Environment;
use super::corruption::CorruptReplica;
use super::host::LOG_DIRS;
use super::machine::Machine;
use super::network::address_of;
use super::shards::Shards;
use super::world::MachineId;

/// For how long bytes from a broker show that it is alive.
const ALIVE_FOR: Duration = Duration::from_millis(1_050);

#[derive(Debug, Default)]
pub(crate) struct HealingAudit {
    /// The end of the log's committed records, while it is open; 0 if it has none.
    committed: Option<i64>,
    /// The same of a log that was set aside, until the new one has reached it.
    given_up: Option<i64>,
    /// The next log that opens may be a new one.
    was_closed: bool,
    /// After the previous event, the log was corrupt and its leader was the only member of the ISR.
    had_lone_leader: bool,
}

impl HealingAudit {
    /// Called after every event on the broker's machine.
    pub(crate) fn check(&mut self, env: &Environment, machine: &Machine, shards: &Shards) {
        let replica = env.checker.corrupt_replica.get().unwrap();
        let (id, broker) = (replica.id, i32::from(replica.broker));
        let Some(shard) = shards.owner_of(id) else {
            return;
        };
        let image = shard.image();
        let assignment = replica.assignment(&image);
        let Some(assignment) = assignment.filter(|found| found.replicas.contains(&broker)) else {
            *self = Self::default();
            return;
        };
        let committed = self.committed.take();
        if shard.healing.is_closed(id) {
            self.was_closed = true;
            if let Some(committed) = committed {
                self.check_set_aside(env, machine, assignment, committed);
            }
        } else if let Some(partition) = shard.partitions.get(id) {
            if std::mem::take(&mut self.was_closed) {
                env.checker
                    .update_electable(id, |electable| electable.damage(broker));
            }
            let is_leader_alone =
                assignment.leader != broker && assignment.isr == [assignment.leader];
            self.count_lone_leader(env, is_leader_alone && partition.log().is_corrupt());
            let committed = partition.log().start_offset()..partition.high_watermark().get();
            self.committed = Some(if committed.is_empty() {
                0
            } else {
                committed.end
            });
            let durable = partition.log().durable().get();
            // A disk that has failed may have taken the former copy with it.
            self.given_up
                .take_if(|end| *end <= durable || machine.host.has_had_disk_fault());
            if let Some(end) = self.given_up
                && let Some(fault) = fault_of_partial_copy(replica, machine, assignment)
            {
                let detail =
                    format!("{id:?}: broker {broker} had {end}, has {durable}, and {fault}");
                env.world.report("HealingKeepsRecords", detail);
            }
        }
    }

    pub(crate) fn process_stopped(&mut self) {
        self.committed = None;
    }

    fn count_lone_leader(&mut self, env: &Environment, has_lone_leader: bool) {
        if has_lone_leader && !self.had_lone_leader {
            env.world
                .coverage
                .count("corrupt followers of a leader that is alone in the ISR");
        }
        self.had_lone_leader = has_lone_leader;
    }

    /// An open log has just been taken out of service.
    fn check_set_aside(
        &mut self,
        env: &Environment,
        machine: &Machine,
        assignment: &PartitionImage,
        committed: i64,
    ) {
        self.given_up = self.given_up.max(Some(committed));
        let Ok(leader) = MachineId::try_from(assignment.leader) else {
            return env.world.coverage.count("former copies put back");
        };
        env.world.coverage.count("corrupt replicas set aside");
        let leader_machine = env.listeners.machine_at(address_of(leader)).unwrap();
        let silence = env.world.silence((leader_machine, machine.id));
        if silence > ALIVE_FOR {
            let detail = format!(
                "a log is set aside although its leader has been silent for {silence:?}: {assignment:?}"
            );
            env.world.report("HealingKeepsRecords", detail);
        }
    }
}

/// How the records that only the former copy has could be lost.
fn fault_of_partial_copy(
    replica: &CorruptReplica,
    machine: &Machine,
    assignment: &PartitionImage,
) -> Option<&'static str> {
    if assignment.directory(replica.broker.into()) != Some(LOST) {
        return Some("an unclean election can choose it");
    }
    let names = machine
        .host
        .with_disk(|disk, _| LOG_DIRS.map(|log_dir| disk.list(Path::new(log_dir)).unwrap()));
    let prefix = replica.directory_name();
    let mut names = names.iter().flatten();
    let is_kept = names.any(|(name, _)| name.starts_with(&prefix) && name.ends_with("-aside"));
    (!is_kept).then_some("has deleted its former copy")
}
