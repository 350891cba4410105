//! A dynamic change of `cordoned.log.dirs`. Only the broker knows the paths of its directories, and it reports their ids
//! to the controller. Shell.

use std::time::Duration;

use config::cordoned::{CORDONED_LOG_DIRS, is_subset, unknown_entry};
use metadata::image::{ConfigResource, ResourceType};
use metadata::records::CORDONED_DIRECTORIES;
use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use runtime::{clock, tasks};

use crate::api::Call;
use crate::shard::Shard;

const REPORT_TIMEOUT: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Validates the values that a request sets or appends for one resource.
pub(crate) fn check<'a>(
    call: &Call,
    resource_type: i8,
    resource_name: &str,
    mut values: impl Iterator<Item = (&'a String, &'a Option<String>)>,
) -> Result<(), ApiError> {
    let Some((_, Some(list))) = values.find(|(name, _)| *name == CORDONED_LOG_DIRS) else {
        return Ok(());
    };
    let is_broker = resource_type == ResourceType::Broker.code();
    let shard = &call.connection.shard;
    match resource_name.parse() {
        Ok(broker) if is_broker && !call.is_forwarded => {
            if call.connection.is_controller_listener() || broker != shard.settings.node_id {
                check_only_removes(shard, broker, list)
            } else {
                check_own_directories(shard, list)
            }
        }
        Ok(_) | Err(_) => Ok(()),
    }
}

fn check_only_removes(shard: &Shard, broker: i32, list: &str) -> Result<(), ApiError> {
    let image = shard.image();
    let current = image
        .configs
        .value(&ConfigResource::broker(broker), CORDONED_LOG_DIRS);
    if is_subset(list, current.unwrap_or_default()) {
        return Ok(());
    }
    let text = format!(
        "Only broker {broker} can add entries to its {CORDONED_LOG_DIRS}; connect to that broker."
    );
    Err(ApiError::new(ErrorCode::InvalidConfig, text))
}

fn check_own_directories(shard: &Shard, list: &str) -> Result<(), ApiError> {
    let paths: Vec<_> = shard.disks.all.iter().map(|disk| &*disk.dir.path).collect();
    let Some(entry) = unknown_entry(list, &paths) else {
        return Ok(());
    };
    let text = format!("Invalid entry in {CORDONED_LOG_DIRS}: {entry} is not in log.dirs.");
    Err(ApiError::new(ErrorCode::InvalidRequest, text))
}

/// Waits until the controller knows the cordoned directories, so that the next topic avoids them. After the timeout, a
/// later heartbeat reports them.
pub(crate) async fn wait_until_reported(shard: &Shard) {
    let deadline = clock::monotonic() + REPORT_TIMEOUT;
    while !is_reported(shard) && clock::monotonic() < deadline {
        tasks::sleep(POLL_INTERVAL).await;
    }
}

fn is_reported(shard: &Shard) -> bool {
    let image = shard.image();
    let broker = image.brokers.get(&shard.settings.node_id);
    let Some(broker) = broker.filter(|_| image.metadata_version() >= CORDONED_DIRECTORIES) else {
        return true;
    };
    let reported = broker.cordoned_log_dirs.as_deref().unwrap_or_default();
    shard.disks.all.iter().all(|disk| {
        let id = disk.dir.id.get().filter(|id| broker.log_dirs.contains(id));
        id.is_none_or(|id| reported.contains(id) == disk.dir.is_cordoned())
    })
}
