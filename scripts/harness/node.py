"""One Millrace node: its process, its limits, and what it uses."""

import contextlib
import dataclasses
import os
import re
import signal
import ssl
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import paths
from harness import http_client, ports
from harness.cgroup import Cgroup, limited_writeback
from harness.commands import run
from harness.connection import HOST, Connection
from harness.disk import Disk, allocated_bytes, mounted
from harness.metrics import Metrics
from harness.slow_volume import MountedVolume, SlowVolume
from harness.units import KIB
from harness.waiting import TIMEOUT, Background, wait_until
from logins import Login
from node_check import CheckedProcess, Expectations
from pausing import pause

BROKER, CONTROLLER, COMBINED = "broker", "controller", "broker,controller"
CLUSTER_ID = "MkU3OEVBNTcwNTJENDM2Qg"
FILES_OF_USED_DIRECTORY = ("meta.properties", "format.version")
# In a prefix. Settings may refer to it, unlike to a variable of the dynamic linker.
VARIABLE_OF_SETTINGS = re.compile(r"(?!LD_)[A-Z_]+=")
RSS_SAMPLE_SECONDS = 0.05
# A prefix: writes beyond the file size limit fail instead of killing the process. The log goes through a pipe, which
# has no limit.
SURVIVES_FILE_LIMIT = ["bash", "-c", 'trap "" XFSZ; exec "$@" > >(cat) 2>&1', "bash"]


@dataclasses.dataclass(frozen=True)
class Limits:
    """`memory` is the cgroup's limit in bytes, which includes the page cache. `cores` is its CPU quota."""

    memory: int | None = None
    descriptors: int | None = None
    disk: Disk | None = None
    cores: float | None = None


class Listener(NamedTuple):
    protocol: str
    port: int


