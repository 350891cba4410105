"""A broker whose object store is in the test's memory, and responds as slowly as the test wants."""

import contextlib
import threading
import time

from harness import TIMEOUT
from harness.topic_settings import EAGER

WAIT = "remote.fetch.max.wait.ms"
LONG_WAIT_MS = int(TIMEOUT * 1000)


class SlowObjects(dict):
    """The objects of a bucket, whose reads take `delay` seconds. Reads and deletions can also hang."""

    def __init__(self):
        super().__init__()
        self.delay = 0
        self._is_responding = threading.Event()
        self._is_responding.set()

    def get(self, key):
        self._is_responding.wait()
        time.sleep(self.delay)
        return super().get(key)

    def pop(self, key, default):
        self._is_responding.wait()
        return super().pop(key, default)

    @contextlib.contextmanager
    def hanging(self):
        self._is_responding.clear()
        try:
            yield
        finally:
            self._is_responding.set()


def start(cluster, bucket, shards, settings):
    storage = {
        "backend.class": "S3Storage",
        "s3.bucket.name": "bucket",
        "s3.region": "us-east-1",
        "s3.endpoint.url": bucket.url,
        "aws.access.key.id": "dummy",
        "aws.secret.access.key": "dummy",
    }
    tiering = {f"rsm.config.storage.{name}": value for name, value in storage.items()} | {
        "remote.log.storage.system.enable": True,
        "remote.log.metadata.topic.num.partitions": 1,
        "remote.log.metadata.topic.replication.factor": 1,
        WAIT: LONG_WAIT_MS,
    }
    [node] = cluster.start(shards=shards, settings=EAGER | tiering | settings)
    return node
