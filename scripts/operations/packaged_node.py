"""The installed package in a root file system of its own, with a stand-in for systemd."""
import pathlib
import re
import shlex

import network
from caller import PATIENCE
from node_access import output
from node_check import CheckedProcess

INSTALL = "dpkg --ignore-depends=ca-certificates -i"  # the root file system is minimal and has no network
CONFIG, DATA = "/etc/millrace/server.properties", "/var/lib/millrace"
COMMANDS = ("millrace", "kafka-metadata-quorum.sh", "kafka-leader-election.sh")


class Unit(CheckedProcess):
    """Starts what the installed unit says, as its user; systemd's sandbox is left out.

    `machine` is one of `network`. `operator` is the user who runs Millrace's commands; root runs all others."""

    def __init__(self, root: pathlib.Path, machine: int | None = None, operator: str = "root") -> None:
        super().__init__(root.name, root.with_suffix(".log"))
        self.root, self.machine, self.operator = root, machine, operator
        self._chroot = [*(network.enter(machine) if machine else []), "chroot"]

    def command(self) -> list[str]:
        unit = dict(re.findall(r"(?m)^(\w+)=\+?(.*)$", (self.root / "usr/lib/systemd/system/millrace.service").read_text()))
        assert unit["Type"] == "notify"
        assert (unit["StateDirectoryMode"], unit["UMask"]) == ("0750", "0027")
        output("chroot", self.root, *shlex.split(unit["ExecStartPre"]))
        user = f"--userspec={unit['User']}:{unit['Group']}"
        start = f"umask {unit['UMask']}; exec {unit['ExecStart']}"
        return [*self._chroot, user, str(self.root), "env", "-i", "NOTIFY_SOCKET=/run/notify", "sh", "-c", start]

    def shell(self, script: str, **variables: object) -> str:
        switch_user = f"setpriv --reuid={self.operator} --regid={self.operator} --clear-groups"
        functions = "".join(f'{name}() {{ {switch_user} {name} "$@"; }}\n' for name in COMMANDS)
        variables |= {"PATH": "/usr/bin:/usr/sbin:/usr/lib/millrace/bin", "CONFIG": CONFIG, "DATA": DATA}
        environment = [f"{name}={value}" for name, value in variables.items()]
        return output(*self._chroot, self.root, "env", "-i", *environment, "bash", "-euc", functions + script)

    def follow(self, block: str, **variables: object) -> None:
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
                assert self.stop(PATIENCE)[0] == 0

    def blocks(self, page: str, heading: str) -> list[str]:
        """The indented blocks of a section of the installed manual."""
        text = (self.root / "usr/share/doc/millrace" / page).read_text()
        return re.findall(r"(?m)(?:^    .*\n)+", text.split(f"# {heading}\n")[1].split("\n#")[0])
