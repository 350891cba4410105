//! Sends state operations to the share coordinator of another broker, which may run Apache Kafka.
//! Shell.

use coordinator::convert_state_batches;
use coordinator::share::state::{Operation, ShareKey, State, StateBatch};
use protocol::error_code::ErrorCode;
use protocol::messages::{
    delete_share_group_state_request as delete, initialize_share_group_state_request as initialize,
    read_share_group_state_request as read, read_share_group_state_summary_request as summarize,
    write_share_group_state_request as write,
};
use protocol::partition_id::PartitionId;

use crate::replication::peers;
use crate::shard::Shard;
use crate::share::persister::StateResult;

pub(crate) async fn send(
    shard: &Shard,
    broker: i32,
    key: &ShareKey,
    operation: &Operation,
) -> StateResult {
    let PartitionId {
        topic_id,
        index: partition,
    } = key.id;
    /// The five APIs have the same structure. This returns the response for the one requested
    /// partition.
    macro_rules! call {
        ($api:ident::{$request:ident, $topic:ident}, $partition:expr) => {{
            let partitions = vec![$partition];
            let topics = vec![$api::$topic {
                topic_id,
                partitions,
            }];
            let group_id = key.group.to_string();
            let result = peers::send(shard, broker, &$api::$request { group_id, topics }).await;
            let result = result
                .ok()
                .and_then(|mut response| response.results.pop()?.partitions.pop());
            let result = result.ok_or(ErrorCode::CoordinatorNotAvailable)?;
            match ErrorCode::from_code(result.error_code) {
                Some(ErrorCode::None) => result,
                error => return Err(error.unwrap_or(ErrorCode::UnknownServerError)),
            }
        }};
    }
    let mut state = State::default();
    match *operation {
        Operation::Initialize {
            state_epoch,
            start_offset,
        } => {
            let partition_data = initialize::PartitionData {
                partition,
                state_epoch,
                start_offset,
            };
            call!(initialize::{InitializeShareGroupStateRequest, InitializeStateData}, partition_data);
        }
        Operation::Read { leader_epoch } => {
            let partition_data = read::PartitionData {
                partition,
                leader_epoch,
            };
            let read = call!(read::{ReadShareGroupStateRequest, ReadStateData}, partition_data);
            state.state_epoch = read.state_epoch;
            state.start_offset = read.start_offset;
            state.batches = convert_state_batches!(read.state_batches, StateBatch);
        }
        Operation::Write(ref changed) => {
            call!(write::{WriteShareGroupStateRequest, WriteStateData}, written(partition, changed));
        }
        Operation::Delete => {
            let partition_data = delete::PartitionData { partition };
            call!(delete::{DeleteShareGroupStateRequest, DeleteStateData}, partition_data);
        }
        Operation::Summarize => {
            let partition_data = summarize::PartitionData {
                partition,
                leader_epoch: 0,
            };
            let read = call!(summarize::{ReadShareGroupStateSummaryRequest, ReadStateSummaryData}, partition_data);
            state.leader_epoch = read.leader_epoch;
            state.start_offset = read.start_offset;
            state.delivery_complete_count = read.delivery_complete_count;
        }
    }
    Ok(state)
}

fn written(partition: i32, changed: &State) -> write::PartitionData {
    write::PartitionData {
        partition,
        state_epoch: changed.state_epoch,
        leader_epoch: changed.leader_epoch,
        start_offset: changed.start_offset,
        delivery_complete_count: changed.delivery_complete_count,
        state_batches: convert_state_batches!(changed.batches, write::StateBatch),
    }
}
