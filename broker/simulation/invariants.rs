//! The invariants that the simulation checks.
//!
//! | name | it says |
//! |---|---|
//! | `AcknowledgedSurvives` | an acknowledged record is read at its offset in the end, unless a client asked for its deletion |
//! | `HandoverLosesNothing` | a record that was acknowledged with `acks=1` is lost only if a fault stopped or corrupted its leader, a shutdown waited as long as it may, or the controller moved leadership unasked |
//! | `CommittedIsEqual` | below the high watermarks all replicas have the same batches |
//! | `CommittedIsNeverTruncated` | no replica of a topic that is not compacted truncates what was below its high watermark |
//! | `HighWatermarkSurvives` | after a clean shutdown every replica starts with the high watermark that it had |
//! | `CommittedHasNoHole` | below its high watermark a replica lacks no offset, except by compaction or `DeleteRecords` |
//! | `LeaderHasAll` | no broker leads with a log that starts later than a client asked for, or that lacks records which it has lost |
//! | `CompactedKeepsLatest` | in the end every replica of a compacted topic has the last value of each key, and no deleted key |
//! | `GroupOffsetsSurvive` | a group gets back the offset that it last committed |
//! | `OneLeaderPerEpoch` | at most one process leads a partition in a leader epoch |
//! | `OneOwnerPerReplica` | within a process, a partition is only ever open on one shard |
//! | `IsrIsValid` | the in-sync replicas are replicas, and the leader is one of them |
//! | `IsrIsActive` | no broker in the ISR is fenced or in controlled shutdown |
//! | `ElectableHaveAll` | every replica that is in sync or eligible has on its disk what is below any high watermark |
//! | `ReadsAgree` | consumers see the same record at an offset, whenever and from whomever they read |
//! | `ExactlyOnce` | a record of an idempotent producer has one offset, after those that were sent before |
//! | `TransactionsAreAtomic` | a `read_committed` consumer sees all of a committed transaction, and nothing of an aborted one |
//! | `TransformedOnce` | each record that was consumed and transformed has one result that is committed |
//! | `OffsetsAreSequential` | a consumer gets records in the order of their offsets, and none twice |
//! | `ValidOffsetIsInRange` | no consumer gets `OFFSET_OUT_OF_RANGE` for an offset that it has reached and that was not deleted, also from a follower or a former leader |
//! | `HealingKeepsRecords` | a broker sets an open log aside only if it has heard from the leader within a second; until the new log has as many committed records, the former one stays on the disk and no election, clean or unclean, can choose the new one |
//! | `CorruptionHeals` | within 60 s after the faults stop, no segment has the flipped bit, and a consumer reads the whole replica that was corrupted |
//! | `CompleteReplicaLeads` | no partition is without a leader or has an unclean election while a member of its ISR runs and has its files |
//! | `ReserveStaysFree` | no replica of a user's topic keeps growing on a disk below its reserve |
//! | `HealthReportsRefusals` | if a leader refuses writes for 3 s, its status or the metadata has the cause |
//! | `EpochsStandStill` | within 60 s after the recovery, and also while corruption, full disks and maintenance last, an interval of the periodic elections passes without a new leader epoch |
//! | `CompactionCompletes` | within 60 s after that, every replica completes rounds of compaction although retention is always due |
//! | `NothingPanics` | no assertion fails, in a broker or in a client |
//! | `ScriptSucceeds` | every request and every corruption that a scenario scripts is carried out |
//! | `NoStallWithoutFault` | before the first fault no write of a burst with `acks=all` times out (1.5 s), however scarce the resources |
//! | `HealthyReplicasServe` | while one broker is down, hung, cut off or has a bad disk, each partition with enough other replicas accepts a write, with all of them in the ISR, within the session timeout, the replica lag time and 10 s |
//! | `GrayFailureIsMasked` | while one broker has a gray failure and all other nodes are well, all partitions with three replicas accept writes within 100 ms for 4 s, with their other replicas in the ISR, within the session timeout, the replica lag time and 20 s |
//! | `FencedBrokerSendsClientsAway` | a broker that has been fenced for 4 s and reaches its peers serves no stale metadata, on an old or a new connection |
//! | `LeadersServeWithoutQuorum` | while there is no active controller, no broker sends its clients away, and writes keep their latency |
//! | `StandbyKeepsMinIsr` | a sick replica that goes on standby never leaves fewer than two replicas in the ISR, or fewer than `min.insync.replicas` |
//! | `NeverWorseThanOff` | under a gray failure and a second fault, no partition is blocked for 5 s longer than without the rule on sick replicas, 8 s if that fault is a slow volume, or 10 s if it harms only leaders |
//! | `EquallySlowReplicasStay` | while all disks are equally slow, no replica of a partition with writes goes on standby |
//! | `ClusterRecovers` | within 60 s after the faults stop (600 s under quotas), every client finishes, every partition accepts and serves records, and all replicas are equal |
//!
//! Those about lost records hold for the topics `relaxed` and `unclean` until their first unclean election, and not for `expiring`.

/// A broken invariant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Violation {
    pub(crate) name: &'static str,
    pub(crate) detail: String,
}
