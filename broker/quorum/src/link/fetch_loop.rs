//! The task that continuously fetches the metadata log from the quorum leader. Shell around `MetadataObserver`.

use std::rc::Rc;
use std::time::Duration;

use client::Connection;
use runtime::{clock, tasks};

use super::controllers::{CallError, ControllerLocation, RETRY_BACKOFF, call};
use super::observer::{FetchError, MetadataObserver, OutboundRequest, Step};
use super::state::{LinkState, TaskKind};

/// The pause after an empty response, which avoids a busy loop if the leader always responds immediately.
const IDLE_PAUSE: Duration = Duration::from_millis(20);
/// How often a broker that reaches the leader only at a bootstrap address tries its registered one.
const DIRECT_RETRY_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Debug, thiserror::Error)]
enum RoundError {
    #[error(transparent)]
    Call(#[from] CallError),
    #[error(transparent)]
    Response(#[from] FetchError),
}

pub(super) async fn run(state: Rc<LinkState>, mut observer: MetadataObserver) {
    let mut current = None;
    let mut next_direct_attempt = Duration::ZERO;
    loop {
        let Err(error) = fetch_once(&state, &mut observer, &mut current).await else {
            // Heartbeats go where the metadata comes from, and a load balancer may send their connection to another controller.
            if clock::monotonic() >= next_direct_attempt
                && let Some((id, connection)) = observer.leader().zip(current.as_mut())
                && let Some(address) =
                    state
                        .controllers
                        .direct_address(&state.image(), id, connection)
            {
                match Box::pin(state.controllers.connect_registered(id, address)).await {
                    Ok(direct) => *connection = direct,
                    Err(_) => next_direct_attempt = clock::monotonic() + DIRECT_RETRY_INTERVAL,
                }
            }
            continue;
        };
        let leader_address = current
            .take()
            .map(|connection: Connection| connection.address());
        state.controllers.set_active(None);
        let at = leader_address.map(|address| format!(" at {address}"));
        let at = at.unwrap_or_default();
        let failure = format!("failed to fetch the cluster metadata{at}: {error}");
        state.report_error(TaskKind::Fetch, failure);
        if let RoundError::Response(cause) = &error
            && cause.is_content_error()
        {
            state.record_unreadable();
        }
        tasks::sleep(RETRY_BACKOFF).await;
    }
}

async fn fetch_once(
    state: &LinkState,
    observer: &mut MetadataObserver,
    current: &mut Option<Connection>,
) -> Result<(), RoundError> {
    let connection = match current {
        Some(connection) => connection,
        None => current.insert(state.controllers.any(&state.image()).await?),
    };
    let step = match observer.next_request() {
        OutboundRequest::Records(request) => {
            observer.process_fetch_response(call(connection, &request).await?)?
        }
        OutboundRequest::Snapshot(request) => {
            observer.process_snapshot_response(call(connection, &request).await?)?
        }
    };
    match step {
        Step::Fetched { updates, has_more } => {
            let location = ControllerLocation::Resolved(
                observer.leader(),
                connection.host().to_owned(),
                connection.address(),
            );
            state.record_fetch(observer, updates);
            state.controllers.set_active(Some(location));
            if state.clear_error(TaskKind::Fetch) {
                tracing::info!("resumed fetching the cluster metadata");
            }
            if !has_more {
                tasks::sleep(IDLE_PAUSE).await;
            }
        }
        Step::NotLeader(leader) => {
            *current = None;
            state.controllers.set_active(None);
            let Some(leader) = leader else {
                tasks::sleep(RETRY_BACKOFF).await; // An election is in progress.
                return Ok(());
            };
            tasks::sleep(IDLE_PAUSE).await;
            *current = Some(state.controllers.leader(&leader).await?);
        }
    }
    Ok(())
}
