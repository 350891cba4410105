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


def assert_does_not_start(node: Node, reason: str) -> None:
    """Starts the node on its directories as they are, without formatting any."""
    earlier = len(node.log_lines(reason)) if node.log.exists() else 0
    node.expect_errors(reason)
    node.expect_exit(1)
    node.is_formatted_at_start = False
    node.spawn()
    node.is_formatted_at_start = True
    what = f"{node.name} exits"
    wait_until(lambda: not node.alive() or node.http("/readyz"), what, backoff=0.05, retry_on=(OSError,))
    assert not node.alive(), f"{node.name} serves clients"
    assert len(node.log_lines(reason)) > earlier, node.log_tail()
