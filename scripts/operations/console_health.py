"""The console's first page, while a cluster of three nodes loses one after another."""
import re

import confluent_kafka
from caller import Caller, errors, soon
from cluster import Cluster, Node
from console_page import card, cells, go, pictures, shows, visit
from node_access import HTTP, browser, millrace
from playwright.sync_api import Page, Route, expect
from servers import Servers

SHARDS = 3
RECORD_BYTES = 100_000
RECORDS = 60


def assert_first_thing_seen(page: Page, text: str) -> None:
    headline = page.locator("main h1").first
    expect(headline).to_have_text(text)
    expect(headline).to_be_in_viewport()
    expect(page.locator("main")).to_have_text(re.compile(f"^{re.escape(text)}"))


def create_topics(node: Node) -> None:
    """`orders` has a replica on each broker. `single` has one replica: of partition 0 on broker 1, of partition 1 on broker 3."""
    admin = Caller(node.port)
    min_isr = {"name": "min.insync.replicas", "value": "2"}
    replicated = {"name": "orders", "num_partitions": 12, "replication_factor": 3, "configs": [min_isr]}
    soon("three brokers are there", lambda: not errors(admin.call("CreateTopics", 7, {"topics": [replicated]})))
    assignments = [{"partition_index": index, "broker_ids": [broker]} for index, broker in enumerate((1, 3))]
    single = {"name": "single", "num_partitions": -1, "replication_factor": -1, "assignments": assignments}
    admin.must("CreateTopics", 7, {"topics": [single]})
    producer = confluent_kafka.Producer({"bootstrap.servers": node.bootstrap, "log_level": 0})
    for _ in range(RECORDS):
        producer.produce("single", b"x" * RECORD_BYTES, partition=0)
    assert producer.flush(90) == 0


def watch_move(servers: Servers, page: Page, node: Node) -> None:
    admin = Caller(node.port)
    millrace(node.bootstrap, "config set topic single leader.replication.throttled.replicas=* follower.replication.throttled.replicas=*")
    for broker, side in ((1, "leader"), (2, "follower")):
        millrace(node.bootstrap, f"config set broker {broker} {side}.replication.throttled.rate=1024")

    def reassign(replicas: list[int] | None) -> None:
        partitions = [{"partition_index": 0, "replicas": replicas}]
        admin.must("AlterPartitionReassignments", 0, {"timeout_ms": 60_000, "topics": [{"name": "single", "partitions": partitions}]})

    reassign([2])
    expect(card(page, "Moves in progress")).to_contain_text(re.compile(r"1 partition, [\d.]+ MiB left to copy"))
    expect(card(page, "Replication throttles")).to_contain_text("1 KiB/s")
    pictures(servers.directory, page, "moving")
    reassign(None)


def start(cluster: Cluster) -> list[Node]:
    nodes = cluster.quorum(dict.fromkeys((1, 2, 3), "millrace"))
    for node in nodes:
        node.settings |= {"millrace.shards": SHARDS, "millrace.http.listener": HTTP if node.node_id == 1 else "off"}
        node.spawn()
    for node in nodes:
        node.wait_until_ready()
    return nodes


def watch_healthy(servers: Servers, page: Page) -> None:
    shows(page, "The cluster is healthy")
    shows(page, "Load of node 1")
    expect(card(page, "Shards").locator("meter")).to_have_count(SHARDS)
    replicas = card(page, "Shards").locator("td:nth-child(4)").all_inner_texts()
    assert sum(map(int, replicas)) == 13, replicas
    details = re.compile(r"\d+ % used, [\d.,]+ \w+ free\d+\.\d+\.\d+.*(io_uring|epoll)")
    expect(card(page, "Brokers").locator("tbody tr")).to_have_text([details] * 3)
    expect(card(page, "Controllers").locator(".badge.good")).to_have_count(3)
    shows(page, "The cluster is healthy")
    pictures(servers.directory, page, "healthy")


def watch_maintenance(page: Page, node: Node) -> None:
    millrace(node.bootstrap, "cluster maintenance start 2")
    expect(card(page, "Brokers").locator("tbody td:nth-child(2)")).to_have_text(["serving", "serving maintenance", "serving"])
    millrace(node.bootstrap, "cluster maintenance end 2")


def watch_hanging_refresh(page: Page) -> None:
    shows(page, "The cluster is healthy")
    unanswered: list[Route] = []
    page.route("**/api", lambda route: unanswered.append(route))
    page.clock.fast_forward(11_000)
    assert_first_thing_seen(page, "Checking the cluster…")
    for route in unanswered:
        route.continue_()
    page.unroute("**/api")


def watch_dead_broker(servers: Servers, page: Page) -> None:
    assert_first_thing_seen(page, "Broker 3 is down")
    expect(card(page, "Brokers").locator("tbody tr").first).to_contain_text("3fenced")
    expect(card(page, "Controllers")).to_contain_text("3missing")
    expect(page.locator(".tile strong")).to_have_text(["2 of 3", "2 of 3", "14", "1", "0", "13"])
    expect(card(page, "Unhealthy partitions").locator("tbody a")).to_have_text(["single", "orders"])
    pictures(servers.directory, page, "broker-down")
    visit(page, "topic/single")
    shows(page, "The records of 1 offline partition are missing: 1.")
    expect(cells(page, "offset").first).to_have_text(str(RECORDS - 1))
    go(page, "Topics")
    expect(page.locator("tbody tr", has_text="single")).to_contain_text("5.7 MiB")
    shows(page, "The replicas on broker 3 are not counted")
    go(page, "Health")


def watch_unreachable_leader(page: Page) -> None:
    """Without a quorum, dead broker 2 stays the leader of its partitions."""
    for address in ("topic/orders", "topic/orders/Partitions", "topic/orders/Consumers", "groups"):
        visit(page, address)
        shows(page, "The result lacks what broker 2 knows")
        expect(page.get_by_role("alert")).to_have_count(0)
    go(page, "Health")


def health(servers: Servers) -> str:
    with Cluster(servers.directory) as cluster:
        first, second, third = start(cluster)
        create_topics(first)
        with browser() as page:
            page.clock.install()
            page.reload()
            watch_healthy(servers, page)
            watch_hanging_refresh(page)
            watch_maintenance(page, first)
            watch_move(servers, page, first)
            third.kill()
            watch_dead_broker(servers, page)

            second.kill()
            assert_first_thing_seen(page, "Brokers 2 and 3 are down, and no controller leads")
            shows(page, "may be out of date")
            expect(card(page, "Brokers").locator(".badge.bad")).to_have_count(2)
            expect(card(page, "Shards").locator("meter")).to_have_count(SHARDS)
            pictures(servers.directory, page, "quorum-lost")
            watch_unreachable_leader(page)

            first.kill()
            assert_first_thing_seen(page, "The cluster's health is unknown")
            expect(card(page, "Brokers")).to_have_count(0)
            pictures(servers.directory, page, "unknown")
    return "a move shows its bytes; a dead broker, a lost quorum and a failed refresh are each the first thing on the page"
