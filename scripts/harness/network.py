"""Machines for a test marked `isolated`: network namespaces with an address each, on a bridge that leads nowhere else.

They end with the test's own namespaces."""

import contextlib
import json
import os
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import NamedTuple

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


class TcpConnection(NamedTuple):
    local_address: str
    local_port: int
    peer_address: str
    peer_port: int


def connections(machine: int, peers: Iterable[int]) -> set[TcpConnection]:
    """The connections to these peers that the kernel of a machine considers established."""
    found = set()
    for line in run(*enter(machine), "ss", "-Htn4", "state", "established").stdout.splitlines():
        (local_address, local_port), (peer_address, peer_port) = (end.split(":") for end in line.split()[2:4])
        found.add(TcpConnection(local_address, int(local_port), peer_address, int(peer_port)))
    addresses = set(map(address_of, peers))
    return {connection for connection in found if connection.peer_address in addresses}


class Network:
    """All machines reach each other until `cut`, `block`, `drop` or `lose` is called, which replace each other.

    A test can have one."""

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
        self._drop_packets(_between(address_of(sender), address_of(receiver)) for sender, receiver in pairs)

    def block(self, links: Iterable[tuple[int, int, int]]) -> None:
        """Drops the packets from the first machine to a port of the second, which can still connect to the first."""
        self._drop_packets(
            f"{_between(address_of(sender), address_of(receiver))} meta l4proto {{ tcp, udp }} th dport {port}"
            for sender, receiver, port in links
        )

    def drop(self, dead: Iterable[TcpConnection]) -> None:
        """Drops the packets of these connections, as a firewall does that has lost its state. New connections work."""
        matches = []
        for local, local_port, peer, peer_port in dead:
            matches.append(f"{_between(local, peer)} tcp sport {local_port} tcp dport {peer_port}")
            matches.append(f"{_between(peer, local)} tcp sport {peer_port} tcp dport {local_port}")
        self._drop_packets(matches)

    def lose(self, machine: int, percent: int) -> None:
        """Drops this share of the packets from and to a machine."""
        self._drop_packets(
            f"ip {end} {address_of(machine)} numgen random mod 100 < {percent}" for end in ("saddr", "daddr")
        )

    @contextlib.contextmanager
    def throttled(self, machine: int, bytes_per_second: int) -> Iterator[None]:
        """Limits each direction of a machine's link, behind a queue of 300 ms."""
        ends = [(enter(machine), "wire"), ([], f"to-{machine}")]
        limit = ["tbf", "rate", f"{bytes_per_second}bps", "burst", "10k", "latency", "300ms"]
        for prefix, device in ends:
            run(*prefix, "tc", "qdisc", "add", "dev", device, "root", *limit)
        yield
        for prefix, device in ends:
            run(*prefix, "tc", "qdisc", "delete", "dev", device, "root")

    def heal(self) -> None:
        self._drop_packets([])

    def _drop_packets(self, matches: Iterable[str]) -> None:
        rules = "\n".join(f"{match} counter drop" for match in matches)
        hooks = ("forward", "input", "output")  # between machines, to the clients, from the clients
        chains = "\n".join(f"chain {hook} {{ type filter hook {hook} priority 0\n{rules}\n}}" for hook in hooks)
        run("nft", "-f", "-", data=f"table bridge cut\ndelete table bridge cut\ntable bridge cut {{\n{chains}\n}}")

    def send_packet(self, sender: int, receiver: int, port: int = DISCARD_PORT) -> None:
        prefix = [] if sender == CLIENTS else enter(sender)
        run(*prefix, "bash", "-c", f"echo > /dev/udp/{address_of(receiver)}/{port}")

    def dropped(self) -> int:
        """The number of packets since the last change of the rules."""
        listed = json.loads(run("nft", "--json", "list", "table", "bridge", "cut").stdout)["nftables"]
        expressions = [expression for entry in listed for expression in entry.get("rule", {}).get("expr", [])]
        return sum(expression["counter"]["packets"] for expression in expressions if "counter" in expression)


def _between(sender: str, receiver: str) -> str:
    return f"ip saddr {sender} ip daddr {receiver}"


def _ip(*lines: str, machine: int | None = None) -> None:
    namespace = [] if machine is None else ["-n", machine]
    run("ip", *namespace, "-batch", "-", data="\n".join(lines))
