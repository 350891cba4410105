"""Members of a group that get their partitions and never commit an offset."""

import contextlib
from collections.abc import Iterator

from confluent_kafka import Consumer

from harness.cluster import Cluster
from harness.waiting import wait_until


@contextlib.contextmanager
def stuck_consumer(cluster: Cluster, group: str, topics: list[str], protocol: str = "classic") -> Iterator[None]:
    """Its client id is `stuck`."""
    config = {"group.id": group, "group.protocol": protocol, "client.id": "stuck", "enable.auto.commit": False}
    with contextlib.closing(Consumer(cluster.client_config() | config)) as consumer:
        consumer.subscribe(topics)

        def has_all_topics() -> bool:
            consumer.poll(0.1)
            return {partition.topic for partition in consumer.assignment()} == set(topics)

        wait_until(has_all_topics, f"{group} has assigned its partitions")
        yield
