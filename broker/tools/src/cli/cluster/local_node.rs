//! The settings of a node in a local cluster. Pure.

use std::fmt::Write as _;

use protocol::types::Uuid;

const HOST: &str = "127.0.0.1";
/// Number of nodes that are also controllers. More would only slow down metadata changes.
const CONTROLLERS: u16 = 3;
/// Replication factor, unless there are fewer nodes.
const REPLICAS: usize = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct LocalNode {
    pub(super) id: u16,
    /// Port of the client listener.
    pub(super) port: u16,
    /// Port of the controller listener.
    pub(super) controller_port: u16,
}

impl LocalNode {
    /// Formats the node as an entry of `storage format --initial-controllers`.
    pub(super) fn as_initial_controller(self, directory_id: Uuid) -> String {
        let id = self.id;
        let port = self.controller_port;
        format!("{id}@{HOST}:{port}:{directory_id}")
    }

    pub(super) fn is_controller(self) -> bool {
        self.id <= CONTROLLERS
    }

    /// Its `server.properties`, which Apache Kafka understands too; `all` are the nodes of the cluster.
    pub(super) fn properties(self, all: &[Self], cores: usize) -> String {
        let controllers = all.iter().filter(|node| node.is_controller());
        let controllers = controllers.map(|node| format!("{HOST}:{}", node.controller_port));
        let controllers = controllers.collect::<Vec<_>>().join(",");
        let clients = format!("PLAINTEXT://{HOST}:{}", self.port);
        let (roles, listeners) = if self.is_controller() {
            let port = self.controller_port;
            (
                "broker,controller",
                format!("{clients},CONTROLLER://{HOST}:{port}"),
            )
        } else {
            ("broker", clients)
        };
        let replicas = all.len().min(REPLICAS);
        let min_isr = replicas.div_ceil(2);
        let shards = (cores / all.len()).max(1);
        let mut text = String::new();
        for (name, value) in [
            ("node.id", self.id.to_string()),
            ("process.roles", roles.to_owned()),
            ("listeners", listeners),
            ("controller.listener.names", "CONTROLLER".to_owned()),
            ("controller.quorum.bootstrap.servers", controllers),
            ("controller.quorum.auto.join.enable", "true".to_owned()),
            ("default.replication.factor", replicas.to_string()),
            ("min.insync.replicas", min_isr.to_string()),
            ("offsets.topic.replication.factor", replicas.to_string()),
            (
                "transaction.state.log.replication.factor",
                replicas.to_string(),
            ),
            ("transaction.state.log.min.isr", min_isr.to_string()),
            (
                "share.coordinator.state.topic.replication.factor",
                replicas.to_string(),
            ),
            ("share.coordinator.state.topic.min.isr", min_isr.to_string()),
            ("millrace.shards", shards.to_string()),
            ("millrace.pin.cores", (all.len() == 1).to_string()),
        ] {
            let _ = writeln!(text, "{name}={value}"); // writing to a String cannot fail
        }
        text
    }
}

/// Assigns ports to new nodes. Client ports come first, so that they are consecutive where
/// possible.
pub(super) fn new_nodes(ids: &[u16], free_ports: &[u16]) -> Vec<LocalNode> {
    let (ports, controller_ports) = free_ports.split_at(ids.len().min(free_ports.len()));
    let ports = ports.iter().zip(controller_ports);
    let nodes = ids.iter().zip(ports);
    nodes
        .map(|(id, (port, controller_port))| LocalNode {
            id: *id,
            port: *port,
            controller_port: *controller_port,
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_node_gets_the_controllers_and_feasible_replication_factors() {
        let nodes = new_nodes(&[1, 2, 3], &[9092, 9094, 9095, 9096, 9097, 9098]);
        let text = nodes[1].properties(&nodes, 2);
        let has = |line: &str| text.lines().any(|actual| actual == line);
        assert!(
            has("listeners=PLAINTEXT://127.0.0.1:9094,CONTROLLER://127.0.0.1:9097"),
            "{text}"
        );
        assert!(has(
            "controller.quorum.bootstrap.servers=127.0.0.1:9096,127.0.0.1:9097,127.0.0.1:9098"
        ));
        assert!(has("default.replication.factor=3") && has("min.insync.replicas=2"));
        assert!(has("millrace.shards=1"));
        let more = new_nodes(&[3, 4], &[9092, 9093, 9094, 9095]);
        let text = more[1].properties(&more, 2);
        assert!(
            text.contains("process.roles=broker\n") && text.contains("servers=127.0.0.1:9094\n")
        );
        let alone = new_nodes(&[1], &[9092, 9093]);
        let text = alone[0].properties(&alone, 2);
        assert!(text.contains("min.insync.replicas=1\n") && text.contains("millrace.shards=2\n"));
    }
}
