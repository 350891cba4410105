"""The daily commands for topics and groups, and their figures after retention, before a commit and when offline."""

import fcntl
import json
import os
import pty
import re
import signal
import struct
import subprocess
import termios

import pytest

from harness import TIMEOUT, Node, messages, wait_until
from harness.stuck_consumers import stuck_consumer
from tests.commands.command_line import CommandLine, json_lines, read
from tests.commands.kafka_scripts import Scripts

CLEAR_SCREEN, END_OF_SCREEN = "\x1b[H\x1b[2J\x1b[?7l", "\x1b[?7h"


@pytest.fixture
def node_type():
    return Node


def start(cluster, count=1):
    settings = {"offsets.topic.num.partitions": 1, "group.initial.rebalance.delay.ms": 0}
    first, *_ = cluster.start(count, shards=2, settings=settings)
    return CommandLine(cluster.directory, f"-b {first.address}")


def fill(shell, topic, counts, replicas=1):
    shell.create(topic, f"-p {len(counts)} -r {replicas}")
    for partition, count in enumerate(counts):
        shell.run(f"produce {topic} -p {partition}", "".join(f"{topic}-{partition}-{n}\n" for n in range(count)))


def commit(cluster, group, topic, offsets):
    with cluster.admin.coordinator(group).connect() as connection:
        request = messages.commit_offsets(group, topic, offsets)
        wait_until(lambda: connection.checked_call("OffsetCommit", 8, request), "a commit", retry_on=(AssertionError,))


def metric(cluster, name, group):
    return cluster.admin.coordinator(group).metric(name, consumergroup=group)


def summary(shell, group, *columns):
    (row,) = shell.rows(f"group describe {group} --summary")
    return tuple(row[column] for column in columns)


@pytest.mark.long
@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_a_partition_without_a_commit_lags_by_all_of_its_records(cluster, protocol):
    shell = start(cluster, 3)
    fill(shell, "orders", [10, 20, 30], replicas=3)
    fill(shell, "refunds", [5], replicas=3)
    shell.run("topic delete-records orders -p 2 --before 25 --execute")
    commit(cluster, "billing", "orders", {0: 10})
    with stuck_consumer(cluster, "billing", ["orders", "refunds"], protocol):
        assert shell.column("group list", "lag") == [30]
        assert shell.column("group describe billing", "lag") == [0, 20, 5, 5]
        assert summary(shell, "billing", "type", "members", "uncommitted", "lag") == (protocol, 1, 3, 30)
        assert summary(shell, "billing", "coordinator") == (cluster.admin.coordinator("billing").id,)
        assert shell.column("group describe --regex 'bill.*' --by-topic", "lag") == [25, 5]
        (member,) = shell.rows("group describe billing --members")
        assert (member["client"], member["lag"]) == ("stuck", 30)
        assert member["assignment"].endswith(" refunds:0")
        assert "Members: 1. Total lag: 30." in shell.on_terminal("group describe billing")
        assert metric(cluster, "kafka_consumergroup_lag_sum", "billing") == 30
    wait_until(lambda: summary(shell, "billing", "members", "uncommitted") == (0, 2), "the group is empty")
    shell.fails("group describe billing other", "several groups")
    assert len(json_lines(shell.fails("group describe billing other --summary --json", "no consumer group"))) == 1
    assert shell.rows("group list 'other.*'") == []


