"""The verified loads with a group and with transactions pass through a restart, and detect a wrong log."""

import pytest

from harness import VerifiedLoad, record_batch
from harness.transactional_load import LongTransactions, TransactionalLoad


@pytest.mark.long
def test_a_restart_loses_nothing(cluster):
    (node,) = cluster.start()
    for topic in ("events", "short", "long"):
        cluster.admin.create_topic(topic, partitions=2)
    with (
        VerifiedLoad(cluster, "events", group="readers", codecs=("none", "lz4")) as load,
        TransactionalLoad(cluster, "short") as transactions,
        LongTransactions(cluster, "long") as long_transactions,
        long_transactions.open(),
    ):
        load.wait_for_progress()
        transactions.wait_for_progress()
        node.restart()
        load.verify()
        load.wait_for_progress()
        transactions.wait_for_progress()
    request = {"group_id": "readers", "topics": [{"name": "events", "partition_indexes": [0, 1]}]}
    partitions = cluster.admin.checked_call("OffsetFetch", 5, request)["topics"][0]["partitions"]
    assert sum(partition["committed_offset"] for partition in partitions) == load.sent


def test_a_record_of_no_committed_transaction_is_detected(cluster):
    (node,) = cluster.start()
    cluster.admin.create_topic("events")
    with node.connect() as connection:
        connection.produce("events", 0, record_batch([b"3"]))
    with pytest.raises(AssertionError, match="were committed"), TransactionalLoad(cluster, "events") as load:
        load.wait_for_progress()
