"""New producers while the controller is down."""

import contextlib
import itertools

from harness.admin import call_until_accepted
from harness.lifecycle import start
from harness.topologies import add_broker, spawn_controller

COORDINATOR_LOAD_IN_PROGRESS = 14
BLOCK_SIZE = 1000
CONNECTIONS = 32  # several on each shard
INIT = "InitProducerId", 4, {"transactional_id": None}


def test_every_shard_uses_the_rest_of_the_block_and_then_tells_clients_to_retry(cluster):
    controller = spawn_controller(cluster)
    (broker,) = start(add_broker(cluster, 1))
    ids = {call_until_accepted(broker, *INIT)["producer_id"]}
    controller.kill()
    with contextlib.ExitStack() as cleanup:
        connections = [cleanup.enter_context(broker.connect()) for _ in range(CONNECTIONS)]
        for connection in itertools.islice(itertools.cycle(connections), BLOCK_SIZE - 1):
            ids.add(connection.checked_call(*INIT)["producer_id"])
        assert len(ids) == BLOCK_SIZE

        for connection in connections:
            connection.send(*INIT)
        assert {connection.receive()["error_code"] for connection in connections} == {COORDINATOR_LOAD_IN_PROGRESS}
    broker.wait_for_log("new producers cannot start")
    controller.spawn()
    assert call_until_accepted(broker, *INIT)["producer_id"] > max(ids)
