"""Describes this machine and the brokers that are measured on it."""

import os
import re
from pathlib import Path

import paths
from benchmarks.published import Origin
from harness import GIB, millrace, run

WRITEBACK = ["dirty_background_ratio", "dirty_ratio", "dirty_expire_centisecs"]


def read() -> Origin:
    [clients_jar] = paths.CACHE.glob("jars/kafka-clients-*[0-9].jar")
    return Origin(
        machine=machine(),
        writeback=", ".join(f"`vm.{name}={Path('/proc/sys/vm', name).read_text().strip()}`" for name in WRITEBACK),
        kafka_version=clients_jar.stem.removeprefix("kafka-clients-"),
        version=millrace("--version").stdout.split()[-1],
        commit=commit(),
    )


def commit() -> str:
    """Changed pages do not count as uncommitted changes, because a run writes two of them."""
    name = run("git", "rev-parse", "--short=8", "HEAD", directory=paths.ROOT).stdout.strip()
    changes = run("git", "status", "--porcelain", "--", ":!*.md", directory=paths.ROOT).stdout
    return f"{name}-dirty" if changes else name


def machine() -> str:
    model = re.search(r"(?m)^model name\s*: (.*)", Path("/proc/cpuinfo").read_text())
    processor = model[1] if model else os.uname().machine
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
    file_system = run("findmnt", "--noheadings", "--output", "FSTYPE", "--target", paths.SCRATCH).stdout.split()[-1]
    hardware = f"{processor}, {len(os.sched_getaffinity(0))} cores, {memory / GIB:.0f} GiB"
    return f"{hardware}, Linux {os.uname().release}, {file_system}"
