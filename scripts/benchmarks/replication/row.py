"""What the rows of the section have in common."""

import abc
import contextlib
import dataclasses
from collections.abc import Mapping

from benchmarks.volumes.runner import Run
from harness import COMBINED, GIB, MIB, Cluster, Fields, Limits, Node, SlowVolume
from harness.long_link import long_link, replicate_over_link

VOLUME_BYTES = 32 * GIB
# Each broker leads one of these partitions.
ROTATIONS = [[1, 2, 3], [2, 3, 1], [3, 1, 2]]
SETTINGS = {"millrace.shards": 1, "millrace.journal.bytes": 32 * MIB, "millrace.tail.bytes": 64 * MIB}


@dataclasses.dataclass(frozen=True, kw_only=True)
class Row(abc.ABC):
    description: str
    # The names of the figures that the page shows, with their units.
    figures: tuple[str, ...]
    write_ms: int = 1
    volume_bytes_per_second: int | None = None
    # With 0, the brokers reach each other directly.
    round_trip_ms: int = 1
    warm_up_seconds: int = 1
    seconds: int = 5

    @abc.abstractmethod
    def measure(self, site: Site) -> Fields:
        """Adds the nodes, starts them and applies the load."""


@dataclasses.dataclass(frozen=True)
class Site:
    """The cluster of one run, with the volumes and the link of its row."""

    run: Run[Row]
    cluster: Cluster
    # It ends after the nodes.
    cleanup: contextlib.ExitStack

    def add_node(self, roles: str = COMBINED, node_type: type[Node] = Node, proxy_port: int | None = None) -> Node:
        """The volume has its latency from the beginning, so that the broker never measures a faster one."""
        row = self.run.row
        volume = SlowVolume(size=VOLUME_BYTES, file_system=self.run.file_system, latency_seconds=row.write_ms / 1000)
        node = self.cluster.add(roles, limits=Limits(disk=volume), node_type=node_type)
        node.binary = self.run.binary
        node.settings["metadata.log.dir"] = self.cluster.directory / f"{node.name}-metadata"
        if row.round_trip_ms:
            replicate_over_link(node, proxy_port)
        return node

    def start(self, settings: Mapping[str, object] | None = None) -> None:
        """The volumes get their bandwidth last, which shortens the creation of the journals."""
        self.cluster.start(settings={**SETTINGS, **(settings or {}), **self.run.settings})
        for node in self.cluster.nodes:
            node.throttle_disk(self.run.row.volume_bytes_per_second)


def measure(run: Run[Row], cluster: Cluster, cleanup: contextlib.ExitStack) -> Fields:
    if run.row.round_trip_ms:
        cleanup.enter_context(long_link(run.row.round_trip_ms / 1000))
    return run.row.measure(Site(run, cluster, cleanup))
