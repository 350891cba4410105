"""Which tests run, and in what order: the long ones, those on demand, and those that have not passed yet."""

from pathlib import Path

import pytest


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--long", action="store_true", help="also run the tests marked `long`")
    parser.addoption("--on-demand", action="store_true", help="also run the tests marked `long` or `on_demand`")
    parser.addoption("--passed", type=Path, metavar="FILE", help="omit the tests in this file, and add those that pass")


def pytest_configure(config: pytest.Config) -> None:
    if (file := config.getoption("--passed")) and not hasattr(config, "workerinput"):
        config.pluginmanager.register(PassedTests(file))


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    file, markers = config.getoption("--passed"), _omitted_markers(config)
    passed = set(file.read_text().splitlines()) if file and file.exists() else set()
    omitted = {item for item in items if item.nodeid in passed or any(map(item.get_closest_marker, markers))}
    config.hook.pytest_deselected(items=[item for item in items if item in omitted])
    items[:] = [item for item in items if item not in omitted]
    items.sort(key=lambda item: not item.get_closest_marker("early"))


def _omitted_markers(config: pytest.Config) -> list[str]:
    if config.getoption("--on-demand") or all("::" in argument for argument in config.args):
        return []
    return ["on_demand"] if config.getoption("--long") else ["on_demand", "long"]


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
