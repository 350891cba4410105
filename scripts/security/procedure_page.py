"""Runs the blocks of deploy/docs/securing.md on loopback, with other host names, ports and directories. `Node` stands in for systemd."""
from __future__ import annotations

import os
import pathlib
import re
import secrets
import subprocess

import paths
from node_check import CheckedProcess
from servers import Servers, until

PAGE = paths.ROOT / "deploy" / "docs" / "securing.md"
NODE_IDS, SEPARATE_CONTROLLER_IDS = (1, 2, 3), (4, 5, 6)
PLAINTEXT, CONTROLLER, CLIENT, INTERNAL, QUORUM = range(9092, 9097)
BROKER_LISTENERS, CONTROLLER_LISTENERS = ("PLAINTEXT", "CLIENT", "INTERNAL"), ("CONTROLLER", "QUORUM")
HTTP = 9097  # not on the page: the nodes cannot share the default port
PORTS_EACH = 10
TIMEOUT = 120
READY = "  try  "  # the last line of the banner
RESTART, START = "systemctl restart millrace\n", "systemctl enable --now --no-block millrace\n"


def local_port(node_id: int, port: int) -> int:
    return paths.FIRST_PORT + PORTS_EACH * node_id + port - PLAINTEXT


def blocks(heading: str, language: str) -> list[str]:
    """The fenced blocks of a section."""
    section = PAGE.read_text().split(f"\n### {heading}\n")[1].split("\n#")[0]
    return re.findall(rf"(?ms)^```{language}\n(.*?)^```$", section)


def with_separate_controllers(text: str, node_id: int) -> str:
    """Changes commands and addresses as the section "Separate controllers" says."""
    for combined, separate in zip(NODE_IDS, SEPARATE_CONTROLLER_IDS, strict=True):
        text = re.sub(rf"node{combined}(?=\.example\.com:({CONTROLLER}|{QUORUM}))", f"node{separate}", text)
        text = text.replace(f"{combined}@node{separate}", f"{separate}@node{separate}")
    text = text.replace("for ID in 1 2 3", "for ID in 1 2 3 4 5 6")
    text = text.replace("User:CN=node3", "User:CN=node3;User:CN=node4;User:CN=node5;User:CN=node6")
    if node_id in SEPARATE_CONTROLLER_IDS:
        return text.replace('--bootstrap-server "$HOST', '--bootstrap-server "node1.example.com')
    return text.replace(' --initial-controllers "$CONTROLLERS"', "")


def for_role(settings: dict[str, str], role: str) -> dict[str, str]:
    """Leaves out the listeners of the other role, as the same section says."""
    others = CONTROLLER_LISTENERS if role == "broker" else BROKER_LISTENERS
    prefixes = tuple(f"listener.name.{name.lower()}." for name in others)
    kept = {name: value for name, value in settings.items() if not name.startswith(prefixes)}
    for name in kept.keys() & {"listeners", "advertised.listeners"}:
        kept[name] = ",".join(listener for listener in kept[name].split(",") if not listener.startswith(others))
    return kept | {"process.roles": role}


