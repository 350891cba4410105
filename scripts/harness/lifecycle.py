"""Starting and stopping nodes whose replicas may be offline."""

from harness.admin import Admin
from harness.node import Node
from harness.waiting import TIMEOUT, wait_until


def start(*brokers: Node) -> list[Node]:
    """Unlike `Node.start` it does not wait for their replicas, which may be offline or unable to catch up."""
    for node in brokers:
        node.spawn()
    wait_until_unfenced(*brokers)
    return list(brokers)


def wait_until_unfenced(*brokers: Node, timeout: float = TIMEOUT) -> None:
    ids = {node.id for node in brokers}
    what = f"the brokers {ids} list each other"
    wait_until(lambda: all(ids <= Admin([node]).broker_ids() for node in brokers), what, timeout, retry_on=(OSError,))


def stop(*nodes: Node) -> None:
    for node in nodes:
        status, _ = node.stop()
        assert status == 0, f"{node.name} stopped with status {status}"


def assert_exits(node: Node, reason: str) -> None:
    status = node.status_at_end(TIMEOUT)
    assert status == 1, f"{node.name} exited with status {status}"
    assert node.log_lines(reason), f"{node.name} has not logged '{reason}'"
