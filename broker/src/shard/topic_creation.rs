//! Creates the topics that a request needs but has not asked to create. Shell.
//!
//! As in Kafka, this happens in the background and once for each name, because the later requests of a connection wait
//! behind such a request. Unlike in Kafka, it waits for a controller that responds promptly, which saves the client a
//! retry.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use futures_lite::future;
use protocol::messages::{CreatableTopic, CreateTopicsRequest, CreateTopicsResponse};
use runtime::event::Event;
use runtime::tasks::{self, Elapsed};

use crate::coordinator_runtime::running::Detached;
use crate::shard::Shard;

/// How long a request waits for work that Kafka does in the background. It covers a few commits on a saturated disk.
pub(crate) const BACKGROUND_WAIT: Duration = Duration::from_secs(2);
/// Clients choose the names, so their number needs a bound. A client retries for a topic that was left out.
const IN_FLIGHT_MAX: usize = 1000;
/// A Kafka controller drops a request that it has not begun within this time.
const CONTROLLER_TIMEOUT_MS: i32 = 60_000;

#[derive(Debug, Default)]
pub(crate) struct TopicCreations {
    in_flight: RefCell<BTreeSet<String>>,
    /// A creation has exceeded [`BACKGROUND_WAIT`], and the controller has not responded since. No request waits meanwhile.
    is_overdue: Cell<bool>,
    changed: Event,
}

/// Calls `send` in the background for those of `topics` that are not being created yet. Returns its response if it
/// arrives in time.
pub(crate) async fn create(
    shard: &Rc<Shard>,
    mut topics: Vec<CreatableTopic>,
    send: impl AsyncFnOnce(&Shard, CreateTopicsRequest) -> Option<CreateTopicsResponse> + 'static,
) -> Option<CreateTopicsResponse> {
    let creations = &shard.topic_creations;
    let names = names_of(&topics);
    topics.retain(|topic| {
        let mut in_flight = creations.in_flight.borrow_mut();
        in_flight.len() < IN_FLIGHT_MAX && in_flight.insert(topic.name.clone())
    });
    let creation = (!topics.is_empty()).then(|| Detached::run(run(Rc::clone(shard), topics, send)));
    let is_over = || creations.is_overdue.get() || creations.in_flight.borrow().is_disjoint(&names);
    let (Ok(()) | Err(Elapsed)) =
        tasks::timeout(BACKGROUND_WAIT, creations.changed.until(is_over)).await;
    future::poll_once(creation?).await?
}

async fn run(
    shard: Rc<Shard>,
    topics: Vec<CreatableTopic>,
    send: impl AsyncFnOnce(&Shard, CreateTopicsRequest) -> Option<CreateTopicsResponse>,
) -> Option<CreateTopicsResponse> {
    let creations = &shard.topic_creations;
    let names = names_of(&topics);
    let request = CreateTopicsRequest {
        topics,
        timeout_ms: CONTROLLER_TIMEOUT_MS,
        validate_only: false,
    };
    let mut sending = pin!(send(&shard, request));
    let response = match tasks::timeout(BACKGROUND_WAIT, sending.as_mut()).await {
        Ok(response) => response,
        Err(Elapsed) => {
            if !creations.is_overdue.replace(true) {
                tracing::warn!(
                    topic = names.first(),
                    "missing topics cannot be created until the controller responds"
                );
            }
            creations.changed.notify();
            sending.await
        }
    };
    if response.is_some() {
        creations.is_overdue.set(false);
    }
    creations
        .in_flight
        .borrow_mut()
        .retain(|name| !names.contains(name));
    creations.changed.notify();
    response
}

fn names_of(topics: &[CreatableTopic]) -> BTreeSet<String> {
    topics.iter().map(|topic| topic.name.clone()).collect()
}
