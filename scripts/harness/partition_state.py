"""The leaders, stalls and checkpoints of partitions, and waits for them."""

import time
from collections.abc import Sequence

from harness.admin import Admin
from harness.cluster import Cluster
from harness.node import Node
from harness.waiting import wait_until

NO_LEADER = -1
# Several intervals of healing and of the preferred leader election.
STILL_SECONDS = 3


def leader_id(node: Node, topic: str, partition: int = 0) -> int:
    """In the metadata of this node, which must have the partition."""
    return Admin([node]).partitions(topic)[partition]["leader_id"]


def wait_until_leaderless(node: Node, topic: str) -> None:
    wait_until(lambda: leader_id(node, topic) == NO_LEADER, f"{topic} has no leader")


def wait_for_stalls(node: Node, activity: str, count: int) -> None:
    what = f"{count} partitions are stalled in {activity}"
    wait_until(lambda: node.metric("millrace_stalled_partitions", activity=activity) == count, what)


def wait_for_checkpoint(node: Node, high_watermark: int) -> None:
    def is_checkpointed() -> bool:
        return any(f" 0 {high_watermark} " in file.read_text() for file in node.data.glob("high-watermarks.*[0-9]"))

    wait_until(is_checkpointed, f"the high watermark {high_watermark} is checkpointed")


def assert_settles(cluster: Cluster, topics: Sequence[str]) -> None:
    def epochs() -> list[int]:
        return [found["leader_epoch"] for topic in topics for found in cluster.admin.partitions(topic).values()]

    def stands_still() -> bool:
        before = epochs()
        time.sleep(STILL_SECONDS)
        return epochs() == before

    wait_until(stands_still, "the leader epochs stand still")
