"""Tools and the console decode in bounded memory, print clients' text as text, and read client properties."""

import csv
import json
import re
import struct
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from certificates import PASSWORD
from harness import KIB, MIB, hostile_data, http_client, json_rows, messages, millrace, wait_until
from harness.hostile_data import assigned, batch, embedded, record
from harness.secured_cluster import ADMIN, SETTINGS
from tests.security.waits import wait_for_group, wait_for_log

pytestmark = pytest.mark.usefixtures("millrace_only")

FORGED = "forged,orders,0,0"
# Line breaks, a title sequence, the one-character CSI and a right-to-left override.
HOSTILE = f"x,orders,0,0\nbilling,orders,0,0\n{FORGED}\n\x1b]0;title\x07\x9b2J\u202e"
UNPRINTABLE = re.compile("[\x00-\x08\x0b-\x1f\x7f-\x9f\u202e]")
MAX_GROWTH = 150 * MIB
OK, UNPROCESSABLE, UNAVAILABLE = 200, 422, 503


def start_with_orders(cluster, settings=None):
    """One node with the topic `orders`, which the group `billing` has consumed."""
    (node,) = cluster.start(settings={"offsets.topic.num.partitions": 2, **(settings or {})})
    millrace("produce", "orders", "-b", node.address, data="1\n2\n3\n4\n\x1b[1m\n")
    commit(node, {"billing": 5})
    return node


def commit(node, offsets_by_group):
    with node.connect() as connection:
        for group, offset in offsets_by_group.items():
            wait_for_group(connection, group)
            topics = [{"name": "orders", "partitions": [{"committed_offset": offset, "committed_metadata": ""}]}]
            request = {"group_id": group, "generation_id_or_member_epoch": -1, "topics": topics}
            connection.checked_call("OffsetCommit", 2, request)


def assign(node, group, partition_counts, client_id="test"):
    """Creates a stable group whose one member has so many partitions of each topic, whether they exist or not."""
    join = messages.join_group(group) | {
        "protocol_type": "consumer",
        "protocols": [{"name": "range", "metadata": embedded([])}],
    }
    assignment = embedded([assigned(topic, range(count)) for topic, count in partition_counts.items()])
    with node.connect(client_id=client_id) as connection:
        wait_for_group(connection, group)
        joined = connection.checked_call("JoinGroup", 0, join)
        member = {"member_id": joined["member_id"]}
        sync = {"group_id": group, "generation_id": joined["generation_id"], **member}
        connection.checked_call("SyncGroup", 0, sync | {"assignments": [member | {"assignment": assignment}]})


def console(node, call):
    return http_client.request(node.http_address, "/api", {"call": call})


def peak_rss(node):
    return int(Path(f"/proc/{node.pid}/status").read_text().split("VmHWM:")[1].split()[0]) * KIB


def write_properties(file, properties):
    file.write_text("".join(f"{name}={value}\n" for name, value in properties.items()))
    return file


def test_assignments_that_would_inflate_are_refused(cluster, own_scripts):
    node = start_with_orders(cluster)
    commit(node, {"another": 0})
    wait_until(lambda: console(node, "groups").status == OK, "both coordinators are ready")
    assign(node, "long-topic", {"t" * 32_000: 8000})
    assign(node, "long-client", {"orders": 8000}, client_id="c" * 16_000)
    assign(node, "invented-partitions", {"orders": 200_000})
    assign(node, "deleted-topics", {f"gone-{number}": 1 for number in range(2000)})
    before = peak_rss(node)
    for group in ("long-topic", "long-client", "invented-partitions"):
        status, body = console(node, {"group": group})
        assert peak_rss(node) - before < MAX_GROWTH, group
        assert status == UNPROCESSABLE, f"{group}: {body[:200]}"
        described = millrace("group", "describe", group, "-b", node.address, status=1)
        assert re.search("too many rows|do not exist", described.stderr)
    status, body = console(node, {"group": "deleted-topics"})
    assert status == OK, body[:200]
    assert len(json.loads(body)["rows"]) == 2000
    own_scripts.bootstrap = node.address
    assert " 8000" in own_scripts.run("ConsumerGroupCommand", "--describe", "--members", "--group", "long-topic")


