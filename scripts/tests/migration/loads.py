"""The clients that run during a migration, besides the verified loads."""

import contextlib
import random
import types

from harness import Background, error_codes, messages, wait_until
from harness.mixed_cluster import TOPIC_ALREADY_EXISTS
from traffic import Traffic

CLIENT_CONFIG = {
    # With several requests in flight, a new leader may reject the first and find the next out of sequence. librdkafka
    # then raises its epoch and resends records that the former leader had appended, which duplicates them.
    "max.in.flight": 1,
    "fetch.wait.max.ms": 100,
    # An idle client has to learn of the new brokers before the old ones leave.
    "topic.metadata.refresh.interval.ms": 1000,
}
SEED = 1
TOPIC_INTERVAL_SECONDS = 0.2
TOPIC_TIMEOUT_SECONDS = 5


@contextlib.contextmanager
def recorded_producers(cluster, kind, rate):
    """Go producers on the topic of that name. At the end of the block their history is compared with the topic."""
    traffic = Traffic(kind, cluster.directory)
    traffic.kind = traffic.kind._replace(rates=[rate])
    target = types.SimpleNamespace(bootstrap=cluster.bootstrap, dump=str)
    traffic.start(target, 0, SEED, random.Random(SEED))
    try:
        wait_for_records(cluster, kind)
        yield
        traffic.finish(target)
        traffic.check(target)
    finally:
        traffic.kill()


def wait_for_records(cluster, topic):
    before = cluster.admin.end_offsets(topic)
    wait_until(lambda: cluster.admin.end_offsets(topic) != before, f"{topic} grows", backoff=0.5)


class TopicLoad(Background):
    """Creates one topic after the other through any of `brokers`. At the end every broker must have all of them."""

    def __init__(self, cluster, brokers):
        super().__init__(self._create_next, TOPIC_INTERVAL_SECONDS)
        self.brokers = brokers
        self._cluster = cluster
        self._created = []

    def __exit__(self, kind, failure, trace):
        super().__exit__(kind, failure, trace)
        if failure is None:
            assert self._created, "no topic was created"
            self._cluster.wait_for_topics(*self._created)

    def wait_for_progress(self, topics=5):
        target = len(self._created) + topics
        wait_until(lambda: len(self._created) >= target, "more topics are created")

    def _create_next(self):
        topic = f"topic-{len(self._created)}"
        for node in self.brokers:
            with contextlib.suppress(OSError), node.connect(timeout=TOPIC_TIMEOUT_SECONDS) as connection:
                response = connection.call("CreateTopics", 7, messages.create_topics(topic))
                if error_codes(response) <= {TOPIC_ALREADY_EXISTS}:  # after a lost response
                    self._created.append(topic)
                    return
