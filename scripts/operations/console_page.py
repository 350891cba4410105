"""Actions on the console's pages, and checks of what they show."""
import pathlib

from playwright.sync_api import Locator, Page, expect

expect.set_options(timeout=90_000)


def submit(page: Page, button: str, **fields: str) -> None:
    for name, value in fields.items():
        page.locator(f'form:has(button:text-is("{button}")) [name={name}]').fill(value)
    page.get_by_role("button", name=button, exact=True).click()


def go(page: Page, *links: str) -> None:
    for link in links:
        page.get_by_role("link", name=link, exact=True).first.click()


def visit(page: Page, address: str) -> None:
    """`address` is the part after the number sign."""
    page.goto(f"{page.url.split('#')[0]}#{address}")


def shows(page: Page, text: str) -> None:
    expect(page.locator("main")).to_contain_text(text)


def card(page: Page, title: str) -> Locator:
    return page.locator(f'.card:has(h2:text-is("{title}"))')


def cells(page: Page, column: str) -> Locator:
    """A column of the list of records: `partition`, `offset`, `key`, `value` or `reason`."""
    return page.locator(f".record summary .{column}")


def downloaded(page: Page, button: str) -> bytes:
    with page.expect_download() as download:
        page.get_by_role("button", name=button, exact=True).click()
    return pathlib.Path(download.value.path()).read_bytes()


def pictures(directory: pathlib.Path, page: Page, name: str) -> None:
    for width, scheme in ((390, "light"), (390, "dark"), (1280, "dark"), (1280, "light")):
        page.set_viewport_size({"width": width, "height": 800})
        page.emulate_media(color_scheme="dark" if scheme == "dark" else "light")
        assert page.evaluate("() => document.documentElement.scrollWidth") <= width, f"{name} is wider than {width}"
        height = min(1600, page.evaluate("() => document.documentElement.scrollHeight"))
        page.screenshot(path=directory / f"{name}-{scheme}-{width}.png", full_page=True,
                        clip={"x": 0, "y": 0, "width": width, "height": height})
