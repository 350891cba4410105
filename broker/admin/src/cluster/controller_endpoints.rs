//! `DescribeCluster`, and connections to controller listeners instead of brokers. Shell.

use anyhow::Result;
use protocol::error_code::ErrorCode;
use protocol::messages::{DescribeClusterRequest, DescribeClusterResponse, MetadataResponseBroker};

use crate::cluster::error::{check, check_with_message};
use crate::cluster::{ANY, Cluster};

/// The endpoint types of `DescribeCluster`.
const BROKERS: i8 = 1;
const CONTROLLERS: i8 = 2;

impl Cluster {
    /// Treats the bootstrap servers as controller listeners. From now on, node ids are those of controllers, and
    /// requests for any node go to the active controller.
    pub fn connect_to_controllers(&mut self) -> Result<()> {
        self.uses_controllers = true;
        let described = self.retrying(|cluster| {
            let described = cluster.describe_endpoints(false)?;
            if described.controller_id < 0 {
                check(ErrorCode::NotController.code())?;
            }
            Ok(described)
        })?;
        for controller in described.brokers {
            let node = MetadataResponseBroker {
                node_id: controller.broker_id,
                host: controller.host,
                port: controller.port,
                rack: controller.rack,
            };
            self.brokers.insert(node.node_id, node);
        }
        if self.brokers.contains_key(&described.controller_id) {
            let active = self.address_of(described.controller_id)?;
            self.route.servers.insert(0, active);
            self.connections.clear();
        }
        Ok(())
    }

    /// Describes the brokers, or the controllers after [`Self::connect_to_controllers`].
    pub fn describe_endpoints(
        &mut self,
        include_fenced_brokers: bool,
    ) -> Result<DescribeClusterResponse> {
        let request = DescribeClusterRequest {
            endpoint_type: if self.uses_controllers {
                CONTROLLERS
            } else {
                BROKERS
            },
            include_fenced_brokers,
            ..Default::default()
        };
        let mut response = self.call(ANY, &request)?;
        check_with_message(response.error_code, response.error_message.take())?;
        self.learn_cluster_id(&response.cluster_id);
        Ok(response)
    }
}
