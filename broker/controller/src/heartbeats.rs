//! `BrokerHeartbeat`: the broker state machine, with the same transitions as Kafka's. Pure; liveness is tracked
//! in `sessions`.

use metadata::image::{BrokerImage, ClusterImage};
use metadata::records::{CORDONED_DIRECTORIES, DIRECTORIES};
use protocol::error_code::ErrorCode;
use protocol::messages::{BrokerHeartbeatRequest, BrokerHeartbeatResponse};
use protocol::types::Uuid;

use crate::broker_changes::change_broker;
use crate::{ControllerContext, Outcome};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Fenced,
    Unfenced,
    /// Leadership is moving away. The broker waits until the other brokers have applied that.
    ControlledShutdown,
    /// Fenced and allowed to shut down.
    Stopped,
}

pub fn broker_heartbeat(
    image: &ClusterImage,
    request: &BrokerHeartbeatRequest,
    context: &mut ControllerContext<'_>,
) -> Outcome<BrokerHeartbeatResponse> {
    let (id, local) = (request.broker_id, context.settings.node_id);
    let broker = image.brokers.get(&id);
    let is_foreign = id == local && context.forwarded; // Another process is using this node's id.
    let known = broker.filter(|broker| broker.epoch == request.broker_epoch && !is_foreign);
    let Some(broker) = known else {
        let response = BrokerHeartbeatResponse {
            error_code: ErrorCode::StaleBrokerEpoch.code(),
            ..Default::default()
        };
        return (Vec::new(), response);
    };
    let applied = request.current_metadata_offset;
    let sessions = &mut *context.sessions;
    sessions.record_heartbeat(id, broker.epoch, applied, context.now);
    let next = next_state(image, broker, request, context);
    let records = change_broker(image, id, context.settings, |broker| {
        match next {
            State::Fenced | State::Stopped => broker.fenced = true,
            State::Unfenced => broker.fenced = false,
            State::ControlledShutdown => broker.in_controlled_shutdown = true,
        }
        update_directories(image.metadata_version(), broker, request);
    });
    match next {
        State::ControlledShutdown => {
            let written = i64::try_from(records.len()).unwrap_or(i64::MAX);
            let last_offset = context.next_offset.saturating_add(written) - 1;
            context.sessions.leaders_moved(id, last_offset);
        }
        State::Stopped => context.sessions.remove(id),
        State::Fenced | State::Unfenced => {}
    }
    let response = BrokerHeartbeatResponse {
        is_caught_up: has_caught_up(broker, request),
        is_fenced: matches!(next, State::Fenced | State::Stopped),
        should_shut_down: next == State::Stopped,
        ..Default::default()
    };
    (records, response)
}

/// Whether the broker has caught up with its own registration. Before that it would serve stale metadata.
fn has_caught_up(broker: &BrokerImage, request: &BrokerHeartbeatRequest) -> bool {
    request.current_metadata_offset >= broker.epoch
}

fn next_state(
    image: &ClusterImage,
    broker: &BrokerImage,
    request: &BrokerHeartbeatRequest,
    context: &ControllerContext<'_>,
) -> State {
    let sessions = &context.sessions;
    let leads = || {
        let mut partitions = image.topics.iter().flat_map(|topic| &topic.partitions);
        partitions.any(|partition| partition.leader == broker.id)
    };
    if broker.fenced {
        return match (request.want_shut_down, request.want_fence) {
            (true, _) => State::Stopped,
            (false, false) if has_caught_up(broker, request) => State::Unfenced,
            (false, _) => State::Fenced,
        };
    }
    if sessions.is_shutting_down(broker.id, broker.epoch) {
        return if !leads() && sessions.others_have_applied(image, broker.id) {
            State::Stopped
        } else {
            State::ControlledShutdown
        };
    }
    match (request.want_fence, request.want_shut_down) {
        (true, true) => State::Stopped,
        (true, false) => State::Fenced,
        (false, true) if leads() => State::ControlledShutdown,
        (false, true) => State::Stopped,
        (false, false) => State::Unfenced,
    }
}

/// Applies the offline and cordoned log directories that a heartbeat reports.
fn update_directories(
    metadata_version: i16,
    broker: &mut BrokerImage,
    request: &BrokerHeartbeatRequest,
) {
    if metadata_version >= DIRECTORIES {
        let is_online = |id: &Uuid| !request.offline_log_dirs.contains(id);
        // A record cannot express that no directory is left. Such a broker shuts itself down.
        if broker.log_dirs.iter().any(is_online) {
            broker.log_dirs.retain(is_online);
        }
    }
    if metadata_version >= CORDONED_DIRECTORIES
        && let Some(cordoned) = &request.cordoned_log_dirs
    {
        let local = broker.log_dirs.iter().filter(|id| cordoned.contains(id));
        broker.cordoned_log_dirs = Some(local.copied().collect());
    }
}