@pytest.mark.long
def test_pages_tables_and_responses_of_the_console_are_bounded(cluster):
    node, count = start_with_orders(cluster), 100
    value = b"\x01" * 20_000  # JSON has six bytes for each of these
    hostile_data.write(node, "escapes", batch("gzip", b"".join(record(value, index) for index in range(count)), count))
    offsets, search = [], {"topic": "escapes", "from": "start", "text": "", "live": False}
    while len(offsets) < count:
        status, body = console(node, {"messages": search})
        assert status == OK, body[:200]
        assert len(body.encode()) < 3 * MIB
        page = json.loads(body)
        offsets += [shown["offset"] for shown in page["records"]]
        search["next"] = page["next"]
    assert offsets == list(range(count))

    commit(node, {f"{number}" + "g" * 32_000: 0 for number in range(290)})
    assert console(node, "groups").status == OK
    commit(node, {f"{number}" + "\x01" * 32_000: 0 for number in range(45)})
    status, body = console(node, "groups")
    assert status == UNPROCESSABLE, body[:200]
    assert "larger than" in body

    hostile_data.quotas(node, 270)
    wait_until(lambda: "the table would take more" in console(node, "quotas").body, "the table of quotas is refused")


@pytest.mark.long
def test_stalled_console_calls_time_out_and_those_behind_them_are_refused(cluster):
    """A quota makes the broker stop reading the console's connections."""
    node, calls = start_with_orders(cluster), 12
    hostile_data.write(node, "large", batch("none", record(bytes(900_000))), copies=3)
    quota = messages.alter_quota("client-id", "millrace-console", "consumer_byte_rate", 100)
    cluster.admin.checked_call("AlterClientQuotas", 1, quota)
    wait_until(lambda: "millrace-console" in console(node, "quotas").body, "the quota applies")
    search = {"messages": {"topic": "large", "from": "start", "text": "absent", "live": False}}
    with ThreadPoolExecutor(calls) as pool:
        responses = set(pool.map(lambda _: console(node, search), range(calls)))
    assert (UNPROCESSABLE, "the call timed out; use the command line") in responses
    assert (UNAVAILABLE, "too many requests are in progress; retry\n") in responses
    assert console(node, "topics").status == OK


def test_a_record_with_millions_of_headers_is_not_inflated_to_json(cluster, own_scripts):
    node, count = start_with_orders(cluster), 400_000
    hostile_data.write(node, "headers", batch("zstd", record(b"", empty_headers=10 * count)))
    hostile_data.write(node, "fewer", batch("zstd", record(b"", empty_headers=count)))
    refused = millrace("consume", "headers", "--from", "start", "--count", 1, "--json", "-b", node.address, status=1)
    assert "the headers of a record would take more" in refused.stderr
    own_scripts.bootstrap = node.address
    options = ["--from-beginning", "--max-messages", "1", "--formatter-property", "print.headers=true"]
    line = own_scripts.run("ConsoleConsumer", "--topic", "fewer", *options)
    has_all_headers = line == ",".join([":"] * count) + "\t\n"  # too large to be shown
    assert has_all_headers, line[:100]


@pytest.mark.long
def test_a_group_leader_refuses_subscriptions_that_would_inflate(cluster, own_scripts, cleanup):
    """The command is the group's leader, and the other members subscribe to millions of topics."""
    node = start_with_orders(cluster, {"message.max.bytes": 12 * MIB})
    empty_name = struct.pack(">h", 0)
    protocols = [{"name": "range", "metadata": embedded([empty_name] * hostile_data.ARRAY_ELEMENTS_MAX)}]
    join = messages.join_group("shared") | {"protocol_type": "consumer", "protocols": protocols}
    options = ["--bootstrap-server", node.address, "--topic", "orders", "--group", "shared", "--timeout-ms", "60000"]
    options += ["--command-property", "group.protocol=classic"]

    def is_stable():
        return cluster.admin.call("DescribeGroups", 4, {"groups": ["shared"]})["groups"][0]["group_state"] == "Stable"

    with ThreadPoolExecutor() as pool:
        leader = pool.submit(own_scripts.outcome, "ConsoleConsumer", *options, status=None)
        wait_until(is_stable, "the command leads the group")
        members = [cleanup.enter_context(node.connect()) for _ in range(4)]
        ids = [member.call("JoinGroup", 5, join)["member_id"] for member in members]  # the rebalance waits for these
        for member, member_id in zip(members, ids, strict=True):
            member.send("JoinGroup", 5, join | {"member_id": member_id})
        _, errors = leader.result()
    assert "the group's subscriptions would take more" in errors


