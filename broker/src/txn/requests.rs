//! Runs each request to the transaction coordinator on the shard that owns its transactional id,
//! and executes the effects of its decisions. Shell.

use std::rc::Rc;

use config::internal_topics::TRANSACTION_STATE_TOPIC;
use coordinator::machine::{Decision, Now};
use coordinator::txn::end::{EndOutcome, EndRequest};
use coordinator::txn::init::{InitOutcome, InitRequest};
use coordinator::txn::partitions::{Added, PartitionsRequest};
use coordinator::txn::transaction::{ProducerIdentity, Topics};
use coordinator::txn::transactions::{Effect, Transactions};
use protocol::error_code::ErrorCode;
use protocol::messages::AddPartitionsToTxnTransaction;
use runtime::clock;
use runtime::tasks::Elapsed;

use crate::coordinator_runtime::running::Running;
use crate::coordinator_runtime::{Coordinated, CoordinatorLocation, Coordinators, active, locate};
use crate::shard::Shard;
use crate::txn::batches::Batches;
use crate::txn::completions::Completions;
use crate::txn::marker_requests::RemoteMarker;
use crate::txn::pending_markers::{self, PendingMarkers};
use crate::txn::producer_ids::{self, ProducerIds};

/// The transaction state of one shard.
#[derive(Default)]
pub(crate) struct TransactionCoordination {
    pub(crate) coordinators: Coordinators<Transactions>,
    pub(crate) completions: Completions,
    pub(crate) pending_markers: PendingMarkers,
    pub(crate) producer_ids: ProducerIds,
    pub(super) remote_markers: Batches<RemoteMarker>,
    pub(super) remote_coordinators: Batches<AddPartitionsToTxnTransaction>,
}

impl Coordinated for Transactions {
    const TOPIC: &'static str = TRANSACTION_STATE_TOPIC;

    fn coordinators(shard: &Shard) -> &Coordinators<Self> {
        &shard.transactions.coordinators
    }

    fn execute_effect(shard: &Rc<Shard>, running: &Rc<Running<Self>>, effect: Effect) {
        match effect {
            Effect::WriteMarkers(prepared) => {
                let task =
                    pending_markers::complete(Rc::clone(shard), Rc::clone(running), prepared);
                runtime::tasks::spawn(task).detach();
            }
            Effect::Completed { transactional_id } => {
                shard.transactions.completions.notify(&transactional_id)
            }
        }
    }
}

/// Assigns a producer id and an epoch to a transactional id.
///
/// # Errors
/// Kafka's error code if the request is rejected or the coordinator is unavailable.
pub(crate) async fn init(
    shard: &Rc<Shard>,
    request: InitRequest,
) -> Result<ProducerIdentity, ErrorCode> {
    let mut fresh_id = None;
    loop {
        let attempt = request.clone();
        let operation = move |transactions: &mut Transactions, now: Now| {
            transactions.init(&attempt, fresh_id, now)
        };
        match decide(shard, &request.transactional_id, operation).await? {
            InitOutcome::Ready(producer) => return Ok(producer),
            InitOutcome::Rejected(error) => return Err(error),
            InitOutcome::NeedsProducerId => {
                fresh_id = Some(producer_ids::next(shard).await?);
            }
        }
    }
}

/// Commits or aborts a transaction. Returns the producer id and epoch to use from now on.
///
/// # Errors
/// As [`init`].
pub(crate) async fn end(
    shard: &Rc<Shard>,
    request: EndRequest,
) -> Result<ProducerIdentity, ErrorCode> {
    let mut fresh_id = None;
    loop {
        let attempt = request.clone();
        let operation = move |transactions: &mut Transactions, now: Now| {
            transactions.end(&attempt, fresh_id, now)
        };
        match decide(shard, &request.transactional_id, operation).await? {
            EndOutcome::Decided(producer) | EndOutcome::DecidedBefore(producer) => {
                return Ok(producer);
            }
            EndOutcome::Rejected(error) => return Err(error),
            EndOutcome::NeedsProducerId => {
                fresh_id = Some(producer_ids::next(shard).await?);
            }
        }
    }
}

/// Adds partitions to a transaction. If the previous transaction is still completing, waits for it.
///
/// # Errors
/// As [`init`].
pub(crate) async fn add_partitions(
    shard: &Rc<Shard>,
    request: PartitionsRequest,
) -> Result<(), ErrorCode> {
    let location = locate_coordinator(shard, &request.transactional_id)?;
    let add = move |owner: Rc<Shard>| async move {
        let wait_max = owner.settings.transactions.add_partitions_wait_max;
        let deadline = clock::monotonic() + wait_max;
        loop {
            let running = active::<Transactions>(&owner, location.index).await?;
            let added = running.write(&owner, |transactions, now| {
                transactions.add_partitions(&request, now)
            });
            let left = deadline.saturating_sub(clock::monotonic());
            match added.await? {
                Ok(Added::Now) => return Ok(()),
                Ok(Added::Before) => return running.read(&owner, |_| ()).await,
                Err(ErrorCode::ConcurrentTransactions) if !left.is_zero() => {
                    let completed = owner
                        .transactions
                        .completions
                        .next(&request.transactional_id);
                    // The next attempt shows whether the transaction completed in time.
                    let (Ok(()) | Err(Elapsed)) = runtime::tasks::timeout(left, completed).await;
                }
                Err(error) => return Err(error),
            }
        }
    };
    shard.call(location.owner, add).await
}

/// Returns the requested partitions that are not in the producer's transaction.
///
/// # Errors
/// The producer may not write at all, or the coordinator is unavailable.
pub(crate) async fn missing_partitions(
    shard: &Rc<Shard>,
    request: PartitionsRequest,
) -> Result<Topics, ErrorCode> {
    let location = locate_coordinator(shard, &request.transactional_id)?;
    let verify = move |owner: Rc<Shard>| async move {
        let running = active::<Transactions>(&owner, location.index).await?;
        let verified = running.read(&owner, |transactions| {
            transactions.missing_partitions(&request)
        });
        verified.await?
    };
    shard.call(location.owner, verify).await
}

/// Locates the coordinator of a transactional id, which must not be empty.
fn locate_coordinator(
    shard: &Shard,
    transactional_id: &str,
) -> Result<CoordinatorLocation, ErrorCode> {
    if transactional_id.is_empty() {
        return Err(ErrorCode::InvalidRequest);
    }
    locate::<Transactions>(shard, transactional_id)
}

/// Runs `operation` on the coordinator of a transactional id.
async fn decide<R: Send + 'static>(
    shard: &Rc<Shard>,
    transactional_id: &str,
    operation: impl FnOnce(&mut Transactions, Now) -> Decision<Transactions, R> + Send + 'static,
) -> Result<R, ErrorCode> {
    let location = locate::<Transactions>(shard, transactional_id)?;
    let decide = move |owner: Rc<Shard>| async move {
        let running = active::<Transactions>(&owner, location.index).await?;
        let response = running.write(&owner, operation).await?;
        // A decision without records depends on earlier ones, which may not be committed yet.
        running.read(&owner, |_| ()).await?;
        Ok(response)
    };
    shard.call(location.owner, decide).await
}
