"""The console and `millrace consume` decode what Confluent's serializers write, with Apicurio Registry as the schema
registry."""

import contextlib
import dataclasses
import datetime
import decimal
import importlib
import json
import sys
from pathlib import Path

import pytest
from confluent_kafka import Producer
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from playwright.sync_api import expect

import paths
from harness import TIMEOUT, KafkaNode, http_client, millrace, run, wait_until
from harness.connection import HOST
from listening import listening_ports
from process import Process
from tests.console.console_page import cells, check_layouts, open_console, shows, submit, visit

# Otherwise the client first requests associations, which Apicurio Registry does not serve.
STRATEGY = {"subject.name.strategy.type": "TOPIC"}
AVRO_KEY = {"type": "record", "name": "OrderKey", "fields": [{"name": "shop", "type": "string"}]}
AVRO_ITEM = {"type": "record", "name": "Item", "fields": [{"name": "name", "type": "string"}]}
AVRO_VALUE = {
    "type": "record",
    "name": "Order",
    "namespace": "shop",
    "fields": [
        {"name": "id", "type": "long"},
        {"name": "note", "type": ["null", "string"]},
        {"name": "total", "type": {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}},
        {"name": "items", "type": {"type": "array", "items": AVRO_ITEM}},
    ],
}
JSON_SCHEMA = {
    "title": "User",
    "type": "object",
    "properties": {"name": {"type": "string"}, "age": {"type": "integer"}},
    "required": ["name"],
}
PROTOBUF_SOURCES = Path(__file__).parent / "schemas"
PREVIEW_BYTES = 64
STARTUP_TIMEOUT = 300


@dataclasses.dataclass
class Case:
    topic: str
    format: str
    value: bytes
    decoded: object
    # The same schema id with data that does not fit it.
    mismatch: bytes
    key: bytes | None = None


class Registry(Process):
    def __init__(self, cluster):
        super().__init__("registry", cluster.directory / "registry.log")
        self._port, self._management_port = cluster.reserve_port(), cluster.reserve_port()
        self.url = f"http://{HOST}:{self._port}/apis/ccompat/v7"

    def command(self):
        settings = {
            "http.host": HOST,
            "http.port": self._port,
            "management.host": HOST,
            "management.port": self._management_port,
        }
        options = [f"-Dquarkus.{name}={value}" for name, value in settings.items()]
        return [*KafkaNode.java, *options, "-jar", str(paths.CACHE / "registry/quarkus-run.jar")]

    def is_ready(self):
        assert self.alive(), self.log_tail()
        health = http_client.request(f"{HOST}:{self._management_port}", "/health/ready")
        return health.status == 200 and self._port in listening_ports(self.pid)


@pytest.fixture
def registry(cluster):
    registry = Registry(cluster)
    registry.spawn()
    try:
        wait_until(registry.is_ready, "the registry is ready", STARTUP_TIMEOUT, backoff=0.5, retry_on=(OSError,))
        yield registry
    finally:
        registry.kill()


@pytest.fixture
def shipment_type(directory, monkeypatch):
    sources = PROTOBUF_SOURCES.glob("*.proto")
    run(sys.executable, "-m", "grpc_tools.protoc", f"-I{PROTOBUF_SOURCES}", f"--python_out={directory}", *sources)
    monkeypatch.syspath_prepend(directory)
    return importlib.import_module("shipment_pb2").Shipment


def serialize(serializer, topic, value, field=MessageField.VALUE):
    return serializer(value, SerializationContext(topic, field))


def avro_case(client):
    order = {"id": 2**60 + 1, "note": "für Ada", "items": [{"name": "teapot"}, {"name": "cup"}]}
    of_values = AvroSerializer(client, json.dumps(AVRO_VALUE), conf=STRATEGY)
    of_keys = AvroSerializer(client, json.dumps(AVRO_KEY), conf=STRATEGY)
    value = serialize(of_values, "orders", order | {"total": decimal.Decimal("12.50")})
    key = serialize(of_keys, "orders", {"shop": "north"}, MessageField.KEY)
    return Case("orders", "avro", value, order | {"total": "12.50"}, value + b"extra", key)


def protobuf_cases(client, shipment_type):
    """A message with imports, and a nested one."""

    def case(topic, message, decoded):
        value = serialize(ProtobufSerializer(type(message), client, STRATEGY), topic, message)
        return Case(topic, "protobuf", value, decoded, value[:-1])

    parcel = {"label": "fragile", "grams": 750}
    destination = {"city": "Oslo", "lines": ["Storgata 1"]}
    fields = {"id": "s-1", "state": "SENT", "destination": destination, "parcels": [parcel]}
    sent = datetime.datetime(2026, 1, 31, 12, tzinfo=datetime.UTC)
    return [
        case("shipments", shipment_type(**fields, sent=sent), fields | {"sent": "2026-01-31T12:00:00Z"}),
        case("parcels", shipment_type.Parcel(**parcel), parcel),
    ]


def json_case(client):
    user = {"name": "Ada", "age": 36}
    value = serialize(JSONSerializer(json.dumps(JSON_SCHEMA), client, conf=STRATEGY), "users", user)
    return Case("users", "json-schema", value, user, value[:-1])


def check_console(page, case):
    visit(page, f"topic/{case.topic}")
    expect(page.locator("h1")).to_have_text(case.topic)
    expect(cells(page, "value")).to_have_count(2)
    expect(cells(page, "reason")).to_have_count(1)
    expect(cells(page, "reason")).to_contain_text("does not match")
    valid, mismatch = cells(page, "value").all_inner_texts()
    assert json.loads(valid) == case.decoded
    assert mismatch == case.mismatch[:PREVIEW_BYTES].hex(" ")
    page.locator("summary").first.click()
    shows(page, f"{case.format}, schema ")
    check_layouts(page, case.topic)


@pytest.mark.long
@pytest.mark.needs("browser", "registry")
def test_avro_protobuf_and_json_schema_are_decoded_and_mismatches_show_their_bytes(cluster, registry, shipment_type):
    [node] = cluster.start(settings={"millrace.console.schema.registry.url": registry.url})
    with SchemaRegistryClient({"url": registry.url, "timeout": TIMEOUT}) as client:
        shipments, parcels = protobuf_cases(client, shipment_type)
        cases = [avro_case(client), shipments, parcels, json_case(client)]
    with contextlib.closing(Producer(cluster.client_config())) as producer:
        for case in cases:
            cluster.admin.create_topic(case.topic)
            producer.produce(case.topic, case.mismatch, case.key)
            producer.produce(case.topic, case.value, case.key)
        assert producer.flush(TIMEOUT) == 0
    with open_console(node) as page:
        for case in cases:
            check_console(page, case)
            options = ["-b", node.address, "--from", 1, "-n", 1, "--schema-registry", registry.url]
            assert json.loads(millrace("consume", case.topic, *options).stdout) == case.decoded
        visit(page, "topic/orders")
        submit(page, "Search", text='"total":"12.50"')
        expect(cells(page, "key")).to_have_text(['{"shop":"north"}'])

        registry.kill()
        node.restart()  # which empties its cache of schemas
        visit(page, "topic/shipments")
        expect(cells(page, "reason")).to_contain_text(["the schema registry is unavailable"] * 2)
        expect(cells(page, "value").first).to_have_text(shipments.value[:PREVIEW_BYTES].hex(" "))
