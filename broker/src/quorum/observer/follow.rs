//! The task that continuously fetches the metadata log from the quorum leader. Shell around `Follower`.

use std::rc::Rc;
use std::time::Duration;

use client::Connection;
use runtime::tasks;

use super::controllers::{CallError, Place, RETRY_PAUSE, call};
use super::follower::{Fault, Follower, Question, Step};
use super::view::{Errand, View};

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
        let obstacle = format!("the metadata of the cluster cannot be followed{at}: {error}");
        view.tell_obstacle(Errand::Follow, obstacle);
        if let TurnError::Fault(fault) = &error
            && fault.is_of_content()
        {
            view.note_trouble();
        }
        tasks::sleep(RETRY_PAUSE).await;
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
        Question::Records(request) => follower.take_records(call(connection, &request).await?)?,
        Question::Snapshot(request) => follower.take_snapshot(call(connection, &request).await?)?,
    };
    match step {
        Step::Took { news, goes_on } => {
            let place = Place::At(connection.host().to_owned(), connection.address());
            view.note(follower, news);
            view.controllers.note_active(Some(place));
            if view.clear_obstacle(Errand::Follow) {
                tracing::info!("the metadata of the cluster is followed again");
            }
            if !goes_on {
                tasks::sleep(IDLE_PAUSE).await;
            }
        }
        Step::Elsewhere(leader) => {
            *link = None;
            view.controllers.note_active(None);
            let Some(leader) = leader else {
                tasks::sleep(RETRY_PAUSE).await; // they elect one
                return Ok(());
            };
            tasks::sleep(IDLE_PAUSE).await;
            *link = Some(view.controllers.leader(&leader).await?);
        }
    }
    Ok(())
}
