"""Debian's oldest kernels that Millrace supports, in an emulator. The file `guest` is what runs there."""

import json
import re
import shlex
from pathlib import Path

import pytest

import paths
from harness import run

UNPACKED = paths.SYSTEMS / "unpacked"
EMULATOR = shlex.split("qemu-system-x86_64 -nographic -no-reboot -nic none -cpu Westmere -smp 2 -m 1536")
EMULATOR_SECONDS = 600
EXPECTED_OUTPUT = (
    r"io +io_uring",
    r"io +epoll",
    r"shards +1,",
    r"tmpfs: no direct I/O",
    r"millrace.tail.bytes\W+33554432",
    r"oom_kill 0",
    r"all done",
)


def make_ram_disk(directory):
    root, ram_disk = directory / "root", directory / "initrd"
    binaries = [paths.MILLRACE, paths.BENCH]
    run("install", "-Ds", "-t", root / "bin", *binaries, UNPACKED / "bin/busybox")
    run("install", Path(__file__).with_name("guest"), root / "init")
    libraries = set(re.findall(r"(/\S+) \(0x", run("ldd", *binaries).stdout))
    run("cp", "--parents", *libraries, root)
    run("sh", "-c", 'find . | cpio -o -H newc >"$0"', ram_disk, directory=root)
    return ram_disk


def boot(directory, version):
    """Returns the output of the console."""
    disk = directory / "disk"
    run("mkfs.ext4", "-q", "-F", "-O", "^orphan_file", disk, "4G")
    [kernel] = UNPACKED.glob(f"boot/vmlinuz-{version}.*")
    system = ["-kernel", kernel, "-initrd", make_ram_disk(directory), "-append", "console=ttyS0 loglevel=1 panic=-1"]
    drive = ["-drive", f"file={disk},format=raw,if=none,id=disk,cache=unsafe", "-device", "nvme,serial=1,drive=disk"]
    console = run(*EMULATOR, *system, *drive, timeout=EMULATOR_SECONDS).stdout
    (directory / "console.log").write_text(console)
    return console


@pytest.mark.release
@pytest.mark.alone  # the guest's deadlines are in real time
@pytest.mark.needs("systems", "qemu")
@pytest.mark.parametrize("version", ["5.10", "6.1"])
def test_a_broker_with_512_mib_and_one_core_loses_nothing_when_killed_under_load(directory, version):
    console = boot(directory, version)
    accounts = [json.loads(report)["account"] for report in re.findall(r"(?m)^report (\{.*\})", console)]
    assert len(accounts) == 2, console[-4000:]
    for account in accounts:
        assert account["is_complete"] and account["acked"] > 0 and account["lost"] == 0, account
    for pattern in EXPECTED_OUTPUT:
        assert re.search(pattern, console), f"{pattern} is not in: {console[-4000:]}"
