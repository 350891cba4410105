//! `millrace cluster decommission`: removes a node from its cluster. Shell. It reassigns the node's
//! partitions, removes it from the voters, and unregisters it. Progress is read from the cluster,
//! so each step can be interrupted and repeated.

use std::collections::BTreeSet;
use std::io::{self, Write as _};
use std::time::Duration;

use admin::cluster::Cluster;
use admin::cluster::error::check_with_message;
use admin::text::{join, some_of};
use anyhow::{anyhow, bail, ensure};
use operations::describe::describe_cluster;
use operations::health::{Removal, check_removal};
use operations::reassign::plan::Blocked;
use operations::reassign::task::Task;
use operations::reassign::{Event, Executor, Outcome, explain};
use operations::state::ClusterState;
use planner::{Goal, Obstacle};
use protocol::error_code::ErrorCode;
use protocol::messages::{RemoveRaftVoterRequest, UnregisterBrokerRequest};

use super::reassign::arguments::DecommissionArguments;
use super::reassign::printer::{INTERRUPTED, Printer};
use super::reassign::run_until_signal;
use crate::cli::print_error;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// A controller with auto-join enabled rejoins the voters within this time.
const REJOIN_LIMIT: Duration = Duration::from_secs(5);
/// How many times such a controller is removed before the command fails.
const REMOVALS_MAX: u32 = 3;
/// Attempts per request, to outlast a controller failover or another change in progress.
const ATTEMPTS_MAX: u32 = 30;

/// Returns when the node has been removed.
pub(super) fn run(cluster: &mut Cluster, arguments: &DecommissionArguments) -> anyhow::Result<()> {
    let id = arguments.id;
    let state = describe_cluster(cluster)?;
    check_voter(cluster, &state, id)?;
    let broker = state.brokers.get(&id);
    let is_running = broker.is_some_and(|broker| !broker.is_fenced);
    let nodes = listed_nodes(&state);
    // Stopped controllers that are no voters, and fenced brokers before Kafka 4.0, are registered without being listed.
    let mut has_existed = nodes.contains(&id);
    if has_existed && !is_running {
        print_error(&format!(
            "warning: node {id} is not a running broker, so only the topics that this principal may describe are checked for its replicas"
        ));
    }
    move_partitions(cluster, arguments)?;
    // Checked before the voter is removed, after which a Kafka broker on this node could not describe the cluster.
    check_removal(cluster, &Removal::Broker(id))?;
    let is_voter = state
        .quorum
        .is_some_and(|quorum| quorum.voter(id).is_some());
    if is_running && is_voter {
        // An Apache Kafka broker no longer reaches the controller once its node is removed from the voters.
        cluster.prefer_other_brokers(id)?;
    }
    for _ in 0..REMOVALS_MAX {
        let was_voter = remove_voter(cluster, id)?;
        has_existed |= unregister(cluster, id)?;
        has_existed |= cluster.unregister_controller_if_possible(id)?;
        if !has_existed {
            return report_unknown(arguments, &nodes);
        }
        if !was_voter || !is_running {
            print_progress(&format!(
                "node {id} is out of the cluster; a start would bring it back"
            ));
            return Ok(());
        }
        cluster.pause(REJOIN_LIMIT);
    }
    bail!(
        "node {id} keeps rejoining the voters (controller.quorum.auto.join.enable): stop it, then run this command again"
    )
}

fn check_voter(cluster: &mut Cluster, state: &ClusterState, id: i32) -> anyhow::Result<()> {
    let Some(quorum) = &state.quorum else {
        bail!("no controller leads the cluster");
    };
    if quorum.voter(id).is_none() {
        return Ok(());
    }
    check_removal(cluster, &Removal::Voter(id))?;
    if quorum
        .voter(quorum.leader)
        .is_some_and(|leader| leader.directory_id.is_zero())
    {
        bail!(
            "the voters are static (controller.quorum.voters) and cannot change: kafka-features --bootstrap-server \
             HOST:PORT upgrade --feature kraft.version=1 makes the quorum dynamic"
        );
    }
    Ok(())
}

/// The nodes that are listed as brokers, as controllers or in a replica list.
fn listed_nodes(state: &ClusterState) -> BTreeSet<i32> {
    let mut nodes = state.unavailable_brokers();
    nodes.extend(state.brokers.keys());
    let controllers = state.quorum.iter().flat_map(|quorum| &quorum.controllers);
    nodes.extend(controllers.map(|controller| controller.id));
    nodes
}

