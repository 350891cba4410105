"""The console's list of messages: its order, its pages, its decodings and its downloads. The schema registry is a mock with TLS."""
import base64
import json
import pathlib
import random
import ssl
import struct
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import confluent_kafka
import paths
import usual
from caller import Caller
from certificates import Authority
from console_page import cells, downloaded, go, pictures, shows, submit, visit
from node_access import HTTP, browser, http
from playwright.sync_api import Page, expect
from servers import Servers

REGISTRY_ADDRESS = ("127.0.0.1", paths.FIRST_PORT + 40)
REGISTRY_USER_INFO = "console:registry-secret"
SETTINGS = {
    "millrace.http.listener": HTTP, "log.retention.ms": -1,
    "millrace.console.schema.registry.url": "https://{}:{}".format(*REGISTRY_ADDRESS),
    "millrace.console.schema.registry.ssl.truststore.type": "PEM",
    "millrace.console.schema.registry.basic.auth.user.info": REGISTRY_USER_INFO}
ORDER_SCHEMA = {"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}, {"name": "item", "type": "string"}]}
KNOWN_ID, UNKNOWN_ID, HANGING_ID = 1, 2, 3
ORDER = b"\x96\x01\x0cteapot"  # {"id": 75, "item": "teapot"}
PARTITIONS, RECORDS, PAGE = 7, 250, 100
FIRST_TIME_MS = 1_767_225_600_000  # 2026-01-01T00:00:00Z
LARGE = random.Random(1).randbytes(900_000)


class Registry(ThreadingHTTPServer):
    def __init__(self, key_and_chain: pathlib.Path) -> None:
        super().__init__(REGISTRY_ADDRESS, RegistryHandler)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(key_and_chain)
        self.socket = tls.wrap_socket(self.socket, server_side=True)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def stop(self) -> None:
        self.shutdown()
        self.server_close()


class RegistryHandler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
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

    def log_message(self, *_: object) -> None:
        pass


def framed(schema_id: int, data: bytes) -> bytes:
    return struct.pack(">xi", schema_id) + data


def write_records(bootstrap: str) -> None:
    """Record N of `events` has the key N and is N seconds younger than the first. Its partitions differ in size, and one is empty."""
    producer = confluent_kafka.Producer({"bootstrap.servers": bootstrap, "log_level": 0, "compression.type": "lz4"})
    partitions = random.Random(2).choices(range(PARTITIONS - 1), weights=[30, 10, 5, 3, 1, 1], k=RECORDS)
    for number, partition in enumerate(partitions):
        value = json.dumps({"event": f"number {number}", "page": "/checkout"})
        producer.produce("events", value, struct.pack(">q", number), partition, timestamp=FIRST_TIME_MS + 1000 * number)
    orders = {"unknown": framed(UNKNOWN_ID, ORDER), "corrupt": framed(KNOWN_ID, ORDER + b"extra"), "valid": framed(KNOWN_ID, ORDER)}
    for key, order in orders.items():
        producer.produce("orders", order, key, 0, headers={"source": "checkout"})
    producer.produce("later", framed(UNKNOWN_ID + 100, ORDER), partition=0)
    producer.produce("hanging", framed(HANGING_ID, ORDER), partition=0)
    producer.produce("large", LARGE, partition=0)
    assert producer.flush(90) == 0


def search(topic: str, **arguments: object) -> dict[str, Any]:
    call = {"topic": topic, "text": "", "from": "start", "live": False} | arguments
    status, body = http("/api", {"call": {"messages": call}})
    assert status == 200, body
    return json.loads(body)


def descending(first: int, last: int = 0) -> list[str]:
    return [str(number) for number in range(first, last - 1, -1)]


def load_all(page: Page) -> None:
    """A page may have fewer records on a slow machine."""
    status = page.get_by_role("status")
    expect(status).to_contain_text("record")
    while "up to" in (before := status.inner_text()):
        page.get_by_role("button", name="Older records").click()
        expect(status).not_to_have_text(before)
        expect(page.locator("button:disabled")).to_have_count(0)


def page_through(servers: Servers, page: Page) -> None:
    visit(page, "topic/events")
    expect(cells(page, "value").first).to_contain_text(f"number {RECORDS - 1}")
    page.get_by_label("Key as").select_option("int64")
    expect(cells(page, "key").first).to_have_text(str(RECORDS - 1))
    assert cells(page, "key").count() < 2 * PAGE
    pictures(servers.directory, page, "newest")
    load_all(page)
    expect(cells(page, "key")).to_have_text(descending(RECORDS - 1))


def filter_by_address(page: Page) -> None:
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


def decode(servers: Servers, page: Page) -> None:
    visit(page, "topic/orders")
    values = ['{"id":75,"item":"teapot"}', framed(KNOWN_ID, ORDER + b"extra").hex(" "), framed(UNKNOWN_ID, ORDER).hex(" ")]
    expect(cells(page, "value")).to_have_text(values)
    expect(cells(page, "reason")).to_contain_text(["5 bytes follow the end of the data", f"does not have schema {UNKNOWN_ID}"])
    for row in (0, 1):
        page.locator("summary").nth(row).click()
    shows(page, f"avro, schema {KNOWN_ID}")
    shows(page, "teapotex")  # the ASCII column of the bytes
    assert json.loads(downloaded(page, "Download value as JSON")) == {"id": 75, "item": "teapot"}
    pictures(servers.directory, page, "decoded")
    submit(page, "Search", text='"id":75')
    expect(cells(page, "key")).to_have_text(["valid"])
    shows(page, "only their bytes were searched")


def download_large(page: Page) -> None:
    visit(page, "topic/large")
    page.locator("summary").click()
    shows(page, "Only the beginning is shown")
    assert downloaded(page, "Download value") == LARGE
    assert base64.b64decode(json.loads(downloaded(page, "Download record"))["value"]["base64"]) == LARGE
    for offset in (-1, 1, 2**63 - 1):
        absent = {"topic": "large", "partition": 0, "offset": offset, "part": "value"}
        assert http("/api", {"call": {"download": absent}}) == (422, f"partition 0 has no record at offset {offset}")


def check_calls() -> None:
    oldest = search("events", partition=0)["records"]
    assert [record["offset"] for record in oldest[:3]] == [0, 1, 2] and "decoded" not in oldest[0], oldest[0]
    extreme = search("events", order="newest", next={"0": 2**63 - 1, "1": -2**63, "99": 5})
    assert extreme["records"] and all(record["partition"] != 1 for record in extreme["records"])
    # a partition that was offline during the earlier pages
    returned = search("events", partition=1, next={"0": 5})["records"]
    assert returned[0]["offset"] == 0, returned
    returned = search("events", partition=1, next={"0": 5}, order="newest", **{"from": "2"})["records"]
    assert returned[0]["offset"] == 2, returned
    status, settings = http("/api", {"call": {"configs": ["broker", "1"]}})
    assert status == 200 and "basic.auth.user.info" in settings and "registry-secret" not in settings


def messages(servers: Servers) -> str:
    authority = Authority(servers.directory / "certificates")
    broker = servers.broker(settings=SETTINGS | {"millrace.console.schema.registry.ssl.truststore.location": authority.certificate})
    Caller(broker.port).must("CreateTopics", 7, usual.new_topics("events", "orders", "later", "hanging", "large", partitions=PARTITIONS))
    write_records(broker.bootstrap)
    check_calls()
    registry = Registry(authority.sign("registry", "/CN=registry"))
    with browser() as page:
        page_through(servers, page)
        filter_by_address(page)
        decode(servers, page)
        download_large(page)
        hanging = search("hanging", order="newest", text="teapot", valueDecoding="auto", **{"from": "end"})["records"]
        assert "no response within 3 s" in hanging[0]["decoded"]["value"]["error"], hanging
        registry.stop()
        visit(page, "topic/later")
        expect(cells(page, "reason")).to_contain_text("the schema registry is unavailable")
        expect(cells(page, "value")).to_have_text(framed(UNKNOWN_ID + 100, ORDER).hex(" "))
        page.locator("summary").click()
        pictures(servers.directory, page, "registry-down")
    return f"{RECORDS} records of {PARTITIONS} partitions newest first; a record that cannot be decoded shows its bytes and the reason"
