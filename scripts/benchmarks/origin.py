"""Describes this machine and the brokers that are measured on it."""

import os
import re
import tempfile
from pathlib import Path

import paths
from benchmarks.published import Origin
from harness import GIB, millrace, run
from release_check.source import digest

WRITEBACK = ["dirty_background_ratio", "dirty_ratio", "dirty_expire_centisecs"]


def read() -> Origin:
    [clients_jar] = paths.CACHE.glob("jars/kafka-clients-*[0-9].jar")
    return Origin(
        machine=machine(),
        writeback=", ".join(f"`vm.{name}={Path('/proc/sys/vm', name).read_text().strip()}`" for name in WRITEBACK),
        kafka_version=clients_jar.stem.removeprefix("kafka-clients-"),
        version=millrace("--version").stdout.split()[-1],
        checksum=checksum(),
    )


def checksum() -> str:
    """It is the same for a build and for its package, whose broker is stripped."""
    with tempfile.TemporaryDirectory() as directory:
        run("strip", "-o", stripped := Path(directory, "millrace"), paths.MILLRACE)
        return digest(stripped.read_bytes())


def machine() -> str:
    model = re.search(r"(?m)^model name\s*: (.*)", Path("/proc/cpuinfo").read_text())
    processor = model[1] if model else os.uname().machine
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
    file_system = run("findmnt", "--noheadings", "--output", "FSTYPE", "--target", paths.SCRATCH).stdout.split()[-1]
    hardware = f"{processor}, {len(os.sched_getaffinity(0))} cores, {memory / GIB:.0f} GiB"
    return f"{hardware}, Linux {os.uname().release}, {file_system}"
