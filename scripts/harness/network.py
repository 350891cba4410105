"""Machines for a test marked `isolated`: network namespaces with an address each, on a bridge that leads nowhere else.

They end with the test's own namespaces."""

import json
import os
from collections.abc import Iterable
from pathlib import Path

from harness.commands import run

NAMESPACES = Path("/run/netns")
# The machine of the test itself and of its clients, which has the bridge.
CLIENTS = 254
DISCARD_PORT = 9


def address_of(machine: int) -> str:
    return f"10.77.0.{machine}"


def enter(machine: int) -> list[str]:
    """The prefix of a command that runs on that machine."""
    return ["nsenter", f"--net={NAMESPACES}/{machine}"]


class Network:
    """Every machine reaches every other until `cut` partitions them. A test can have one."""

    def __init__(self, machines: Iterable[int]) -> None:
        assert os.getpid() == 1, "a test with machines must be marked `isolated`"
        NAMESPACES.mkdir(exist_ok=True)
        run("mount", "-t", "tmpfs", "machines", NAMESPACES)
        _ip("link add bridge type bridge", "link set bridge up", f"address add {address_of(CLIENTS)}/24 dev bridge")
        for machine in machines:
            _ip(
                f"netns add {machine}",
                f"link add to-{machine} type veth peer name wire netns {machine}",
                f"link set to-{machine} master bridge up",
            )
            _ip("link set lo up", "link set wire up", f"address add {address_of(machine)}/24 dev wire", machine=machine)

    def cut(self, pairs: Iterable[tuple[int, int]]) -> None:
        """Drops every packet from the first to the second machine of each pair, and no others."""
        rules = "\n".join(
            f"ip saddr {address_of(sender)} ip daddr {address_of(receiver)} counter drop" for sender, receiver in pairs
        )
        hooks = ("forward", "input", "output")  # between machines, to the clients, from the clients
        chains = "\n".join(f"chain {hook} {{ type filter hook {hook} priority 0\n{rules}\n}}" for hook in hooks)
        run("nft", "-f", "-", data=f"table bridge cut\ndelete table bridge cut\ntable bridge cut {{\n{chains}\n}}")

    def send_packet(self, sender: int, receiver: int) -> None:
        prefix = [] if sender == CLIENTS else enter(sender)
        run(*prefix, "bash", "-c", f"echo > /dev/udp/{address_of(receiver)}/{DISCARD_PORT}")

    def dropped(self) -> int:
        """The number of packets since the last `cut`."""
        listed = json.loads(run("nft", "--json", "list", "table", "bridge", "cut").stdout)["nftables"]
        expressions = [expression for entry in listed for expression in entry.get("rule", {}).get("expr", [])]
        return sum(expression["counter"]["packets"] for expression in expressions if "counter" in expression)


def _ip(*lines: str, machine: int | None = None) -> None:
    namespace = [] if machine is None else ["-n", machine]
    run("ip", *namespace, "-batch", "-", data="\n".join(lines))
