"""Runs the blocks of deploy/docs/securing.md on loopback, with other host names, ports and directories."""

import os
import re
import secrets
import shutil

import paths
from harness import BROKER, COMBINED, CONTROLLER, TIMEOUT, Node, millrace, run, wait_until

PAGE = paths.ROOT / "deploy/docs/securing.md"
NODE_IDS, SEPARATE_CONTROLLER_IDS = (1, 2, 3), (4, 5, 6)
# The listeners, by their ports on the page.
LISTENERS = {"9092": "PLAINTEXT", "9093": "CONTROLLER", "9094": "CLIENT", "9095": "INTERNAL", "9096": "QUORUM"}
BROKER_LISTENERS, CONTROLLER_LISTENERS = ("PLAINTEXT", "CLIENT", "INTERNAL"), ("CONTROLLER", "QUORUM")
SECURED_LISTENERS = {"CLIENT": "SASL_SSL", "INTERNAL": "SSL", "QUORUM": "SSL"}
READY = "  try  "  # the last line of the banner
RESTART, START = "systemctl restart millrace\n", "systemctl enable --now --no-block millrace\n"


def blocks(heading, language):
    """The fenced blocks of a section."""
    section = PAGE.read_text().split(f"\n### {heading}\n")[1].split("\n#")[0]
    return re.findall(rf"(?ms)^```{language}\n(.*?)^```$", section)


def block(heading, language):
    [only] = blocks(heading, language)
    return only


def with_separate_controllers(text, node_id):
    """Changes commands and addresses as the section "Separate controllers" says."""
    for combined, separate in zip(NODE_IDS, SEPARATE_CONTROLLER_IDS, strict=True):
        text = re.sub(rf"node{combined}(?=\.example\.com:(9093|9096))", f"node{separate}", text)
        text = text.replace(f"{combined}@node{separate}", f"{separate}@node{separate}")
    text = text.replace("for ID in 1 2 3", "for ID in 1 2 3 4 5 6")
    text = text.replace("User:CN=node3", "User:CN=node3;User:CN=node4;User:CN=node5;User:CN=node6")
    if node_id in SEPARATE_CONTROLLER_IDS:
        return text.replace('--bootstrap-server "$HOST', '--bootstrap-server "node1.example.com')
    return text.replace(' --initial-controllers "$CONTROLLERS"', "")


def for_role(settings, role):
    """Leaves out the listeners of the other role, as the same section says."""
    others = CONTROLLER_LISTENERS if role == BROKER else BROKER_LISTENERS
    prefixes = tuple(f"listener.name.{name.lower()}." for name in others)
    kept = {name: value for name, value in settings.items() if not name.startswith(prefixes)}
    for name in kept.keys() & {"listeners", "advertised.listeners"}:
        kept[name] = ",".join(listener for listener in kept[name].split(",") if not listener.startswith(others))
    return kept | {"process.roles": role}


class Service(Node):
    """A node as systemd runs it: with the file that the procedure has written, and ready when it serves clients."""

    arguments = ()
    starts = 0

    def command(self):
        return [str(self.binary), "start", *map(str, self.arguments)]

    def spawn(self):
        self.starts += 1
        super().spawn()

    def wait_until_ready(self, timeout=TIMEOUT):
        wait_until(lambda: len(self.log_lines(READY)) == self.starts, f"{self.name} serves clients", timeout)


class Machine:
    """A working directory and a shell. Machine 0 is outside the cluster."""

    def __init__(self, site, number):
        self.site = site
        self.number = number
        root = site.cluster.directory / f"machine-{number}"
        self.home, self.etc, self.data = root / "home", root / "etc", root / "data"
        for directory in (self.home, self.etc, self.data):
            directory.mkdir(parents=True)

    def copy_to(self, other, name):
        shutil.copy(self.home / name, other.home)

    def settings(self, text):
        text = self._localize(text).replace("$ID", str(self.number)).replace("$PASSWORD", self.site.password)
        return dict(line.split("=", 1) for line in text.splitlines())

    def run(self, commands):
        """Returns the standard output."""
        variables = {
            "PATH": os.pathsep.join([str(self.site.commands), os.environ["PATH"]]),
            "ID": self.number,
            "PASSWORD": self.site.password,
        }
        environment = ["env", "-i", *(f"{name}={value}" for name, value in variables.items())]
        shell = ["timeout", TIMEOUT, "bash", "-euc", self._localize(commands)]
        return run(*environment, *shell, directory=self.home).stdout

    def _localize(self, text):
        def local_port(node_id, page_port):
            return str(self.site.cluster.node(int(node_id)).listeners[LISTENERS[page_port]].port)

        if self.site.has_separate_controllers:
            text = with_separate_controllers(text, self.number)
        host = f"node{self.number}.example.com"
        text = text.replace("$HOST", host).replace("://:", f"://{host}:")
        text = re.sub(r"node(\d)\.example\.com:(909\d)", lambda found: f"localhost:{local_port(*found.groups())}", text)
        text = re.sub(r"(?<= :)909\d\b", lambda found: local_port(self.number, found[0]), text)
        text = text.replace("node$ID.example.com", "localhost")
        return text.replace("/etc/millrace", str(self.etc)).replace("/var/lib/millrace", str(self.data))


class Server(Machine):
    """A machine with the service."""

    def __init__(self, site, roles):
        self.node = node = site.cluster.add(roles, node_type=Service)
        super().__init__(site, node.id)
        for listener, protocol in SECURED_LISTENERS.items():
            node.add_listener(listener, protocol)
        self.file = self.etc / "server.properties"
        # The nodes cannot share the default HTTP port.
        http = f"millrace.http.listener={node.http_address}"
        node.arguments = [self.file, "--shards", site.cluster.shards, "--default", http]

    def port(self, listener):
        return self.node.listeners[listener].port

    def configure(self, text):
        """The lines replace those of the same name."""
        settings = self.settings(text)
        self.node.settings |= settings if self.node.roles == COMBINED else for_role(settings, self.node.roles)
        self.file.write_text("".join(f"{name}={value}\n" for name, value in self.node.settings.items()))

    def follow(self, commands):
        """Runs a block that may call systemctl."""
        for part in re.split(f"({RESTART}|{START})", commands):
            if part == START:
                self.node.spawn()
            elif part == RESTART:
                status, _ = self.node.stop()
                assert status == 0
                self.node.start()
            elif part:
                self.run(part)


class Site:
    """The machines of one test."""

    def __init__(self, cluster, has_separate_controllers):
        self.cluster = cluster
        self.has_separate_controllers = has_separate_controllers
        self.password = secrets.token_hex(24)
        self.commands = cluster.directory / "bin"
        self.commands.mkdir()
        millrace("generate", "scripts", self.commands)
        (self.commands / "millrace").symlink_to(paths.MILLRACE)
        self.outside = Machine(self, 0)
        self.brokers = [Server(self, BROKER if has_separate_controllers else COMBINED) for _ in NODE_IDS]
        separate = [Server(self, CONTROLLER) for _ in SEPARATE_CONTROLLER_IDS if has_separate_controllers]
        self.controllers = separate or self.brokers
        self.servers = self.brokers + separate
