"""Processes in a root file system of their own, as a container engine starts them.

Each is on a machine of `network`, without io_uring. The test must be `isolated`."""

import dataclasses
import json
import re
from pathlib import Path

import paths
from harness import network, run
from harness.waiting import WATCHDOGS
from node_check import CheckedProcess, Expectations

IMAGE = paths.ROOT / "deploy/image"
# The last stage of the Containerfile, by instruction.
STAGE = dict(re.findall(r"(?m)^([A-Z]+) (.*)$", (IMAGE / "Containerfile").read_text().rpartition("\nFROM ")[2]))
HTTP_PORT = 9644


def supervise(cleanup, process):
    """Kills the process at the cleanup. Until then, an unexpected exit fails `wait_until` at once."""

    def check_exits():
        exits = process.unexpected_exits(Expectations())
        assert not exits, f"{process.name} exited with {exits}\n{process.log_tail()}"

    cleanup.callback(process.kill)
    WATCHDOGS.append(check_exits)
    cleanup.callback(WATCHDOGS.remove, check_exits)
    return process


def layer(cleanup, lower, root):
    """Mounts a writable copy of `lower` at `root`. The cleanup also unmounts whatever is mounted below it."""
    upper, work = root.with_name(f"{root.name}-upper"), root.with_name(f"{root.name}-work")
    for directory in (root, upper, work):
        directory.mkdir()
    run("mount", "-t", "overlay", "layer", "-o", f"lowerdir={lower},upperdir={upper},workdir={work}", root)
    cleanup.callback(run, "umount", "--lazy", root)
    run("mount", "-t", "proc", "proc", root / "proc")
    return root


def set_hosts(root, names_by_machine):
    lines = [f"{network.address_of(machine)} {' '.join(names)}\n" for machine, names in names_by_machine.items()]
    (root / "etc/hosts").write_text("127.0.0.1 localhost\n" + "".join(lines))
    (root / "etc/nsswitch.conf").write_text("hosts: files\n")


def build_image(cleanup, directory):
    root = layer(cleanup, paths.ROOTFS, directory / "image")
    run(IMAGE / "lay-out", paths.MILLRACE, root)
    run("chroot", root, "sh", "-c", STAGE["RUN"])
    return root


def as_image_user(root):
    """A prefix that runs a command in the image, with its user and environment."""
    return ["chroot", f"--userspec={STAGE['USER']}:0", str(root), "env", "-i", STAGE["ENV"]]


@dataclasses.dataclass
class Service:
    """As in a Compose file. The first name is the host name."""

    names: list[str]
    environment: dict[str, object]
    volumes: dict[str, Path] = dataclasses.field(default_factory=dict)


class Container(CheckedProcess):
    def __init__(self, root, machine, service):
        super().__init__(root.name, root.with_name(f"{root.name}.log"))
        self.root, self.machine, self.service = root, machine, service
        self.http_address = f"{network.address_of(machine)}:{HTTP_PORT}"
        for inside, outside in service.volumes.items():
            run("mount", "--bind", "--read-only", outside, f"{root}{inside}")

    def within(self, *command):
        with_host_name = ["unshare", "--uts", "sh", "-c", 'hostname "$0" && exec "$@"', self.service.names[0]]
        launcher = [str(paths.SCRIPTS / "without-io-uring"), *network.enter(self.machine), *with_host_name]
        variables = [f"{name}={value}" for name, value in self.service.environment.items()]
        return [*launcher, *as_image_user(self.root), *variables, *command]

    def command(self):
        return self.within(*json.loads(STAGE["CMD"]))


def start(cleanup, directory, image, services):
    """On the machines from 1 on."""
    by_machine = dict(enumerate(services, 1))
    containers = []
    for machine, service in by_machine.items():
        root = layer(cleanup, image, directory / f"container-{machine}")
        set_hosts(root, {other: by_machine[other].names for other in by_machine})
        containers.append(supervise(cleanup, Container(root, machine, service)))
        containers[-1].spawn()
    return containers
