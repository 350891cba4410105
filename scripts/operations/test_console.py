"""Tests the console in headless Chromium. The parts leave screenshots in their directories: light and dark, wide and narrow."""
import re
import time

import confluent_kafka
import paths
import usual
from caller import Caller, soon
from console_health import health
from console_load import load
from console_messages import messages
from console_page import go, pictures, shows, submit
from guarded import ADMIN, ALICE, alone
from logins import Login
from node_access import HTTP, browser, http, millrace, output
from playwright.sync_api import Page, expect
from servers import Servers, main
from skips import skip_script_without

SEEN = {"millrace.http.listener": HTTP, "group.initial.rebalance.delay.ms": 0}
MARKUP = '<img src=x onerror=alert(1)>"</pre><script>alert(2)</script>'
HOSTILE = [MARKUP.encode(), b"\xff\x00\xfe", "\u202eturned round".encode(), b"x" * 900_000, b"[" * 5000 + b"]" * 5000, None]


def filter_table(page: Page) -> None:
    """The filter and the order survive a reload, and a visit to another page."""
    page.get_by_label("Filter").fill("many-49")
    for _ in ("ascending", "descending"):
        page.get_by_role("button", name=re.compile("^Topic")).click()
    page.reload()
    go(page, "many-499")
    shows(page, "20 partitions")
    page.go_back()
    expect(page.locator("tbody td:first-child")).to_have_text([*(f"many-{number}" for number in range(499, 489, -1)), "many-49"])


def list_share_group(page: Page, port: int) -> None:
    join = {"group_id": "workers", "member_id": "worker-1", "member_epoch": 0, "subscribed_topic_names": ["orders"]}
    Caller(port).must("ShareGroupHeartbeat", 1, join)
    soon("the share group has offsets", lambda: http("/api", {"call": {"group": "workers"}})[0] == 200)
    go(page, "Topics")
    page.get_by_label("Filter").fill("orders")
    go(page, "workers")
    expect(page.locator("thead th")).to_have_text(["Topic", "Partition", "Start", "Lag"])


def daily(servers: Servers) -> str:
    broker = servers.broker(settings=SEEN | {"millrace.console": "write"})
    for half in (range(250), range(250, 500)):
        Caller(broker.port).must("CreateTopics", 7, usual.new_topics(*(f"many-{number}" for number in half), partitions=20))
    with browser() as page:
        shows(page, "10,000")
        began = time.monotonic()
        go(page, "Topics")
        shows(page, "More of 500")
        took = time.monotonic() - began
        filter_table(page)
        submit(page, "New topic")
        submit(page, "Create", topic="orders", partitions="1")
        expect(page.locator("main form")).to_have_attribute("role", "search")
        go(page, "Write")
        submit(page, "Write record", key="first", value='{"id":12345678901234567890,"tags":["a"]}')
        shows(page, "Written at")
        pictures(servers.directory, page, "write")
        go(page, "Messages")
        submit(page, "Follow live")
        shows(page, "New records appear on top")
        producer = confluent_kafka.Producer({"bootstrap.servers": broker.bootstrap, "log_level": 0})
        for value in HOSTILE:
            producer.produce("orders", value, MARKUP, headers={MARKUP: MARKUP})
        producer.flush()
        expect(page.locator("details")).to_have_count(len(HOSTILE) + 1)
        for summary in page.locator("summary").all():
            summary.click()
        expect(page.locator("dt, dd")).to_have_text([MARKUP] * 2 * len(HOSTILE))
        shows(page, "0xff00fe")
        expect(page.locator("main img, main script")).to_have_count(0)
        submit(page, "Search", text="TAGS")
        shows(page, "1 found among 7")
        submit(page, "Search", text="")
        shows(page, "7 records")
        page.locator("summary").last.click()
        shows(page, '"id": 12345678901234567890,')
        pictures(servers.directory, page, "hostile")
        go(page, "Settings")
        submit(page, "Set", name="retention.ms", value="7777777")
        shows(page, "7777777")
        millrace(broker.bootstrap, "consume orders -n 7 -g", MARKUP)
        go(page, "Groups", MARKUP)
        submit(page, "Preview", to="2")
        submit(page, "Reset")
        soon("the group is reset", lambda: millrace(broker.bootstrap, "group describe", MARKUP)[0]["lag"] == 5)
        shows(page, "Committed")
        pictures(servers.directory, page, "group")
        go(page, "orders", "Consumers")
        expect(page.locator("tbody td")).to_have_text([MARKUP, "Empty", "0", "1", "5"])
        go(page, "Topics")
        page.get_by_label("Filter").fill("orders")
        expect(page.locator("tbody tr")).to_contain_text(re.compile(rf"^orders\d+ KiB.*{re.escape(MARKUP)}$"))
        expect(page.locator("main img, main script")).to_have_count(0)
        page.get_by_label("Filter").fill("r")
        pictures(servers.directory, page, "topics")
        list_share_group(page, broker.port)
        go(page, "Directories")
        shows(page, str(broker.directory))
        go(page, "Health")
        shows(page, "Produce latency")
    return f"a topic made, written, followed and searched, a group reset; the topics of 10,000 partitions show after {took:.2f} s"


