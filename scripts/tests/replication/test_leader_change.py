"""A change of the leader does not stall producers."""

import pytest

from harness import record_batch, wait_until

FETCH_WAIT_MS = 100_000
SETTINGS = {
    "replica.fetch.wait.max.ms": FETCH_WAIT_MS,
    "replica.lag.time.max.ms": 2 * FETCH_WAIT_MS,
    "replica.socket.timeout.ms": 2 * FETCH_WAIT_MS,
}
NOT_LEADER_OR_FOLLOWER = 6


@pytest.mark.long
def test_a_waiting_replica_fetch_does_not_delay_a_new_leader(cluster):
    old_leader, new_leader, _ = cluster.start(3, settings=SETTINGS)
    cluster.admin.create_topic("moved", assignment=[[1, 2, 3]])
    # Every shard of node 3 gets a fetch that waits at node 2.
    cluster.admin.create_topic("idle", assignment=[[2, 3]] * 8)
    old_leader.stop()

    with new_leader.connect() as connection:

        def produce():
            response = connection.produce("moved", 0, record_batch([b"value"]), timeout_ms=FETCH_WAIT_MS // 5)
            return response["error_code"] != NOT_LEADER_OR_FOLLOWER and response

        assert wait_until(produce, "node 2 leads")["error_code"] == 0
