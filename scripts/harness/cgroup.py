"""The control groups of a node, version 1 or 2. They are children of the test's own, whose limits stay in force."""

import contextlib
import functools
import os
from collections.abc import Iterator
from pathlib import Path

import pytest

MOUNT = Path("/sys/fs/cgroup")
VERSION_1_NAMES = {"memory": "memory", "io": "blkio", "cpu": "cpu"}
CPU_PERIOD_MICROS = 100_000


class Cgroup:
    """Outlives the node's process, so that a restart has the same limits. Skips the test where none can be created."""

    def __init__(self, name: str) -> None:
        self._name = f"millrace-test-{os.getpid()}-{name}"
        self._directories: dict[str, Path] = {}

    def limit_memory(self, limit: int) -> None:
        directory = self._create("memory")
        if _is_version_2(directory):
            memory, swap, swap_limit = "memory.max", "memory.swap.max", 0
        else:
            memory, swap, swap_limit = "memory.limit_in_bytes", "memory.memsw.limit_in_bytes", limit
        (directory / memory).write_text(str(limit))
        if (directory / swap).exists():
            (directory / swap).write_text(str(swap_limit))

    def limit_cpu(self, cores: float) -> None:
        directory = self._create("cpu")
        quota = round(cores * CPU_PERIOD_MICROS)
        if _is_version_2(directory):
            (directory / "cpu.max").write_text(f"{quota} {CPU_PERIOD_MICROS}")
        else:
            (directory / "cpu.cfs_period_us").write_text(str(CPU_PERIOD_MICROS))
            (directory / "cpu.cfs_quota_us").write_text(str(quota))

    def limit_io(self, device: str, bytes_per_second: int | None, iops: int | None) -> None:
        """`device` is MAJOR:MINOR. Reads and writes each get the limits; None lifts one."""
        _limit_io(self._create("io"), device, bytes_per_second, iops)

    def launcher(self) -> list[str]:
        """A prefix that runs a command in these groups."""
        script = 'echo $$ >"$0/cgroup.procs" && exec "$@"'
        return [word for directory in set(self._directories.values()) for word in ("sh", "-c", script, str(directory))]

    def oom_kills(self) -> int:
        directory = self._directories["memory"]
        events = directory / ("memory.events" if _is_version_2(directory) else "memory.oom_control")
        return int(dict(line.split() for line in events.read_text().splitlines())["oom_kill"])

    def remove(self) -> None:
        for directory in set(self._directories.values()):
            directory.rmdir()

    def _create(self, controller: str) -> Path:
        try:
            directory = _parent(controller) / self._name
            directory.mkdir(exist_ok=True)
        except OSError as error:
            pytest.skip(f"cannot create a cgroup with the {controller} controller: {error}")
        self._directories[controller] = directory
        return directory


@contextlib.contextmanager
def limited_writeback(device: str, bytes_per_second: int | None, iops: int | None) -> Iterator[None]:
    """Version 1 charges background writeback to the root group, so that gets the limits for a node's own device too."""
    with contextlib.ExitStack() as cleanup:
        if (name := VERSION_1_NAMES["io"]) in _initial_groups():
            cleanup.callback(_limit_io, MOUNT / name, device, None, None)
            _limit_io(MOUNT / name, device, bytes_per_second, iops)
        yield


def _limit_io(directory: Path, device: str, bytes_per_second: int | None, iops: int | None) -> None:
    for direction in ("read", "write"):
        for unit, limit in (("bps", bytes_per_second), ("iops", iops)):
            if _is_version_2(directory):
                (directory / "io.max").write_text(f"{device} {direction[0]}{unit}={limit or 'max'}")
            else:
                (directory / f"blkio.throttle.{direction}_{unit}_device").write_text(f"{device} {limit or 0}")


def _is_version_2(directory: Path) -> bool:
    return (directory / "cgroup.controllers").exists()


@functools.cache
def _initial_groups() -> dict[str, str]:
    """The test's groups by controller. That of version 2 has an empty name."""
    lines = (line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines())
    return {name: path.lstrip("/") for _, controllers, path in lines for name in controllers.split(",")}


def _parent(controller: str) -> Path:
    groups = _initial_groups()
    if (name := VERSION_1_NAMES[controller]) in groups:
        return MOUNT / name / groups[name]
    parent = MOUNT / groups.get("", "")
    # Version 2 passes controllers on only from the root or from a group without processes.
    if (parent / "cgroup.procs").read_text().split() == [str(os.getpid())]:
        (parent / "pytest").mkdir(exist_ok=True)
        (parent / "pytest/cgroup.procs").write_text(str(os.getpid()))
    (parent / "cgroup.subtree_control").write_text(f"+{controller}")
    return parent
