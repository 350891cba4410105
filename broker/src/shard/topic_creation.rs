//! Creates the topics that a request needs but has not asked to create. Shell.
//!
//! As in Kafka, this happens in the background and once for each name, because the later requests of a connection wait
//! behind such a request. Unlike in Kafka, it waits for a controller that responds promptly, which saves the client a
//! retry. Many topics are sent in parts, one after another, because the controller limits the records of a request.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use futures_lite::future;
use metadata::image::is_internal_topic;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    CreatableTopic, CreatableTopicResult, CreateTopicsRequest, CreateTopicsResponse,
};
use runtime::clock;
use runtime::event::Event;
use runtime::tasks::{self, Elapsed};

use crate::coordinator_runtime::running::Detached;
use crate::shard::Shard;

/// How long a request waits for work that Kafka does in the background. It covers a few commits on a saturated disk.
pub(crate) const BACKGROUND_WAIT: Duration = Duration::from_secs(2);
/// The memory limit of a shard's creations. It holds more topics than Kafka creates for one request, even if they
/// have the longest names. A client retries for a topic that was left out.
const IN_FLIGHT_BYTES_MAX: usize = 8 << 20;
/// The memory of a creation without its topics: its task, its client and its request to the controller.
const CREATION_BYTES: usize = 8 << 10;
/// The memory of a topic or a config without its strings.
const ENTRY_BYTES: usize = 256;
/// The name is in the request, among the names in flight, and in the task's own list of them.
const NAME_COPIES: usize = 3;
/// The maximum number of topics in one request to the controller. Its response has all configs of each.
const PART_TOPICS_MAX: usize = 100;
/// A part with several topics stays below this many metadata records, which is half of the controller's limit.
const PART_RECORDS_MAX: usize = 5_000;
const WARNING_INTERVAL: Duration = Duration::from_mins(1);
/// A Kafka controller drops a request that it has not begun within this time.
const CONTROLLER_TIMEOUT_MS: i32 = 60_000;

#[derive(Debug, Default)]
pub(crate) struct TopicCreations {
    in_flight: RefCell<BTreeSet<String>>,
    in_flight_bytes: Cell<usize>,
    /// A creation has exceeded [`BACKGROUND_WAIT`], and the controller has not responded since. No request waits meanwhile.
    is_overdue: Cell<bool>,
    changed: Event,
    /// When topics that were left out have last been logged.
    warned_at: Cell<Option<Duration>>,
}

/// The state of a creation when its request stops waiting.
#[derive(Debug)]
pub(crate) enum Creation {
    /// The controller has not responded for all topics, or other requests are creating them.
    Pending,
    Complete,
    /// The first topic that the controller rejected. The others were still attempted.
    Failed(Box<CreatableTopicResult>),
}

/// Calls `send` in the background for those of `topics` that are not being created yet, and waits a short time for the
/// result. `send_bytes` is the size of the client's strings that `send` holds.
pub(crate) async fn create(
    shard: &Rc<Shard>,
    topics: impl IntoIterator<Item = CreatableTopic>,
    send_bytes: usize,
    send: impl AsyncFn(&Shard, CreateTopicsRequest) -> Option<CreateTopicsResponse> + 'static,
) -> Creation {
    let creations = &shard.topic_creations;
    let own_bytes = CREATION_BYTES + send_bytes;
    let (admitted, awaited) = creations.admit(topics, own_bytes);
    let creation = (!admitted.is_empty())
        .then(|| Detached::run(run(Rc::clone(shard), admitted, own_bytes, send)));
    let is_over =
        || creations.is_overdue.get() || creations.in_flight.borrow().is_disjoint(&awaited);
    let (Ok(()) | Err(Elapsed)) =
        tasks::timeout(BACKGROUND_WAIT, creations.changed.until(is_over)).await;
    let Some(creation) = creation else {
        return Creation::Pending;
    };
    future::poll_once(creation)
        .await
        .unwrap_or(Creation::Pending)
}

impl TopicCreations {
    /// Puts as many new topics in flight as the memory limit allows. Returns them, and the names of all of `topics`
    /// that are in flight now. `own_bytes` are charged with the first new topic.
    fn admit(
        &self,
        topics: impl IntoIterator<Item = CreatableTopic>,
        own_bytes: usize,
    ) -> (Vec<CreatableTopic>, BTreeSet<String>) {
        let mut in_flight = self.in_flight.borrow_mut();
        let mut admitted = Vec::new();
        let mut awaited = BTreeSet::new();
        for topic in topics {
            if in_flight.contains(&topic.name) {
                awaited.insert(topic.name);
                continue;
            }
            // Clients must not be able to keep the coordinators' topics from being created.
            if self.in_flight_bytes.get() >= IN_FLIGHT_BYTES_MAX && !is_internal_topic(&topic.name)
            {
                self.log_left_out(&topic.name, in_flight.len());
                break;
            }
            let first_bytes = if admitted.is_empty() { own_bytes } else { 0 };
            self.in_flight_bytes
                .update(|bytes| bytes + first_bytes + bytes_of(&topic));
            in_flight.insert(topic.name.clone());
            awaited.insert(topic.name.clone());
            admitted.push(topic);
        }
        (admitted, awaited)
    }

