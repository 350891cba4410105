//! The settings of the brokers of a local cluster. Pure.

use crate::workload::Settings;

pub(super) const HOST: &str = "127.0.0.1";
/// The most brokers that are also controllers, and the most replicas of an internal topic.
const REPLICAS_MAX: usize = 3;

#[derive(Debug, Clone, Copy)]
pub(super) struct Ports {
    pub(super) client: u16,
    pub(super) controller: u16,
}

/// The settings of the broker at `index` of `ports`, without its shards and its directory.
pub(super) fn of_broker(index: usize, ports: &[Ports], cluster_id: &str) -> Settings {
    let replicas = ports.len().min(REPLICAS_MAX);
    let min_isr = replicas.div_ceil(2);
    let voters = (1..).zip(&ports[..replicas]);
    let voters = voters.map(|(id, ports)| format!("{id}@{HOST}:{}", ports.controller));
    let voters = voters.collect::<Vec<_>>().join(",");
    let Ports { client, controller } = ports[index];
    let clients = format!("PLAINTEXT://{HOST}:{client}");
    let (roles, listeners) = if index < replicas {
        let listeners = format!("{clients},CONTROLLER://{HOST}:{controller}");
        ("broker,controller", listeners)
    } else {
        ("broker", clients)
    };
    let replicas = replicas.to_string();
    let settings = [
        ("cluster.id", cluster_id.to_owned()),
        ("node.id", (index + 1).to_string()),
        ("process.roles", roles.to_owned()),
        ("listeners", listeners),
        ("controller.listener.names", "CONTROLLER".to_owned()),
        ("controller.quorum.voters", voters),
        ("offsets.topic.replication.factor", replicas.clone()),
        ("transaction.state.log.replication.factor", replicas),
        ("transaction.state.log.min.isr", min_isr.to_string()),
        ("millrace.http.listener", "off".to_owned()),
    ];
    let owned = settings.map(|(name, value)| (name.to_owned(), value));
    owned.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_three_brokers_are_the_controllers() {
        let ports = [1, 2, 3, 4].map(|number| Ports {
            client: 100 + number,
            controller: 200 + number,
        });
        let [third, fourth] = [2, 3].map(|index| of_broker(index, &ports, "id"));
        assert_eq!(
            fourth["controller.quorum.voters"],
            "1@127.0.0.1:201,2@127.0.0.1:202,3@127.0.0.1:203"
        );
        assert_eq!(third["process.roles"], "broker,controller");
        assert_eq!(fourth["listeners"], "PLAINTEXT://127.0.0.1:104");
        let alone = of_broker(0, &ports[..1], "id");
        assert_eq!(alone["offsets.topic.replication.factor"], "1");
        assert_eq!(alone["millrace.http.listener"], "off");
    }
}
