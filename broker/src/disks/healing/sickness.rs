//! Gathers the facts about a replica that may be sick for `sick_rules`. Shell.

use std::rc::Rc;
use std::time::Duration;

use metadata::image::{ClusterImage, NO_LEADER, PartitionImage};
use metadata::records::DIRECTORIES;
use protocol::partition_id::PartitionId;

use super::probes::{Answer, Probe};
use super::rules::Directory;
use super::sick_rules::{self, Facts, Step};
use crate::partition::Partition;
use crate::replication::handover;
use crate::shard::Shard;
use crate::watchdog::{Cause, DirectoryCondition, Symptom};

fn directory_condition<'a>(shard: &'a Shard, partition: &Partition) -> &'a DirectoryCondition {
    &shard.condition.directories[shard.disks.of(partition.log())]
}

fn unreachable_after(shard: &Shard) -> Duration {
    let settings = &shard.settings.replication;
    sick_rules::unreachable_after(settings.lag_max, settings.fetch_wait_max)
}

/// Why this replica delays its partition, or would as soon as it led and had records to replicate.
pub(super) fn symptom(shard: &Shard, partition: &Partition) -> Option<Symptom> {
    observed_symptom(shard, partition).or_else(|| {
        let sickness = directory_condition(shard, partition).sickness();
        (sickness == Some(Cause::Unreachable)).then(|| Symptom {
            cause: Cause::Unreachable,
            delay: unreachable_after(shard),
        })
    })
}

fn observed_symptom(shard: &Shard, partition: &Partition) -> Option<Symptom> {
    let of_directory = directory_condition(shard, partition).findings().symptom;
    of_directory.or_else(|| silent_followers(shard, partition))
}

fn silent_followers(shard: &Shard, partition: &Partition) -> Option<Symptom> {
    let silence = partition.with_followers(|followers, at| {
        followers.silence_of_all(at, |id| shard.condition.follower_silence(id, at.now))
    })??;
    (silence >= unreachable_after(shard)).then_some(Symptom {
        cause: Cause::Unreachable,
        delay: silence,
    })
}

/// Whether this leader hands over if its followers turn out to be well, but unable to reach it.
pub(crate) fn may_be_unreachable(shard: &Shard, partition: &Partition) -> bool {
    silent_followers(shard, partition).is_some() && is_enabled(shard, &shard.image())
}

fn is_enabled(shard: &Shard, image: &ClusterImage) -> bool {
    shard.current_settings.borrow().replication.has_sick_standby
        && image.metadata_version() >= DIRECTORIES
}

/// Returns whether a replica that is to go on standby can ask for that now. An unreachable leader stays, and goes on
/// acknowledging, if its followers cannot be sent what it has acknowledged.
pub(super) fn prepare_standby(shard: &Rc<Shard>, id: PartitionId) -> bool {
    let must_stay = shard.partitions.get(id).is_some_and(|partition| {
        symptom(shard, &partition).is_some_and(|symptom| symptom.cause == Cause::Unreachable)
            && !handover::can_push(shard, &partition)
    });
    !must_stay && handover::prepare(shard, id, Duration::MAX)
}

/// The next step of an open replica that has no fault. `answer_of` returns a peer's recent response, or else asks it.
pub(super) fn next_step(
    shard: &Shard,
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
    let condition = directory_condition(shard, &partition);
    let is_on_standby = directory == Directory::Standby;
    let symptom = symptom(shard, &partition);
    let mut is_confirmed = false;
    if let Some(symptom) = symptom.filter(|_| !is_on_standby) {
        let peers = assignment.isr.iter().filter(|peer| **peer != node_id);
        let tests_listener = symptom.cause == Cause::Unreachable;
        let probe = |peer: &i32| Probe {
            tests_listener,
            ..Probe::new(*peer, assignment)
        };
        let answers = Vec::from_iter(peers.map(|peer| answer_of(probe(peer))));
        let is_well = |answer: &Option<Answer>| {
            answer.is_some_and(|answer| {
                !answer.is_corrupt && sick_rules::is_well(answer.delay, symptom)
            })
        };
        let listeners = Vec::from_iter(answers.iter().flatten().map(|answer| answer.own_listener));
        let is_observed = observed_symptom(shard, &partition).is_some();
        is_confirmed = !answers.is_empty()
            && answers.iter().all(is_well)
            && (!tests_listener || sick_rules::is_unreachable(&listeners, is_observed));
        if is_confirmed && is_observed {
            condition.confirm(symptom.cause);
        }
    }
    let min_isr = shard.topic_config(image, topic).min_insync_replicas as usize;
    sick_rules::next_step(Facts {
        symptom: symptom.map(|symptom| symptom.cause),
        is_confirmed,
        can_be_spared: controller::can_be_spared(image, assignment, node_id, min_isr),
        is_on_standby,
        has_leader: assignment.leader != NO_LEADER,
        sickness: condition.sickness(),
        is_enabled: is_enabled(shard, image),
    })
}
