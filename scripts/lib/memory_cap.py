"""A broker under a memory cap."""
import contextlib
import os
import pathlib
from collections.abc import Iterator

from skips import mount_namespace

from broker import Broker

# By the controller's name in /proc/self/cgroup (version 1, version 2): the mount, the limit, and the limit that includes swap.
HIERARCHIES = {"memory": ("/sys/fs/cgroup/memory", "memory.limit_in_bytes", "memory.memsw.limit_in_bytes"),
               "": ("/sys/fs/cgroup", "memory.max", "memory.swap.max")}


class CappedBroker(Broker):
    launcher: list[str]
    enforcement: str

    def command(self) -> list[str]:
        return [*self.launcher, *super().command()]

    def peak_mib(self) -> int:
        """Of the resident memory."""
        return int(pathlib.Path(f"/proc/{self.pid}/status").read_text().split("VmHWM:")[1].split()[0]) >> 10

    @contextlib.contextmanager
    def capped(self, mib: int) -> Iterator[None]:
        """Runs it in a new cgroup. Where none can be made, it sees a machine of that size, and the caller checks `peak_mib`."""
        cgroup = _new_cgroup(mib << 20)
        if cgroup:
            self.enforcement = "a memory cgroup"
            self.launcher = ["sh", "-c", 'echo $$ >"$0" && exec "$@"', str(cgroup / "cgroup.procs")]
        else:
            self.enforcement = "a check of the peak RSS only: no cgroup can be made here"
            meminfo = self.directory.with_name("meminfo")
            meminfo.write_text(f"MemTotal: {mib << 10} kB\n")
            self.launcher = [*mount_namespace(), "sh", "-c", 'mount --bind "$0" /proc/meminfo && exec "$@"', str(meminfo)]
        try:
            self.start(60)
            yield
        finally:
            self.kill()
            if cgroup:
                cgroup.rmdir()


def _new_cgroup(limit_bytes: int) -> pathlib.Path | None:
    """Below the cgroup of this process, whose limits stay in force."""
    for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines():
        _, controller, own = line.split(":", 2)
        if controller not in HIERARCHIES:
            continue
        mount, limit, swap = HIERARCHIES[controller]
        parent = pathlib.Path(mount + own)
        if not (parent / "cgroup.procs").exists():
            continue
        cgroup = parent / f"millrace-test-{os.getpid()}"
        try:
            cgroup.mkdir()
        except OSError:
            continue
        if (cgroup / limit).exists():
            (cgroup / limit).write_text(str(limit_bytes))
            if (cgroup / swap).exists():
                (cgroup / swap).write_text(str(limit_bytes if controller else 0))
            return cgroup
        cgroup.rmdir()
    return None
