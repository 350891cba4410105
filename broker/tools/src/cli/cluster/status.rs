//! `millrace cluster status`: checks the cluster's health, or whether a node may be stopped, once or until the answer is
//! yes. Shell.

use std::time::Duration;

use admin::cluster::Cluster;
use admin::cluster::error::{check_with_message, is_refusal};
use admin::cluster::probe::PROBE_TIMEOUT;
use admin::text::{join, some_of};
use anyhow::{Result, bail};
use client::ConnectionError;
use operations::describe::{check_topics_visible, describe_assignments, describe_sizes};
use operations::health::{Removal, Report, gather, obstacles_to, report};
use protocol::error_code::ErrorCode;
use runtime::clock;

use super::arguments::StatusArguments;
use super::status_text::{report_text, stop_text};
use crate::cli::{print_error, write_output};

const RETRY_PAUSE: Duration = Duration::from_millis(250);
/// The least time between two lines that say what `--wait` waits for.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

#[derive(Debug, thiserror::Error)]
#[error("no node {id}; there are {known}")]
struct UnknownNode {
    id: i32,
    known: String,
}

/// The outcome of one check.
struct Answer {
    is_yes: bool,
    output: String,
    /// The worst problem, if waiting can turn the answer into yes.
    awaited: Option<String>,
}

/// Prints the last answer, and returns whether it is yes.
pub(super) fn run(cluster: &mut Cluster, arguments: &StatusArguments) -> Result<bool> {
    let began = clock::monotonic();
    let timeout = arguments.timeout.map_or(Duration::MAX, Duration::from_secs);
    let mut last_progress: Option<(String, Duration)> = None;
    loop {
        let answer = check(cluster, arguments);
        let now = clock::monotonic();
        let awaited = match &answer {
            _ if !arguments.wait || now.saturating_sub(began) >= timeout => None,
            Ok(answer) => answer.awaited.clone(),
            Err(error) => is_temporary(cluster, error).then(|| format!("{error:#}")),
        };
        let Some(awaited) = awaited else {
            let answer = answer?;
            write_output(&answer.output)?;
            return Ok(answer.is_yes);
        };
        let is_due =
            |(text, at): &(String, Duration)| *text != awaited && now >= *at + PROGRESS_INTERVAL;
        if last_progress.as_ref().is_none_or(is_due) {
            print_error(&format!("waiting: {}", host::escape::escaped(&awaited)));
            last_progress = Some((awaited, now));
        }
        cluster.disconnect();
        cluster.pause(RETRY_PAUSE);
    }
}

fn check(cluster: &mut Cluster, arguments: &StatusArguments) -> Result<Answer> {
    let answer = match arguments.can_stop {
        Some(id) => may_stop(cluster, id, arguments)?,
        None => is_healthy(&report(cluster)?, arguments.json),
    };
    // A restart depends on these answers, so they must not overlook the topics that ACLs hide.
    if answer.is_yes && (arguments.wait || arguments.can_stop.is_some()) {
        let state = describe_assignments(cluster)?;
        let sizes = describe_sizes(cluster, &state)?;
        check_topics_visible(cluster, &state, &sizes)?;
    }
    Ok(answer)
}

fn is_healthy(report: &Report, json: bool) -> Answer {
    let worst = report.problems.first().filter(|_| !report.is_healthy);
    Answer {
        is_yes: report.is_healthy,
        output: report_text(report, json),
        awaited: worst.map(|problem| problem.message.clone()),
    }
}

fn may_stop(cluster: &mut Cluster, id: i32, arguments: &StatusArguments) -> Result<Answer> {
    let evidence = gather(cluster)?;
    let known = evidence.node_ids();
    if evidence.is_current && !known.contains(&id) {
        let known = join(known, ", ");
        bail!(UnknownNode { id, known });
    }
    let denied = Vec::from_iter(
        evidence
            .topics
            .iter()
            .filter(|topic| topic.are_configs_denied),
    );
    if !denied.is_empty() {
        let names = some_of(denied.iter().map(|topic| &topic.image.name));
        let message = format!(
            "{} is not authorized for DescribeConfigs on topic {names}, so min.insync.replicas is unknown",
            cluster.client_principal()
        );
        check_with_message(ErrorCode::TopicAuthorizationFailed.code(), Some(message))?;
    }
    let obstacles = obstacles_to(&evidence, &Removal::Process(id));
    let temporary = obstacles.iter().find(|obstacle| !obstacle.is_unavoidable);
    let is_yes = obstacles.is_empty() || (arguments.ignore_unavoidable && temporary.is_none());
    Ok(Answer {
        is_yes,
        output: stop_text(id, is_yes, &obstacles, arguments.json),
        awaited: temporary.map(|obstacle| obstacle.message.clone()),
    })
}

/// Whether a failed check may succeed later: the cluster is unreachable, and has not rejected the client.
fn is_temporary(cluster: &mut Cluster, error: &anyhow::Error) -> bool {
    let is_rejection = |error: &anyhow::Error| {
        let cause = error.downcast_ref::<ConnectionError>();
        is_refusal(error) || cause.is_some_and(|cause| !cause.is_retriable())
    };
    if is_rejection(error) || error.is::<UnknownNode>() {
        return false;
    }
    // The error of a bootstrap list has only the text of its causes.
    let connected = cluster.within(PROBE_TIMEOUT, Cluster::connect_and_authenticate);
    !connected.is_err_and(|error| is_rejection(&error))
}
