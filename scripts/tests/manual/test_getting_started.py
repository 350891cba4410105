"""The commands and settings of "Getting started" work as they are printed, against a node on another machine."""

import contextlib
import os
import re
import shlex

import pytest
from confluent_kafka import Consumer, Producer

import paths
from harness import TIMEOUT, json_rows, millrace, network, run, wait_until
from harness.manual import blocks, follow, settings_in
from process import Process

pytestmark = pytest.mark.isolated

PAGE = "getting-started.md"
SERVER = 1
BOOTSTRAP = "node1:9092"
RECORDS = 100
RESOURCES = ["MILLRACE_SHARDS=2", "MILLRACE_PIN_CORES=false", "MILLRACE_JOURNAL_BYTES=8MiB"]


class Server(Process):
    """A command of the page on the machine `node1`."""

    def __init__(self, directory, words):
        super().__init__("node1", directory / "node1.log")
        path = os.pathsep.join([str(paths.MILLRACE.parent), os.environ["PATH"]])
        self._command = [*network.enter(SERVER), "env", "-C", str(directory), f"PATH={path}", *RESOURCES, *words]

    def command(self):
        return self._command


@pytest.fixture
def start(request, directory):
    network.Network([SERVER])
    hosts = directory / "hosts"
    hosts.write_text(f"127.0.0.1 localhost\n{network.address_of(SERVER)} node1 millrace\n")
    run("mount", "--bind", hosts, "/etc/hosts")

    def start_server(*words):
        server = Server(directory, words)
        server.spawn()
        request.addfinalizer(server.kill)
        wait_until(lambda: on_server("topic list", status=None).returncode == 0, "the node serves", backoff=0.2)

    return start_server


def on_server(line, **options):
    return run(*network.enter(SERVER), paths.MILLRACE, *line.split(), **options)


def rows(*arguments):
    return json_rows(millrace(*arguments, "-b", BOOTSTRAP, "--json"))


def committed_offset():
    return next(row["committed"] for row in rows("group", "describe", "billing") if row["partition"] == 0)


def follow_section(heading, directory):
    return follow("set -e\n" + "".join(blocks(heading, PAGE)), XDG_CONFIG_HOME=str(directory))


def run_application(directory):
    """Its consumer commits the first ten records, and does not advance. Returns what the operator sees meanwhile."""
    producer_settings, consumer_settings = map(settings_in, blocks("Connect an application", PAGE))
    producer = Producer(producer_settings)
    producer.produce("demo", "from the application")
    assert producer.flush(TIMEOUT) == 0
    assert millrace("consume", "demo", "-n", 2, "-b", BOOTSTRAP).stdout == "hello\nfrom the application\n"
    with contextlib.closing(Consumer(consumer_settings)) as consumer:
        consumer.subscribe(["orders"])
        messages = consumer.consume(10, TIMEOUT)
        assert [int(message.value()) for message in messages] == list(range(1, 11))
        consumer.commit(messages[-1], asynchronous=False)
        return follow_section("Find a stuck group", directory)


@pytest.mark.long
def test_a_node_is_reached_from_another_machine_and_the_daily_tasks_work(start, directory):
    command, _, first_record = blocks("Start a node that others can reach", PAGE)
    start(*shlex.split(command))
    assert follow(f"set -e\n{first_record}").endswith("hello\n")
    for heading in ("Daily tasks", "Create a topic", "When a client cannot connect"):
        follow_section(heading, directory)

    shown = run_application(directory)
    assert re.search(rf"billing .*Stable .*\b{RECORDS - 10}\b", shown), shown
    for block, expected in zip(blocks("Reset a group", PAGE), [11, RECORDS, 0], strict=True):
        follow(f"set -e\n{block}", XDG_CONFIG_HOME=str(directory))
        assert committed_offset() == expected

    follow_section("Change retention", directory)
    configs = {row["setting"]: row["value"] for row in rows("config", "get", "topic", "orders")}
    assert (configs["retention.ms"], configs["retention.bytes"]) == (str(3 * 86_400_000), str(10 << 30))
    follow_section("Delete records", directory)
    assert millrace("consume", "orders", "-n", 1, "-b", BOOTSTRAP).stdout == "51\n"
    follow_section("Add partitions", directory)
    assert len(rows("topic", "describe", "orders")) == 6


@pytest.mark.parametrize(
    ("heading", "index", "remote_address"),
    [("Run in a container", 0, None), ("Run in a container", 1, BOOTSTRAP), ("Compose", 0, "millrace:19092")],
    ids=["local", "remote", "compose"],
)
def test_the_script_of_the_image_serves_with_the_variables_of_an_example(
    start, directory, heading, index, remote_address
):
    variables = re.findall(r"(KAFKA_\w+)(?:=|: )(\S+)", blocks(heading, PAGE)[index])
    start(*map("=".join, variables), f"KAFKA_LOG_DIRS={directory}/data", str(paths.ROOT / "deploy/image/run"))
    on_server("produce demo -b localhost:9092", data="hello\n")
    if remote_address:
        assert millrace("consume", "demo", "-n", 1, "-b", remote_address).stdout == "hello\n"
    else:
        assert "local_address" in millrace("cluster", "status", "-b", BOOTSTRAP, status=3).stdout
