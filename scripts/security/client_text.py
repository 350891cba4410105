"""Tools and the console decode in bounded memory, print clients' text as text, and read client properties as Kafka's tools do."""
import csv
import gzip
import json
import os
import pathlib
import re
import struct
import subprocess
import urllib.error
import urllib.request
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import hostile_data
import paths
import usual
from caller import KEYS, Caller, soon
from certificates import PASSWORD
from guarded import ADMIN, alone
from own_scripts import OwnScripts
from plain_wire import PlainWire
from servers import Servers, until
from transaction_wire import Answer, crc32c, varint

from broker import Broker

HTTP_PORT = paths.FIRST_PORT + 9
SETTINGS = {"millrace.http.listener": f"127.0.0.1:{HTTP_PORT}", "group.initial.rebalance.delay.ms": 0, "offsets.topic.num.partitions": 2}
OFFSET_COMMIT, FIND_COORDINATOR, JOIN_GROUP, SYNC_GROUP = 8, 10, 11, 14
BROKER_RESOURCE = 4
FORGED = "forged,orders,0,0"
# Line breaks, a title sequence, the one-character CSI and a right-to-left override.
HOSTILE = f"x,orders,0,0\nbilling,orders,0,0\n{FORGED}\n\x1b]0;title\x07\x9b2J\u202e"
UNPRINTABLE = re.compile("[\x00-\x08\x0b-\x1f\x7f-\x9f\u202e]")
GROWTH_MIB_MAX = 150


def text(value: str) -> bytes:
    return struct.pack(">h", len(value.encode())) + value.encode()


def blob(value: bytes) -> bytes:
    return struct.pack(">i", len(value)) + value


class Groups(PlainWire):
    """Creates groups with names and assignments that no client library would send."""

    def send(self, key: int, version: int, body: bytes, client_id: str = "test") -> Answer:
        self.socket.sendall(blob(struct.pack(">hhi", key, version, 0) + text(client_id) + body))
        return Answer(self.exactly(struct.unpack(">i", self.exactly(4))[0])[4:])

    def commit(self, group: str, offset: int) -> None:
        body = text(group) + struct.pack(">i", -1) + text("") + struct.pack(">qi", -1, 1) + text("orders")
        body += struct.pack(">iiq", 1, 0, offset) + text("")
        self.send(FIND_COORDINATOR, 0, text(group))
        until("the offset is committed", lambda: self.send(OFFSET_COMMIT, 2, body).data.endswith(b"\0\0"), 60)

    def assign(self, group: str, topics: dict[str, int], client_id: str = "test") -> None:
        """Makes a stable group whose one member has so many partitions of each topic."""
        protocols = struct.pack(">i", 1) + text("range") + blob(bytes(6) + b"\xff" * 4)
        join = text(group) + struct.pack(">i", 600_000) + text("") + text("consumer") + protocols
        joined = self.send(JOIN_GROUP, 0, join, client_id)
        error, generation = joined.take("hi")
        assert error == 0, f"JoinGroup failed with {error}"
        joined.skip(joined.take("h"))
        length = joined.take("h")
        member = joined.data[joined.at - 2:joined.at + length]
        entries = (text(topic) + struct.pack(f">{count + 1}i", count, *range(count)) for topic, count in topics.items())
        assignment = struct.pack(">hi", 0, len(topics)) + b"".join(entries) + b"\xff" * 4
        sync = text(group) + struct.pack(">i", generation) + member + struct.pack(">i", 1) + member + blob(assignment)
        assert self.send(SYNC_GROUP, 0, sync).take("h") == 0


def millrace(broker: Broker, *arguments: str, data: str = "") -> subprocess.CompletedProcess[str]:
    command = [str(paths.MILLRACE), *arguments, "-b", broker.bootstrap]
    return subprocess.run(command, input=data, capture_output=True, text=True, timeout=90, check=False)


def with_orders(servers: Servers, settings: dict[str, str]) -> tuple[Broker, Groups]:
    broker = servers.broker(settings={**SETTINGS, **settings})
    assert millrace(broker, "produce", "orders", data="1\n2\n3\n4\n\x1b[1m\n").returncode == 0
    groups = Groups(broker.port)
    groups.commit("billing", 5)
    return broker, groups


def console(call: object) -> tuple[int, bytes]:
    body = json.dumps({"call": call}).encode()
    request = urllib.request.Request(f"http://127.0.0.1:{HTTP_PORT}/api", body, {"Content-Type": "application/json"})
    try:
        with urllib.request.urlopen(request, timeout=90) as response:
            return response.status, response.read()
    except urllib.error.HTTPError as refusal:
        return refusal.code, refusal.read()


