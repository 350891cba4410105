"""The README's `cargo install` of the committed repository, used outside the checkout."""

import os
import tempfile
from pathlib import Path

import pytest

import paths
from harness import Node, kcat, run
from tests.packaging.headline import check_headline
from tests.packaging.version import VERSION_LINES

BUILD_SECONDS = 3 * 3600


@pytest.fixture
def home():
    """The `directory` of a test is below the checkout by default, and /tmp may be in memory."""
    with tempfile.TemporaryDirectory(dir="/var/tmp") as name:
        yield Path(name)


def install(home):
    """Returns the directory of the binaries. scripts/release has installed them already."""
    if installed := os.environ.get("TEST_INSTALLED"):
        return Path(installed)
    run(paths.SCRIPTS / "build-release", home / "installed", timeout=BUILD_SECONDS)
    return home / "installed/bin"


@pytest.mark.long
@pytest.mark.alone
@pytest.mark.timeout(BUILD_SECONDS + 900)
def test_cargo_install_gives_a_broker_that_serves_a_client_and_the_headline_figures(home, cluster):
    binaries = install(home)
    assert {file.name for file in binaries.iterdir()} == VERSION_LINES.keys()
    launcher = ["env", "-i", "-C", str(home), f"PATH={binaries}:/usr/bin:/bin"]
    for program, line in VERSION_LINES.items():
        assert run(*launcher, program, "--version").stdout == line

    node = cluster.add(node_type=Node)
    node.binary, node.prefix = binaries / "millrace", launcher
    cluster.start()
    kcat.produce(node, "demo", ["hello"])
    assert kcat.consume(node, "demo") == ["hello"]
    node.stop()
    check_headline(launcher, home)
