"""A verified load that moves between clusters, where a record's offset is not known in advance."""

import contextlib
import itertools

from confluent_kafka import Consumer, KafkaError, Producer

from harness import TIMEOUT, Background, wait_until

RECORDS_PER_STEP = 10
STEP_SECONDS = 0.1
MAX_POLL_RECORDS = 1000


class Application:
    """Produces records with increasing numbers, and consumes them in a group."""

    def __init__(self, topic, group):
        self.topic = topic
        self.group = group
        self.acknowledged = set()
        # The numbers that the group has consumed, in one set for each time that it ran.
        self.consumed = []
        self._numbers = itertools.count()
        self._abandoned_clients = []

    @contextlib.contextmanager
    def running_on(self, cluster):
        """The block must end with `finish` or `abandon`."""
        self._producer = Producer(cluster.client_config() | {"enable.idempotence": True, "message.timeout.ms": 0})
        settings = {"group.id": self.group, "auto.offset.reset": "earliest", "auto.commit.interval.ms": 200}
        self._consumer = Consumer(cluster.client_config() | settings)
        self._consumer.subscribe([self.topic])
        self.consumed.append(set())
        with contextlib.ExitStack() as self._background:
            self._background.enter_context(Background(self._step, STEP_SECONDS))
            yield

    def abandon(self):
        """Stops as if the application had been lost with its cluster."""
        self._background.close()
        self._producer.purge()
        self._abandoned_clients += [self._producer, self._consumer]

    def close_abandoned_clients(self):
        """Their cluster must be running again, because librdkafka can wait for it without a limit."""
        while self._abandoned_clients:
            self._abandoned_clients.pop().close()

    def wait_for_progress(self, records=200):
        """Returns when so many more records have been acknowledged, and as many have been consumed."""
        earlier = set(self.acknowledged)
        wait_until(lambda: len((self.acknowledged - earlier) & self.consumed[-1]) >= records, "the load advances")

    def finish(self, expected):
        """Stops producing, and consumes until the group has seen all the numbers that `expected` returns."""
        self._background.close()
        assert self._producer.flush(TIMEOUT) == 0
        numbers = expected()

        def has_consumed_all():
            self._consume()
            return numbers <= set().union(*self.consumed)

        wait_until(has_consumed_all, "the group has consumed every record")
        self._consumer.close()
        self._producer.close()

    def _step(self):
        for number in itertools.islice(self._numbers, RECORDS_PER_STEP):
            self._producer.produce(self.topic, str(number), f"key {number}", on_delivery=self._on_delivery)
        self._producer.poll(0)
        self._consume()

    def _on_delivery(self, error, message):
        if error:
            assert error.code() in (KafkaError._PURGE_QUEUE, KafkaError._PURGE_INFLIGHT), error
        else:
            self.acknowledged.add(int(message.value()))

    def _consume(self):
        for message in self._consumer.consume(MAX_POLL_RECORDS, 0):
            if error := message.error():
                assert not error.fatal(), error
            else:
                self.consumed[-1].add(int(message.value()))
