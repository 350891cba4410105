"""The console lists committed records, names an open transaction that withholds some, and marks the others."""

import json

import pytest
from confluent_kafka import Producer
from playwright.sync_api import expect

from harness import TIMEOUT, millrace
from tests.console.console_page import api, cells, check_layouts, open_console, shows, visit


@pytest.fixture
def node(cluster):
    """Offset 0 is aborted and 2 committed. The transaction at 4 is open, and 5 is not transactional."""
    [node] = cluster.start()
    cluster.admin.create_topic("orders")
    settings = {"transactional.id": "shop", "transaction.timeout.ms": 600_000}
    with Producer(cluster.client_config() | settings) as producer:
        producer.init_transactions(TIMEOUT)
        ends = {"cancelled": producer.abort_transaction, "paid": producer.commit_transaction, "pending": producer.flush}
        for value, end in ends.items():
            producer.begin_transaction()
            producer.produce("orders", value)
            assert producer.flush(TIMEOUT) == 0
            end(TIMEOUT)
        millrace("produce", "orders", "-b", node.address, data="later\n")
        yield node


def call(node, request):
    status, body = api(node, request)
    assert status == 200, body
    return json.loads(body)


def test_a_search_has_uncommitted_records_only_on_request(node):
    everything = [("cancelled", "aborted"), ("paid", None), ("pending", "unstable"), ("later", None)]
    for order, start, step in (("oldest", "start", 1), ("newest", "end", -1)):
        search = {"topic": "orders", "text": "", "from": start, "order": order, "live": False}
        page = call(node, {"messages": search})
        assert [record["value"] for record in page["records"]] == ["paid"]
        assert (page["openTransactions"], page["left"]) == ({"0": 4}, 0)
        page = call(node, {"messages": search | {"uncommitted": True}})
        assert [(record["value"], record.get("transaction")) for record in page["records"]] == everything[::step]
        assert page["openTransactions"] == {}
    for offset, mark in ((0, "aborted"), (4, "unstable")):
        download = {"topic": "orders", "partition": 0, "offset": offset, "part": "record"}
        assert call(node, {"download": download})["transaction"] == mark


@pytest.mark.needs("browser")
def test_the_page_names_the_open_transaction_and_marks_uncommitted_records(node):
    with open_console(node) as page:
        visit(page, "topic/orders")
        shows(page, "An open transaction withholds the records of partition 0 from offset 4")
        expect(cells(page, "value")).to_have_text(["paid"])
        page.locator("select[name=records]").select_option("all")
        expect(cells(page, "value")).to_have_text(["later", "pending", "paid", "cancelled"])
        expect(cells(page, "reason")).to_contain_text(["is open", "was aborted"])
        check_layouts(page, "uncommitted-records")
