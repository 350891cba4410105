"""The setup of a run: what is chosen before its cluster starts."""

import dataclasses
import os
from typing import NamedTuple

# The default number of shards.
CORES = len(os.sched_getaffinity(0))
# Longer than the 5 s for which a coordinator waits for its followers.
SLOW_FAILOVER_MS = 6500
# Disk writes a second, which consecutive seeds take in turn.
WRITE_BUDGETS = [200, None, 1000]
# The mean time between two moves of a replica to another shard.
SHARD_MOVES_MS = 100


class Burst(NamedTuple):
    connections: int
    requests_in_flight: int


@dataclasses.dataclass(frozen=True)
class Setup:
    file_system: str
    shards: int
    mailbox_messages: int
    burst: Burst
    # One node is the only controller. Otherwise each broker is a controller too.
    separate_controller: bool = False
    # A silent broker stays in the ISR for longer than a coordinator's write timeout.
    slow_failover: bool = False
    write_budget: int | None = None
    # Topics that are not compacted validate only the header of a compressed batch.
    header_validation: bool = False
    # Every broker moves replicas between its shards at random.
    shard_moves: bool = False
    # Relaxed durability, unclean elections and retention are at work in further topics.
    lossy_topics: bool = False
    # The disks are volumes that can be slow or hang below their file system.
    slow_volumes: bool = False
    is_kafka: bool = False

    @classmethod
    def draw(cls, seed, chance):
        mailbox_messages = chance.choice([16, 16, 64, 1024])
        burst = (200, 20) if mailbox_messages == 1024 else chance.choice([(200, 5), (300, 3), (100, 10)])
        setup = cls(
            file_system=chance.choice(["ext4", "xfs"]),
            shards=chance.choice([1, CORES, CORES, CORES + 1, CORES + 2, CORES + 6]),
            mailbox_messages=mailbox_messages,
            burst=Burst(*burst),
            separate_controller=chance.random() < 0.4,
            slow_failover=chance.random() < 0.125,
            write_budget=WRITE_BUDGETS[seed % len(WRITE_BUDGETS)],
            header_validation=seed % 2 == 0,
            lossy_topics=True,
            slow_volumes=seed % 5 < 3,
        )
        return setup.with_shard_moves() if seed % 4 == 2 else setup

    def with_shard_moves(self):
        return dataclasses.replace(self, shards=max(2, self.shards), shard_moves=True)

    def for_kafka(self):
        return dataclasses.replace(self, is_kafka=True, header_validation=False, shard_moves=False, lossy_topics=False)

    def environment(self):
        return [f"TEST_SHARD_MOVES_MS={SHARD_MOVES_MS}"] if self.shard_moves else []

    def settings(self):
        settings = {
            "millrace.shards": self.shards,
            "millrace.mailbox.messages": self.mailbox_messages,
            "millrace.disk.writes.per.second": self.write_budget,
        }
        if self.slow_failover:
            settings |= dict.fromkeys(["broker.session.timeout.ms", "replica.lag.time.max.ms"], SLOW_FAILOVER_MS)
        return settings
