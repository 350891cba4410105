"""What a share group reads counts for its topic and its partition, as a consumer's fetches do."""

import json

import pytest

from harness import wait_until
from harness.commands import millrace
from harness.share_queue import QUICK
from tests.share_groups.dead_letters import DeadLetterQueue, Member

BYTES_OUT = "kafka_server_brokertopicmetrics_bytesout_total"
BYTES_IN = "kafka_server_brokertopicmetrics_bytesin_total"


@pytest.mark.long
def test_delivered_bytes_are_in_the_metrics_and_in_the_rates_of_the_partition(cluster):
    [node] = cluster.start(settings=QUICK)
    queue = DeadLetterQueue(cluster)
    offsets = []

    def sent_per_second(member):
        queue.write([len(offsets)])
        offsets.extend(member.take(1))
        rows = millrace("top", "-n", 1, "--interval", 1, "--json", "-b", node.address).stdout.splitlines()
        [load] = [row["load"] for row in map(json.loads, rows) if "broker" in row]
        return sum(part["per_second"]["bytes_out"] for part in load["partitions"] if part["topic"] == queue.name)

    with Member(queue) as member:
        wait_until(lambda: sent_per_second(member) > 0, "the partition has a rate of sent bytes")
    assert node.metric(BYTES_OUT, topic=queue.name) == node.metric(BYTES_IN, topic=queue.name)