    fn log_left_out(&self, topic: &str, in_flight: usize) {
        let now = clock::monotonic();
        let warned_at = self.warned_at.get();
        if warned_at.is_none_or(|at| now >= at + WARNING_INTERVAL) {
            self.warned_at.set(Some(now));
            tracing::warn!(
                topic,
                in_flight,
                "too many topics are being created on first use; further ones are created when their clients retry"
            );
        }
    }

    /// Ends the creation of `names`, and releases `bytes`.
    fn release(&self, names: &[String], bytes: usize) {
        let mut in_flight = self.in_flight.borrow_mut();
        for name in names {
            in_flight.remove(name);
        }
        self.in_flight_bytes.update(|held| held - bytes);
        self.changed.notify();
    }
}

async fn run(
    shard: Rc<Shard>,
    topics: Vec<CreatableTopic>,
    own_bytes: usize,
    send: impl AsyncFn(&Shard, CreateTopicsRequest) -> Option<CreateTopicsResponse>,
) -> Creation {
    let creations = &shard.topic_creations;
    let part_length = part_length(&topics, shard.settings.topics.partitions_default);
    // The list keeps its capacity until the end, so its memory stays charged.
    let bytes = own_bytes + topics.iter().map(bytes_of).sum::<usize>();
    let mut topics = topics.into_iter();
    let mut creation = Creation::Complete;
    while topics.len() > 0 {
        let part: Vec<_> = topics.by_ref().take(part_length).collect();
        let names = names_of(&part);
        let request = CreateTopicsRequest {
            topics: part,
            timeout_ms: CONTROLLER_TIMEOUT_MS,
            validate_only: false,
        };
        let response = wait_for_controller(creations, &names, send(&shard, request)).await;
        creations.release(&names, 0);
        let Some(response) = response else {
            creation = Creation::Pending;
            break;
        };
        let failed = response.topics.into_iter().find(is_failure);
        if let (Creation::Complete, Some(failed)) = (&creation, failed) {
            creation = Creation::Failed(Box::new(failed));
        }
    }
    creations.release(&names_of(topics.as_slice()), bytes);
    creation
}

/// Waits for the response about `names`, and records whether the controller is overdue.
async fn wait_for_controller(
    creations: &TopicCreations,
    names: &[String],
    sending: impl Future<Output = Option<CreateTopicsResponse>>,
) -> Option<CreateTopicsResponse> {
    let mut sending = pin!(sending);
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
    response
}

/// The number of topics for each request to the controller. A topic without a partition count gets the controller's
/// default, for which this broker's `partitions_default` is an estimate.
fn part_length(topics: &[CreatableTopic], partitions_default: i32) -> usize {
    let records_of = |topic: &CreatableTopic| {
        let partitions = usize::try_from(topic.num_partitions)
            .unwrap_or_else(|_| partitions_default.unsigned_abs() as usize);
        1 + topic.configs.len() + partitions
    };
    let records = topics.iter().map(records_of).max().unwrap_or(1);
    (PART_RECORDS_MAX / records).clamp(1, PART_TOPICS_MAX)
}

fn bytes_of(topic: &CreatableTopic) -> usize {
    let configs = topic.configs.iter().map(|config| {
        ENTRY_BYTES + config.name.len() + config.value.as_ref().map_or(0, String::len)
    });
    ENTRY_BYTES + NAME_COPIES * topic.name.len() + configs.sum::<usize>()
}

fn is_failure(result: &CreatableTopicResult) -> bool {
    result.error_code != 0 && result.error_code != ErrorCode::TopicAlreadyExists.code()
}

fn names_of(topics: &[CreatableTopic]) -> Vec<String> {
    topics.iter().map(|topic| topic.name.clone()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn topic(name: String, num_partitions: i32) -> CreatableTopic {
        CreatableTopic {
            name,
            num_partitions,
            ..Default::default()
        }
    }

    #[test]
    fn the_memory_limit_holds_what_kafka_creates_and_spares_internal_topics() {
        let creations = TopicCreations::default();
        let longest = || (0..100_000).map(|number| topic(format!("{number:0249}"), 1));
        let (admitted, awaited) = creations.admit(longest(), CREATION_BYTES);
        assert!((5_000..10_000).contains(&admitted.len()));
        assert_eq!(awaited.len(), admitted.len());
        assert_eq!(
            creations.admit(longest(), CREATION_BYTES),
            (Vec::new(), awaited)
        );
        let internal = [topic("__consumer_offsets".to_owned(), 50)];
        assert_eq!(
            creations.admit(internal.clone(), CREATION_BYTES).0,
            internal
        );
    }

    #[test]
    fn topics_with_many_partitions_are_sent_in_shorter_parts() {
        let length =
            |partitions, default| part_length(&[topic("t".to_owned(), partitions)], default);
        assert_eq!(length(1, 999), PART_TOPICS_MAX);
        assert_eq!(length(-1, 999), 5);
        assert_eq!(length(9_999, 1), 1);
    }
}
