//! A leader tells a follower what it has found about one of its log directories. Shell.

use std::rc::Rc;
use std::time::Duration;

use protocol::messages::OffsetForLeaderEpochRequest;
use protocol::messages::offset_for_leader_epoch_request::Report;
use runtime::{clock, tasks};

use super::FollowerId;
use crate::replication::peers;
use crate::shard::Shard;

const TIMEOUT: Duration = Duration::from_secs(5);

/// The values of `verdict`. The replicas are slow, which matters only if they are on standby.
pub(super) const SLOW: i8 = 1;
/// The leader's partitions have waited for them alone.
pub(super) const SICK: i8 = 2;
/// The same, but the leader's link may be the cause. It counts only if their broker has a symptom.
pub(super) const SUSPECT: i8 = 3;
/// The leader has taken over from one of them, and has a symptom too.
pub(super) const HANDOVER_FAILED: i8 = 4;

/// Does nothing if the follower has restarted, or the same report is in flight. Apache Kafka ignores it.
pub(super) fn send(shard: &Rc<Shard>, to: FollowerId, verdict: i8, wait: Duration) {
    let in_flight = &shard.replication.sickness.reports;
    if !shard.image().is_registered(to.broker, to.epoch)
        || !in_flight.borrow_mut().insert((to, verdict))
    {
        return;
    }
    let request = OffsetForLeaderEpochRequest {
        replica_id: shard.settings.node_id,
        report: Report {
            directory: to.directory,
            verdict,
            wait_ms: i32::try_from(wait.as_millis()).unwrap_or(i32::MAX),
        },
        ..Default::default()
    };
    let shard = Rc::clone(shard);
    let sending = async move {
        // The next round repeats it.
        drop(tasks::timeout(TIMEOUT, peers::send(&shard, to.broker, &request)).await);
        (shard.replication.sickness.reports.borrow_mut()).remove(&(to, verdict));
    };
    tasks::spawn(sending).detach();
}

pub(crate) fn receive(shard: &Shard, report: &Report) {
    let index = shard.disks.with_id(report.directory).unwrap_or(0);
    // A full disk has its own rules, and is well as soon as it has space.
    if report.verdict == 0 || shard.disks.all[index].is_full() {
        return;
    }
    let (lag_max, now) = (shard.settings.replication.lag_max, clock::monotonic());
    let wait = Duration::from_millis(report.wait_ms.unsigned_abs().into());
    shard.condition.directories[index].update(|findings| {
        if report.verdict == HANDOVER_FAILED {
            findings.note_failed_handover(wait, now);
        } else if report.verdict == SICK
            || (report.verdict == SUSPECT && findings.symptom(now).is_some())
            || findings.quiet_period.lasts(now)
        {
            findings.reported.record(wait, now);
            findings.confirm(None, lag_max, now);
        }
    });
}