class Node(CheckedProcess):
    """A restart keeps the data, the log and the limits, and applies changes of `settings`. None omits a setting."""

    is_kafka = False

    def __init__(
        self, node_id: int, name: str, roles: str, directory: Path, limits: Limits, cleanup: contextlib.ExitStack
    ) -> None:
        super().__init__(name, directory / f"{name}.log")
        self.id = node_id
        self.roles = roles
        self.binary = paths.MILLRACE
        self.limits = limits
        self.host = HOST
        self.port, self.controller_port, self.http_port = (ports.reserve(cleanup) for _ in range(3))
        self.data = directory / self.name / "data"
        self.settings: dict[str, object] = {}
        # The first one is at `port`. The node binds those of its roles.
        self.listeners: dict[str, Listener] = {}
        # Before the command, such as ["env", "NAME=VALUE"].
        self.prefix: list[str] = []
        # Of `kafka-storage format`. With None, a controller joins the other nodes that it names, if there are any.
        self.format_options: list[str] | None = None
        # Whether Millrace's empty directories are formatted before each start.
        self.is_formatted_at_start = True
        self.jvm_options: list[str] = []
        # What `connect` uses.
        self.tls: ssl.SSLContext | None = None
        self.login: Login | None = None
        self.cgroup = Cgroup(f"{name}-{self.port}")
        self._peak_rss: int | None = None
        self._cleanup = cleanup
        self.set_protocols(("PLAINTEXT", "PLAINTEXT"), "PLAINTEXT")
        self._set_up(cleanup)

    @property
    def address(self) -> str:
        return f"{self.host}:{self.port}"

    @property
    def controller_address(self) -> str:
        return f"{self.host}:{self.controller_port}"

    @property
    def http_address(self) -> str:
        return f"{self.host}:{self.http_port}"

    def set_protocols(self, first_listener: tuple[str, str], controller_protocol: str) -> None:
        """`first_listener` is the name and the protocol of the listener at `port`."""
        name, protocol = first_listener
        own_ports = (self.port, self.controller_port)
        added = {name: listener for name, listener in self.listeners.items() if listener.port not in own_ports}
        controller = Listener(controller_protocol, self.controller_port)
        self.listeners = {name: Listener(protocol, self.port), **added, "CONTROLLER": controller}

    def add_listener(self, name: str, protocol: str) -> int:
        """A further listener of the broker, before the cluster configures the node. Returns its port."""
        self.listeners[name] = Listener(protocol, ports.reserve(self._cleanup))
        return self.listeners[name].port

    def _set_up(self, cleanup: contextlib.ExitStack) -> None:
        self.data.parent.mkdir()
        cleanup.callback(self.cgroup.remove)
        if self.limits.memory:
            self.cgroup.limit_memory(self.limits.memory)
        if self.limits.cores:
            self.cgroup.limit_cpu(self.limits.cores)
        disk = self.limits.disk
        if isinstance(disk, SlowVolume):
            self.volume = MountedVolume(self.data.parent, disk, cleanup)
            self.device = self.volume.device
        elif disk:
            self.device = cleanup.enter_context(mounted(self.data.parent, disk.size, disk.file_system))
            self.throttle_disk(disk.bytes_per_second, disk.iops)
            if disk.limits_writeback:
                cleanup.enter_context(limited_writeback(self.device, disk.bytes_per_second, disk.iops))
        if self.limits.memory:
            self.reset_peak()
        cleanup.callback(self.kill)

    def launcher(self) -> list[str]:
        """A prefix that runs a command under the node's limits."""
        descriptors = ["prlimit", f"--nofile={self.limits.descriptors}"] if self.limits.descriptors else []
        return self.cgroup.launcher() + descriptors + self.prefix

    def write_settings(self) -> str:
        """Returns the path of the file."""
        file = self.log.with_suffix(".properties")
        lines = [f"{name}={config_text(value)}\n" for name, value in self.settings.items() if value is not None]
        file.write_text("".join(lines))
        return str(file)

    def is_formatted(self) -> bool:
        first_log_dir = str(self.settings["log.dirs"]).split(",")[0]
        return Path(first_log_dir, "meta.properties").exists()

    def format(self, *options: object) -> None:
        run(*self._storage_tool(), "format", "-t", CLUSTER_ID, "-c", self.write_settings(), *options)

    def format_empty_directories(self) -> None:
        """As an operator does before a start. Invalid settings leave them unformatted, and the start reports those."""
        if self.format_options is not None and not self.is_formatted():
            self.format(*self.format_options)
        log_dirs = self.settings.get("log.dirs") or self.settings["log.dir"]
        paths_in_use = [*str(log_dirs).split(","), self.settings.get("metadata.log.dir")]
        directories = [Path(str(path)) for path in paths_in_use if path]
        used = [path for path in directories if any(os.path.exists(path / file) for file in FILES_OF_USED_DIRECTORY)]
        # The last release formats itself.
        if used == directories or self.binary == paths.OLD_RELEASE:
            return
        command = [*self._storage_tool(), "format", "--ignore-formatted", "-c", self.write_settings()]
        if not used and not self.settings.get("cluster.id"):
            command += ["-t", CLUSTER_ID]
        variables = dict(word.split("=", 1) for word in map(str, self.prefix) if VARIABLE_OF_SETTINGS.match(word))
        if run(*command, status=None, environment=variables).returncode != 0:
            run(*command, "--no-initial-controllers", status=None, environment=variables)

    def command(self) -> list[str]:
        if self.is_formatted_at_start:
            self.format_empty_directories()
        return [*self.launcher(), str(self.binary), "start", self.write_settings()]

    def start(self) -> None:
        self.spawn()
        self.wait_until_ready()

    def wait_until_ready(self, timeout: float = TIMEOUT) -> None:
        """Returns when the node serves clients and its replicas have caught up."""
        wait_until(lambda: self.http("/readyz"), f"{self.name} is ready", timeout, retry_on=(OSError,))

    def stop(self, seconds: float = TIMEOUT) -> tuple[int, float]:
        return super().stop(seconds)

    def restart(self, clean: bool = True) -> None:
        if clean:
            self.stop()
        else:
            self.kill()
        self.start()

    @contextlib.contextmanager
    def paused(self) -> Iterator[None]:
        pause(self.pid)
        try:
            yield
        finally:
            os.kill(self.pid, signal.SIGCONT)

    def throttle_disk(self, bytes_per_second: int | None = None, iops: int | None = None) -> None:
        """Replaces the limits of a node that has a `Disk`."""
        if isinstance(self.limits.disk, SlowVolume):
            self.volume.set_limits(
                dataclasses.replace(self.volume.limits, bytes_per_second=bytes_per_second, iops=iops)
            )
        else:
            self.cgroup.limit_io(self.device, bytes_per_second, iops)

    def connect(
        self, *, client_id: str = "test", timeout: float = TIMEOUT, receive_buffer: int | None = None
    ) -> Connection:
        return Connection(
            self.port,
            self.tls,
            host=self.host,
            login=self.login,
            client_id=client_id,
            timeout=timeout,
            receive_buffer=receive_buffer,
        )

    def http(self, path: str) -> str:
        """The body of a GET. An error status raises OSError with the body."""
        response = http_client.request(self.http_address, path)
        if response.status != 200:
            raise OSError(f"{path}: {response.status} {response.body}")
        return response.body

    def metrics(self) -> Metrics:
        return Metrics(self.http("/metrics"))

    def metric(self, name: str, /, **labels: object) -> float:
        """The sum of the series with these labels. Raises LookupError if there is none."""
        return sum(self.metrics().values(name, **labels))

    def log_lines(self, pattern: str) -> list[str]:
        return [line for line in self.log.read_text(errors="replace").splitlines() if re.search(pattern, line)]

    def wait_for_log(self, pattern: str) -> list[str]:
        """Returns the lines that match."""
        return wait_until(lambda: self.log_lines(pattern), f"{self.name} logs '{pattern}'")

    def anonymous_rss(self) -> int:
        return self._proc_field("status", "RssAnon") * KIB

    def peak_anonymous_rss(self) -> int:
        """Sampled, over all restarts since `reset_peak`."""
        assert self._peak_rss is not None, "a node without a memory cap is sampled only after reset_peak"
        self._sample_rss()
        return self._peak_rss

    def reset_peak(self) -> None:
        """The first call starts the sampling, whose cost the other tests avoid."""
        is_sampled = self._peak_rss is not None
        self._peak_rss = 0
        if not is_sampled:
            self._cleanup.enter_context(Background(self._sample_rss, RSS_SAMPLE_SECONDS))

    def oom_kills(self) -> int:
        return self.cgroup.oom_kills()

    def disk_bytes_read(self) -> int:
        """From the device since the last start, by direct reads and by misses of the page cache."""
        return self._proc_field("io", "read_bytes")

    def descriptors(self) -> int:
        return len(os.listdir(f"/proc/{self.pid}/fd"))

    def disk_use(self, pattern: str | None = None) -> int:
        """Allocated bytes of the log directory, or of the replicas that match, such as `orders-*`. One must match."""
        directories = list(self.data.glob(pattern)) if pattern else [self.data]
        if not directories:
            raise LookupError(f"{self.name} has no replica {pattern}")
        return sum(map(allocated_bytes, directories))

    def problems(self, shared: Expectations) -> list[str]:
        found = super().problems(shared)
        if found and self.limits.memory and self.oom_kills():
            found.append(f"{self.name}: killed by the kernel at its memory cap of {self.limits.memory} bytes")
        return found

    def _storage_tool(self) -> list[str]:
        return [str(self.binary), "storage"]

    def _sample_rss(self) -> None:
        if self.process and self.process.returncode is None:
            with contextlib.suppress(OSError):  # it has just exited
                rss = self.anonymous_rss()
                self._peak_rss = max(self._peak_rss or 0, rss)

    def _proc_field(self, file: str, name: str) -> int:
        found = re.search(rf"^{name}:\s+(\d+)", Path(f"/proc/{self.pid}/{file}").read_text(), re.MULTILINE)
        if not found:
            raise ProcessLookupError(f"{self.name} has exited")
        return int(found[1])


def config_text(value: object) -> str:
    return str(value).lower() if isinstance(value, bool) else str(value)
