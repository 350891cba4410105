//! `InitializeShareGroupState` (83), `ReadShareGroupState` (84), `WriteShareGroupState` (85), `DeleteShareGroupState` (86),
//! `ReadShareGroupStateSummary` (87): what other brokers ask of this one's share coordinators. Shell.

use std::rc::Rc;
use std::sync::Arc;

use protocol::messages::delete_share_group_state_request::DeleteShareGroupStateRequest;
use protocol::messages::initialize_share_group_state_request::InitializeShareGroupStateRequest;
use protocol::messages::read_share_group_state_request::ReadShareGroupStateRequest;
use protocol::messages::read_share_group_state_summary_request::ReadShareGroupStateSummaryRequest;
use protocol::messages::write_share_group_state_request::WriteShareGroupStateRequest;
use protocol::messages::{
    delete_share_group_state_response as delete,
    initialize_share_group_state_response as initialize, read_share_group_state_response as read,
    read_share_group_state_summary_response as summarize,
    write_share_group_state_response as write,
};

use super::{Call, CloseReason, Outcome};
use crate::metadata::acls::Operation::ClusterAction;
use crate::partition::table::PartitionId;
use crate::shard::owners::in_order;
use crate::share::persister::{Answer, ask_here};
use crate::share::state::{Operation, ShareKey, State, StateBatch, converted};

const AT_ONCE: usize = 64;

/// The five have one shape. Each says what it asks for a partition, and which fields of the state it tells.
macro_rules! serve {
    (
        $request:ident => $api:ident::{$response:ident, $topic:ident},
        |$asked:pat_param| $operation:expr,
        |$state:pat_param| { $($field:ident: $value:expr,)* }
    ) => {
        pub(super) async fn $api(mut call: Call) -> Result<Outcome, CloseReason> {
            let request: $request = call.request()?;
            let of_topics = request.topics.iter().map(|topic| {
                let partitions = topic.partitions.iter();
                partitions.map(|it @ $asked| ((topic.topic_id, it.partition), $operation)).collect()
            });
            let mut response = $api::$response::default();
            if let Some(mut answers) = carry_out(&mut call, &request.group_id, of_topics.collect()).await {
                for topic in &request.topics {
                    let partitions = topic.partitions.iter().zip(&mut answers).map(|(it, answer)| {
                        let mut told = $api::PartitionResult::default();
                        told.partition = it.partition;
                        match answer {
                            Ok($state) => { $(told.$field = $value;)* }
                            Err(error) => {
                                told.error_code = error.code();
                                told.error_message = Some(error.message().to_owned());
                            }
                        }
                        told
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
    |asked| Operation::Initialize { state_epoch: asked.state_epoch, start_offset: asked.start_offset },
    |_| {}
}

serve! {
    ReadShareGroupStateRequest => read::{ReadShareGroupStateResponse, ReadStateResult},
    |asked| Operation::Read { leader_epoch: asked.leader_epoch },
    |state| {
        state_epoch: state.state_epoch,
        start_offset: state.start_offset,
        state_batches: converted!(state.batches, read::StateBatch),
    }
}

serve! {
    WriteShareGroupStateRequest => write::{WriteShareGroupStateResponse, WriteStateResult},
    |asked| Operation::Write(State {
        state_epoch: asked.state_epoch,
        leader_epoch: asked.leader_epoch,
        start_offset: asked.start_offset,
        finished: asked.delivery_complete_count,
        batches: converted!(asked.state_batches, StateBatch),
    }),
    |_| {}
}

serve! {
    DeleteShareGroupStateRequest => delete::{DeleteShareGroupStateResponse, DeleteStateResult},
    |_asked| Operation::Delete,
    |_| {}
}

serve! {
    ReadShareGroupStateSummaryRequest => summarize::{ReadShareGroupStateSummaryResponse, ReadStateSummaryResult},
    |_asked| Operation::Summarize,
    |state| {
        state_epoch: state.state_epoch,
        leader_epoch: state.leader_epoch,
        start_offset: state.start_offset,
        delivery_complete_count: state.finished,
    }
}

/// The answers in the order asked. As in Kafka there is none to a request without a group, or with a topic without partitions.
async fn carry_out(
    call: &mut Call,
    group: &str,
    of_topics: Vec<Vec<(PartitionId, Operation)>>,
) -> Option<std::vec::IntoIter<Answer>> {
    if let Err(error) = call.rights().cluster(ClusterAction) {
        return Some(vec![Err(error); of_topics.iter().map(Vec::len).sum()].into_iter());
    } else if group.is_empty() || of_topics.iter().any(Vec::is_empty) {
        return None;
    }
    call.exempt();
    let (shard, group): (_, Arc<str>) = (Rc::clone(&call.connection.shard), group.into());
    let ask = move |(place, (id, operation))| {
        let (shard, key) = (Rc::clone(&shard), ShareKey::new(&group, id));
        async move { (place, ask_here(&shard, key, operation).await) }
    };
    let answers =
        runtime::tasks::for_each(of_topics.into_iter().flatten().enumerate(), AT_ONCE, ask).await;
    Some(in_order(answers).into_iter())
}
