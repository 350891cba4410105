//! `DescribeTransactions` (65), version 0: the coordinator's state of the given transactional ids. Shell.

use std::rc::Rc;

use coordinator::txn::transactions::Transactions;
use metadata::acls::Operation::Describe;
use protocol::error_code::ErrorCode;
use protocol::messages::describe_transactions_response::TransactionState;
use protocol::messages::{DescribeTransactionsRequest, DescribeTransactionsResponse};

use crate::api::common::chunked_response::ChunkedListResponse;
use crate::api::{Call, CloseReason, Outcome};
use crate::coordinator_runtime::{active, locate};
use crate::shard::Shard;

pub(crate) async fn handle(call: Call) -> Result<Outcome, CloseReason> {
    let request: DescribeTransactionsRequest = call.request()?;

    let mut response = ChunkedListResponse::begin(&call);
    for transactional_id in request.transactional_ids {
        let described = describe(&call, &transactional_id).await;
        let described = described.unwrap_or_else(|error| TransactionState {
            error_code: error.into(),
            transactional_id,
            ..Default::default()
        });
        let partial = DescribeTransactionsResponse {
            transaction_states: vec![described],
            ..Default::default()
        };
        response.add(partial, 1).await?;
    }
    Ok(response.finish())
}

async fn describe(call: &Call, transactional_id: &str) -> Result<TransactionState, ErrorCode> {
    let (shard, authorizer) = (&call.connection.shard, call.authorizer());
    authorizer.authorize_transactional_id(Describe, transactional_id)?;
    if transactional_id.is_empty() {
        return Err(ErrorCode::InvalidRequest);
    }
    let location = locate::<Transactions>(shard, transactional_id)?;
    let transactional_id = transactional_id.to_owned();
    let describe_on_owner = move |owner: Rc<Shard>| async move {
        let running = active::<Transactions>(&owner, location.index).await?;
        let described = running.inspect(&owner, |transactions| {
            transactions.describe(&transactional_id)
        });
        described.await
    };
    let mut described = shard.call(location.owner, describe_on_owner).await?;
    described
        .topics
        .retain(|topic_data| authorizer.may_describe_topic(&topic_data.topic));
    Ok(described)
}
