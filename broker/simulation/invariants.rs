//! What must hold, by name.
//!
//! | name | it says |
//! |---|---|
//! | `AcknowledgedSurvives` | what a producer was told to be written is read at its offset in the end, unless its topic allowed the loss |
//! | `CommittedIsEqual` | below the high watermarks all replicas have the same batches |
//! | `CommittedIsNeverCut` | no replica loses what was below its high watermark |
//! | `OneLeaderAnEpoch` | of two brokers that lead a partition in one leader epoch there is none |
//! | `InSyncAreReplicas` | the in-sync replicas are replicas, and the leader is one of them |
//! | `InSyncAreActive` | no broker is in sync that is fenced or on its way out |
//! | `ElectableHaveAll` | every replica that is in sync or eligible has on its disk what is below any high watermark |
//! | `ReadsAgree` | consumers see the same record at an offset, whenever and from whomever they read |
//! | `ExactlyOnce` | a record of an idempotent producer is in one place, behind those that were sent before |
//! | `TransactionsAreWhole` | who reads committed records sees all of a committed transaction, and nothing of an aborted one |
//! | `TransformedOnce` | each record that was consumed and transformed has one result that is committed |
//! | `OffsetsGoOn` | a consumer gets records in the order of their offsets, and none twice |
//! | `NothingPanics` | no assertion fails, in a broker or in a client |
//! | `ItGoesOn` | when the faults stop, every partition takes records and gives them out soon, and all replicas end the same |

/// A broken one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Violation {
    pub(crate) name: &'static str,
    pub(crate) detail: String,
}
