"""Access to a node as an operator has it: by commands, by HTTP and in a browser."""
import contextlib
import json
import re
import shutil
import subprocess
import urllib.error
import urllib.request
from collections.abc import Iterator
from typing import Any

import paths
from playwright.sync_api import Page, sync_playwright

HTTP_PORT = paths.FIRST_PORT + 150
HTTP = f"127.0.0.1:{HTTP_PORT}"
Series = list[tuple[str, dict[str, str], float]]


def output(*command: object, data: str = "", status: int = 0, seconds: float = 180) -> str:
    """What a command prints; if it is to fail, what it complains of."""
    done = subprocess.run([str(word) for word in command], input=data, capture_output=True, text=True, timeout=seconds, errors="replace")
    assert done.returncode == status, f"{command} ended with {done.returncode}: {done.stdout[-2000:]} {done.stderr[-2000:]}"
    return done.stderr if status else done.stdout


def millrace(bootstrap: str, words: str, *more: str, data: str = "") -> list[dict[str, Any]]:
    printed = output(paths.MILLRACE, *words.split(), *more, "-b", bootstrap, "--json", data=data)
    return [json.loads(line) for line in printed.split("\n") if line]


def http(path: str, body: object = None, headers: dict[str, str] | None = None, at: str = HTTP) -> tuple[int, str]:
    """The status is 0 when there is no response."""
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(f"http://{at}{path}", data, {"Content-Type": "application/json", **(headers or {})})
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as refused:
        return refused.code, refused.read().decode()
    except OSError as error:
        return 0, str(error)


def scrape(at: str = HTTP) -> Series:
    lines = re.findall(r"(?m)^(\w+)(\{.*\})? (\S+)$", http("/metrics", at=at)[1])
    return [(name, dict(re.findall(r'(\w+)="((?:\\.|[^"\\])*)"', labels)), float(value)) for name, labels, value in lines]


def values(series: Series, name: str, **labels: str) -> list[float]:
    return [value for found, has, value in series if found == name and labels.items() <= has.items()]


@contextlib.contextmanager
def browser(address: str = f"http://{HTTP}/") -> Iterator[Page]:
    """Fails if a script of the page does, or if the page opens a dialog or sends a request to another site."""
    with sync_playwright() as playwright:
        offline = ["--disable-gpu", "--disable-quic", "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]
        page = playwright.chromium.launch(executable_path=shutil.which("chromium"), args=offline).new_page(ignore_https_errors=True)
        page.set_default_timeout(90_000)
        wrong: list[object] = []
        page.on("pageerror", lambda error: wrong.append(error))
        page.on("dialog", lambda dialog: wrong.append(dialog))
        page.on("request", lambda request: None if request.url.startswith(address) else wrong.append(request.url))
        page.goto(address)
        try:
            yield page
        except Exception as error:
            raise AssertionError(f"{error}; {wrong}; the page says: {page.inner_text('body')[:1500]}") from error
        assert not wrong, wrong
