"""The clusters of Kafka's tutorials, with only their settings: in the variables of container images, or in files."""

import re

import pytest

import paths
from harness import BROKER, COMBINED, CONTROLLER, TIMEOUT, Admin, Node, run, wait_until
from harness.node import CLUSTER_ID

TOPIC = "first"
RECORDS = [f"value {number}" for number in range(1000)]


class TutorialNode(Node):
    """Without an HTTP port of its own."""

    def wait_until_ready(self, timeout=TIMEOUT):
        if BROKER in self.roles:
            wait_until(Admin([self]).broker_ids, f"{self.name} serves clients", timeout, retry_on=(OSError,))


class NodeWithVariables(TutorialNode):
    def command(self):
        variables = [f"KAFKA_{name.replace('.', '_').upper()}={value}" for name, value in self.settings.items()]
        path = f"PATH={paths.MILLRACE.parent}:/usr/bin:/bin"
        image = [str(paths.ROOT / "deploy/image/run"), "--override", "millrace.http.listener=off"]
        return ["env", "-i", path, f"CLUSTER_ID={CLUSTER_ID}", *variables, *image]


class NodeWithFile(TutorialNode):
    def command(self):
        if not self.is_formatted():
            self.format()
        return [str(paths.MILLRACE), self.write_settings()]


def settings_of(node, voters):
    listeners = {
        BROKER: f"PLAINTEXT://localhost:{node.port}",
        CONTROLLER: f"CONTROLLER://localhost:{node.controller_port}",
    }
    return {
        "node.id": node.id,
        "process.roles": node.roles,
        "listeners": ",".join(listeners[role] for role in node.roles.split(",")),
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
        "controller.quorum.voters": ",".join(f"{voter.id}@localhost:{voter.controller_port}" for voter in voters),
        "controller.listener.names": "CONTROLLER",
        "inter.broker.listener.name": "PLAINTEXT",
        "log.dirs": node.data,
        "group.initial.rebalance.delay.ms": 0,
    }


def wait_for_isr(cluster, kafka_tools, isr):
    """Returns the leader, as `kafka-topics --describe` shows it."""

    def shown_leader():
        shown = kafka_tools.run("TopicCommand", "--describe", "--topic", TOPIC)
        [(leader, members)] = re.findall(r"Leader: (\d+|none).*Isr: ([\d,]*)", shown)
        return set(members.split(",")) == set(map(str, isr)) and leader in members.split(",") and int(leader)

    cluster.admin.wait_for_isr(TOPIC, isr)  # is cheaper to poll
    return wait_until(shown_leader, f"kafka-topics shows the ISR {isr}", backoff=0.5)


@pytest.mark.long
@pytest.mark.parametrize(
    ("node_type", "roles"),
    [
        (NodeWithVariables, [COMBINED] * 3),
        (NodeWithVariables, [CONTROLLER] * 3 + [BROKER] * 3),
        (NodeWithFile, [COMBINED] * 3),
    ],
    ids=["combined", "dedicated", "files"],
)
def test_a_killed_leader_leaves_and_rejoins_the_isr(cluster, kafka_tools, roles):
    nodes = [cluster.add(role) for role in roles]
    for node in nodes:
        node.settings = settings_of(node, cluster.controllers)
    cluster.launch(*nodes)
    replicas = {node.id for node in cluster.brokers}
    bootstrap = kafka_tools.bootstrap = ",".join(f"localhost:{node.port}" for node in cluster.brokers)
    kafka_tools.run("TopicCommand", "--create", "--topic", TOPIC, "--partitions", "1", "--replication-factor", "3")
    run("kcat", "-P", "-b", bootstrap, "-t", TOPIC, data="\n".join(RECORDS))

    leader = cluster.node(wait_for_isr(cluster, kafka_tools, replicas))
    leader.kill()
    wait_for_isr(cluster, kafka_tools, replicas - {leader.id})
    leader.start()
    wait_for_isr(cluster, kafka_tools, replicas)
    assert run("kcat", "-C", "-e", "-q", "-b", bootstrap, "-t", TOPIC, "-o", "beginning").stdout.splitlines() == RECORDS
