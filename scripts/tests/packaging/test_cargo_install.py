"""The README's `cargo install` of the committed repository, used outside the checkout."""

import re
import shlex
import tempfile
import tomllib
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


def command_of_the_readme():
    [command] = set(re.findall(r"cargo install [\w -]*--git URL[\w -]*\w", (paths.ROOT / "README.md").read_text()))
    assert set(command.split()) >= VERSION_LINES.keys(), f"`{command}` does not install both programs"
    return shlex.split(command.replace("URL", paths.ROOT.as_uri()))


def install(home):
    """Returns the directory of the binaries."""
    commit = run("git", "-C", paths.ROOT, "rev-parse", "HEAD").stdout.strip()
    # Outside the checkout, rustup would take the machine's default toolchain.
    toolchain = tomllib.loads((paths.ROOT / "rust-toolchain.toml").read_text())["toolchain"]["channel"]
    # scripts/test sets the second one, and a user does not.
    environment = {"RUSTUP_TOOLCHAIN": toolchain, "AWS_LC_SYS_NO_JITTER_ENTROPY": "0"}
    with tempfile.TemporaryDirectory(dir=home) as build:  # the programs share it, and must run without it
        command = [*command_of_the_readme(), "--rev", commit, "--root", home / "installed", "--target-dir", build]
        run(*command, environment=environment, timeout=BUILD_SECONDS, directory=home)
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
