"""An operator's daily work in the console, with 10,000 partitions and with records and names that are markup."""

import contextlib
import re

import pytest
from confluent_kafka import Producer
from playwright.sync_api import expect

from harness import TIMEOUT, json_rows, messages, millrace, wait_until
from tests.console.console_page import api, check_layouts, go, open_console, shows, submit

MARKUP = '<img src=x onerror=alert(1)>"</pre><script>alert(2)</script>'
HOSTILE = [
    MARKUP.encode(),
    b"\xff\x00\xfe",
    "\u202eturned round".encode(),
    b"x" * 900_000,
    b"[" * 5000 + b"]" * 5000,
    None,
]


def expect_no_markup(page):
    expect(page.locator("main img, main script")).to_have_count(0)


def filter_table(page):
    """The filter and the order survive a reload, and a visit to another page."""
    page.get_by_label("Filter").fill("many-49")
    for _ in ("ascending", "descending"):
        page.get_by_role("button", name=re.compile("^Topic")).click()
    page.reload()
    go(page, "many-499")
    shows(page, "20 partitions")
    page.go_back()
    expected = [f"many-{number}" for number in (*range(499, 489, -1), 49)]
    expect(page.locator("tbody td:first-child")).to_have_text(expected)


def create_topic_and_write(page):
    submit(page, "New topic")
    submit(page, "Create", topic="orders", partitions="1")
    expect(page.locator("main form")).to_have_attribute("role", "search")
    go(page, "Write")
    submit(page, "Write record", key="first", value='{"id":12345678901234567890,"tags":["a"]}')
    shows(page, "Written at")
    check_layouts(page, "write")


def follow_hostile_records(page, cluster):
    go(page, "Messages")
    submit(page, "Follow live")
    shows(page, "New records appear on top")
    with contextlib.closing(Producer(cluster.client_config())) as producer:
        for value in HOSTILE:
            producer.produce("orders", value, MARKUP, headers={MARKUP: MARKUP})
        assert producer.flush(TIMEOUT) == 0
    expect(page.locator("details")).to_have_count(len(HOSTILE) + 1)
    for summary in page.locator("summary").all():
        summary.click()
    expect(page.locator("dt, dd")).to_have_text([MARKUP] * 2 * len(HOSTILE))
    shows(page, "0xff00fe")
    expect_no_markup(page)


def search_records(page):
    submit(page, "Search", text="TAGS")
    shows(page, "1 found among 7")
    submit(page, "Search", text="")
    shows(page, "7 records")
    page.locator("summary").last.click()
    shows(page, '"id": 12345678901234567890,')
    check_layouts(page, "hostile")


def reset_group(page, node):
    def lag():
        return json_rows(millrace("group", "describe", MARKUP, "--json", "-b", node.address))[0]["lag"]

    millrace("consume", "orders", "-n", 7, "-g", MARKUP, "-b", node.address)
    go(page, "Groups", MARKUP)
    submit(page, "Preview", to="2")
    submit(page, "Reset")
    wait_until(lambda: lag() == 5, "the group is reset", backoff=0.3)
    shows(page, "Committed")
    check_layouts(page, "group")


def list_consumers_of_topic(page):
    go(page, "orders", "Consumers")
    expect(page.locator("tbody td")).to_have_text([MARKUP, "Empty", "0", "1", "5"])
    go(page, "Topics")
    page.get_by_label("Filter").fill("orders")
    expect(page.locator("tbody tr")).to_contain_text(re.compile(rf"^orders\d+ KiB.*{re.escape(MARKUP)}$"))
    expect_no_markup(page)
    page.get_by_label("Filter").fill("r")
    check_layouts(page, "topics")


def list_share_group(page, node):
    join = {"group_id": "workers", "member_id": "worker-1", "member_epoch": 0, "subscribed_topic_names": ["orders"]}
    with node.connect() as connection:
        connection.checked_call("ShareGroupHeartbeat", 1, join)
    wait_until(lambda: api(node, {"group": "workers"}).status == 200, "the share group has offsets")
    go(page, "Topics")
    page.get_by_label("Filter").fill("orders")
    go(page, "workers")
    expect(page.locator("thead th")).to_have_text(["Topic", "Partition", "Start", "Lag"])


@pytest.mark.needs("browser")
def test_a_topic_is_created_written_followed_and_searched_and_a_group_is_reset(cluster):
    [node] = cluster.start(settings={"millrace.console": "write"})
    for half in (range(250), range(250, 500)):
        request = messages.create_topics(*(f"many-{number}" for number in half), partitions=20)
        cluster.admin.checked_call("CreateTopics", 7, request)
    with open_console(node) as page:
        shows(page, "10,000")
        go(page, "Topics")
        shows(page, "More of 500")
        filter_table(page)
        create_topic_and_write(page)
        follow_hostile_records(page, cluster)
        search_records(page)
        go(page, "Settings")
        submit(page, "Set", name="retention.ms", value="7777777")
        shows(page, "7777777")
        reset_group(page, node)
        list_consumers_of_topic(page)
        list_share_group(page, node)
        go(page, "Directories")
        shows(page, str(node.data))
        go(page, "Health")
        shows(page, "Produce latency")
