"""The console shows the summaries of the commands, and makes the same changes."""

import pytest
from playwright.sync_api import expect

from harness import json_rows, millrace
from harness.stuck_consumers import stuck_consumer
from tests.console.console_page import card, check_layouts, go, open_console, shows, submit, visit


@pytest.mark.needs("browser")
def test_a_stuck_group_and_the_daily_changes_of_a_topic(cluster):
    (node,) = cluster.start(shards=2, settings={"millrace.console": "write", "offsets.topic.num.partitions": 1})
    cluster.admin.create_topic("orders", 2)
    millrace("produce", "orders", "-p", 0, "-b", node.address, data="value\n" * 1200)

    with open_console(node) as page, stuck_consumer(cluster, "billing", ["orders"]):
        go(page, "Groups")
        expect(page.locator("tbody td").last).to_have_text("1,200")
        go(page, "billing")
        expect(page.locator(".tile strong")).to_have_text(["Stable", "1", "1,200", "2", "classic", "Broker 1"])
        shows(page, "no offset in 2 partitions")
        check_layouts(page, "group")
        page.locator(".tabs").get_by_role("link", name="Members").click()
        shows(page, "orders:0,1")
        check_layouts(page, "group-members")

        visit(page, "topic/orders/Write")
        submit(page, "Write tombstone", partition="1", key="gone", value="text")
        shows(page, "needs a key and no value")
        submit(page, "Write tombstone", value="")
        shows(page, "Written at")
        (record,) = json_rows(millrace("consume", "orders", "-p", 1, "--until", "end", "--json", "-b", node.address))
        assert (record["key"], record["value"]) == ("gone", None)

        go(page, "Settings")
        submit(page, "Set", name="retention.ms", value="36h")
        expect(page.locator("tr", has_text="129600000")).to_contain_text("36h")
        submit(page, "Preview", before="-10")
        expect(card(page, "Delete the oldest records").locator("td:last-child")).to_have_text(["1,190", "0"])
        check_layouts(page, "topic-settings")
        assert cluster.admin.start_offsets("orders") == {0: 0, 1: 0}
        submit(page, "Delete records")
        expect(page.locator(".page-title")).to_contain_text("up to 11 records")
        expect(page.locator(".page-title")).to_contain_text("retention 36h")
        check_layouts(page, "topic-summary")

        go(page, "ACLs")
        shows(page, "has no authorizer")
        expect(page.get_by_role("alert")).to_have_count(0)
