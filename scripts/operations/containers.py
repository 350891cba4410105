"""Processes in a root file system of their own, as an engine starts them: each on a machine of `network`, without io_uring."""
import dataclasses
import json
import pathlib
import re

import network
import paths
from node_access import output
from node_check import CheckedProcess
from servers import Servers

IMAGE = paths.ROOT / "deploy/image"
# What its last stage says, by instruction.
STAGE = dict(re.findall(r"(?m)^([A-Z]+) (.*)$", (IMAGE / "Containerfile").read_text().rpartition("\nFROM ")[2]))


def layer(lower: pathlib.Path, root: pathlib.Path) -> pathlib.Path:
    """A root that begins as `lower` is."""
    upper, work = root.with_name(f"{root.name}-upper"), root.with_name(f"{root.name}-work")
    for directory in (root, upper, work):
        directory.mkdir()
    output("mount", "-t", "overlay", "layer", "-o", f"lowerdir={lower},upperdir={upper},workdir={work}", root)
    output("mount", "-t", "proc", "proc", root / "proc")
    return root


def image(servers: Servers) -> pathlib.Path:
    root = servers.directory / "image"
    output("cp", "-a", paths.ROOTFS, root)
    output(IMAGE / "lay-out", paths.MILLRACE, root)
    output("chroot", root, "sh", "-c", STAGE["RUN"])
    return root


@dataclasses.dataclass
class Service:
    names: list[str]
    environment: dict[str, object]
    command: list[str] = dataclasses.field(default_factory=lambda: json.loads(STAGE["CMD"]))
    volumes: dict[str, pathlib.Path] = dataclasses.field(default_factory=dict)


class Container(CheckedProcess):
    def __init__(self, root: pathlib.Path, machine: int, service: Service, hosts: str) -> None:
        super().__init__(root.name, root.with_name(f"{root.name}.log"))
        self.root, self.machine, self.service = root, machine, service
        self.http = f"{network.address_of(machine)}:9644"
        (root / "etc/hosts").write_text(hosts)
        (root / "etc/nsswitch.conf").write_text("hosts: files\n")
        for inside, outside in service.volumes.items():
            output("mount", "--bind", "--read-only", outside, f"{root}{inside}")

    def within(self, *command: str) -> list[str]:
        named = ["unshare", "--uts", "sh", "-c", 'hostname "$0" && exec "$@"', self.service.names[0]]
        variables = [f"{name}={value}" for name, value in self.service.environment.items()]
        return [str(paths.SCRIPTS / "without-io-uring"), *network.enter(self.machine), *named,
                "chroot", f"--userspec={STAGE['USER']}:0", str(self.root), "env", "-i", STAGE["ENV"], *variables, *command]

    def command(self) -> list[str]:
        return self.within(*self.service.command)


def start(servers: Servers, built: pathlib.Path, services: list[Service]) -> list[Container]:
    hosts = "127.0.0.1 localhost\n" + "".join(f"{network.address_of(at)} {' '.join(it.names)}\n" for at, it in enumerate(services, 1))
    for machine, service in enumerate(services, 1):
        root = layer(built, servers.directory / f"container-{len(servers.processes)}")
        servers.processes.append(Container(root, machine, service, hosts))
        servers.processes[-1].spawn()
    return servers.processes[-len(services):]
