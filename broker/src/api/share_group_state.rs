//! `InitializeShareGroupState` (83), `ReadShareGroupState` (84), `WriteShareGroupState` (85),
//! `DeleteShareGroupState` (86), `ReadShareGroupStateSummary` (87): requests from other brokers to this broker's
//! share coordinators. Shell.

use std::rc::Rc;
use std::sync::Arc;

use coordinator::convert_state_batches;
use coordinator::share::state::{Operation, ShareKey, State, StateBatch};
use metadata::acls::Operation::ClusterAction;
use protocol::messages::{
    DeleteShareGroupStateRequest, InitializeShareGroupStateRequest, ReadShareGroupStateRequest,
    ReadShareGroupStateSummaryRequest, WriteShareGroupStateRequest,
    delete_share_group_state_response as delete,
    initialize_share_group_state_response as initialize, read_share_group_state_response as read,
    read_share_group_state_summary_response as summarize,
    write_share_group_state_response as write,
};
use protocol::partition_id::PartitionId;

use super::{Call, CloseReason, Outcome};
use crate::shard::owners::in_order;
use crate::share::persister::{StateResult, execute_local};

const CONCURRENT_OPERATIONS_MAX: usize = 64;

/// Generates a handler. The five APIs differ only in the operation for each partition and in the state fields that
/// they return.
macro_rules! serve {
    (
        $request:ident => $api:ident::{$response:ident, $topic:ident},
        |$requested:pat_param| $operation:expr,
        |$state:pat_param| { $($field:ident: $value:expr,)* }
    ) => {
        pub(super) async fn $api(mut call: Call) -> Result<Outcome, CloseReason> {
            let request: $request = call.request()?;
            let of_topics = request.topics.iter().map(|topic| {
                let partitions = topic.partitions.iter();
                partitions.map(|entry @ $requested| (PartitionId::new(topic.topic_id, entry.partition), $operation)).collect()
            });
            let mut response = $api::$response::default();
            if let Some(mut results) = execute(&mut call, &request.group_id, of_topics.collect()).await {
                for topic in &request.topics {
                    let partitions = topic.partitions.iter().zip(&mut results).map(|(entry, outcome)| {
                        let mut result = $api::PartitionResult::default();
                        result.partition = entry.partition;
                        match outcome {
                            Ok($state) => { $(result.$field = $value;)* }
                            Err(error) => {
                                result.error_code = error.code();
                                result.error_message = Some(error.message().to_owned());
                            }
                        }
                        result
                    });
                    let (topic_id, partitions) = (topic.topic_id, partitions.collect());
                    response.results.push($api::$topic { topic_id, partitions });
                }
            }
            Ok(call.respond(&response))
        }
    };
}

serve! {
    InitializeShareGroupStateRequest => initialize::{InitializeShareGroupStateResponse, InitializeStateResult},
    |requested| Operation::Initialize { state_epoch: requested.state_epoch, start_offset: requested.start_offset },
    |_| {}
}

serve! {
    ReadShareGroupStateRequest => read::{ReadShareGroupStateResponse, ReadStateResult},
    |requested| Operation::Read { leader_epoch: requested.leader_epoch },
    |state| {
        state_epoch: state.state_epoch,
        start_offset: state.start_offset,
        state_batches: convert_state_batches!(state.batches, read::StateBatch),
    }
}

serve! {
    WriteShareGroupStateRequest => write::{WriteShareGroupStateResponse, WriteStateResult},
    |requested| Operation::Write(State {
        state_epoch: requested.state_epoch,
        leader_epoch: requested.leader_epoch,
        start_offset: requested.start_offset,
        delivery_complete_count: requested.delivery_complete_count,
        batches: convert_state_batches!(requested.state_batches, StateBatch),
    }),
    |_| {}
}

serve! {
    DeleteShareGroupStateRequest => delete::{DeleteShareGroupStateResponse, DeleteStateResult},
    |_requested| Operation::Delete,
    |_| {}
}

serve! {
    ReadShareGroupStateSummaryRequest => summarize::{ReadShareGroupStateSummaryResponse, ReadStateSummaryResult},
    |_requested| Operation::Summarize,
    |state| {
        state_epoch: state.state_epoch,
        leader_epoch: state.leader_epoch,
        start_offset: state.start_offset,
        delivery_complete_count: state.delivery_complete_count,
    }
}

/// Returns the results in request order. As in Kafka, there are none if the group id is empty or a topic has no
/// partitions.
async fn execute(
    call: &mut Call,
    group: &str,
    of_topics: Vec<Vec<(PartitionId, Operation)>>,
) -> Option<std::vec::IntoIter<StateResult>> {
    if let Err(error) = call.authorizer().authorize_cluster(ClusterAction) {
        return Some(vec![Err(error); of_topics.iter().map(Vec::len).sum()].into_iter());
    } else if group.is_empty() || of_topics.iter().any(Vec::is_empty) {
        return None;
    }
    call.exempt();
    let (shard, group): (_, Arc<str>) = (Rc::clone(&call.connection.shard), group.into());
    let execute_one = move |(position, (id, operation))| {
        let (shard, key) = (Rc::clone(&shard), ShareKey::new(&group, id));
        async move { (position, execute_local(&shard, key, operation).await) }
    };
    let results = runtime::tasks::for_each(
        of_topics.into_iter().flatten().enumerate(),
        CONCURRENT_OPERATIONS_MAX,
        execute_one,
    )
    .await;
    Some(in_order(results).into_iter())
}
