"""Commands read files and schemas as other programs write them, and their messages name the operator's mistake."""

import contextlib
import json
import re
import subprocess
import threading
from collections.abc import Iterator, Mapping
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import unquote
from urllib.request import Request, urlopen

import pytest

import paths
from harness import BROKER, TIMEOUT, Cluster, error_codes, record_batch, wait_until
from harness.connection import HOST

SCHEMA_1 = b"\0\0\0\0\1"


def millrace(*arguments: object, data: str = "", status: int = 0) -> subprocess.CompletedProcess[str]:
    command = [str(paths.MILLRACE), *map(str, arguments)]
    done = subprocess.run(command, input=data, capture_output=True, text=True, timeout=TIMEOUT)
    assert done.returncode == status, done
    return done


@contextlib.contextmanager
def registry(responses: Mapping[str, object]) -> Iterator[str]:
    """Serves the responses by their path and query. Yields its URL."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            response = responses.get(unquote(self.path))
            body = json.dumps(response).encode()
            self.send_response(HTTPStatus.OK if response else HTTPStatus.NOT_FOUND)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    with ThreadingHTTPServer((HOST, 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield f"http://{HOST}:{server.server_port}"
        finally:
            server.shutdown()


def test_a_record_is_shown_with_the_schema_of_its_subject_and_a_note(cluster: Cluster) -> None:
    schema = {"schemaType": "JSON", "schema": json.dumps({"properties": {"count": {"type": "integer"}}})}
    value = '{"count":null}'
    with registry({"/schemas/ids/1?subject=orders-value": schema, "/schemas/ids/1": {"schema": '"int"'}}) as url:
        [node] = cluster.start(settings={"millrace.console.schema.registry.url": url})
        for topic in ("orders", "copy"):
            cluster.admin.create_topic(topic)
        with node.connect() as connection:
            assert not error_codes(connection.produce("orders", 0, record_batch([SCHEMA_1 + value.encode()] * 2)))
        consume = ["consume", "orders", "-b", node.address, "--until", "end", "--schema-registry", url]
        text, lines = millrace(*consume), millrace(*consume, "--json").stdout
        search = {"topic": "orders", "text": "", "from": "start", "live": False, "valueDecoding": "auto"}
        body, headers = json.dumps({"call": {"messages": search}}).encode(), {"content-type": "application/json"}
        with urlopen(Request(f"http://{HOST}:{node.http_port}/api", body, headers), timeout=TIMEOUT) as response:
            shown = json.load(response)["records"][0]["decoded"]["value"]
    assert text.stdout.split() == [value] * 2 and text.stderr.count("/count") == 1
    assert ["/count" in json.loads(line)["value_note"] for line in lines.splitlines()] == [True, True]
    assert shown["text"] == value and "/count" in shown["note"]
    assert not millrace("produce", "copy", "--json", "-b", node.address, data=lines).stderr


def test_offsets_are_reset_from_a_file_that_a_spreadsheet_saved(cluster: Cluster) -> None:
    [node] = cluster.start()
    cluster.admin.create_topic("orders")
    millrace("produce", "orders", "-b", node.address, data="a\nb\nc\n")
    file = cluster.directory / "offsets.csv"
    file.write_bytes("Topic;Partition;Offset;\rorders;0;2;\r".encode("utf-16"))
    reset = ["--reset-offsets", "--group", "g", "--from-file", str(file), "--dry-run", "--export"]
    millrace("generate", "scripts", cluster.directory / "bin")
    command = [f"{cluster.directory}/bin/kafka-consumer-groups.sh", "--bootstrap-server", node.address, *reset]
    assert subprocess.check_output(command, text=True, timeout=TIMEOUT).split() == ["orders,0,2"]


def test_balance_says_that_it_counts_preferred_leaders(cluster: Cluster) -> None:
    [node] = cluster.start()
    cluster.admin.create_topic("orders")
    balance = ["cluster", "balance", "--bootstrap-server", node.address]
    assert "PREFERRED_LEADERS" in millrace(*balance).stdout
    row = json.loads(millrace(*balance, "--json").stdout.splitlines()[0])
    assert (row["leaders"], row["leaders_after"]) == (1, 1)


@pytest.mark.parametrize("command", ["migrate check", "cluster balance"])
def test_a_command_names_a_controller_port(cluster: Cluster, command: str) -> None:
    [node] = cluster.start()
    done = millrace(*command.split(), "--bootstrap-server", f"{HOST}:{node.controller_port}", status=1)
    assert "this port is a controller listener" in done.stderr


def test_a_node_names_a_broker_port_among_its_controllers(cluster: Cluster) -> None:
    [running] = cluster.start()
    joining = cluster.add(BROKER)
    joining.settings = {
        "node.id": joining.id,
        "process.roles": BROKER,
        "log.dirs": joining.data,
        "listeners": f"PLAINTEXT://{joining.address}",
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.bootstrap.servers": running.address,
        "millrace.http.listener": "off",
        "millrace.shards": 1,
    }
    joining.spawn()
    wait_until(lambda: joining.log_lines(f"{running.address} is a broker listener"), "the log names the port")
    joining.kill()


def test_the_unit_lets_a_node_list_its_addresses() -> None:
    """`getifaddrs` uses netlink. Without it, the console assumes that every range of an ACL has this machine."""
    [families] = re.findall(r"(?m)^RestrictAddressFamilies=(.*)$", (paths.ROOT / "deploy/millrace.service").read_text())
    assert "AF_NETLINK" in families.split()
