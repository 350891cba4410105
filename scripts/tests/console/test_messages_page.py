"""The console's list of messages: its order, pages, decodings and downloads. The schema registry is a mock with TLS."""

import base64
import contextlib
import json
import random
import ssl
import struct
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from confluent_kafka import Producer
from playwright.sync_api import expect

from certificates import Authority
from harness import TIMEOUT
from harness.connection import HOST
from tests.console.console_page import api, cells, check_layouts, downloaded, go, open_console, shows, submit, visit

REGISTRY_SECRET = "registry-secret"
REGISTRY_USER_INFO = f"console:{REGISTRY_SECRET}"
ORDER_SCHEMA = {
    "type": "record",
    "name": "Order",
    "fields": [{"name": "id", "type": "long"}, {"name": "item", "type": "string"}],
}
KNOWN_ID, UNKNOWN_ID, HANGING_ID, UNCACHED_ID = 1, 2, 3, 102
ORDER = b"\x96\x01\x0cteapot"  # {"id": 75, "item": "teapot"}
PARTITIONS, RECORDS, PAGE = 7, 250, 100
FIRST_TIME_MS = 1_767_225_600_000  # 2026-01-01T00:00:00Z
LARGE = random.Random(1).randbytes(900_000)
INT64_MAX, INT64_MIN = 2**63 - 1, -(2**63)


class Registry(ThreadingHTTPServer):
    def __init__(self, port, authority):
        super().__init__((HOST, port), RegistryHandler)
        self.url = f"https://{HOST}:{port}"
        self.authority = authority
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(authority.sign("registry", "/CN=registry"))
        self.socket = tls.wrap_socket(self.socket, server_side=True)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def stop(self):
        self.shutdown()
        self.server_close()


class RegistryHandler(BaseHTTPRequestHandler):
    def do_GET(self):
        path = self.path.partition("?")[0]
        if self.headers["Authorization"] != f"Basic {base64.b64encode(REGISTRY_USER_INFO.encode()).decode()}":
            self.send_error(401)
        elif path == f"/schemas/ids/{KNOWN_ID}":
            body = json.dumps({"schema": json.dumps(ORDER_SCHEMA)}).encode()
            self.send_response(200)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)
        elif path == f"/schemas/ids/{HANGING_ID}":
            self.rfile.read()  # until the client gives up
        else:
            self.send_error(404)

    def log_message(self, *_):
        pass


@pytest.fixture
def registry(cluster):
    registry = Registry(cluster.reserve_port(), Authority(cluster.directory / "certificates"))
    yield registry
    registry.stop()


@pytest.fixture
def node(cluster, registry):
    prefix = "millrace.console.schema.registry"
    settings = {
        "log.retention.ms": -1,
        f"{prefix}.url": registry.url,
        f"{prefix}.ssl.truststore.type": "PEM",
        f"{prefix}.ssl.truststore.location": registry.authority.certificate,
        f"{prefix}.basic.auth.user.info": REGISTRY_USER_INFO,
    }
    [node] = cluster.start(settings=settings)
    for topic in ("events", "orders", "later", "hanging", "large"):
        cluster.admin.create_topic(topic, PARTITIONS)
    with contextlib.closing(Producer(cluster.client_config() | {"compression.type": "lz4"})) as producer:
        produce_events(producer)
        produce_framed(producer)
        producer.produce("large", LARGE, partition=0)
        assert producer.flush(TIMEOUT) == 0
    return node


def framed(schema_id, data):
    return struct.pack(">xi", schema_id) + data


def produce_events(producer):
    """Record N has the key N and is N seconds younger than the first. The partitions differ in size, and one is
    empty."""
    partitions = random.Random(2).choices(range(PARTITIONS - 1), weights=[30, 10, 5, 3, 1, 1], k=RECORDS)
    for number, partition in enumerate(partitions):
        value = json.dumps({"event": f"number {number}", "page": "/checkout"})
        producer.produce("events", value, struct.pack(">q", number), partition, timestamp=FIRST_TIME_MS + 1000 * number)


def produce_framed(producer):
    orders = {
        "unknown": framed(UNKNOWN_ID, ORDER),
        "corrupt": framed(KNOWN_ID, ORDER + b"extra"),
        "valid": framed(KNOWN_ID, ORDER),
    }
    for key, order in orders.items():
        producer.produce("orders", order, key, 0, headers={"source": "checkout"})
    producer.produce("later", framed(UNCACHED_ID, ORDER), partition=0)
    producer.produce("hanging", framed(HANGING_ID, ORDER), partition=0)


def search(node, topic, start="start", **arguments):
    """Returns the records."""
    status, body = api(node, {"messages": {"topic": topic, "text": "", "from": start, "live": False} | arguments})
    assert status == 200, body
    return json.loads(body)["records"]


def descending(first, last=0):
    return [str(number) for number in range(first, last - 1, -1)]


