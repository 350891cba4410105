//! The task that continuously fetches the metadata log from the quorum leader. Shell around `Follower`.

use std::rc::Rc;
use std::time::Duration;

use client::Connection;
use runtime::tasks;

use super::controllers::{CallError, ControllerLocation, RETRY_BACKOFF, call};
use super::follower::{Fault, Follower, OutboundRequest, Step};
use super::view::{TaskKind, View};

/// The pause after an empty response, which avoids a busy loop if the leader always responds immediately.
const IDLE_PAUSE: Duration = Duration::from_millis(20);

#[derive(Debug, thiserror::Error)]
enum TurnError {
    #[error(transparent)]
    Call(#[from] CallError),
    #[error(transparent)]
    Fault(#[from] Fault),
}

pub(super) async fn run(view: Rc<View>, mut follower: Follower) {
    let mut link = None;
    loop {
        let Err(error) = turn(&view, &mut follower, &mut link).await else {
            continue;
        };
        let asked = link
            .take()
            .map(|connection: Connection| connection.address());
        view.controllers.note_active(None);
        let at = asked.map(|address| format!(" at {address}"));
        let at = at.unwrap_or_default();
        let obstacle = format!("failed to fetch the cluster metadata{at}: {error}");
        view.report_error(TaskKind::Follow, obstacle);
        if let TurnError::Fault(fault) = &error
            && fault.is_content_error()
        {
            view.note_trouble();
        }
        tasks::sleep(RETRY_BACKOFF).await;
    }
}

async fn turn(
    view: &View,
    follower: &mut Follower,
    link: &mut Option<Connection>,
) -> Result<(), TurnError> {
    let connection = match link {
        Some(connection) => connection,
        None => link.insert(view.controllers.any().await?),
    };
    let step = match follower.question() {
        OutboundRequest::Records(request) => {
            follower.process_fetch_response(call(connection, &request).await?)?
        }
        OutboundRequest::Snapshot(request) => {
            follower.take_snapshot(call(connection, &request).await?)?
        }
    };
    match step {
        Step::Took { news, has_more } => {
            let location =
                ControllerLocation::At(connection.host().to_owned(), connection.address());
            view.note(follower, news);
            view.controllers.note_active(Some(location));
            if view.clear_error(TaskKind::Follow) {
                tracing::info!("resumed fetching the cluster metadata");
            }
            if !has_more {
                tasks::sleep(IDLE_PAUSE).await;
            }
        }
        Step::Elsewhere(leader) => {
            *link = None;
            view.controllers.note_active(None);
            let Some(leader) = leader else {
                tasks::sleep(RETRY_BACKOFF).await; // An election is in progress.
                return Ok(());
            };
            tasks::sleep(IDLE_PAUSE).await;
            *link = Some(view.controllers.leader(&leader).await?);
        }
    }
    Ok(())
}
