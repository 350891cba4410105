"""Tells which ports are bound, without opening a connection that a server would count or log."""

import contextlib
from pathlib import Path

# The state TCP_LISTEN, as the kernel prints it.
LISTEN = "0A"


def has_bound_all(pid: int, listeners: str) -> bool:
    """`listeners` is the value of that setting. Apache Kafka binds them one after another, and serves each at once."""
    configured = {int(listener.rpartition(":")[2]) for listener in listeners.split(",")}
    return configured <= listening_ports(pid)


def listening_ports(pid: int) -> set[int]:
    """The ports of all processes in the network namespace of this one, for IPv4 and IPv6."""
    ports = set()
    with contextlib.suppress(OSError):  # it has just exited, which the caller reports with its log
        for table in Path(f"/proc/{pid}/net").glob("tcp*"):
            for row in table.read_text().splitlines()[1:]:
                _, local_address, _, state, *_ = row.split()
                if state == LISTEN:
                    ports.add(int(local_address.rpartition(":")[2], 16))
    return ports