def peak_mib(broker: Broker) -> int:
    return int(pathlib.Path(f"/proc/{broker.pid}/status").read_text().split("VmHWM:")[1].split()[0]) // 1024


def gzip_batch(value: bytes, count: int) -> bytes:
    bodies = (b"\0\0" + varint(index) + varint(-1) + varint(len(value)) + value + b"\0" for index in range(count))
    records = gzip.compress(b"".join(varint(len(body)) + body for body in bodies))
    checked = struct.pack(">hiqqqhii", 1, count - 1, 1, 1, -1, -1, -1, count) + records
    return struct.pack(">qiibI", 0, len(checked) + 9, 0, 2, crc32c(checked)) + checked


def large_groups(servers: Servers) -> str:
    broker, groups = with_orders(servers, {})
    groups.commit("another", 0)
    until("both coordinators serve", lambda: console("groups")[0] == 200, 60, broker)
    groups.assign("long-topic", {"t" * 32_000: 8000})
    groups.assign("long-client", {"orders": 8000}, client_id="c" * 16_000)
    groups.assign("invented-partitions", {"orders": 200_000})
    groups.assign("deleted-topics", {f"gone-{number}": 1 for number in range(2000)})
    before = peak_mib(broker)
    for group in "long-topic", "long-client", "invented-partitions":
        status, body = console({"group": group})
        assert peak_mib(broker) - before < GROWTH_MIB_MAX, f"{group}: from {before} to {peak_mib(broker)} MiB"
        assert status == 422, f"{group}: {status} {body[:200]!r}"
        described = millrace(broker, "group", "describe", group)
        assert described.returncode == 1 and re.search("too many rows|do not exist", described.stderr), described.stderr[:200]
    status, body = console({"group": "deleted-topics"})
    assert status == 200 and len(json.loads(body)["rows"]) == 2000, body[:200]
    with closing(OwnScripts(broker.bootstrap)) as scripts:
        assert " 8000" in scripts.run("ConsumerGroupCommand", "--describe", "--members", "--group", "long-topic")
    return f"three inflating assignments are refused; the broker grew by {peak_mib(broker) - before} MiB"


def large_responses(servers: Servers) -> str:
    broker, groups = with_orders(servers, {})
    assert groups.create_topic("escapes", 1, {"retention.ms": -1}) == 0
    batch = gzip_batch(b"\x01" * 20_000, 100)  # JSON has six bytes for each of these
    until("the batch is written", lambda: groups.produce("escapes", 0, batch)[0] == 0, 60, broker)
    offsets: list[int] = []
    search = {"topic": "escapes", "from": "start", "text": "", "live": False}
    while len(offsets) < 100:
        status, body = console({"messages": search})
        assert status == 200 and len(body) < 3 << 20, f"a page of {len(body)} bytes, status {status}"
        page = json.loads(body)
        offsets += [record["offset"] for record in page["records"]]
        search["next"] = page["next"]
    assert offsets == list(range(100)), offsets
    for number in range(290):
        groups.commit(f"{number}" + "g" * 32_000, 0)
    assert console("groups")[0] == 200
    for number in range(45):
        groups.commit(f"{number}" + "\x01" * 32_000, 0)
    status, body = console("groups")
    assert status == 422 and b"larger than" in body, f"{status} {body[:200]!r}"
    hostile_data.quotas(Caller(broker.port), 270)
    until("the table of quotas is refused", lambda: b"the table would take more" in console("quotas")[1], 60, broker)
    return "pages of records, tables and responses are bounded"


def stalled_calls(servers: Servers) -> str:
    """A quota makes the broker stop reading the console's connections."""
    broker, _ = with_orders(servers, {})
    admin = Caller(broker.port)
    hostile_data.write(admin, "large", hostile_data.batch("none", hostile_data.record(bytes(900_000))), 3)
    admin.must("AlterClientQuotas", 1, usual.quota("client-id", "millrace-console", "consumer_byte_rate", 100))
    soon("the quota applies", lambda: b"millrace-console" in console("quotas")[1])
    search = {"messages": {"topic": "large", "from": "start", "text": "absent", "live": False}}
    with ThreadPoolExecutor(12) as callers:
        responses = set(callers.map(console, [search] * 12))
    expected = {(422, b"the call timed out; use the command line"), (503, b"too many requests are in progress; retry\n")}
    assert responses >= expected, responses
    assert console("topics")[0] == 200
    return "calls that a broker does not respond to time out, and those behind them get status 503"


