//! Requests the disk space and the status of all brokers at once. Shell.

use std::collections::{BTreeMap, BTreeSet};

use admin::broker_status;
use admin::cluster::Cluster;
use admin::text::with_causes;
use protocol::messages::{DescribeLogDirsRequest, DescribeLogDirsResult};

use super::resources::{BrokerDetails, Disk};

/// Call this right after the probe, whose connections it uses. A broker whose request fails has only the error.
pub(super) fn describe(
    cluster: &mut Cluster,
    brokers: &BTreeSet<i32>,
) -> BTreeMap<i32, BrokerDetails> {
    let without_replicas = DescribeLogDirsRequest {
        topics: Some(Vec::new()),
    };
    let directories = cluster.call_connected(brokers, &without_replicas);
    let mut statuses = cluster.call_connected(brokers, &broker_status::REQUEST);
    let details = directories.into_iter().filter_map(|(id, response)| {
        let directories = match response {
            Ok(response) => response.results.into_iter(),
            Err(error) => {
                let details = BrokerDetails {
                    status_error: Some(with_causes(&error)),
                    ..BrokerDetails::default()
                };
                return Some((id, details));
            }
        };
        let status = broker_status::parse(statuses.remove(&id)?);
        let details = BrokerDetails {
            disks: directories.filter_map(to_disk).collect(),
            status_error: status.as_ref().err().map(with_causes),
            status: status.unwrap_or_default(),
        };
        Some((id, details))
    });
    details.collect()
}

fn to_disk(directory: DescribeLogDirsResult) -> Option<Disk> {
    let disk = Disk {
        total_bytes: directory.total_bytes.try_into().ok()?,
        free_bytes: directory.usable_bytes.try_into().ok()?,
        directory: directory.log_dir,
    };
    (directory.error_code == 0 && disk.total_bytes > 0).then_some(disk)
}