@pytest.mark.long
def test_deleted_and_offline_records_are_not_counted_silently(cluster):
    shell = start(cluster, 3)
    fill(shell, "orders", [100, 100, 100])
    commit(cluster, "billing", "orders", {0: 10, 1: 95, 2: 100})
    assert shell.column("topic delete-records orders --before -10", "deleted") == [90] * 3
    assert shell.column("topic describe orders --summary", "records") == [300]
    shell.fails("topic delete-records orders --before 101 --execute", "beyond the end")
    shell.fails("topic delete-records orders --before +5 --execute", "no meaning")
    shell.fails("topic delete-records orders --before 2999-01-01 --execute", "in the future")
    shell.create("compacted", "-c cleanup.policy=compact")
    shell.fails("topic delete-records compacted --before end", "cleanup.policy")
    commit(cluster, "ahead", "orders", {0: 5000})
    assert summary(shell, "ahead", "lag", "unknown") == (None, 1)
    assert metric(cluster, "millrace_consumergroup_unknown_lag_partitions", "ahead") == 1
    shell.run("topic delete-records orders --before -10 --execute")

    def records_in_top():
        return next(row["records"] for row in shell.rows("top -n 1 --interval 1s") if row.get("topic") == "orders")

    assert shell.column("topic describe orders --summary", "records") == [records_in_top()] == [30]
    assert summary(shell, "billing", "lag", "missed", "unknown") == (15, 80, 0)
    assert metric(cluster, "kafka_consumergroup_lag_sum", "billing") == 15
    assert metric(cluster, "millrace_consumergroup_missed_records", "billing") == 80
    assert metric(cluster, "millrace_consumergroup_unknown_lag_partitions", "billing") == 0

    next(node for node in cluster.nodes[1:] if node is not cluster.admin.coordinator("billing")).stop()
    wait_until(lambda: shell.column("topic list orders", "offline") == [1], "a partition is offline")
    assert summary(shell, "billing", "lag", "unknown") == (None, 1)
    assert shell.column("group list billing", "lag") == [None]
    (topic,) = shell.rows("topic describe orders --summary")
    assert (topic["offline"], topic["records"], topic["size"], records_in_top()) == (1, None, None, None)
    assert metric(cluster, "millrace_consumergroup_unknown_lag_partitions", "billing") == 1


def test_a_shift_skips_only_so_many_records(cluster):
    shell = start(cluster)
    fill(shell, "orders", [100, 100, 100])
    commit(cluster, "billing", "orders", {0: 10, 1: 10})
    shell.run("topic delete-records orders -p 1 -p 1 --before 50 --execute")
    assert shell.column("group reset billing --to +1", "offset") == [11, 51]
    assert shell.column("group reset billing --to -1", "offset") == [9, 50]
    for shift in ("+1", "-1"):
        shell.fails(f"group reset billing --topic orders --to {shift} --execute", "no committed offset in orders-2")
    assert shell.column("group describe billing", "committed") == [10, 10]
    assert b"check its name" in shell.attempt("group reset biling --topic orders --to start", status=0).stderr


def test_records_are_deleted_with_one_request_to_each_leader(cluster):
    shell = start(cluster, 3)
    fill(shell, "orders", [2] * 9, replicas=3)
    assert shell.column("topic delete-records orders --before 1 --execute", "deleted") == [1] * 9
    assert shell.column("topic describe orders orders --summary", "records") == [9]
    requests = [
        node.metric("kafka_network_requestmetrics_requests_total", request="DeleteRecords") for node in cluster.nodes
    ]
    assert requests == [1, 1, 1]


def test_a_consumer_of_a_pattern_outlasts_the_deletion_of_a_topic(cluster):
    shell = start(cluster)
    fill(shell, "test-a", [1])
    fill(shell, "test-b", [0])
    command = shell.command("consume --regex 'test-.*' -n 2")
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, env=shell.environment) as consumer:
        try:
            assert read(consumer.stdout.fileno()) == b"test-a-0-0\n"
            shell.run("topic delete test-a")
            shell.run("produce test-b", "later\n")
            assert consumer.communicate(timeout=TIMEOUT)[0] == b"later\n"
            assert consumer.returncode == 0
        finally:
            consumer.kill()


def test_a_group_consumer_of_a_pattern_commits_the_other_topics_after_a_deletion(cluster):
    """The topic is deleted while the consumer waits for its full pipe, so a commit finds that out before a fetch."""
    shell = start(cluster)
    records = 20_000
    fill(shell, "test-a", [records])
    fill(shell, "test-b", [1])
    command = shell.command(f"consume --regex 'test-.*' -g readers -n {records + 1}")
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, env=shell.environment) as consumer:
        try:
            assert read(consumer.stdout.fileno()).startswith(b"test-a-0-0")
            shell.run("topic delete test-a")
            wait_until(lambda: "test-a" not in shell.column("topic list", "topic"), "the topic is deleted")
            output, errors = consumer.communicate(timeout=TIMEOUT)
        finally:
            consumer.kill()
    assert consumer.returncode == 0 and output.endswith(b"test-b-0-0\n")
    assert b'Topic "test-a" has been deleted' in errors
    assert shell.column("group describe readers", "committed") == [1]