class Machine:
    """A working directory and a shell. Machine 0 is outside the cluster."""

    def __init__(self, site: Site, node_id: int) -> None:
        self.site, self.node_id = site, node_id
        root = site.directory / f"machine-{node_id}"
        self.home, self.etc, self.data = root / "home", root / "etc", root / "data"
        for directory in (self.home, self.etc, self.data):
            directory.mkdir(parents=True)

    def port(self, port: int) -> int:
        return local_port(self.node_id, port)

    def localize(self, text: str) -> str:
        if self.site.is_separate:
            text = with_separate_controllers(text, self.node_id)
        text = text.replace("$HOST", f"node{self.node_id}.example.com").replace("://:", f"://node{self.node_id}.example.com:")
        text = re.sub(r"node(\d)\.example\.com:(909\d)", lambda found: f"localhost:{local_port(int(found[1]), int(found[2]))}", text)
        text = re.sub(r"(?<= :)909\d\b", lambda found: str(self.port(int(found[0]))), text)
        text = text.replace("node$ID.example.com", "localhost")
        return text.replace("/etc/millrace", str(self.etc)).replace("/var/lib/millrace", str(self.data))

    def settings(self, block: str) -> dict[str, str]:
        text = self.localize(block).replace("$ID", str(self.node_id)).replace("$PASSWORD", self.site.password)
        return dict(line.split("=", 1) for line in text.splitlines())

    def shell(self, commands: str) -> subprocess.CompletedProcess[str]:
        path = os.pathsep.join([str(self.site.commands), os.environ["PATH"]])
        environment = {"PATH": path, "ID": str(self.node_id), "PASSWORD": self.site.password}
        shell = ["timeout", str(TIMEOUT), "bash", "-euc", self.localize(commands)]
        return subprocess.run(shell, cwd=self.home, env=environment, stdin=subprocess.DEVNULL, text=True, capture_output=True, check=False)

    def run(self, commands: str) -> str:
        done = self.shell(commands)
        output = done.stdout[-1500:] + done.stderr[-1500:]
        assert done.returncode == 0, f"machine {self.node_id}: exit code {done.returncode} of\n{commands}\n{output}"
        return done.stdout


class Node(Machine, CheckedProcess):
    """A machine with the service."""

    def __init__(self, site: Site, node_id: int) -> None:
        Machine.__init__(self, site, node_id)
        CheckedProcess.__init__(self, f"node-{node_id}", site.directory / f"node-{node_id}.log")
        self.file = self.etc / "server.properties"
        self.configured: dict[str, str] = {}

    def configure(self, settings: dict[str, str]) -> None:
        if self.site.is_separate:
            settings = for_role(settings, "controller" if self in self.site.controllers else "broker")
        self.configured |= settings
        self.file.write_text("".join(f"{name}={value}\n" for name, value in self.configured.items()))

    def command(self) -> list[str]:
        http = f"millrace.http.listener=127.0.0.1:{self.port(HTTP)}"
        return [str(paths.MILLRACE), "start", str(self.file), "--shards", str(self.site.shards), "--default", http]

    def follow(self, block: str) -> None:
        """Runs a block that may call systemctl."""
        for part in re.split(f"({RESTART}|{START})", block):
            if part == START:
                self.spawn()
            elif part == RESTART:
                self.restart()
            elif part:
                self.run(part)

    def restart(self) -> None:
        """Returns when the node serves clients, as systemctl does."""
        status, _ = self.stop(TIMEOUT)
        assert status == 0, f"{self.name} stopped with status {status}"
        starts = self.starts()
        self.spawn()
        self.wait_for_start(starts + 1)

    def starts(self) -> int:
        return self.log.read_text().count(READY)

    def wait_for_start(self, number: int) -> None:
        until(f"{self.name} serves clients", lambda: self.starts() == number, TIMEOUT, self, pause=0.05)


class Site:
    """The machines of one run."""

    def __init__(self, servers: Servers, is_separate: bool) -> None:
        self.is_separate = is_separate
        self.directory: pathlib.Path = servers.directory
        self.shards: int = servers.options.shards
        self.password = secrets.token_hex(24)
        self.commands = self.directory / "bin"
        self.commands.mkdir()
        subprocess.run([paths.MILLRACE, "generate", "scripts", self.commands], check=True)
        (self.commands / "millrace").symlink_to(paths.MILLRACE)
        self.outside = Machine(self, 0)
        self.brokers = [Node(self, node_id) for node_id in NODE_IDS]
        separate = [Node(self, node_id) for node_id in SEPARATE_CONTROLLER_IDS if is_separate]
        self.controllers = separate or self.brokers
        self.nodes = self.brokers + separate
        servers.processes += self.nodes
