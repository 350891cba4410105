"""The Debian package and the tarball in a fresh Debian."""

import re
import socket

import pytest

import wire
from harness import TIMEOUT, run
from tests.packaging.headline import SMALL_RECORD_FIGURES, check_headline
from tests.packaging.packaged_node import INSTALL, START, fresh_debian, repair_partitions
from tests.packaging.version import VERSION, VERSION_LINES

pytestmark = [pytest.mark.isolated, pytest.mark.needs("rootfs")]

PORT = 9092
KCAT = ["kcat", "-b", f"127.0.0.1:{PORT}", "-t", "kept"]
ENABLED_UNIT = "/etc/systemd/system/multi-user.target.wants/millrace.service"
LINK_TO_PAGE = re.compile(r"\]\(([\w./-]+\.md)")


@pytest.fixture
def node(cleanup, directory, packages):
    return fresh_debian(cleanup, directory / "root", packages)


def start_and_produce(node):
    node.spawn()
    wire.wait_for_metadata(PORT, TIMEOUT, node.alive)
    run(*KCAT, "-P", data="before\n")


def add_user(node):
    """Returns a launcher for the commands of an ordinary user, and the home directory in which they run."""
    node.shell("useradd --create-home newcomer")
    chroot = ["chroot", "--userspec=newcomer:newcomer", node.root]
    return [*chroot, "env", "-i", "-C", "/home/newcomer", "PATH=/usr/bin"], node.root / "home/newcomer"


def install_earlier_version(node):
    """The same package with a lower version number."""
    node.shell(
        "dpkg-deb --raw-extract /packages/*.deb /old; sed -i 's/^Version: .*/Version: 0.0.1/' /old/DEBIAN/control"
    )
    node.shell(f"dpkg-deb -Znone --build /old /old.deb; {INSTALL} /old.deb")


def start_and_wait_for_notification(node, monkeypatch):
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        with monkeypatch.context() as patch:
            patch.chdir(node.root / "run")  # the whole path may be too long for a socket
            manager.bind("notify")
        (node.root / "run/notify").chmod(0o666)
        manager.settimeout(TIMEOUT)
        node.spawn()
        assert manager.recv(100).strip() == b"READY=1"


def check_documentation(node):
    [unpacked] = node.root.glob("opt/millrace-*")
    for pages in (unpacked / "share/doc/millrace", node.root / "usr/share/doc/millrace"):
        assert "millrace-bench headline" in (pages / "benchmarking.md").read_text()
        texts = [page.read_text() for page in pages.glob("*.md")]
        links = set(LINK_TO_PAGE.findall("".join(texts)))
        assert links and [link for link in links if not (pages / link).exists()] == []
    node.shell("test -f /usr/share/doc/millrace/copyright")
    assert "consume" in node.shell("zcat /usr/share/man/man1/millrace.1.gz")
    node.shell("set +u; source /usr/share/bash-completion/completions/millrace; complete -p millrace")


def check_versions(node):
    assert node.shell("dpkg-query --show --showformat '${Version}' millrace") == VERSION
    node.shell(f"ls /packages/millrace_{VERSION}_*.deb /packages/millrace-{VERSION}-linux-*.tar.gz")
    for binaries in ("/usr/bin", f"/opt/millrace-{VERSION}/bin"):
        for program, line in VERSION_LINES.items():
            assert node.shell(f"{binaries}/{program} --version") == line


def follow_standalone_procedures(node):
    """Formats a stopped node anew, with a file that names no data directory; then repairs and restores it."""
    node.shell('find "$DATA" -mindepth 1 -delete')
    node.shell('millrace storage format --config "$CONFIG"; test -f "$DATA/meta.properties"')
    node.follow(START)
    node.wait_until_healthy()
    repair_partitions(node)
    for heading in ("Back up a node", "Restore a standalone node"):
        node.follow_section(heading)
        node.wait_until_healthy()
    assert node.shell("millrace consume lost -n 1") == "new\n"


def check_purge_keeps_only_the_data(node):
    node.shell(f"mkdir -p $(dirname {ENABLED_UNIT}); ln -s /usr/lib/systemd/system/millrace.service {ENABLED_UNIT}")
    node.shell("dpkg --purge millrace")
    node.shell(f"test ! -e /usr/bin/millrace; test ! -e /etc/millrace; test ! -L {ENABLED_UNIT}")
    node.shell('test -f "$DATA/meta.properties"')


def test_the_package_is_installed_upgraded_repaired_restored_and_purged(node, monkeypatch):
    assert "ca-certificates" in node.shell("dpkg-deb --field /packages/*.deb Depends")
    install_earlier_version(node)
    node.shell('echo num.partitions=4 >>"$CONFIG"')
    start_and_produce(node)

    node.shell(f"cd /packages; sha256sum -c SHA256SUMS; {INSTALL} *.deb; tar -C /opt -xf *.tar.gz")
    assert node.stop(TIMEOUT)[0] == 0
    start_and_wait_for_notification(node, monkeypatch)
    # While the service has the default ports.
    check_headline(*add_user(node), ["--only", "small", "--scale", "0.3"], SMALL_RECORD_FIGURES)
    assert node.shell("millrace consume kept -n 1") == "before\n"
    for scripts in ("/usr/lib/millrace/bin", "/opt/millrace-*/lib/millrace/bin"):
        assert "PartitionCount: 4" in node.shell(f"{scripts}/kafka-topics.sh --describe")
    node.shell("grep num.partitions /etc/millrace/*")
    check_documentation(node)
    assert node.stop(TIMEOUT)[0] == 0

    follow_standalone_procedures(node)
    assert node.stop(TIMEOUT)[0] == 0
    check_versions(node)
    check_purge_keeps_only_the_data(node)


def test_the_service_formats_a_standalone_node_only_at_its_first_start(node):
    node.shell(f"{INSTALL} /packages/*.deb")
    node.shell('echo controller.quorum.bootstrap.servers=127.0.0.1:9093,127.0.0.1:9193 >"$CONFIG"')
    node.assert_needs_formatting()
    node.shell('rm "$CONFIG"')
    start_and_produce(node)
    assert node.stop(TIMEOUT)[0] == 0
    with node.without_disk():
        node.assert_needs_formatting()
    node.spawn()
    wire.wait_for_metadata(PORT, TIMEOUT, node.alive)
    assert node.shell("millrace consume kept -n 1") == "before\n"


def test_the_service_formats_nothing_after_an_upgrade_from_a_release_that_kept_no_record(node):
    install_earlier_version(node)
    node.shell(f"{INSTALL} /packages/*.deb")
    node.assert_needs_formatting()


@pytest.mark.long
@pytest.mark.alone
def test_the_installed_package_serves_a_client_and_prints_the_headline_figures(node):
    node.shell(f"{INSTALL} /packages/*.deb")
    start_and_produce(node)
    assert run(*KCAT, "-C", "-e", "-q").stdout == "before\n"
    check_headline(*add_user(node))
    assert node.stop(TIMEOUT)[0] == 0
