"""Which tests run, and in what order: the long ones, one share of them, and those that have not passed yet."""

from pathlib import Path

import pytest

import paths
from release_check import results

SHARES = 40


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--long", action="store_true", help="also run the tests marked `long` or `release`")
    parser.addoption("--share", type=int, metavar="N", help=f"also run share N, modulo {SHARES}, of the `long` tests")
    parser.addoption("--passed", type=Path, metavar="FILE", help="omit the tests in this file, and add those that pass")


def pytest_configure(config: pytest.Config) -> None:
    if (file := config.getoption("--passed")) and not hasattr(config, "workerinput"):
        config.pluginmanager.register(PassedTests(file))


@pytest.hookimpl(tryfirst=True)  # before -k and -m, which must not change the shares
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    omitted: set[pytest.Item] = set()
    if not config.getoption("--long") and not all("::" in argument for argument in config.args):
        release = {item for item in items if item.get_closest_marker("release")}
        long = [item for item in items if item.get_closest_marker("long") and item not in release]
        share = config.getoption("--share")
        chosen = [] if share is None else _share_of(long, share % SHARES)
        omitted = release | set(long) - set(chosen)
    if (file := config.getoption("--passed")) and file.exists():
        passed = set(file.read_text().splitlines())
        omitted |= {item for item in items if item.nodeid in passed}
    config.hook.pytest_deselected(items=[item for item in items if item in omitted])
    items[:] = [item for item in items if item not in omitted]
    items.sort(key=lambda item: not item.get_closest_marker("early"))


def _share_of(long: list[pytest.Item], share: int) -> list[pytest.Item]:
    """Share 0 has the cases whose committed results are oldest. Those of one day are mixed, to even out the cost."""
    days = {case: result.date.partition("T")[0] for case, result in results.read_all(paths.ROOT).items()}
    mixed = [long[first::SHARES] for first in range(SHARES)]
    by_age = sorted((item for items in mixed for item in items), key=lambda item: days.get(item.nodeid, ""))
    start = sum(map(len, mixed[:share]))
    return by_age[start : start + len(mixed[share])]


class PassedTests:
    """Adds a test to the file when its setup, call and teardown have passed."""

    def __init__(self, file: Path) -> None:
        self._file = file
        self._called: set[str] = set()

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.passed and report.when == "call":
            self._called.add(report.nodeid)
        if report.passed and report.when == "teardown" and report.nodeid in self._called:
            with self._file.open("a") as file:
                print(report.nodeid, file=file)
