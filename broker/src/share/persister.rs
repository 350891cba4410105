//! The client of the share coordinator, which may be on this broker or another. Shell.

use std::rc::Rc;
use std::time::Duration;

use config::internal_topics::SHARE_STATE_TOPIC;
use coordinator::machine::Decision;
use coordinator::share::state::{Operation, ShareKey, State};
use coordinator::share::states::ShareStates;
use metadata::image::TopicImage;
use protocol::error_code::ErrorCode;
use runtime::{clock, tasks};

use crate::coordinator_runtime::{self, internal_topic, key, partition_name};
use crate::shard::Shard;
use crate::shard::stalls::{StallDetail, StallKind};
use crate::share::remote_coordinator;

/// The timeout for one remote request, and also for all attempts together.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(6);
const IN_FLIGHT_MAX: usize = 64;

/// The state for a `Read` or a `Summarize`, otherwise an empty state.
pub(crate) type StateResult = Result<State, ErrorCode>;

/// Runs an operation on the coordinator, and retries while the coordinator moves or loads.
///
/// # Errors
/// The coordinator's error, or `COORDINATOR_NOT_AVAILABLE` if the outcome is unknown.
pub(crate) async fn execute(
    shard: &Rc<Shard>,
    key: &ShareKey,
    operation: &Operation,
) -> StateResult {
    execute_until(shard, key, operation, clock::monotonic() + REQUEST_TIMEOUT).await
}

/// Runs many operations concurrently. The results are in no particular order.
pub(crate) async fn execute_all(
    shard: &Rc<Shard>,
    all: Vec<(ShareKey, Operation)>,
) -> Vec<(ShareKey, StateResult)> {
    if !all.is_empty() {
        internal_topic::ensure(shard, &shard.settings.share_state_topic).await; // once for all
    }
    let (shard, deadline) = (Rc::clone(shard), clock::monotonic() + REQUEST_TIMEOUT);
    let execute_one = move |(key, operation)| {
        let shard = Rc::clone(&shard);
        async move {
            let result = execute_until(&shard, &key, &operation, deadline).await;
            (key, result)
        }
    };
    tasks::for_each(all, IN_FLIGHT_MAX, execute_one).await
}

async fn execute_until(
    shard: &Rc<Shard>,
    key: &ShareKey,
    operation: &Operation,
    deadline: Duration,
) -> StateResult {
    use ErrorCode::{
        CoordinatorLoadInProgress, CoordinatorNotAvailable, NotCoordinator, UnknownTopicOrPartition,
    };
    loop {
        let error = match execute_once(shard, key, operation).await {
            Err(error @ (CoordinatorLoadInProgress | CoordinatorNotAvailable | NotCoordinator)) => {
                error
            }
            // The coordinator's metadata may be stale.
            Err(error @ UnknownTopicOrPartition) if exists(shard, key) => error,
            result => {
                shard.stalls.clear(StallKind::Coordinator, key.id);
                return result;
            }
        };
        let backoff = report_stall(shard, key, error);
        if clock::monotonic() > deadline || shard.stop.is_requested() {
            return Err(CoordinatorNotAvailable);
        }
        tasks::sleep(backoff).await;
    }
}

/// Reports the stall and returns the backoff before the next attempt.
fn report_stall(shard: &Shard, key: &ShareKey, error: ErrorCode) -> Duration {
    let image = shard.image();
    let group = &key.group;
    let detail = StallDetail {
        partition: &partition_name(&image, key.id),
        peer: image
            .topic(SHARE_STATE_TOPIC)
            .and_then(|topic| coordinator_of(topic, key)),
        cause: &format!("the state of share group {group:?} is unavailable: {error:?}"),
    };
    shard.stalls.report(StallKind::Coordinator, key.id, detail)
}

fn coordinator_of(state_topic: &TopicImage, key: &ShareKey) -> Option<i32> {
    let index = key::partition_of(&key.to_string(), state_topic.partition_count())?;
    let leader = state_topic.partition(index)?.leader;
    (leader >= 0).then_some(leader)
}

async fn execute_once(shard: &Rc<Shard>, key: &ShareKey, operation: &Operation) -> StateResult {
    let topic = internal_topic::ensure(shard, &shard.settings.share_state_topic).await;
    match topic.and_then(|topic| coordinator_of(&topic, key)) {
        Some(leader) if leader == shard.settings.node_id => {
            execute_local(shard, key.clone(), operation.clone()).await
        }
        Some(leader) => {
            let request = async {
                let _connection = shard.shares.requests_to(leader).acquire(1).await;
                remote_coordinator::send(shard, leader, key, operation).await
            };
            let result = tasks::timeout(REQUEST_TIMEOUT, Box::pin(request)).await;
            result.unwrap_or(Err(ErrorCode::CoordinatorNotAvailable))
        }
        None => Err(ErrorCode::CoordinatorNotAvailable),
    }
}

/// Runs an operation on a coordinator of this broker.
pub(crate) async fn execute_local(
    shard: &Rc<Shard>,
    key: ShareKey,
    operation: Operation,
) -> StateResult {
    let location = coordinator_runtime::locate::<ShareStates>(shard, &key.to_string())?;
    if key.id.index < 0 {
        return Err(ErrorCode::InvalidRequest);
    } else if !exists(shard, &key) {
        return Err(ErrorCode::UnknownTopicOrPartition);
    }
    let on_owner = move |owner: Rc<Shard>| async move {
        let running = coordinator_runtime::active::<ShareStates>(&owner, location.index).await?;
        let written = running.write(&owner, |states, now| {
            match states.decide(&key, &operation, now.wall_ms) {
                Ok(Some(change)) => Decision::with(vec![(key.clone(), change)], Ok(())),
                Ok(None) => Decision::only(Ok(())),
                Err(error) => Decision::only(Err(error)),
            }
        });
        written.await??;
        match operation {
            Operation::Write(_) | Operation::Initialize { .. } => Ok(State::default()),
            Operation::Read { .. } | Operation::Summarize | Operation::Delete => {
                running.read(&owner, |states| states.state(&key)).await
            }
        }
    };
    shard.call(location.owner, on_owner).await
}

fn exists(shard: &Shard, key: &ShareKey) -> bool {
    shard
        .image()
        .topic_by_id(key.id.topic_id)
        .is_some_and(|topic| topic.partition(key.id.index).is_some())
}
