"""The installed package in a root file system of its own, with a stand-in for systemd."""

import contextlib
import re
import shlex

import error_lines
import paths
from harness import TIMEOUT, manual, network, run
from node_check import CheckedProcess
from tests.packaging import containers

INSTALL = "dpkg --ignore-depends=ca-certificates -i"  # the root file system is minimal and has no network
CONFIG, DATA = "/etc/millrace/server.properties", "/var/lib/millrace"
FORMAT = f"millrace storage format --config {CONFIG}"
COMMANDS = ("millrace", "kafka-metadata-quorum.sh", "kafka-leader-election.sh")
STOP, START = "systemctl stop millrace\n", "systemctl start millrace\n"
# Those of the manual's commands.
VARIABLES = {
    "BOOTSTRAP": "node1:9092,node2:9092,node3:9092",
    "BACKUP": "/var/backups/millrace",
    "METADATA": "/mnt/metadata",
    "PARTITION": 0,
}


class Unit(CheckedProcess):
    """Starts the commands of the installed unit as its user, without systemd's sandbox.

    `machine` is one of `network`. `operator` is the user who runs Millrace's commands; root runs all others."""

    def __init__(self, root, machine, operator):
        super().__init__(root.name, root.with_suffix(".log"))
        self.root, self.machine, self.operator = root, machine, operator
        self._chroot = [*(network.enter(machine) if machine else []), "chroot"]

    def command(self):
        text = (self.root / "usr/lib/systemd/system/millrace.service").read_text()
        unit = dict(re.findall(r"(?m)^(\w+)=\+?(.*)$", text))
        assert unit["Type"] == "notify"
        assert (unit["StateDirectoryMode"], unit["UMask"]) == ("0750", "0027")
        user = f"--userspec={unit['User']}:{unit['Group']}"
        steps = []
        for name, is_root, command in re.findall(r"(?m)^(ExecStartPre|ExecStart)=(\+?)(.*)$", text):
            chroot = [*self._chroot, *([] if is_root else [user]), str(self.root)]
            step = shlex.join([*chroot, "env", "-i", "NOTIFY_SOCKET=/run/notify", *shlex.split(command)])
            steps.append(f"exec {step}" if name == "ExecStart" else step)
        return ["sh", "-c", " && ".join([f"umask {unit['UMask']}", *steps])]

    @contextlib.contextmanager
    def without_disk(self):
        """The stopped node's data directory is an empty mount point meanwhile, and must stay empty."""
        self.shell('mv "$DATA" "$DATA.disk"; install -d -m 750 -o millrace -g millrace "$DATA"')
        yield
        self.shell('rmdir "$DATA"; mv "$DATA.disk" "$DATA"')

    def assert_needs_formatting(self):
        earlier = self.log.read_text().count(FORMAT) if self.log.exists() else 0
        self.spawn()
        assert self.status_at_end(TIMEOUT) == 1
        assert self.log.read_text().count(FORMAT) > earlier

    def shell(self, script, **variables):
        switch_user = f"setpriv --reuid={self.operator} --regid={self.operator} --clear-groups"
        functions = "".join(f'{name}() {{ {switch_user} {name} "$@"; }}\n' for name in COMMANDS)
        variables |= {"PATH": "/usr/bin:/usr/sbin:/usr/lib/millrace/bin", "CONFIG": CONFIG, "DATA": DATA}
        environment = [f"{name}={value}" for name, value in variables.items()]
        return run(*self._chroot, self.root, "env", "-i", *environment, "bash", "-euc", functions + script).stdout

    def follow(self, block, **variables):
        """Runs commands of the manual. `systemctl` does not wait until the node is ready."""
        for part in re.split(r"(?m)^ *(systemctl \w+) .*millrace\n", block):
            if part in ("systemctl start", "systemctl enable"):
                # The node only deletes `records-lost`.
                foreign = self.shell('find "$DATA" ! -name records-lost "(" ! -user millrace -o ! -group millrace ")"')
                assert not foreign, f"the service does not own {foreign}"
                self.spawn()
            elif part != "systemctl stop":
                self.shell(part, **variables)
            elif self.alive():
                assert self.stop(TIMEOUT)[0] == 0

    def blocks(self, page, heading):
        """The indented blocks of a section of the installed manual."""
        return manual.blocks(heading, page, self.root / "usr/share/doc/millrace")

    def follow_section(self, heading, page="recovery.md", **variables):
        [block] = self.blocks(page, heading)
        self.follow(block, NODE_ID=self.machine, **VARIABLES, **variables)
        self.shell('rm -rf "$DATA.old"')

    def wait_until_healthy(self):
        self.shell(f"millrace cluster status --wait --timeout {TIMEOUT:.0f}")


def fresh_debian(cleanup, root, packages, machine=None, operator="root"):
    """Nothing is installed yet. The packages are in /packages."""
    containers.layer(cleanup, paths.ROOTFS, root)
    (root / "packages").mkdir()
    run("mount", "--bind", "--read-only", packages, root / "packages")
    return containers.supervise(cleanup, Unit(root, machine, operator))


def repair_partitions(node):
    """Corrupts one partition of node 1, deletes another, and follows the manual. Each then gets the record `new`."""
    node.expect_errors(*error_lines.CORRUPT_REPLICA)
    corrupt, delete = 'sed -i s/second/SECOND/ "$DATA"/corrupt-0/*.log', 'rm -r "$DATA/lost-0"'
    for topic, fault, heading, kept in (
        ("corrupt", corrupt, "Repair a corrupt partition", ["first", "third"]),
        ("lost", delete, "Restart a lost partition", []),
    ):
        node.shell(f"kafka-topics.sh --create --topic {topic} --replica-assignment 1")
        node.shell(f"for value in first second third; do echo $value | millrace produce {topic}; done")
        node.follow(STOP + fault)
        node.follow_section(heading, TOPIC=topic, OFFSET=3)
        node.wait_until_healthy()
        read = node.shell(f"echo new | millrace produce {topic} >&2; millrace consume {topic} -n {len(kept) + 1}")
        assert read.split() == [*kept, "new"]
