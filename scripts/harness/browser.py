"""The console in Chromium. A test that uses it needs the component `browser`."""

import contextlib
import shutil
from collections.abc import Iterator

from playwright.sync_api import Page, sync_playwright

from harness.waiting import TIMEOUT

OFFLINE = [
    "--disable-gpu",
    "--disable-quic",
    "--no-proxy-server",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
]


@contextlib.contextmanager
def browser(url: str) -> Iterator[Page]:
    """Fails if a script of the page does, or if the page opens a dialog or sends a request to another site."""
    with sync_playwright() as playwright:
        chromium = playwright.chromium.launch(executable_path=shutil.which("chromium"), args=OFFLINE)
        page = chromium.new_page(ignore_https_errors=True)
        page.set_default_timeout(TIMEOUT * 1000)
        problems: list[object] = []
        page.on("pageerror", lambda error: problems.append(error))
        page.on("dialog", lambda dialog: problems.append(dialog))
        page.on("request", lambda request: None if request.url.startswith(url) else problems.append(request.url))
        page.goto(url)
        try:
            yield page
        except Exception as error:
            raise AssertionError(f"{error}; {problems}; the page shows: {page.inner_text('body')[:1500]}") from error
        assert not problems, problems
