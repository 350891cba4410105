"""The pytest plugin: the `cluster` fixture with its check, `--long`, and status 77 for skips."""

import re
import resource
import shutil
import signal
from collections.abc import Generator, Iterator

import pytest

from broker import fresh_directory
from harness.cluster import Cluster
from skips import SKIPPED_STATUS

CLUSTER = pytest.StashKey[Cluster]()
HAS_FAILED = pytest.StashKey[bool]()


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--long", action="store_true", help="run the tests that are marked `long`, instead of the others")
    parser.addoption("--soak-seconds", type=float, help="the length of the soak test")
    parser.addoption("--kafka-tests", metavar="PATTERN", help="run those of Kafka's tests whose CLASS#METHOD has this")


def pytest_configure() -> None:
    # A stage's timeout must also remove the nodes, mounts and cgroups.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    _, descriptors = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (descriptors, descriptors))


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    deselected = [item for item in items if bool(item.get_closest_marker("long")) != config.getoption("--long")]
    config.hook.pytest_deselected(items=deselected)
    items[:] = [item for item in items if item not in deselected]


@pytest.fixture
def cluster(request: pytest.FixtureRequest) -> Iterator[Cluster]:
    """A cluster without nodes. Its directory is kept if the test fails."""
    directory = fresh_directory(re.sub(r"\W+", "-", f"{request.path.stem}-{request.node.name}").strip("-"))
    with Cluster(directory) as created:
        request.node.stash[CLUSTER] = created
        yield created
    if not request.node.stash.get(HAS_FAILED, False):
        shutil.rmtree(directory)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item: pytest.Item) -> Generator[None, None, None]:
    """Checks the nodes after a failure too, since a crash is its likely cause."""
    try:
        return (yield)
    finally:
        if CLUSTER in item.stash:
            item.stash[CLUSTER].check()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    if report.failed and CLUSTER in item.stash:
        item.stash[HAS_FAILED] = True
        report.sections += [(node.name, node.log_tail()) for node in item.stash[CLUSTER].nodes]
    return report


def pytest_sessionfinish(session: pytest.Session) -> None:
    reporter = session.config.pluginmanager.get_plugin("terminalreporter")
    if reporter and reporter.stats.get("skipped") and session.exitstatus == pytest.ExitCode.OK:
        session.exitstatus = SKIPPED_STATUS
