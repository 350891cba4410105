"""The fixtures, and the check of all nodes after each test."""

import contextlib
import re
import shutil
from collections.abc import Generator, Iterator
from pathlib import Path
from typing import cast

import pytest

import disks
from harness.cluster import DEFAULT_SHARDS, OPEN_CLUSTERS, Cluster
from harness.interrupts import reclaim_directory
from harness.kafka_node import KafkaNode
from harness.node import Node
from harness.secured_cluster import SecuredCluster
from node_check import check_remaining_nodes
from own_scripts import OwnScripts
from tool_runner import ToolRunner

HAS_FAILED = pytest.StashKey[bool]()
NODE_TYPES = {"millrace": Node, "kafka": KafkaNode}
MAX_DIRECTORY_NAME = 100


class ClusterFactory:
    """Makes clusters without nodes, which end with its fixture. The first one has the fixture's directory."""

    def __init__(self, directory: Path, node_type: type[Node], shards: int, cleanup: contextlib.ExitStack) -> None:
        self._directory = directory
        self._node_type = node_type
        self._shards = shards
        self._cleanup = cleanup
        self._count = 0

    def __call__[C: Cluster](self, cluster_type: type[C] | None = None, node_type: type[Node] | None = None) -> C:
        self._count += 1
        directory = self._directory if self._count == 1 else self._directory / f"cluster-{self._count}"
        directory.mkdir(exist_ok=True)
        cluster = (cluster_type or Cluster)(directory, node_type or self._node_type)
        cluster.shards = self._shards
        return cast(C, self._cleanup.enter_context(cluster))


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--broker", choices=NODE_TYPES, default="millrace", help="with `kafka`, a control run")
    parser.addoption("--shards", type=int, default=DEFAULT_SHARDS, help="of the nodes whose test names no number")
    parser.addoption("--soak-seconds", type=float, help="the length of the soak test")
    parser.addoption("--kafka-tests", metavar="PATTERN", help="run those of Kafka's tests whose CLASS#METHOD has this")


@pytest.fixture
def directory(request: pytest.FixtureRequest) -> Iterator[Path]:
    """An empty directory, which is kept if the test fails."""
    yield from _scratch_directory(request, f"{request.path.stem}-{request.node.name}")


@pytest.fixture
def node_type(request: pytest.FixtureRequest) -> type[Node]:
    """The default of the test's clusters. A test for both brokers has it as a parameter."""
    return NODE_TYPES[request.config.getoption("--broker")]


@pytest.fixture
def new_cluster(request: pytest.FixtureRequest, directory: Path, node_type: type[Node]) -> Iterator[ClusterFactory]:
    with contextlib.ExitStack() as cleanup:
        yield ClusterFactory(directory, node_type, request.config.getoption("--shards"), cleanup)


@pytest.fixture(scope="module")
def new_module_cluster(request: pytest.FixtureRequest) -> Iterator[ClusterFactory]:
    """For a fixture of the module, whose tests share a cluster that is slow to start."""
    option = request.config.getoption
    for directory in _scratch_directory(request, request.path.stem):
        with contextlib.ExitStack() as cleanup:
            yield ClusterFactory(directory, NODE_TYPES[option("--broker")], option("--shards"), cleanup)


@pytest.fixture
def cluster(new_cluster: ClusterFactory) -> Cluster:
    return new_cluster()


@pytest.fixture
def secured_cluster(new_cluster: ClusterFactory) -> SecuredCluster:
    return new_cluster(SecuredCluster)


@pytest.fixture(scope="module")
def kafka_tools() -> Iterator[ToolRunner]:
    """Apache Kafka's tools, in one JVM. `run` sends them to the attribute `bootstrap`."""
    with contextlib.closing(ToolRunner()) as tools:
        yield tools


@pytest.fixture
def own_scripts() -> Iterator[OwnScripts]:
    """Millrace's kafka-*.sh, with the methods of `kafka_tools`."""
    with contextlib.closing(OwnScripts("")) as scripts:
        yield scripts


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call() -> Generator[None]:
    """Checks the nodes after a failure too, since a crash is its likely cause."""
    try:
        return (yield)
    finally:
        with contextlib.ExitStack() as checks:
            checks.callback(check_remaining_nodes)
            for cluster in OPEN_CLUSTERS:
                checks.callback(cluster.check)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    if report.failed:
        for scope in item.listchain():
            scope.stash[HAS_FAILED] = True
        report.sections += [(node.name, node.log_tail()) for cluster in OPEN_CLUSTERS for node in cluster.nodes]
    return report


def _scratch_directory(request: pytest.FixtureRequest, name: str) -> Iterator[Path]:
    directory = reclaim_directory(re.sub(r"[\W_]+", "-", name, flags=re.ASCII).strip("-")[:MAX_DIRECTORY_NAME])
    yield directory
    if not request.node.stash.get(HAS_FAILED, False):
        shutil.rmtree(directory)


@pytest.fixture
def disk(cluster: Cluster) -> Iterator[disks.Disk]:
    """A file system for a second log directory, which the test can make fail or hang."""
    if reason := disks.missing():
        pytest.skip(f"no loop-mounted file systems: {reason}")
    disk = disks.Disk(cluster.directory)
    yield disk
    for node in cluster.nodes:
        node.kill()
    disk.unmount()
