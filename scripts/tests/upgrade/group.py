"""A member of a consumer group, which reads a topic of one partition."""

from confluent_kafka import Consumer

from harness import wait_until

POLL_SECONDS = 0.2


class Member:
    """Commits only after `read`, unless `settings` enable automatic commits."""

    def __init__(self, cluster, group, topic, settings=None):
        own = {"group.id": group, "auto.offset.reset": "earliest", "enable.auto.commit": False}
        self._consumer = Consumer(cluster.client_config() | own | (settings or {}))
        self._consumer.subscribe([topic])

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._consumer.close()

    def poll(self, max_records):
        messages = self._consumer.consume(max_records, POLL_SECONDS)
        assert not [message.error() for message in messages if message.error()]
        return messages

    def read(self, count):
        """The next values, as text."""
        values = []

        def has_all():
            values.extend(message.value().decode() for message in self.poll(count - len(values)))
            return len(values) == count

        wait_until(has_all, f"the group reads {count} records", backoff=0)
        self._consumer.commit(asynchronous=False)
        return values