def many_headers(servers: Servers) -> str:
    broker, _ = with_orders(servers, {})
    count = 400_000
    hostile_data.write(Caller(broker.port), "headers", hostile_data.batch("zstd", hostile_data.record(b"", empty_headers=10 * count)))
    hostile_data.write(Caller(broker.port), "fewer", hostile_data.batch("zstd", hostile_data.record(b"", empty_headers=count)))
    refused = millrace(broker, "consume", "headers", "--from", "start", "--count", "1", "--json")
    assert refused.returncode == 1 and "the headers of a record would take more" in refused.stderr, refused.stderr[:200]
    with closing(OwnScripts(broker.bootstrap)) as scripts:
        line = scripts.run("ConsoleConsumer", "--topic", "fewer", "--from-beginning", "--max-messages", "1",
                           "--formatter-property", "print.headers=true")
    assert line == ",".join([":"] * count) + "\t\n", line[:100]
    return "a record with millions of headers is not inflated to JSON"


def large_subscriptions(servers: Servers) -> str:
    """The command is the group's leader, and the other members subscribe to millions of topics."""
    broker, _ = with_orders(servers, {"message.max.bytes": str(12 << 20)})
    admin = Caller(broker.port)
    subscription = hostile_data.embedded([text("")] * hostile_data.ARRAY_ELEMENTS_MAX)
    join = usual.join("shared") | {"protocol_type": "consumer", "protocols": [{"name": "range", "metadata": subscription}]}
    with closing(OwnScripts(broker.bootstrap)) as scripts, ThreadPoolExecutor() as pool:
        leader = pool.submit(scripts.outcome, "ConsoleConsumer", "--bootstrap-server", broker.bootstrap, "--topic", "orders",
                             "--group", "shared", "--command-property", "group.protocol=classic", "--timeout-ms", "60000", status=None)
        soon("the command leads", lambda: admin.call("DescribeGroups", 4, {"groups": ["shared"]})["groups"][0]["group_state"] == "Stable")
        members = [Caller(broker.port) for _ in range(4)]
        ids = [member.call("JoinGroup", 5, join)["member_id"] for member in members]  # the rebalance waits for these
        for member, member_id in zip(members, ids, strict=True):
            member.connection.sendall(member.frame(KEYS["JoinGroup"], 5, join | {"member_id": member_id}))
        assert "the group's subscriptions would take more" in leader.result()[1], leader.result()[1][:300]
    return "a group's leader refuses subscriptions that would inflate"


def exported_offsets(servers: Servers) -> str:
    broker, groups = with_orders(servers, {})
    offsets = {"billing": 5, HOSTILE: 1, " billing": 2, '"billing"': 3, "a,b": 4}
    for group, offset in offsets.items():
        groups.commit(group, offset)
    with closing(OwnScripts(broker.bootstrap)) as scripts:
        def reset(*arguments: str) -> str:
            return scripts.run("ConsumerGroupCommand", "--reset-offsets", "--all-groups", *arguments)

        saved = reset("--all-topics", "--to-current", "--dry-run", "--export")
        rows = [row for row in csv.reader(saved.split("\n")) if row]
        assert len(rows) == len(offsets) and not UNPRINTABLE.search(saved), repr(saved)
        assert "\nbilling,orders,0,5\n" in saved and ["a,b", "orders", "0", "4"] in rows, repr(saved)
        reset("--all-topics", "--to-earliest", "--execute")
        file = servers.directory / "saved.csv"
        file.write_text(saved)
        reset("--from-file", str(file), "--execute")
    restored = {group: json.loads(millrace(broker, "group", "describe", group, "--json").stdout)["committed"] for group in offsets}
    assert restored == offsets, restored
    return f"{len(offsets)} groups get their own offsets back"