@pytest.mark.parametrize("count", [2, 8])
@pytest.mark.parametrize("selection", ["--regex 't.*'", "t"])
def test_a_consumer_does_not_continue_at_its_old_offset_in_a_topic_that_was_created_again(cluster, selection, count):
    """A pattern reads the new topic. A name fails, as after any deletion."""
    shell = start(cluster)
    shell.create("t")
    shell.run("produce t", "old\n" * 5)
    command = shell.command(f"consume {selection} -n 7")
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, env=shell.environment) as consumer:
        try:
            assert read(consumer.stdout.fileno()).startswith(b"old")
            consumer.send_signal(signal.SIGSTOP)
            shell.run("topic delete t")
            fill(shell, "t", [count])
            consumer.send_signal(signal.SIGCONT)
            output, errors = consumer.communicate(timeout=TIMEOUT)
        finally:
            consumer.kill()
    if selection == "t":
        assert consumer.returncode == 1 and b"was deleted and created again" in errors
    else:
        assert consumer.returncode == 0 and output.endswith(b"t-0-0\nt-0-1\n")


def test_a_group_consumer_does_not_commit_its_old_offset_in_a_topic_that_was_created_again(cluster):
    """The topic is created again while the consumer waits for its full pipe."""
    shell = start(cluster)
    records = 20_000
    fill(shell, "test", [records])
    command = shell.command(f"consume test -g readers -n {records}")
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, env=shell.environment) as consumer:
        try:
            assert read(consumer.stdout.fileno()).startswith(b"test-0-0")
            shell.run("topic delete test")
            fill(shell, "test", [1])
            _, errors = consumer.communicate(timeout=TIMEOUT)
        finally:
            consumer.kill()
    assert consumer.returncode == 1 and b"was deleted and created again" in errors
    assert not any(shell.column("group describe readers", "committed"))


def test_a_quota_for_a_principal_instead_of_a_user_is_refused(cluster):
    shell = start(cluster)
    shell.fails("quota set --user User:bob producer_byte_rate=1000", "use --user bob")
    assert shell.rows("quota list") == []


@pytest.mark.long
def test_the_other_partitions_are_described_while_the_first_bootstrap_broker_hangs(cluster):
    fill(start(cluster, 3), "orders", [1, 1, 1])
    hung = cluster.node(3)
    shell = CommandLine(cluster.directory, f"-b {hung.address},{cluster.node(1).address}")
    with hung.paused():
        for line in ("topic describe orders", "consume orders --last 3"):
            rows = json_lines(shell.attempt(f"{line} --json").stdout)
            assert sum(row.get("end") == 1 or "value" in row for row in rows) == 2


@pytest.mark.long
def test_sizes_do_not_wait_for_a_hung_broker(cluster):
    cluster.start(3, settings={"broker.session.timeout.ms": 120_000})  # it is not fenced meanwhile
    shell = CommandLine(cluster.directory, f"-b {cluster.node(1).address}")
    fill(shell, "orders", [1, 1, 1])
    with cluster.node(3).paused():
        assert shell.fails("topic size orders --json", "broker 3", "no response within 5 s")


def test_every_bootstrap_server_that_fails_is_named(cluster):
    servers = [f"127.0.0.1:{cluster.reserve_port()}" for _ in range(2)]
    CommandLine(cluster.directory, f"-b {','.join(servers)}").fails("topic list", *servers)


def test_the_lag_of_a_share_group_leaves_out_deleted_records(cluster):
    shell = start(cluster)
    fill(shell, "orders", [100])
    reset = "share-groups --group workers --topic orders --reset-offsets --to-earliest --execute"
    Scripts(cluster.directory, cluster.node(1)).run(reset)
    shell.run("topic delete-records orders --before 90 --execute")
    assert summary(shell, "workers", "type", "lag", "missed") == ("share", 10, 90)
    assert cluster.node(1).metric("kafka_sharegroup_lag_sum", sharegroup="workers") == 10


