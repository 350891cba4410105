"""Actions on the console's pages, and checks of what they show.

With a directory in TEST_SCREENSHOTS, the tests leave screenshots there: light and dark, wide and narrow."""

import os
from pathlib import Path

from playwright.sync_api import expect

from harness import TIMEOUT, http_client
from harness.browser import browser

LAYOUTS = [(390, "light"), (390, "dark"), (1280, "dark"), (1280, "light")]
VIEWPORT_HEIGHT, SCREENSHOT_HEIGHT_MAX = 800, 1600


def open_console(node, scheme="http"):
    """For a `with` block, which gets the page."""
    expect.set_options(timeout=TIMEOUT * 1000)
    return browser(f"{scheme}://{node.http_address}/")


def api(node, call, login=None, headers=None):
    """A call that the pages make."""
    body = {"call": call}
    if login:
        body["login"] = {"mechanism": login.mechanism, "user": login.user, "secret": login.password}
    return http_client.request(node.http_address, "/api", body, headers)


def submit(page, button, **fields):
    for name, value in fields.items():
        page.locator(f'form:has(button:text-is("{button}")) [name={name}]').fill(value)
    page.get_by_role("button", name=button, exact=True).click()


def go(page, *links):
    for link in links:
        page.get_by_role("link", name=link, exact=True).first.click()


def visit(page, address):
    """`address` is the part after the number sign."""
    page.goto(f"{page.url.split('#')[0]}#{address}")


def shows(page, text):
    expect(page.locator("main")).to_contain_text(text)


def card(page, title):
    return page.locator(f'.card:has(h2:text-is("{title}"))')


def cells(page, column):
    """A column of the list of records: `partition`, `offset`, `key`, `value` or `reason`."""
    return page.locator(f".record summary .{column}")


def downloaded(page, button):
    with page.expect_download() as download:
        page.get_by_role("button", name=button, exact=True).click()
    return Path(download.value.path()).read_bytes()


def check_layouts(page, name):
    """The page must fit the width of a phone and of a desktop."""
    for width, scheme in LAYOUTS:
        page.set_viewport_size({"width": width, "height": VIEWPORT_HEIGHT})
        page.emulate_media(color_scheme=scheme)
        assert page.evaluate("() => document.documentElement.scrollWidth") <= width, name
        if directory := os.environ.get("TEST_SCREENSHOTS"):
            height = min(SCREENSHOT_HEIGHT_MAX, page.evaluate("() => document.documentElement.scrollHeight"))
            clip = {"x": 0, "y": 0, "width": width, "height": height}
            page.screenshot(path=Path(directory, f"{name}-{scheme}-{width}.png"), full_page=True, clip=clip)
