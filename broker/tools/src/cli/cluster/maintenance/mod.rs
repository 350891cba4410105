//! `millrace cluster maintenance`: changes the list of the brokers in maintenance, and waits until leadership has moved.
//! Shell; the controller does the elections, and `leadership` says what is left.

mod leadership;

use std::iter;
use std::time::Duration;

use admin::cluster::configs::Kind;
use admin::cluster::denial::Access;
use admin::cluster::error::{BrokerError, check_with_message, is_denial, is_refusal};
use admin::cluster::{ANY, Cluster};
use admin::text::{join, some_of, with_causes};
use anyhow::{Context as _, Result, bail, ensure};
use config::maintenance::MAINTENANCE_BROKERS;
use controller::configs::{APPEND, SUBTRACT};
use operations::describe::{check_topics_visible, describe_assignments, describe_sizes};
use operations::reassign::requests::elect_preferred_leaders;
use operations::state::ClusterState;
use protocol::error_code::ErrorCode;
use protocol::messages::IncrementalAlterConfigsRequest;
use protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use runtime::clock;

use self::leadership::Leadership;
use super::arguments::{MaintenanceArguments, MaintenanceCommand};
use super::with_cluster;
use crate::cli::{print_error, write_output};

/// Exit code of `start` if the broker still leads a partition.
const STILL_LEADS: u8 = 3;
const POLL_INTERVAL: Duration = Duration::from_millis(250);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// The most elections in one poll.
const ELECTIONS_MAX: usize = 1000;
const NOT_DESCRIBED: &str =
    "cannot describe the cluster, so nothing was changed (see `millrace cluster status`)";
const UNSUPPORTED: &str = "maintenance cannot work in this cluster: it needs Millrace as the active controller and as \
    one broker, and Apache Kafka has refused it. Nothing was changed. A controlled shutdown also moves \
    leadership off a broker";

pub(super) fn run(command: &MaintenanceCommand) -> Result<u8> {
    let needed = ["Describe", "DescribeConfigs", "AlterConfigs", "Alter"].map(Access::cluster);
    match command {
        MaintenanceCommand::Start(arguments) => {
            with_cluster(&arguments.cluster, &needed[..3], |cluster| {
                start(cluster, arguments)
            })
        }
        MaintenanceCommand::End(arguments) => {
            with_cluster(&arguments.cluster, &needed, |cluster| {
                end(cluster, arguments).map(|()| 0)
            })
        }
        MaintenanceCommand::List { cluster, json } => {
            with_cluster(cluster, &needed[..2], |cluster| {
                let leadership = describe(cluster)?;
                write_output(&leadership.text(&leadership.in_maintenance, *json))?;
                Ok(0)
            })
        }
    }
}

fn start(cluster: &mut Cluster, arguments: &MaintenanceArguments) -> Result<u8> {
    let id = arguments.id;
    let before = describe(cluster).context(NOT_DESCRIBED)?;
    check_known(&before, id)?;
    alter_list(cluster, &before.state, APPEND, id)?;
    let after = poll(cluster, arguments, |_, now| Ok(now.is_drained(id)))?;
    // The broker may lead partitions that ACLs hide.
    let sizes = describe_sizes(cluster, &after.state)
        .and_then(|sizes| check_topics_visible(cluster, &after.state, &sizes).map(|()| sizes))
        .with_context(|| format!("broker {id} is in maintenance, but what it leads is unknown"))?;
    let written = write_output(&after.text(&[id], arguments.json));
    for successor in after.successors(&before, id) {
        if !sizes.has_reported(successor) {
            print_error(&format!(
                "warning: broker {successor} has taken over partitions, but does not respond: keep broker {id} running, and see `millrace cluster status`"
            ));
        }
    }
    ensure!(
        after.is_drained(id),
        "leadership has not moved off broker {id} within {} s; its maintenance continues. See `millrace cluster status`",
        arguments.timeout
    );
    written.with_context(|| format!("broker {id} is in maintenance"))?;
    let leads = after.led_by(id).next().is_some();
    Ok(if leads { STILL_LEADS } else { 0 })
}

