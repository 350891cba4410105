"""Tests the console in headless Chromium. The part `daily` leaves screenshots in its directory: light and dark, wide and narrow."""
import time

import confluent_kafka
import usual
from caller import Caller, soon
from guarded import ADMIN, ALICE, alone
from logins import Login
from node_access import HTTP, browser, http, millrace
from playwright.sync_api import Page, expect
from servers import Servers, main
from skips import skip_script_without

SEEN = {"millrace.http.listener": HTTP, "group.initial.rebalance.delay.ms": 0}
MARKUP = '<img src=x onerror=alert(1)>"</pre><script>alert(2)</script>'
HOSTILE = [MARKUP.encode(), b"\xff\x00\xfe", "\u202eturned round".encode(), b"x" * 900_000, b"[" * 5000 + b"]" * 5000, None]
expect.set_options(timeout=90_000)


def submit(page: Page, button: str, **fields: str) -> None:
    for name, value in fields.items():
        page.locator(f'form:has(button:text-is("{button}")) [name={name}]').fill(value)
    page.get_by_role("button", name=button, exact=True).click()


def go(page: Page, *links: str) -> None:
    for link in links:
        page.get_by_role("link", name=link, exact=True).first.click()


def shows(page: Page, text: str) -> None:
    expect(page.locator("main")).to_contain_text(text)


def pictures(servers: Servers, page: Page, name: str) -> None:
    for width, scheme in ((390, "light"), (390, "dark"), (1280, "dark"), (1280, "light")):
        page.set_viewport_size({"width": width, "height": 800})
        page.emulate_media(color_scheme=scheme)
        assert page.evaluate("() => document.documentElement.scrollWidth") <= width, f"{name} is wider than {width}"
        page.screenshot(path=servers.directory / f"{name}-{scheme}-{width}.png")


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
        submit(page, "Create", topic="orders", partitions="1")
        submit(page, "Write", key="first", value='{"id":12345678901234567890,"tags":["a"]}')
        shows(page, "Written at")
        submit(page, "Follow live")
        shows(page, "Live, newest first")
        producer = confluent_kafka.Producer({"bootstrap.servers": broker.bootstrap, "log_level": 0})
        for value in HOSTILE:
            producer.produce("orders", value, MARKUP, headers={MARKUP: MARKUP})
        producer.flush()
        expect(page.locator("details")).to_have_count(len(HOSTILE))
        for summary in page.locator("summary").all():
            summary.click()
        shows(page, f"header {MARKUP}")
        shows(page, "0xff00fe")
        expect(page.locator("main img, main script")).to_have_count(0)
        submit(page, "Search", text="TAGS")
        shows(page, "1 found among 7")
        submit(page, "Search", text="")
        shows(page, "7 found among 7")
        page.locator("summary").first.click()
        shows(page, '"id": 12345678901234567890,')
        pictures(servers, page, "messages")
        go(page, "Settings")
        submit(page, "Set", name="retention.ms", value="7777777")
        shows(page, "7777777")
        millrace(broker.bootstrap, "consume orders -n 7 -g", MARKUP)
        go(page, "Groups", MARKUP)
        submit(page, "Preview", to="2")
        submit(page, "Reset")
        soon("the group is reset", lambda: millrace(broker.bootstrap, "group describe", MARKUP)[0]["lag"] == 5)
        shows(page, "committed")
        pictures(servers, page, "group")
        go(page, "Directories")
        shows(page, str(broker.directory))
        go(page, "Overview")
        shows(page, "Produce latency")
        pictures(servers, page, "overview")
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
    assert http("/../Cargo.toml")[0] == 404
    assert millrace(broker.bootstrap, "topic list") == []
    return "by default nothing is changed; other sites and large calls are refused"


def log_in(page: Page, login: Login) -> None:
    page.locator("select").select_option(login.mechanism)
    submit(page, "Log in", user=login.user, secret=login.password)


def authentication(servers: Servers) -> str:
    scene = alone(servers).start(SEEN)
    usual.create_topic(scene.caller(ADMIN), "private")
    millrace(scene.address("SECURED"), "acl add User:bob read topic private --command-config", scene.java_file(ADMIN))
    assert [http("/api", {"call": call})[0] for call in ("topics", "history")] == [401, 401]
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
        shows(page, "None.")
        submit(page, "Log out alice")
        log_in(page, ADMIN)
        shows(page, "private")
        go(page, "ACLs")
        shows(page, "User:bob")
    return "by HTTPS each user sees what the ACLs allow; no user acts with the broker's certificate"


skip_script_without("browser", "chromium")
main(__doc__, {"daily": daily, "guards": guards, "authentication": authentication})