def test_topics_are_created_and_deleted_by_the_list_and_by_pattern(cluster):
    shell = start(cluster)
    shell.run("topic create test-a test-b orders -c retention.ms=2d -c 'retention.bytes=1.5 GiB'")
    shell.fails("topic create orders test-c", "already exists")
    shell.run("topic create orders test-d --if-not-exists")
    shell.fails("topic create 'not valid' --if-not-exists")
    commit(cluster, "billing", "orders", {0: 0})
    tests = [f"test-{letter}" for letter in "abcd"]
    assert (
        shell.column("topic delete --regex 'test-.*'", "topic") == shell.column("topic list 'test-.'", "topic") == tests
    )

    shell.run("config set topic orders segment.ms=1h30m")
    configs = {
        row["setting"]: (row["value"], row["with_unit"]) for row in shell.rows("config get topic orders --units")
    }
    assert configs["retention.bytes"] == ("1610612736", "1536MiB")
    assert configs["segment.ms"] == ("5400000", "90m")
    assert shell.column("topic describe orders --summary", "retention_time") == [172_800_000]
    assert shell.run("topic describe --regex 'ord.*' --summary").split()[-3:] == ["delete", "2d", "1536MiB"]
    shell.fails("config set topic orders retention.ms=10GiB", "retention.ms")

    shell.fails("topic delete --regex 'test-('", "not a regular expression")
    shell.fails("topic delete --regex test", "no topic matches")
    shell.run("topic delete absent --if-exists")
    shell.run("topic delete --regex '.*' --execute")
    wait_until(lambda: shell.column("topic list", "topic") == ["__consumer_offsets"], "only the internal topic is left")


def test_records_go_to_a_partition_and_come_from_several_topics(cluster):
    shell = start(cluster)
    fill(shell, "orders", [0, 2])
    fill(shell, "refunds", [0, 1])
    shell.fails("produce orders -p 2", "no partition orders-2", data="lost\n")
    expected = ["orders-1-0", "orders-1-1", "refunds-1-0"]
    for topics in ("orders refunds orders", "--regex 'ord.*' 'ref.*'"):
        for limit in ("--until end", "-n 3", f"-n 3 -g {len(topics)}"):
            assert sorted(shell.run(f"consume {topics} {limit}").split()) == expected
        assert shell.run(f"consume {topics} --last 2").split() == expected[1:]
    shell.fails("consume orders refunds -p 1", "single topic")

    shell.create("users")
    shell.run("produce users -k : --tombstones", "a:\nb:1\n")
    shell.run("produce users --json", json.dumps({"key": "c", "value": None}))
    shell.run("produce users -k :", "d:\n")
    records = [(row["key"], row["value"]) for row in shell.rows("consume users --until end")]
    assert records == [("a", None), ("b", "1"), ("c", None), ("d", "")]
    assert b"carriage return" in shell.attempt("produce users", "one\rtwo\r", status=0).stderr


@pytest.mark.parametrize("key", [b"q", b"\x03"])
def test_top_fits_its_terminal_and_ends_at_a_key(cluster, key):
    shell = start(cluster)
    fill(shell, "orders", [40])
    for lag in range(40):
        commit(cluster, f"{lag:02}-{'long' * 30}", "orders", {0: 40 - lag})
    terminal, device = pty.openpty()
    fcntl.ioctl(device, termios.TIOCSWINSZ, struct.pack("4H", 24, 80, 0, 0))
    mode = termios.tcgetattr(device)
    command = ["setsid", "--ctty", "--wait", *shell.command("top --interval 1")]
    with subprocess.Popen(command, stdin=device, stdout=device, stderr=device, env=shell.environment) as process:
        try:
            shown = b""
            while END_OF_SCREEN.encode() not in shown:
                shown += read(terminal)
            wait_until(lambda: not termios.tcgetattr(device)[3] & termios.ECHO, "it reads keys")
            os.write(terminal, key)
            assert process.wait(TIMEOUT) == 0
            assert termios.tcgetattr(device) == mode
        finally:
            process.kill()
            os.close(terminal)
            os.close(device)
    lines = shown.decode().removeprefix(CLEAR_SCREEN).split(END_OF_SCREEN)[0].splitlines()
    assert len(lines) < 24
    assert max(map(len, lines)) <= 80
    assert lines[0].split() == ["TOPIC", "RECORDS-PER-SECOND", "RECORDS"]
    lags = [int(line.split()[-1]) for line in lines if re.match(r"\d\d-long", line)]
    assert lags[:2] == [39, 38]
