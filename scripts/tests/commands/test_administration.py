"""`millrace topic`, `group`, `config`, `acl` and `top` on one broker."""

import pytest

from harness import wait_until
from tests.commands.command_line import CommandLine
from tests.commands.kafka_scripts import KEYED, SETTINGS


@pytest.fixture
def shell(cluster):
    cluster.start(settings=SETTINGS | {"offsets.topic.num.partitions": 2})
    return CommandLine(cluster.directory, f"-b {cluster.bootstrap}")


def test_a_topic_is_grown_written_read_by_a_group_and_deleted(shell):
    shell.rows("topic create t -p 2")
    shell.rows("topic grow t 3")
    wait_until(lambda: shell.column("topic list", "partitions") == [3], "the topic has grown")
    shell.run("produce t -k : -H h=v -z zstd", KEYED)
    read = shell.rows("consume t -g g -n 45") + shell.rows("consume t -g g -n 15")
    assert sorted(f"{record['key']}:{record['value']}" for record in read) == sorted(KEYED.splitlines())
    assert read[0]["headers"] == [["h", "v"]]

    shell.rows("group reset g --to start")
    assert shell.column("group list", "lag") == [0]
    shell.rows("group reset g --to -2 --execute")
    assert shell.column("group describe g", "lag") == [2, 2, 2]
    assert {"topic": "t", "records": 60, "records_per_second": 0} in shell.rows("top -n 1 --interval 1")

    shell.rows("group delete g")
    shell.rows("topic delete t")
    assert "no topic" in shell.attempt("consume absent", status=1).stderr.decode()


def test_one_command_sets_and_unsets_configs(shell):
    def own_values():
        return [row["value"] for row in shell.rows("config get topic t") if row["source"] == "dynamic topic"]

    shell.create("t", "-c retention.ms=7000000")
    assert own_values() == ["7000000"]
    shell.rows("config set topic t segment.ms=9000000 --unset retention.ms")
    wait_until(lambda: own_values() == ["9000000"], "only the new config is set")


def test_one_of_two_acls_is_removed(shell):
    shell.rows("acl add User:a read,write topic t --prefixed")
    shell.rows("acl remove User:a write topic t --prefixed")
    wait_until(lambda: shell.column("acl list", "operation") == ["READ"], "one ACL is left")