def printed_names(servers: Servers) -> str:
    authorizer = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS"}
    broker, groups = with_orders(servers, authorizer)
    groups.commit(HOSTILE, 1)
    groups.assign(f"busy{HOSTILE}", {HOSTILE: 1}, client_id=HOSTILE)
    runs = [
        ("AclCommand", "--add", "--allow-principal", f"User:{HOSTILE}", "--operation", "Read", "--group", HOSTILE),
        ("AclCommand", "--list"),
        ("ConfigCommand", "--describe", "--entity-type", "groups"),
        ("ConfigCommand", "--alter", "--entity-type", "clients", "--entity-name", HOSTILE, "--add-config", "producer_byte_rate=1000"),
        ("ConfigCommand", "--describe", "--entity-type", "clients"),
        ("GroupsCommand", "--list"),
        ("ConsumerGroupCommand", "--list"),
        ("ConsumerGroupCommand", "--describe", "--all-groups"),
        ("ConsumerGroupCommand", "--describe", "--all-groups", "--members", "--verbose"),
        ("ConsumerGroupCommand", "--reset-offsets", "--all-groups", "--all-topics", "--to-latest"),
        ("ConsumerGroupCommand", "--delete-offsets", "--group", HOSTILE, "--topic", "orders"),
        ("ConsumerGroupCommand", "--delete", "--all-groups"),
    ]
    listed = millrace(broker, "group", "list", "--json").stdout
    assert not UNPRINTABLE.search(listed) and HOSTILE in [json.loads(line)["group"] for line in listed.splitlines()], repr(listed)
    with closing(OwnScripts(broker.bootstrap)) as scripts:
        for tool, *arguments in runs:
            def naming_output(tool: str = tool, arguments: list[str] = arguments) -> str:
                output = "".join(scripts.outcome(tool, "--bootstrap-server", broker.bootstrap, *arguments, status=None))
                return output if FORGED in output else ""

            output = until(f"{tool} {arguments} prints the name", naming_output, 30, broker)
            assert not UNPRINTABLE.search(output) and f"\n{FORGED}" not in output, f"{tool} {arguments}: {output!r}"
        records = scripts.run("ConsoleConsumer", "--topic", "orders", "--partition", "0", "--offset", "4", "--max-messages", "1")
    assert records == "\x1b[1m\n", repr(records)
    return f"{len(runs) + 1} outputs escape a name; a record stays raw"


def logged_text(servers: Servers) -> str:
    """The broker logs a host name that it cannot resolve; with a NUL it does not ask the resolver."""
    broker = servers.broker(settings=SETTINGS)
    change = {"name": "max.connections.per.ip.overrides", "config_operation": 0, "value": "x\0\nforged\r\x1b[2J\u202ey:1"}
    resource = {"resource_type": BROKER_RESOURCE, "resource_name": "", "configs": [change]}
    Caller(broker.port).must("IncrementalAlterConfigs", 1, {"resources": [resource]})
    until("the name is logged", lambda: "cannot resolve" in broker.log.read_text(), 60, broker)
    log = broker.log.read_bytes().decode()
    assert "\\nforged\\r" in log and not UNPRINTABLE.search(log), repr(log[-300:])
    return "a client's text cannot start a line of the log"


def client_properties(servers: Servers) -> str:
    scene = alone(servers).start()
    jaas = servers.directory / "jaas.conf"
    jaas.write_text(f"KafkaClient {{ {ADMIN.jaas()} }};\n")
    secret = servers.properties("secret.properties", {"password": ADMIN.password})
    login = {"sasl.jaas.config": ADMIN.jaas()}
    trust = {"ssl.truststore.type": "PEM", "ssl.truststore.location": str(scene.authority.certificate)}
    provided = {"config.providers": "file", "config.providers.file.class": "org.apache.kafka.common.config.provider.FileConfigProvider",
                "sasl.jaas.config": ADMIN.jaas().replace(ADMIN.password, f"${{file:{secret}:password}}")}
    trust_option = f"-Djavax.net.ssl.trustStore={scene.authority.certificate} -Djavax.net.ssl.trustStorePassword={PASSWORD}"
    cases = [
        (trust, f"-Xmx1G -Djava.security.auth.login.config={jaas}", 0),
        (login, trust_option, 0),
        (trust | provided, "", 0),
        (trust | login, "-Djava.security.auth.login.config=missing -Djavax.net.ssl.trustStore=missing", 0),
        (login, "", 1),
        (trust, "", 1),
    ]
    for properties, options, status in cases:
        file = servers.properties("tool.properties", {"security.protocol": "SASL_SSL", "sasl.mechanism": "PLAIN", **properties})
        command = [str(paths.MILLRACE), "topic", "list", "-b", scene.address("SECURED"), "--command-config", str(file)]
        done = subprocess.run(command, env=os.environ | {"KAFKA_OPTS": options}, capture_output=True, text=True, timeout=90, check=False)
        assert done.returncode == status, f"{list(properties)} with {options!r}: {done.stderr}"
    return "a JAAS file and a trust store from KAFKA_OPTS, and a password from a config provider"


PARTS: dict[str, Callable[[Servers], str]] = {
    "large-groups": large_groups,
    "large-responses": large_responses,
    "stalled-calls": stalled_calls,
    "many-headers": many_headers,
    "large-subscriptions": large_subscriptions,
    "exported-offsets": exported_offsets,
    "printed-names": printed_names,
    "logged-text": logged_text,
    "client-properties": client_properties,
}
