//! `ListTransactions` (66), versions 0-2: the transactional ids of this broker, by state, producer
//! id, duration (version 1) and pattern (version 2). Shell.

use std::rc::Rc;

use config::pattern::Pattern;
use coordinator::txn::describe::Filter;
use coordinator::txn::transaction;
use coordinator::txn::transactions::Transactions;
use metadata::acls::Operation::Describe;
use metadata::acls::Resource;
use protocol::error_code::ErrorCode;
use protocol::messages::list_transactions_response::TransactionState;
use protocol::messages::{ListTransactionsRequest, ListTransactionsResponse};
use runtime::clock;

use crate::api::common::response_size::ResponseSize;
use crate::api::{Call, CloseReason, Outcome};
use crate::coordinator_runtime::{active, partitions_by_owner};
use crate::shard::Shard;

pub(crate) async fn handle(call: Call) -> Result<Outcome, CloseReason> {
    let request: ListTransactionsRequest = call.request()?;
    let mut response = ListTransactionsResponse::default();
    let pattern = request.transactional_id_pattern.as_deref();
    let pattern = pattern.filter(|pattern| !pattern.is_empty());
    let Ok(transactional_id) = pattern.map(Pattern::compile).transpose() else {
        response.error_code = ErrorCode::InvalidRegularExpression.into();
        return Ok(call.respond(&response));
    };
    let is_known = |state: &String| transaction::TransactionState::is_name(state);
    let unknown = request
        .state_filters
        .iter()
        .filter(|state| !is_known(state));
    response.unknown_state_filters = unknown.cloned().collect();
    let filter = Filter {
        states: request.state_filters,
        producer_ids: request.producer_id_filters,
        longer_than_ms: request.duration_filter,
        transactional_id,
    };
    let counted = filter.clone();
    let count = move |state: &Transactions| state.list(&counted, clock::now_ms()).len();
    let size = ResponseSize::for_list(&call, count).await;
    match list(&call.connection.shard, &filter, size.is_large()).await {
        Ok(listed) => response.transaction_states = listed,
        // Clients retry only this error. If the partition were omitted, `find-hanging` would report its transactions.
        Err(ErrorCode::NotCoordinator) => {
            response.error_code = ErrorCode::CoordinatorLoadInProgress.into();
        }
        Err(error) => response.error_code = error.into(),
    }
    response.transaction_states.retain(|state| {
        call.authorizer()
            .is_allowed(Describe, Resource::TransactionalId, &state.transactional_id)
    });
    size.finish();
    Ok(call.respond(&response))
}

async fn list(
    shard: &Rc<Shard>,
    filter: &Filter,
    is_large: bool,
) -> Result<Vec<TransactionState>, ErrorCode> {
    let mut listed = Vec::new();
    for (owner, indexes) in partitions_by_owner::<Transactions>(shard) {
        let filter = filter.clone();
        let list_on_owner = move |owner: Rc<Shard>| list_here(owner, indexes, filter, is_large);
        listed.append(&mut shard.call(owner, list_on_owner).await?);
    }
    Ok(listed)
}

/// Lists the transactions in the given partitions of the state topic. Runs on the owning shard.
async fn list_here(
    owner: Rc<Shard>,
    indexes: Vec<i32>,
    filter: Filter,
    is_large: bool,
) -> Result<Vec<TransactionState>, ErrorCode> {
    let mut listed = Vec::new();
    let mut pieces = owner.long_work.pieces();
    for index in indexes {
        let running = active::<Transactions>(&owner, index).await?;
        pieces.spend(running.peek(Transactions::id_count)).await;
        let list = |state: &Transactions| state.list(&filter, clock::now_ms());
        listed.extend(if is_large {
            running.peek(list)
        } else {
            running.inspect(&owner, list).await?
        });
    }
    Ok(listed)
}