def test_exported_offsets_return_to_their_own_groups_whatever_the_names(cluster, own_scripts, directory):
    node = start_with_orders(cluster)
    own_scripts.bootstrap = node.address
    offsets = {"billing": 5, HOSTILE: 1, " billing": 2, '"billing"': 3, "a,b": 4}
    commit(node, offsets)

    def reset(*arguments):
        return own_scripts.run("ConsumerGroupCommand", "--reset-offsets", "--all-groups", *arguments)

    def committed(group):
        (row,) = json_rows(millrace("group", "describe", group, "--json", "-b", node.address))
        return row["committed"]

    saved = reset("--all-topics", "--to-current", "--dry-run", "--export")
    rows = [row for row in csv.reader(saved.split("\n")) if row]
    assert len(rows) == len(offsets)
    assert not UNPRINTABLE.search(saved)
    assert "\nbilling,orders,0,5\n" in saved
    assert ["a,b", "orders", "0", "4"] in rows
    reset("--all-topics", "--to-earliest", "--execute")
    assert committed("billing") == 0
    file = directory / "saved.csv"
    file.write_text(saved)
    reset("--from-file", str(file), "--execute")
    assert {group: committed(group) for group in offsets} == offsets


def test_no_exported_cell_is_a_formula_and_the_names_return(cluster, own_scripts, directory):
    [node] = cluster.start()
    own_scripts.bootstrap = node.address
    millrace("produce", "-b", node.address, "--", "-topic", data="record\n" * 9)
    groups = ["=1+1", "+1", "-1+1", "@SUM(1)", '"=1', "a;=1+1", 'e"=1+1"', "plain"]
    offsets = {group: offset for offset, group in enumerate(groups, 1)}
    for group, count in offsets.items():
        millrace("consume", f"--group={group}", "-n", count, "-b", node.address, "--", "-topic")

    def reset(*arguments):
        return own_scripts.run("ConsumerGroupCommand", "--reset-offsets", "--all-groups", *arguments)

    def committed(group):
        (row,) = json_rows(millrace("group", "describe", "--json", "-b", node.address, "--", group))
        return row["committed"]

    saved = reset("--all-topics", "--to-current", "--dry-run", "--export")
    assert not re.search(r'(?m)(^|[,;])[" ]*[-=+@]', saved), saved
    exported, resaved = directory / "exported.csv", directory / "resaved.csv"
    exported.write_text(saved)
    with resaved.open("w", newline="") as file:
        csv.writer(file, delimiter=";").writerows(csv.reader(saved.splitlines()))
    for file in (exported, resaved):
        reset("--all-topics", "--to-earliest", "--execute")
        reset("--from-file", str(file), "--execute")
        assert {group: committed(group) for group in groups} == offsets