/// A node that has been decommissioned and stopped leaves no trace, so it cannot be told from a mistyped id.
fn report_unknown(arguments: &DecommissionArguments, nodes: &BTreeSet<i32>) -> anyhow::Result<()> {
    let unknown = format!("No node {}; there are {}", arguments.id, join(nodes, ", "));
    ensure!(
        arguments.if_exists,
        "{unknown}. If an earlier run has removed it, nothing is left to do; with --if-exists that is no error"
    );
    print_progress(&unknown);
    Ok(())
}

fn move_partitions(cluster: &mut Cluster, arguments: &DecommissionArguments) -> anyhow::Result<()> {
    let id = arguments.id;
    let task = Task {
        disk_limit: Some(arguments.disk_limit),
        ..Task::new(Goal::Drain {
            broker: id,
            may_shrink: arguments.allow_fewer_replicas,
        })
    };
    let mut printer = Printer::new(false);
    let mut reported = 0;
    let mut report = |event: Event| {
        if let Event::Progress(progress) = &event {
            if progress.partitions_left != reported {
                reported = progress.partitions_left;
                print_progress(&format!("node {id} has {reported} partitions"));
            }
            if progress.partitions_moving == 0 {
                return;
            }
        }
        printer.event(event);
    };
    let mut executor = Executor::new(task, arguments.pace.pace());
    executor.needs_throttle = arguments.pace.has_chosen_rate();
    match run_until_signal(executor, cluster, &mut report)? {
        Outcome::Complete { .. } => Ok(()),
        Outcome::Interrupted => bail!(INTERRUPTED),
        Outcome::Blocked(blocked) => bail!(explain_blocked(blocked)),
    }
}

fn explain_blocked(blocked: Vec<Blocked>) -> String {
    let (without_broker, others): (Vec<_>, Vec<_>) = blocked
        .into_iter()
        .partition(|blocked| matches!(blocked.obstacle, Obstacle::Brokers(_)));
    explain::blocked(&others).unwrap_or_else(|| {
        format!(
            "{} partitions have a replica on every unfenced broker that is not cordoned ({}): add a broker, or run this \
             command with --allow-fewer-replicas",
            without_broker.len(),
            some_of(without_broker.iter().map(|blocked| &blocked.partition))
        )
    })
}

/// Removes the node from the voters. Returns whether it was a voter.
fn remove_voter(cluster: &mut Cluster, id: i32) -> anyhow::Result<bool> {
    let mut last_error = anyhow!("no controller leads the cluster");
    for _ in 0..ATTEMPTS_MAX {
        if let Some(quorum) = describe_cluster(cluster)?.quorum {
            let Some(voter) = quorum.voter(id) else {
                return Ok(false);
            };
            check_removal(cluster, &Removal::Voter(id))?;
            let request = RemoveRaftVoterRequest {
                voter_id: id,
                voter_directory_id: voter.directory_id,
                cluster_id: None,
            };
            let response = cluster.call_with_failover(&request)?;
            match check_with_message(response.error_code, response.error_message) {
                Ok(()) => {
                    print_progress(&format!("node {id} is no voter any more"));
                    return Ok(true);
                }
                Err(error) => last_error = error,
            }
        }
        cluster.pause(POLL_INTERVAL);
    }
    Err(last_error)
}

/// Returns whether the node was registered as a broker.
fn unregister(cluster: &mut Cluster, id: i32) -> anyhow::Result<bool> {
    let mut last_error = None;
    for _ in 0..ATTEMPTS_MAX {
        let response = cluster.call_with_failover(&UnregisterBrokerRequest { broker_id: id })?;
        if response.error_code == ErrorCode::BrokerIdNotRegistered.code() {
            return Ok(false);
        }
        match check_with_message(response.error_code, response.error_message) {
            Ok(()) => return Ok(true),
            Err(error) => last_error = Some(error),
        }
        cluster.pause(POLL_INTERVAL);
    }
    last_error.map_or(Ok(false), Err)
}

/// Prints a line. A write error does not stop the decommissioning.
fn print_progress(text: &str) {
    drop(writeln!(io::stdout().lock(), "{text}"));
}
