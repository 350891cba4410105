"""The console's first page, while a cluster of three nodes loses one after another."""

import re

import pytest
from playwright.sync_api import expect

from harness import messages, millrace, wait_until
from tests.console.console_page import card, cells, check_layouts, go, open_console, shows, visit

SHARDS = 3
RECORDS, RECORD_BYTES = 60, 100_000
# More than the interval of the page's refreshes.
REFRESH_MS = 11_000


def start(cluster):
    """The console of the first node must not need the HTTP ports of the others."""
    cluster.add()
    for _ in range(2):
        cluster.add(settings={"millrace.http.listener": "off"})
    for node in cluster.configure(shards=SHARDS):
        node.spawn()
    wait_until(lambda: cluster.admin.broker_ids() == {1, 2, 3}, "all brokers serve", retry_on=(OSError,))
    return cluster.nodes


def create_topics(cluster):
    """`orders` has a replica on each broker. `single` has partition 0 only on broker 1, and partition 1 on broker 3."""
    cluster.admin.create_topic("orders", 12, 3, {"min.insync.replicas": 2})
    cluster.admin.create_topic("single", assignment=[[1], [3]])
    for _ in range(RECORDS):
        cluster.admin.checked_call("Produce", 9, messages.produce("single", b"x" * RECORD_BYTES))


def expect_headline(page, text):
    """It must be the first thing on the page."""
    headline = page.locator("main h1").first
    expect(headline).to_have_text(text)
    expect(headline).to_be_in_viewport()
    expect(page.locator("main")).to_have_text(re.compile(f"^{re.escape(text)}"))


def check_healthy(page):
    shows(page, "The cluster is healthy")
    shows(page, "Load of node 1")
    expect(card(page, "Shards").locator("meter")).to_have_count(SHARDS)
    replicas = card(page, "Shards").locator("td:nth-child(4)")
    wait_until(lambda: sum(map(int, replicas.all_inner_texts())) == 13, "the shards have 13 replicas", backoff=0.5)
    details = re.compile(r"\d+ % used, [\d.,]+ \w+ free\d+\.\d+\.\d+.*(io_uring|epoll)")
    expect(card(page, "Brokers").locator("tbody tr")).to_have_text([details] * 3)
    expect(card(page, "Controllers").locator(".badge.good")).to_have_count(3)
    shows(page, "The cluster is healthy")
    check_layouts(page, "healthy")


def check_hanging_refresh(page):
    shows(page, "The cluster is healthy")
    held = []
    page.route("**/api", lambda route: held.append(route))
    page.clock.fast_forward(REFRESH_MS)
    expect_headline(page, "Checking the cluster…")
    for route in held:
        route.continue_()
    page.unroute("**/api")


def check_maintenance(page, node):
    millrace("cluster", "maintenance", "start", 2, "-b", node.address)
    states = card(page, "Brokers").locator("tbody td:nth-child(2)")
    expect(states).to_have_text(["serving", "serving maintenance", "serving"])
    millrace("cluster", "maintenance", "end", 2, "-b", node.address)


def check_move(page, cluster):
    admin = cluster.admin
    admin.alter_topic("single", {f"{side}.replication.throttled.replicas": "*" for side in ("leader", "follower")})
    for broker, side in ((1, "leader"), (2, "follower")):
        rate = messages.alter_broker_config(f"{side}.replication.throttled.rate", 1024, broker)
        with cluster.node(broker).connect() as connection:
            connection.checked_call("IncrementalAlterConfigs", 1, rate)
    admin.reassign("single", [2])
    expect(card(page, "Moves in progress")).to_contain_text(re.compile(r"1 partition, [\d.]+ MiB left to copy"))
    expect(card(page, "Replication throttles")).to_contain_text("1 KiB/s")
    check_layouts(page, "moving")
    admin.reassign("single", None)


def check_dead_broker(page):
    expect_headline(page, "Broker 3 is down")
    expect(card(page, "Brokers").locator("tbody tr").first).to_contain_text("3fenced")
    expect(card(page, "Controllers")).to_contain_text("3missing")
    expect(page.locator(".tile strong")).to_have_text(["2 of 3", "2 of 3", "14", "1", "0", "13"])
    expect(card(page, "Unhealthy partitions").locator("tbody a")).to_have_text(["single", "orders"])
    check_layouts(page, "broker-down")
    visit(page, "topic/single")
    shows(page, "The records of 1 offline partition are missing: 1.")
    expect(cells(page, "offset").first).to_have_text(str(RECORDS - 1))
    go(page, "Topics")
    expect(page.locator("tbody tr", has_text="single")).to_contain_text("5.7 MiB")
    shows(page, "The replicas on broker 3 are not counted")
    go(page, "Health")


def check_lost_quorum(page):
    expect_headline(page, "Brokers 2 and 3 are down, and no controller leads")
    shows(page, "may be out of date")
    expect(card(page, "Brokers").locator(".badge.bad")).to_have_count(2)
    expect(card(page, "Shards").locator("meter")).to_have_count(SHARDS)
    check_layouts(page, "quorum-lost")
    # Without a quorum, dead broker 2 stays the leader of its partitions.
    for address in ("topic/orders", "topic/orders/Partitions", "topic/orders/Consumers", "groups"):
        visit(page, address)
        shows(page, "The result lacks what broker 2 knows")
        expect(page.get_by_role("alert")).to_have_count(0)
    go(page, "Health")


@pytest.mark.needs("browser")
def test_a_dead_broker_a_lost_quorum_and_a_failed_refresh_are_the_first_thing_on_the_page(cluster):
    first, second, third = start(cluster)
    create_topics(cluster)
    with open_console(first) as page:
        page.clock.install()
        page.reload()
        check_healthy(page)
        check_hanging_refresh(page)
        check_maintenance(page, first)
        check_move(page, cluster)
        third.kill()
        check_dead_broker(page)
        second.kill()
        check_lost_quorum(page)
        first.kill()
        expect_headline(page, "The cluster's health is unknown")
        expect(card(page, "Brokers")).to_have_count(0)
        check_layouts(page, "unknown")
