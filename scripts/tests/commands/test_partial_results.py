"""With a broker unreachable or a partition offline, Millrace's commands print the rest and name what is missing."""

import os
import subprocess

import pytest

import paths
from harness import BROKER, TIMEOUT, Node, wait_until
from tests.commands.command_line import CommandLine, json_lines
from tests.commands.kafka_scripts import Scripts

CORRUPT = 3


@pytest.fixture
def node_type():
    return Node


@pytest.fixture
def shell(cluster):
    """Each of two brokers has one partition of `orders`. The first has a record, and coordinates `billing`."""
    [first] = cluster.start(settings={"offsets.topic.num.partitions": 1})
    shell = CommandLine(cluster.directory, f"-b {first.address}")
    shell.run("produce orders", "kept\n")
    shell.run("consume orders -g billing --until end")
    cluster.start(1, roles=BROKER)
    Scripts(cluster.directory, first).run("topics --alter --topic orders --partitions 2 --replica-assignment 1,2")
    wait_until(lambda: shell.column("topic describe orders", "end") == [1, 0], "both partitions have leaders")
    shell.run("group reset billing -t orders --to end --execute")
    return shell


def test_commands_name_an_unreachable_broker(cluster, shell):
    second = cluster.node(2)
    second.settings["advertised.listeners"] = f"PLAINTEXT://{second.host}:{cluster.reserve_port()}"
    second.restart()
    cluster.admin.wait_for_isr("orders", {2}, partition=1)
    for command, column, expected in (
        ("topic describe orders", "end", [1, None]),
        ("topic size orders", "partitions", [2]),
        ("group list", "group", ["billing"]),
        ("group describe billing", "lag", [0, None]),
        ("consume orders --last 5", "value", ["kept"]),
        ("consume orders --until end", "value", ["kept"]),
    ):
        rows = json_lines(shell.fails(f"{command} --json", "broker 2", "Connection refused"))
        assert [row[column] for row in rows] == expected, command
    assert b"billing" in shell.fails("top -n 1 --interval 1", "broker 2")


def test_commands_name_an_offline_partition(cluster, shell):
    cluster.node(2).stop()
    wait_until(lambda: shell.column("topic list", "offline")[-1] == 1, "the partition is offline")
    assert shell.column("topic describe orders", "end") == [1, None]
    for options in ("--last 5", "--until end"):
        assert shell.fails(f"consume orders {options}", "were not read: orders-1") == b"kept\n"
    assert shell.fails("consume orders -p 1 --until end", "were not read: orders-1") == b""
    shell.fails("group reset billing --to start", '"orders-1" have no leader')
    assert shell.run("consume orders -n 1") == "kept\n"


def test_a_command_fails_if_its_report_cannot_be_written(cluster):
    [node] = cluster.start()
    shell = CommandLine(cluster.directory, f"-b {node.address}")
    shell.create("orders")
    for line in ("cluster status", "cluster maintenance list", "cluster balance", "migrate check", "topic --help"):
        with open("/dev/full", "wb") as full_disk:
            result = subprocess.run(
                shell.command(line), stdout=full_disk, stderr=subprocess.PIPE, env=shell.environment, timeout=TIMEOUT
            )
        assert result.returncode == 1, result
        assert b"cannot write: No space left on device" in result.stderr, result


def test_log_verify_reports_corruption_although_its_reader_has_gone(cluster):
    [node] = cluster.start()
    CommandLine(cluster.directory, f"-b {node.address}").run("produce orders", "original\n")
    node.stop()
    [segment] = node.data.glob("orders-0/*.log")
    segment.write_bytes(segment.read_bytes().replace(b"original", b"modified"))
    reader, writer = os.pipe()
    os.close(reader)
    with open(writer, "wb") as closed_pipe:
        result = subprocess.run([paths.MILLRACE, "log", "verify", node.data], stdout=closed_pipe, timeout=TIMEOUT)
    assert result.returncode == CORRUPT
