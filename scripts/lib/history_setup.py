"""What the seed of a run of test-histories chooses before the cluster starts."""
from __future__ import annotations

import dataclasses
import os
import random

# The default number of shards.
CORES = len(os.sched_getaffinity(0))
# Longer than the 5 s for which a coordinator waits for its followers.
SLOW_FAILOVER_MS = 6500
# Disk writes a second, which consecutive seeds take in turn.
WRITE_BUDGETS = [200, None, 1000]
# The mean time between two moves of a replica to another shard.
SHARD_MOVES_MS = 100


@dataclasses.dataclass(frozen=True)
class Setup:
    kind: str
    file_system: str
    shards: int
    mailbox_messages: int
    # A burst has so many connections, each with so many requests in flight.
    producers: int
    in_flight: int
    # One node is the controller and the brokers are none; otherwise each broker is a controller too.
    separate_controller: bool
    # A silent broker keeps its place in the ISR for longer than a coordinator's write timeout.
    slow_failover: bool
    write_budget: int | None
    # Topics that are not compacted validate only the header of a compressed batch.
    header_validation: bool
    # Every broker moves replicas between its shards at random.
    shard_moves: bool

    @classmethod
    def draw(cls, kind: str, seed: int, chance: random.Random) -> Setup:
        mailbox_messages = chance.choice([16, 16, 64, 1024])
        producers, in_flight = (200, 20) if mailbox_messages == 1024 else chance.choice([(200, 5), (300, 3), (100, 10)])
        return cls(
            kind=kind,
            file_system=chance.choice(["ext4", "xfs"]),
            shards=chance.choice([1, CORES, CORES, CORES + 1, CORES + 2, CORES + 6]),
            mailbox_messages=mailbox_messages,
            producers=producers,
            in_flight=in_flight,
            separate_controller=chance.random() < 0.4,
            slow_failover=chance.random() < 0.125,
            write_budget=WRITE_BUDGETS[seed % len(WRITE_BUDGETS)],
            header_validation=kind == "millrace" and seed % 2 == 0,
            shard_moves=kind == "millrace" and seed % 4 == 2,
        )

    def with_shard_moves(self) -> Setup:
        return dataclasses.replace(self, shards=max(2, self.shards), shard_moves=True)

    def environment(self) -> dict[str, str]:
        return {"TEST_SHARD_MOVES_MS": str(SHARD_MOVES_MS)} if self.shard_moves else {}

    def settings(self) -> dict[str, object]:
        sizes: dict[str, object] = {"millrace.shards": self.shards, "millrace.mailbox.messages": self.mailbox_messages}
        timeouts = dict.fromkeys(["broker.session.timeout.ms", "replica.lag.time.max.ms"], SLOW_FAILOVER_MS)
        budget = {"millrace.disk.writes.per.second": self.write_budget} if self.write_budget else {}
        return sizes | budget | (timeouts if self.slow_failover else {})

    def __str__(self) -> str:
        parts = [self.file_system, f"{self.shards} shards", f"lanes of {self.mailbox_messages}"]
        if self.write_budget:
            parts.append(f"{self.write_budget} writes/s")
        if self.header_validation:
            parts.append("header validation")
        if self.shard_moves:
            parts.append("shard moves")
        return ", ".join(parts + ["separate controller"] * self.separate_controller + ["slow failover"] * self.slow_failover)
