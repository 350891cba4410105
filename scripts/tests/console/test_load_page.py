"""The console's page of the load, while a quota throttles a client whose id is markup."""

import contextlib

import pytest
from confluent_kafka import Producer
from playwright.sync_api import expect

from harness import millrace
from tests.console.console_page import card, check_layouts, go, open_console, shows

CLIENT_ID = "<img src=x onerror=alert(1)>"
RECORDS = 5000


@pytest.mark.needs("browser")
def test_the_page_names_the_limit_the_partition_and_the_client_as_text(cluster):
    [node] = cluster.start()
    cluster.admin.create_topic("orders", 3)
    millrace("quota", "set", "--default-client", "producer_byte_rate=10000", "-b", node.address)
    with open_console(node) as page, contextlib.ExitStack() as cleanup:
        go(page, "Load")
        expect(page.locator("h2 .badge")).to_have_text("no limit")
        producer = Producer(cluster.client_config() | {"client.id": CLIENT_ID, "batch.size": 16384})
        cleanup.callback(producer.close)
        cleanup.callback(producer.purge)  # or closing would wait for the throttled records
        for _ in range(RECORDS):
            producer.produce("orders", b"x" * 1000, partition=1)
        shows(page, f'A quota throttles client "{CLIENT_ID}"')
        expect(card(page, "Busiest clients").locator("td").first).to_have_text(CLIENT_ID)
        expect(card(page, "Busiest partitions").locator("tbody tr").first).to_contain_text("orders1")
        expect(page.locator("main img")).to_have_count(0)
        check_layouts(page, "load")