fn end(cluster: &mut Cluster, arguments: &MaintenanceArguments) -> Result<()> {
    let id = arguments.id;
    let before = describe(cluster).context(NOT_DESCRIBED)?;
    check_known(&before, id)?;
    alter_list(cluster, &before.state, SUBTRACT, id)?;
    let after = poll(cluster, arguments, |cluster, now| {
        let due = Vec::from_iter(now.due_to_return(id).take(ELECTIONS_MAX));
        if !due.is_empty() {
            elect_preferred_leaders(cluster, &due)?;
        }
        Ok(due.is_empty() && !now.in_maintenance.contains(&id))
    })?;
    let written = write_output(&after.text(&[id], arguments.json));
    let due = some_of(after.due_to_return(id).map(|partition| partition.name()));
    ensure!(
        due.is_empty(),
        "the maintenance of broker {id} has ended, but it was not elected for {due} within {} s: run this command again",
        arguments.timeout
    );
    written.with_context(|| format!("the maintenance of broker {id} has ended"))
}

/// A broker that was decommissioned during its maintenance is still in the list.
fn check_known(leadership: &Leadership, id: i32) -> Result<()> {
    let mut known = leadership.state.unavailable_brokers();
    known.extend(leadership.state.brokers.keys());
    ensure!(
        known.contains(&id) || leadership.in_maintenance.contains(&id),
        "no broker {id}; there are {}",
        join(known, ", ")
    );
    Ok(())
}

/// Returns the state for which `is_done` holds, or the last one before the timeout.
fn poll(
    cluster: &mut Cluster,
    arguments: &MaintenanceArguments,
    is_done: impl Fn(&mut Cluster, &Leadership) -> Result<bool>,
) -> Result<Leadership> {
    let deadline = clock::monotonic() + Duration::from_secs(arguments.timeout.into());
    let mut has_warned = false;
    loop {
        let polled = describe(cluster).and_then(|now| Ok((is_done(cluster, &now)?, now)));
        let is_late = clock::monotonic() >= deadline;
        match polled {
            Ok((is_done, now)) if is_done || is_late => return Ok(now),
            Err(error) if is_late || is_refusal(&error) => {
                return Err(error.context("the change was made, but its effect is unknown"));
            }
            Err(error) if !has_warned => {
                has_warned = true;
                print_error(&format!("{}; retrying", with_causes(&error)));
            }
            Ok(_) | Err(_) => {}
        }
        cluster.pause(POLL_INTERVAL);
    }
}

fn describe(cluster: &mut Cluster) -> Result<Leadership> {
    let state = describe_assignments(cluster)?;
    let in_maintenance =
        on_capable_broker(&state, |broker| cluster.brokers_in_maintenance(broker))?;
    Ok(Leadership {
        state,
        in_maintenance,
    })
}

/// The controller appends and subtracts, so that concurrent commands do not overwrite each other.
fn alter_list(cluster: &mut Cluster, state: &ClusterState, operation: i8, id: i32) -> Result<()> {
    let request = IncrementalAlterConfigsRequest {
        resources: vec![AlterConfigsResource {
            resource_type: Kind::Broker as i8,
            resource_name: String::new(),
            configs: vec![AlterableConfig {
                name: MAINTENANCE_BROKERS.to_owned(),
                config_operation: operation,
                value: Some(id.to_string()),
            }],
        }],
        validate_only: false,
    };
    on_capable_broker(state, |broker| {
        let response = cluster.call_within(broker, &request, REQUEST_TIMEOUT)?;
        let result = response.and_then(|mut response| response.responses.pop());
        let result = result.context("no response to the change, which may have been made")?;
        match check_with_message(result.error_code, result.error_message) {
            // The broker or the controller does not know the config as a list.
            Err(error) if BrokerError::code_of(&error) == Some(ErrorCode::InvalidConfig) => {
                Ok(None)
            }
            altered => altered.map(Some),
        }
    })
}

/// Tries the bootstrap broker and then each other. `call` returns `None` if a node does not know the config.
fn on_capable_broker<T>(
    state: &ClusterState,
    mut call: impl FnMut(i32) -> Result<Option<T>>,
) -> Result<T> {
    let mut failure = None;
    let mut is_refused = false;
    for broker in iter::once(ANY).chain(state.available_brokers()) {
        match call(broker) {
            Ok(Some(result)) => return Ok(result),
            Ok(None) => is_refused = true,
            Err(error) if is_denial(&error) => return Err(error),
            Err(error) => failure = Some(error),
        }
    }
    match failure {
        Some(error) if is_refused => Err(error.context(
            "some nodes do not support maintenance, which needs Millrace's controller, and a request to another has failed",
        )),
        Some(error) => Err(error),
        None => bail!(UNSUPPORTED),
    }
}
