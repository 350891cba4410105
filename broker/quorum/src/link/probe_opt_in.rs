//! Withdraws a broker's opt-out of fast failure detection once its advertised name resolves to its own host. At
//! startup, DNS may still have had its former address. Shell.

use std::rc::Rc;
use std::time::Duration;

use protocol::messages::BrokerRegistrationRequest;
use runtime::tasks;

use super::controllers::{CallError, Transport};
use super::dead_broker::{FailureDetection, NO_PROBES, Route};
use super::state::LinkState;

const INTERVAL_MIN: Duration = Duration::from_secs(1);
/// A broker behind a proxy keeps resolving its name at this interval.
const INTERVAL_MAX: Duration = Duration::from_secs(10);
/// A controller with this version of `BrokerRegistration` (Kafka 3.9) keeps the epoch when a process registers again.
const AMENDS_FROM_VERSION: i16 = 4;

/// `registration` is the request with which this process has registered.
pub(super) async fn run(
    state: Rc<LinkState>,
    detection: FailureDetection,
    mut registration: BrokerRegistrationRequest,
) {
    registration
        .features
        .retain(|feature| feature.name != NO_PROBES);
    let mut interval = INTERVAL_MIN;
    loop {
        tasks::sleep(interval).await;
        interval = INTERVAL_MAX.min(interval * 2);
        if detection.route().await != Some(Route::Direct) {
            continue;
        }
        match amend(&state, &mut registration).await {
            Ok(true) => break,
            Ok(false) => {}
            Err(error) => tracing::debug!("failed to update the broker registration: {error}"),
        }
    }
    tracing::info!(
        "fast failure detection is on for this broker: its name now resolves to this host"
    );
}

/// Returns whether the controller has accepted the registration.
async fn amend(
    state: &LinkState,
    registration: &mut BrokerRegistrationRequest,
) -> Result<bool, CallError> {
    let mut channel = None;
    let active = state.controllers.active(&mut channel).await?;
    if let Transport::Remote(connection) = active.transport()
        && connection.versions().newest::<BrokerRegistrationRequest>() < Some(AMENDS_FROM_VERSION)
    {
        return Ok(false);
    }
    // A broker that was unregistered or replaced must not come back, nor a directory that has failed.
    let image = state.image();
    let registered = image.brokers.get(&registration.broker_id);
    let Some(broker) = registered.filter(|broker| {
        broker.incarnation_id == registration.incarnation_id && broker.is_active()
    }) else {
        return Ok(false);
    };
    if !broker.log_dirs.is_empty() {
        registration.log_dirs.clone_from(&broker.log_dirs);
    }
    Ok(active.send(&*registration).await?.error_code == 0)
}