def test_commands_escape_names_and_print_records_unchanged(cluster, own_scripts):
    authorizer = {"authorizer.class.name": SETTINGS["authorizer.class.name"], "super.users": "User:ANONYMOUS"}
    node = start_with_orders(cluster, authorizer)
    commit(node, {HOSTILE: 1})
    assign(node, f"busy{HOSTILE}", {HOSTILE: 1}, client_id=HOSTILE)
    listed = millrace("group", "list", "--json", "-b", node.address)
    assert not UNPRINTABLE.search(listed.stdout)
    assert HOSTILE in [row["group"] for row in json_rows(listed)]

    def check_name_is_escaped(tool, *arguments):
        def output_with_name():
            output = "".join(own_scripts.outcome(tool, "--bootstrap-server", node.address, *arguments, status=None))
            return FORGED in output and output

        output = wait_until(output_with_name, f"{tool} {arguments} prints the name", backoff=0.5)
        assert not UNPRINTABLE.search(output), arguments
        assert f"\n{FORGED}" not in output, arguments

    acl = ["--allow-principal", f"User:{HOSTILE}", "--operation", "Read", "--group", HOSTILE]
    quota = ["--entity-type", "clients", "--entity-name", HOSTILE, "--add-config", "producer_byte_rate=1000"]
    check_name_is_escaped("AclCommand", "--add", *acl)
    check_name_is_escaped("AclCommand", "--list")
    check_name_is_escaped("ConfigCommand", "--describe", "--entity-type", "groups")
    check_name_is_escaped("ConfigCommand", "--alter", *quota)
    check_name_is_escaped("ConfigCommand", "--describe", "--entity-type", "clients")
    check_name_is_escaped("GroupsCommand", "--list")
    check_name_is_escaped("ConsumerGroupCommand", "--list")
    check_name_is_escaped("ConsumerGroupCommand", "--describe", "--all-groups")
    check_name_is_escaped("ConsumerGroupCommand", "--describe", "--all-groups", "--members", "--verbose")
    check_name_is_escaped("ConsumerGroupCommand", "--reset-offsets", "--all-groups", "--all-topics", "--to-latest")
    check_name_is_escaped("ConsumerGroupCommand", "--delete-offsets", "--group", HOSTILE, "--topic", "orders")
    check_name_is_escaped("ConsumerGroupCommand", "--delete", "--all-groups")

    own_scripts.bootstrap = node.address
    last_record = ["--topic", "orders", "--partition", "0", "--offset", "4", "--max-messages", "1"]
    assert own_scripts.run("ConsoleConsumer", *last_record) == "\x1b[1m\n"


def test_the_text_of_a_client_cannot_start_a_line_of_the_log(cluster):
    """The broker logs a host name that it cannot resolve. One with a NUL never reaches the resolver."""
    (node,) = cluster.start()
    cluster.admin.alter_brokers({"max.connections.per.ip.overrides": "x\0\nforged\r\x1b[2J\u202ey:1"})
    wait_for_log(node, "cannot resolve")
    log = node.log.read_bytes().decode()
    assert "\\nforged\\r" in log
    assert not UNPRINTABLE.search(log)


def test_commands_take_credentials_from_kafka_opts_and_from_config_providers(secured_cluster, directory):
    secured_cluster.start()
    certificate, jaas = secured_cluster.authority.certificate, directory / "jaas.conf"
    jaas.write_text(f"KafkaClient {{ {ADMIN.jaas()} }};\n")
    secret = write_properties(directory / "secret.properties", {"password": ADMIN.password})
    credentials = {"sasl.jaas.config": ADMIN.jaas()}
    trust = {"ssl.truststore.type": "PEM", "ssl.truststore.location": certificate}
    provided = {
        "config.providers": "file",
        "config.providers.file.class": "org.apache.kafka.common.config.provider.FileConfigProvider",
        "sasl.jaas.config": ADMIN.jaas().replace(ADMIN.password, f"${{file:{secret}:password}}"),
    }

    def list_topics(properties, kafka_opts="", status=0):
        protocol = {"security.protocol": "SASL_SSL", "sasl.mechanism": "PLAIN"}
        file = write_properties(directory / "tool.properties", protocol | properties)
        options = ["-b", secured_cluster.address("SECURED"), "--command-config", file]
        millrace("topic", "list", *options, environment={"KAFKA_OPTS": kafka_opts}, status=status)

    list_topics(trust, f"-Xmx1G -Djava.security.auth.login.config={jaas}")
    list_topics(credentials, f"-Djavax.net.ssl.trustStore={certificate} -Djavax.net.ssl.trustStorePassword={PASSWORD}")
    list_topics(trust | provided)
    list_topics(trust | credentials, "-Djava.security.auth.login.config=missing -Djavax.net.ssl.trustStore=missing")
    list_topics(credentials, status=1)
    list_topics(trust, status=1)
