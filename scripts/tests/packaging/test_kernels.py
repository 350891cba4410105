"""Debian's oldest kernels that Millrace supports, and arm64, in an emulator.

TEST_ARM64_PACKAGES may name a directory that scripts/build-arm64 wrote."""

import os
import re
import shutil
from pathlib import Path

import pytest

import paths
from certificates import Authority
from harness import MIB, fetch_request, millrace, produce_request, record_batch, run
from harness.commands import run_script
from harness.connection import FETCH_VERSION, HOST
from harness.raw_load import request_frame
from tests.packaging.emulator import Guest, expect, expect_complete_loads

# The guest's deadlines are in real time.
pytestmark = [pytest.mark.long, pytest.mark.alone, pytest.mark.needs("systems", "qemu")]

VERSIONS = ["5.10", "6.1"]
CODECS = ("gzip", "snappy", "lz4", "zstd")
# The program `flood` reads the error code of this version.
FLOOD_PRODUCE_VERSION = 3
OVERLOAD = "-producers 1000 -consumers 500 -responses 2"


@pytest.mark.parametrize("version", VERSIONS)
def test_a_broker_with_512_mib_and_one_core_loses_nothing_when_killed_under_load(directory, version):
    console = Guest(directory).boot("kill", version)
    expect_complete_loads(console, 2)
    expect(
        console, "io +io_uring", "io +epoll", "shards +1,", "tmpfs: no direct I/O", r"millrace.tail.bytes\W+33554432"
    )


def flood(directory, version, options, records, settings=""):
    guest = Guest(directory)
    produce = produce_request("t", {0: record_batch([os.urandom(10_000)] * records)})
    (guest.root / "produce").write_bytes(request_frame("Produce", FLOOD_PRODUCE_VERSION, produce))
    (guest.root / "fetch").write_bytes(request_frame("Fetch", FETCH_VERSION, fetch_request("t", {0: 0}, 8 * MIB)))
    (guest.root / "flood-options").write_text(options)
    (guest.root / "server.properties").write_text(settings)
    console = guest.boot("sockets", version, paths.GO_BIN / "flood")
    peaks = {use: max(map(int, re.findall(rf"sample.* {use} (\d+)", console))) // MIB for use in ("anon", "sock")}
    print("peaks in MiB:", peaks, re.findall("every producer.*", console))
    return console


@pytest.mark.parametrize("version", VERSIONS)
def test_every_producer_that_outruns_the_broker_advances_within_the_limit_of_cgroup_v2(directory, version):
    """Linux 5.10 cannot lock a buffer and release it, so one may grow before its backlog is seen, and be reset."""
    console = flood(directory, version, OVERLOAD, records=95)
    expect(console, "receive buffers are limited")
    [lost] = re.findall(r"every producer has advanced; (\d+) connections were lost", console)
    assert int(lost) <= {"5.10": 100, "6.1": 0}[version]


def test_no_producer_is_reset_if_receive_buffers_have_a_fixed_size(directory):
    console = flood(directory, "6.1", OVERLOAD, records=95, settings="socket.receive.buffer.bytes=102400")
    expect(console, "every producer has advanced; 0 connections were lost")


@pytest.mark.parametrize(
    ("options", "records"),
    [("-producers 200 -warm-up 4 -responses 3", 95), ("-producers 4500 -responses 5 -leave", 3)],
    ids=["grown", "many"],
)
def test_connections_are_closed_before_their_buffers_get_the_broker_killed(directory, options, records):
    """The cgroup has room for about half of the 4,500 producers, so the others advance only when those leave."""
    console = flood(directory, "6.1", options, records)
    expect(console, "every producer has advanced", "socket buffers exhaust the memory")


def write_tls_settings(guest, node):
    authority = Authority(guest.root / "tls")
    key_store = authority.sign("node", "/CN=node")
    trust = "ssl.truststore.type=PEM\nssl.truststore.location=/tls/ca.pem\n"
    (guest.root / "client.properties").write_text(f"security.protocol=SSL\n{trust}")
    settings = node.settings | {
        "log.dirs": "/ext4/data",
        "listeners": f"PLAINTEXT://{HOST}:9092,SSL://{HOST}:9094,CONTROLLER://{node.controller_address}",
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT",
        "millrace.io": "io_uring",
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": f"/tls/{key_store.name}",
    }
    (guest.root / "server.properties").write_text("".join(f"{name}={value}\n" for name, value in settings.items()))


@pytest.mark.on_demand
@pytest.mark.needs("arm64")
@pytest.mark.timeout(7200)  # it builds the release
def test_the_arm64_package_continues_a_directory_of_this_machine_and_hands_it_back(cluster, directory):
    if not (packages := os.environ.get("TEST_ARM64_PACKAGES")):
        run_script(paths.SCRIPTS / "build-arm64", packages := directory / "packages")
    [package] = Path(packages).glob("*_arm64.deb")
    [node] = cluster.start()
    guest = Guest(directory)
    lines = "".join(f"{number} {os.urandom(50).hex()}\n" for number in range(30_000))
    (guest.root / "lines").write_text(lines)
    for codec in CODECS:
        cluster.admin.create_topic(codec, configs={"segment.bytes": MIB})
        millrace("produce", codec, "--compression", codec, "-b", node.address, data=lines)
    node.kill()  # so that the guest replays the journals
    shutil.move(node.data, guest.disk_files)
    write_tls_settings(guest, node)

    console = guest.boot_arm64("arm64", package)
    expect(console, "aarch64", "io +io_uring", "shards +2,")
    expect_complete_loads(console, 1)

    run("debugfs", "-R", f"rdump /data {node.data.parent}", guest.disk)
    node.start()
    for codec in CODECS:
        assert run("kcat", "-Ce", "-b", node.address, "-t", codec, "-X", "check.crcs=true").stdout == 2 * lines
