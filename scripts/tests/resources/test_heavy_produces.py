"""A produce request that takes much journal space succeeds like any other."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import MIB, error_codes, produce_request, record_batch
from harness.connection import PRODUCE_VERSION

PARTITIONS, PRODUCERS, REQUESTS = 600, 4, 3


@pytest.mark.long
def test_requests_of_nearly_the_size_of_the_journal_wait_for_room(cluster):
    [node] = cluster.start(settings={"millrace.journal.bytes": 8 * MIB, "millrace.tail.bytes": 2 * MIB})
    cluster.admin.create_topic("t", PARTITIONS)
    request = produce_request("t", dict.fromkeys(range(PARTITIONS), record_batch([bytes(12_000)])))

    def produce(_):
        with node.connect() as connection:
            return [connection.call("Produce", PRODUCE_VERSION, request) for _ in range(REQUESTS)]

    with ThreadPoolExecutor(PRODUCERS) as producers:
        assert not error_codes(list(producers.map(produce, range(PRODUCERS))))
    assert set(cluster.admin.end_offsets("t").values()) == {PRODUCERS * REQUESTS}
