//! Keeps a client with one cluster, and each connection with the intended node, when addresses are reused. Shell.

use std::net::SocketAddr;
use std::sync::Arc;

use anyhow::{Result, ensure};
use client::{Connection, NodeIdentity};
use protocol::messages::MetadataRequest;

use crate::cluster::{ANY, Cluster, run_until};

#[derive(Debug, thiserror::Error)]
#[error("{0} belongs to another cluster; if this persists, check DNS and the bootstrap servers")]
pub(super) struct OtherCluster(SocketAddr);

impl Cluster {
    /// Records the cluster that all later connections must reach, unless it is known already.
    pub fn learn_cluster_id(&mut self, cluster_id: &str) {
        self.id.get_or_insert_with(|| Arc::from(cluster_id));
    }

    /// The node that a connection to `server` must reach. Any broker can stand in for another as a bootstrap server,
    /// but no controller for the active one.
    pub(super) fn expected_at(
        &self,
        node: i32,
        (host, port): &(String, u16),
    ) -> Option<NodeIdentity> {
        let node_id = match node {
            ANY if self.uses_controllers => {
                let mut nodes = self
                    .brokers
                    .values()
                    .filter(|known| known.host == *host && known.port == i32::from(*port));
                // The registration of a former controller may have the same address.
                nodes.next().filter(|_| nodes.next().is_none())?.node_id
            }
            ANY => return None,
            _ => node,
        };
        Some(NodeIdentity {
            cluster_id: self.id.clone()?,
            node_id,
        })
    }

    /// Fails if a new connection to a bootstrap broker has reached another cluster than the earlier ones.
    pub(super) fn verify_cluster(&self, connection: &mut Connection) -> Result<()> {
        let Some(expected) = self.id.as_deref().filter(|_| !self.uses_controllers) else {
            return Ok(());
        };
        let request = MetadataRequest {
            topics: Some(Vec::new()),
            ..Default::default()
        };
        let response = run_until(&self.ring, self.deadline, connection.call(&request))??;
        ensure!(
            response.cluster_id.is_none_or(|id| id == expected),
            OtherCluster(connection.address())
        );
        Ok(())
    }
}
