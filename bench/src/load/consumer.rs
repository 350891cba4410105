//! One consumer. It reads manually assigned partitions, or those that its group assigns. Shell.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_lite::future;
use runtime::tasks;

use super::context::Context;
use super::fetcher::{Fetchers, Progress};
use super::plan::{ConsumerPlan, Reading};
use super::position::Position;
use super::thread::Message;
use crate::client::coordinator::{Coordinator, CoordinatorType};
use crate::client::membership::{Member, MembershipError};
use crate::measure::now;

/// The heartbeat interval before the run starts, short so that members notice rebalances quickly.
const STARTUP_HEARTBEAT_INTERVAL: Duration = Duration::from_millis(100);
/// How long a member may take to commit and leave after the run has ended.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(2);
/// How often a member checks whether it should stop.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Consumes until the run ends, and records what it received.
pub(crate) async fn run(context: Rc<Context>, plan: ConsumerPlan) {
    match &plan.reading {
        Reading::Assigned(led) => {
            let partitions = led.iter().flat_map(|(_, partitions)| partitions);
            let positions = partitions.map(|partition| {
                let (start, end) = bounds(&context, plan.topic, *partition);
                Position::new(*partition, start, end)
            });
            let fetchers = Fetchers::start(&context, plan.topic, positions.collect()).await;
            record_consumed(&context, &plan, fetchers.join().await);
        }
        Reading::Group(group) => {
            let Err(error) = run_member(&context, &plan, group).await else {
                return;
            };
            if context.control.begin.load(Ordering::Relaxed) > 0 {
                context.consumer_failed(&error);
            } else {
                // The run cannot begin without this member.
                let failed = Message::Failed(format!("a consumer: {error}"));
                drop(context.out.send(failed));
            }
        }
    }
}

/// Where reading begins, and where the log ended when the run began.
fn bounds(context: &Context, topic: usize, partition: i32) -> (i64, i64) {
    let index = usize::try_from(partition).unwrap_or(0);
    let offset_in = |offsets: &[Vec<i64>]| offsets.get(topic)?.get(index).copied();
    let (starts, ends) = (&context.setup.starts, &context.setup.ends);
    (
        offset_in(starts).unwrap_or(0),
        offset_in(ends).unwrap_or(i64::MAX),
    )
}

fn record_consumed(context: &Context, plan: &ConsumerPlan, positions: Vec<Position>) {
    let mut consumed = context.consumed.borrow_mut();
    let by_route = consumed.entry(plan.subscription).or_default();
    for position in positions {
        let index = context
            .setup
            .partition_index(plan.topic, position.partition);
        for (producer, consumed_records) in position.consumed_records {
            by_route
                .entry((producer, index))
                .or_default()
                .merge(&consumed_records);
        }
    }
}

async fn run_member(
    context: &Rc<Context>,
    plan: &ConsumerPlan,
    group: &str,
) -> Result<(), MembershipError> {
    let (setup, kind) = (&context.setup, CoordinatorType::Group);
    let coordinator = Coordinator::new(&context.ring, &setup.connector, kind, group, setup.give_up);
    let mut member = Member::new(coordinator, group.to_owned());
    let topics = &setup.topics[plan.topic..=plan.topic];
    let mut last: BTreeMap<i32, i64> = BTreeMap::new();
    while !context.consumers_stop() {
        let joining = async {
            let assigned = member.join(topics).await?;
            let committed = member.committed(topics, &assigned).await?;
            Ok((assigned, committed))
        };
        let Some((assigned, committed)) = within_run(context, Box::pin(joining)).await? else {
            return Ok(());
        };
        // Sending fails only if the runner has stopped listening.
        drop(context.out.send(Message::Assigned {
            group: group.to_owned(),
            member: plan.number,
            partitions: assigned.len(),
        }));
        let positions = assigned.iter().map(|(_, partition)| {
            let (start, end) = bounds(context, plan.topic, *partition);
            let offset = committed.get(&(0, *partition)).copied();
            // A member need not consume again what it has already consumed itself.
            let offset = offset.max(last.get(partition).copied()).unwrap_or(start);
            Position::new(*partition, offset, end)
        });
        let fetchers = Fetchers::start(context, plan.topic, positions.collect()).await;
        let heartbeats = heartbeat_loop(context, &mut member, topics, &fetchers);
        let outcome = within_run(context, Box::pin(heartbeats)).await;
        fetchers.stop();
        record_consumed(context, plan, fetchers.join().await);
        if outcome?.is_none() {
            return Ok(());
        }
        last.clone_from(&fetchers.progress.borrow());
        let committing = commit(context, &mut member, topics, &fetchers.progress);
        if within_run(context, Box::pin(committing)).await?.is_none() {
            return Ok(());
        }
    }
    within_run(context, Box::pin(member.leave())).await?;
    Ok(())
}

/// Waits for a step of a member. Returns `None` if the run has ended and the coordinator does not
/// answer in time.
async fn within_run<T>(
    context: &Context,
    step: impl Future<Output = Result<T, MembershipError>>,
) -> Result<Option<T>, MembershipError> {
    let ended = async {
        while !context.consumers_stop() {
            tasks::sleep(LEAVE_TIMEOUT).await;
        }
        tasks::sleep(LEAVE_TIMEOUT).await;
        Ok(None)
    };
    future::or(async { step.await.map(Some) }, ended).await
}

/// Heartbeats and commits until the group changes or the run is over.
async fn heartbeat_loop(
    context: &Context,
    member: &mut Member,
    topics: &[crate::client::cluster::Topic],
    fetchers: &Fetchers,
) -> Result<(), MembershipError> {
    let config = &context.setup.consumer;
    let nanos = |millis: u64| millis.saturating_mul(1_000_000);
    let (mut last_heartbeat, mut committed) = (now(), now());
    while !context.consumers_stop() {
        let has_begun = context.control.begin.load(Ordering::Relaxed) > 0;
        let interval = if has_begun {
            nanos(config.heartbeat_interval_ms)
        } else {
            u64::try_from(STARTUP_HEARTBEAT_INTERVAL.as_nanos()).unwrap_or(u64::MAX)
        };
        if now().saturating_sub(last_heartbeat) >= interval {
            last_heartbeat = now();
            if !member.heartbeat().await? {
                return Ok(());
            }
        }
        let is_due = if context.setup.workload.commit_after_fetch && !config.auto_commit {
            tasks::timeout(POLL_INTERVAL, fetchers.advanced.wait())
                .await
                .is_ok()
        } else {
            tasks::sleep(POLL_INTERVAL).await;
            config.auto_commit
                && now().saturating_sub(committed) >= nanos(config.commit_interval_ms)
        };
        if is_due {
            committed = now();
            if !commit(context, member, topics, &fetchers.progress).await? {
                return Ok(());
            }
        }
    }
    Ok(())
}

async fn commit(
    context: &Context,
    member: &mut Member,
    topics: &[crate::client::cluster::Topic],
    progress: &Progress,
) -> Result<bool, MembershipError> {
    let positions = progress.borrow().clone().into_iter();
    let positions: BTreeMap<_, _> = positions
        .map(|(partition, offset)| ((0, partition), offset))
        .collect();
    if positions.is_empty() {
        return Ok(true);
    }
    context.count(now(), |counts| counts.commits += 1);
    member.commit(topics, &positions).await
}
