"""An idle broker confirms its last writes, so that their corruption is not taken for a torn write."""

import pytest

from harness import error_codes, record_batch, wait_until
from harness.lifecycle import assert_exits

VALUE = b"the last acknowledged record"


@pytest.mark.parametrize("shards", [1, 4])
def test_a_corrupt_last_commit_of_an_idle_broker_prevents_its_startup(cluster, shards):
    [node] = cluster.start(shards=shards)
    cluster.admin.create_topic("t")

    def commits():
        return node.metric("millrace_log_dir_writes_total", purpose="journal")

    before = commits()
    with node.connect() as connection:
        assert not error_codes(connection.produce("t", 0, record_batch([VALUE])))
    wait_until(lambda: commits() == before + 2, "a second commit confirms the first")
    node.kill()
    [journal] = [path for path in node.data.glob("journal-*") if VALUE in path.read_bytes()]
    journal.write_bytes(journal.read_bytes().replace(VALUE, VALUE.upper()))
    node.expect_errors("acknowledged records are lost")
    node.spawn()
    assert_exits(node, "acknowledged records are lost")