def test_a_search_continues_from_any_offsets(node):
    oldest = search(node, "events", partition=0)
    assert [record["offset"] for record in oldest[:3]] == [0, 1, 2]
    assert "decoded" not in oldest[0]
    extreme = search(node, "events", order="newest", next={"0": INT64_MAX, "1": INT64_MIN, "99": 5})
    assert extreme and all(record["partition"] != 1 for record in extreme)
    # As for a partition that was offline during the earlier pages.
    assert search(node, "events", partition=1, next={"0": 5})[0]["offset"] == 0
    assert search(node, "events", start="2", partition=1, next={"0": 5}, order="newest")[0]["offset"] == 2


def test_the_configs_hide_the_password_of_the_registry(node):
    status, configs = api(node, {"configs": ["broker", "1"]})
    assert status == 200 and "basic.auth.user.info" in configs
    assert REGISTRY_SECRET not in configs


def test_a_download_of_an_absent_record_is_refused(node):
    for offset in (-1, 1, INT64_MAX):
        absent = {"topic": "large", "partition": 0, "offset": offset, "part": "value"}
        assert api(node, {"download": absent}) == (422, f"partition 0 has no record at offset {offset}")


def test_a_registry_that_hangs_is_the_error_of_the_record(node):
    [record] = search(node, "hanging", start="end", order="newest", text="teapot", valueDecoding="auto")
    assert "no response within 3 s" in record["decoded"]["value"]["error"]


def load_all(page):
    """A page may have fewer records on a slow machine."""
    status = page.get_by_role("status")
    expect(status).to_contain_text("record")
    while "up to" in (before := status.inner_text()):
        page.get_by_role("button", name="Older records").click()
        expect(status).not_to_have_text(before)
        expect(page.locator("button:disabled")).to_have_count(0)


def check_pages(page):
    visit(page, "topic/events")
    expect(cells(page, "value").first).to_contain_text(f"number {RECORDS - 1}")
    page.get_by_label("Key as").select_option("int64")
    expect(cells(page, "key").first).to_have_text(str(RECORDS - 1))
    assert cells(page, "key").count() < 2 * PAGE
    check_layouts(page, "newest")
    load_all(page)
    expect(cells(page, "key")).to_have_text(descending(RECORDS - 1))


def check_filter_in_address(page):
    submit(page, "Search", text="NUMBER 1", **{"from": "2026-01-01T00:00:20"})
    found = [*descending(19, 10), "1"]
    expect(cells(page, "key")).to_have_text(found)
    page.reload()
    expect(cells(page, "key")).to_have_text(found)
    expect(page.get_by_label("Contains")).to_have_value("NUMBER 1")
    page.locator("summary").nth(3).click()
    go(page, "Link to this record")
    expect(cells(page, "key").first).to_have_text(found[3])
    page.go_back()
    expect(cells(page, "key")).to_have_text(found)
    page.get_by_label("Key as").select_option("int32")
    expect(cells(page, "reason").first).to_have_text("Cannot decode the key: int32 needs 4 bytes, not 8")


def check_decoding(page):
    visit(page, "topic/orders")
    undecoded = [framed(KNOWN_ID, ORDER + b"extra").hex(" "), framed(UNKNOWN_ID, ORDER).hex(" ")]
    expect(cells(page, "value")).to_have_text(['{"id":75,"item":"teapot"}', *undecoded])
    reasons = ["5 bytes follow the end of the data", f"does not have schema {UNKNOWN_ID}"]
    expect(cells(page, "reason")).to_contain_text(reasons)
    for row in (0, 1):
        page.locator("summary").nth(row).click()
    shows(page, f"avro, schema {KNOWN_ID}")
    shows(page, "teapotex")  # the ASCII column of the bytes
    assert json.loads(downloaded(page, "Download value as JSON")) == {"id": 75, "item": "teapot"}
    check_layouts(page, "decoded")
    submit(page, "Search", text='"id":75')
    expect(cells(page, "key")).to_have_text(["valid"])
    shows(page, "only their bytes were searched")


def check_large_download(page):
    visit(page, "topic/large")
    page.locator("summary").click()
    shows(page, "Only the beginning is shown")
    assert downloaded(page, "Download value") == LARGE
    assert base64.b64decode(json.loads(downloaded(page, "Download record"))["value"]["base64"]) == LARGE


@pytest.mark.needs("browser")
def test_records_are_listed_newest_first_and_show_their_bytes_when_they_cannot_be_decoded(node, registry):
    with open_console(node) as page:
        check_pages(page)
        check_filter_in_address(page)
        check_decoding(page)
        check_large_download(page)
        registry.stop()
        visit(page, "topic/later")
        expect(cells(page, "reason")).to_contain_text("the schema registry is unavailable")
        expect(cells(page, "value")).to_have_text(framed(UNCACHED_ID, ORDER).hex(" "))
        page.locator("summary").click()
        check_layouts(page, "registry-down")