def guards(servers: Servers) -> str:
    broker = servers.broker(settings=SEEN)
    assert http("/api", {"call": "topics"})[0] == 200
    assert http("/api", {"call": {"change": {"create-topic": {"topic": "new"}}}})[0] == 403
    assert http("/api", {"call": "topics"}, {"Host": "elsewhere.example"})[0] == 403
    assert http("/api", {"call": "topics"}, {"Content-Type": "text/plain"})[0] == 415
    assert http("/api", {"call": {"group": "x" * 40_000}})[0] == 400
    assert http("/api", "x" * 300_000)[0] in (0, 413)  # it may be closed while it still sends
    assert http("/api", {"call": {"partitions": "absent"}})[0] == 422
    assert http("/api", {"call": {"messages": {"topic": "t", "text": "", "from": "end", "live": False, "keyDecoding": "xml"}}})[0] == 400
    assert http("/../Cargo.toml")[0] == 404
    assert millrace(broker.bootstrap, "topic list") == []
    with_password = servers.properties("registry.properties", {"millrace.console.schema.registry.url": "http://user:hidden@127.0.0.1"})
    refusal = output(paths.MILLRACE, "config", with_password, status=2)
    assert "must not have credentials" in refusal and "hidden" not in refusal, refusal
    return "by default nothing is changed; other sites and large calls are refused"


def log_in(page: Page, login: Login) -> None:
    page.locator("select").select_option(login.mechanism)
    submit(page, "Log in", user=login.user, secret=login.password)


def authentication(servers: Servers) -> str:
    scene = alone(servers).start(SEEN)
    usual.create_topic(scene.caller(ADMIN), "private")
    millrace(scene.address("SECURED"), "acl add User:bob read topic private --command-config", scene.java_file(ADMIN))
    scene.caller(ADMIN).must("Produce", 9, usual.produce("private"))
    download = {"download": {"topic": "private", "partition": 0, "offset": 0, "part": "value"}}
    for call in ("topics", "history", "health", "shards", "load", {"consumers": None}, {"sizes": None}, download):
        assert http("/api", {"call": call})[0] == 401, call
    millrace(scene.address("SECURED"), "acl add User:alice describe topic private --command-config", scene.java_file(ADMIN))
    for user, status in ((ALICE, 422), (ADMIN, 200)):
        login = {"mechanism": user.mechanism, "user": user.user, "secret": user.password}
        assert http("/api", {"call": download, "login": login})[0] == status, user
    usual.create_topic(scene.caller(ADMIN), "secret")
    assert http("/api", {"call": "history", "login": {"mechanism": "PLAIN", "user": "admin", "secret": "wrong"}})[0] == 401
    scene.node.stop()
    scene.start({"millrace.console.listener": "CERTIFIED"})
    assert http("/api", {"call": "topics"})[0] == 403
    scene.node.stop()
    scene.start({"millrace.console.listener": "SECURED", "millrace.http.tls": "true"})
    with browser(f"https://{HTTP}/") as page:
        go(page, "Topics")
        expect(page.locator("[aria-current]")).to_have_text("Topics")
        log_in(page, ALICE)
        expect(page.locator("tbody td:first-child")).to_have_text(["private"])
        shows(page, "The sizes are unknown")
        go(page, "Health")
        shows(page, "Not authorized to see the cluster's health")
        expect(page.locator(".tile")).to_have_count(0)
        pictures(servers.directory, page, "not-authorized")
        go(page, "Load")
        shows(page, "The load needs Describe on the cluster")
        go(page, "Health")
        submit(page, "Log out alice")
        log_in(page, ADMIN)
        shows(page, "The cluster is healthy")
        go(page, "Topics")
        shows(page, "secret")
        go(page, "ACLs")
        shows(page, "User:bob")
    return "by HTTPS each user sees what the ACLs allow; no user acts with the broker's certificate"


skip_script_without("browser", "chromium")
main(__doc__, {"health": health, "load": load, "messages": messages, "daily": daily, "guards": guards, "authentication": authentication})
