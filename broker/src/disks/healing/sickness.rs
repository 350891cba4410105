//! Gathers the facts about a replica that may be sick for `sick_rules`. Shell.

use std::rc::Rc;
use std::time::Duration;

use metadata::image::{ClusterImage, NO_LEADER, PartitionImage};
use metadata::records::DIRECTORIES;
use protocol::partition_id::PartitionId;
use runtime::clock;

use super::probes::{Answer, Probe};
use super::rules::Directory;
use super::sick_rules::{self, Facts, Step};
use crate::partition::Partition;
use crate::replication::{handover, sickness};
use crate::shard::Shard;
use crate::watchdog::Cause;

/// Why this replica delays its partition, or would as soon as it had records to replicate.
pub(super) fn symptom(shard: &Shard, partition: &Partition) -> Option<Cause> {
    let findings = shard.condition.directories[shard.disks.of(partition.log())].findings();
    suspicion(shard, partition).or_else(|| findings.confirmed(clock::latest()))
}

/// What this broker has seen itself. A hang counts whoever leads, because Apache Kafka reports nothing.
fn suspicion(shard: &Shard, partition: &Partition) -> Option<Cause> {
    let directory = shard.disks.of(partition.log());
    let hang = shard.disks.all[directory]
        .is_stalled()
        .then_some(Cause::SlowDisk);
    hang.or_else(|| shard.replication.sickness.suspicion(directory))
        .or_else(|| are_followers_silent(shard, partition).then_some(Cause::Unreachable))
}

fn are_followers_silent(shard: &Shard, partition: &Partition) -> bool {
    let silence = partition.with_followers(|followers, at| {
        followers.silence_of_all(at, |id| shard.condition.follower_silence(id, at.now))
    });
    let settings = &shard.settings.replication;
    silence.flatten()
        >= Some(sick_rules::unreachable_after(
            settings.lag_max,
            settings.fetch_wait_max,
        ))
}

/// Whether this leader hands over if its followers turn out to be well, but unable to reach it.
pub(crate) fn may_be_unreachable(shard: &Shard, partition: &Partition) -> bool {
    are_followers_silent(shard, partition) && is_enabled(shard, &shard.image())
}

fn is_enabled(shard: &Shard, image: &ClusterImage) -> bool {
    sickness::is_enabled(shard) && image.metadata_version() >= DIRECTORIES
}

/// Returns whether a replica that is to go on standby can ask for that now. An unreachable leader stays, and goes on
/// acknowledging, if its followers cannot be sent what it has acknowledged.
pub(super) fn prepare_standby(shard: &Rc<Shard>, id: PartitionId) -> bool {
    let must_stay = shard.partitions.get(id).is_some_and(|partition| {
        symptom(shard, &partition) == Some(Cause::Unreachable)
            && !handover::can_push(shard, &partition)
    });
    !must_stay && handover::prepare(shard, id, Duration::MAX)
}

/// The next step of an open replica that has no fault. `answer_of` returns a peer's recent response, or else asks it.
pub(super) fn next_step(
    shard: &Rc<Shard>,
    image: &ClusterImage,
    (id, assignment): (PartitionId, &PartitionImage),
    directory: Directory,
    mut answer_of: impl FnMut(Probe) -> Option<Answer>,
) -> Step {
    let Some((partition, topic)) = shard.partitions.get(id).zip(image.topic_by_id(id.topic_id))
    else {
        return Step::Serve;
    };
    let node_id = shard.settings.node_id;
    let dir_index = shard.disks.of(partition.log());
    let findings = shard.condition.directories[dir_index].findings();
    let is_on_standby = directory == Directory::Standby;
    let (symptom, suspicion) = (symptom(shard, &partition), suspicion(shard, &partition));
    let mut is_confirmed = false;
    if let Some(cause) = symptom.filter(|_| !is_on_standby) {
        let peers = assignment.isr.iter().filter(|peer| **peer != node_id);
        let tests_listener = cause == Cause::Unreachable;
        let probe = |peer: &i32| Probe {
            tests_listener,
            ..Probe::new(*peer, assignment)
        };
        let answers = Vec::from_iter(peers.map(|peer| answer_of(probe(peer))));
        let is_intact = |answer: &Option<Answer>| answer.is_some_and(|answer| !answer.is_corrupt);
        let listeners = Vec::from_iter(answers.iter().flatten().map(|answer| answer.own_listener));
        let is_own_fault = if tests_listener {
            sick_rules::is_unreachable(&listeners, suspicion.is_some())
        } else if cause == Cause::SlowDisk {
            // A slow disk has been compared with the followers', so a single one that is strained too explains nothing.
            !answers.iter().flatten().all(|answer| answer.is_strained)
        } else {
            !answers.iter().flatten().any(|answer| answer.is_strained)
        };
        let is_known = !tests_listener && findings.confirmed(clock::latest()).is_some();
        is_confirmed = !answers.is_empty()
            && answers.iter().all(is_intact)
            && (is_known || (is_own_fault && sickness::confirm(shard, dir_index, cause)));
    }
    let min_isr = shard.topic_config(image, topic).min_insync_replicas as usize;
    sick_rules::next_step(Facts {
        symptom,
        is_confirmed,
        can_be_spared: controller::can_be_spared(image, assignment, node_id, min_isr),
        is_replaceable: is_confirmed && sickness::is_replaceable(shard, id, &partition),
        is_on_standby,
        is_preferred: assignment.replicas.first() == Some(&node_id),
        has_leader: ![NO_LEADER, node_id].contains(&assignment.leader),
        is_in_quiet_period: findings.quiet_period.lasts(clock::latest()),
        is_enabled: is_enabled(shard, image),
    })
}
