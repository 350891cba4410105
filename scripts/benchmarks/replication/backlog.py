"""How fast one fetcher copies the backlog of one partition, if its link and its volume have the same bandwidth."""

import dataclasses
import time

from benchmarks.replication.row import Row, Site
from benchmarks.volumes import figures
from benchmarks.volumes.rows import RATE
from benchmarks.volumes.samples import sample_cores
from harness import BROKER, Fields, Node, error_codes, record_batch, wait_until
from harness.long_link import NEAR, REPLICATION_LISTENER
from harness.tcp_proxy import proxy

TOPIC, BATCH_BYTES = "backlog", 500_000
BYTES_PER_SECOND = 20 * 10**6
POLL_SECONDS = 0.02
# The paused follower stays in the ISR, so the leader's high watermark is the end of what the follower has on its disk.
KEEP_IN_ISR = {"broker.session.timeout.ms": 600_000, "replica.lag.time.max.ms": 600_000}


@dataclasses.dataclass(frozen=True, kw_only=True)
class Backlog(Row):
    """The backlogs of the warm-up and of the measurement are what the link carries in their seconds."""

    figures: tuple[str, ...] = (RATE,)
    volume_bytes_per_second: int | None = BYTES_PER_SECOND
    seconds: int = 4
    leader_type: type[Node] = Node

    def measure(self, site: Site) -> Fields:
        proxy_port = site.cluster.reserve_port()
        leader = site.add_node(node_type=self.leader_type, proxy_port=proxy_port)
        follower = site.add_node(BROKER)
        site.cleanup.enter_context(
            proxy(proxy_port, leader.listeners[REPLICATION_LISTENER].port, NEAR, BYTES_PER_SECOND)
        )
        site.start(KEEP_IN_ISR)
        leader.throttle_disk()
        site.cluster.admin.create_topic(TOPIC, assignment=[[leader.id, follower.id]])
        site.cluster.fill(TOPIC, 1, 1)
        _copy_backlog(leader, follower, self.warm_up_seconds * BYTES_PER_SECOND)
        result = _copy_backlog(leader, follower, self.seconds * BYTES_PER_SECOND)
        assert site.cluster.admin.isr(TOPIC) == {leader.id, follower.id}, "the follower has left the ISR"
        return result


def _copy_backlog(leader: Node, follower: Node, backlog_bytes: int) -> Fields:
    batch = record_batch([bytes(BATCH_BYTES)])
    with leader.connect() as connection:
        with follower.paused():
            responses = [connection.produce(TOPIC, 0, batch, acks=1) for _ in range(backlog_bytes // BATCH_BYTES)]
            assert not error_codes(responses), f"producing failed with the errors {error_codes(responses)}"
            written_before = follower.volume.written()
            cores_before = sample_cores()
            began = time.monotonic()
        end = {0: responses[-1]["base_offset"] + 1}
        wait_until(lambda: connection.list_offsets(TOPIC, [0]) == end, "the backlog is copied", backoff=POLL_SECONDS)
        seconds = time.monotonic() - began
    written_bytes = follower.volume.written().bytes - written_before.bytes
    return {
        "figures": {
            RATE: backlog_bytes / seconds / 1e6,
            f"follower's {figures.BYTES_PER_BYTE}": written_bytes / backlog_bytes,
        },
        "cores": figures.of_cores(cores_before, sample_cores()),
    }
