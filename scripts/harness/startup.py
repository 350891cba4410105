"""Nodes whose settings are under test, so that they may refuse to start, or lack a listener for the harness."""

import error_lines
from harness.cluster import SETTINGS, Cluster
from harness.node import Node, config_text
from harness.waiting import wait_until

STARTED = "Kafka Server started"
POLL_SECONDS = 0.02


class StandaloneNode(Node):
    """Takes its settings from the command line, where a value needs no escaping."""

    def command(self) -> list[str]:
        overrides = [f"{name}={config_text(value)}" for name, value in self.settings.items() if value is not None]
        options = [word for override in overrides for word in ("--override", override)]
        return [*self.launcher(), str(self.binary), "start", *options]


def minimal_settings(node: Node) -> dict[str, object]:
    """Without roles, a quorum or a map of protocols."""
    return {
        "listeners": f"PLAINTEXT://{node.address}",
        "log.dirs": node.data,
        "millrace.http.listener": node.http_address,
        "millrace.shards": 1,
        **{name: SETTINGS[name] for name in ("millrace.pin.cores", "millrace.journal.bytes")},
    }


def add_standalone(cluster: Cluster) -> Node:
    """Not started."""
    node = cluster.add(node_type=StandaloneNode)
    node.settings = minimal_settings(node)
    return node


def starts(node: Node, last_line: str = STARTED) -> bool:
    """Starts the node with an empty log. False if it exits with an error instead."""
    node.log.unlink(missing_ok=True)
    node.spawn()
    expected_exits = node.expected_exits
    node.expected_exits = expected_exits | set(error_lines.REFUSED_START)

    def has_outcome() -> bool:
        return not node.alive() or last_line in node.log.read_text(errors="replace")

    wait_until(has_outcome, f"{node.name} starts or exits", backoff=POLL_SECONDS)
    has_started = node.alive()
    if not has_started:
        assert node.status_at_end() in error_lines.REFUSED_START, node.log_tail()
    node.expected_exits = expected_exits
    return has_started
