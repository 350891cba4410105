"""Millrace and Apache Kafka with Aiven's plugin take over partitions from each other, and serve each other's remote segments.

The store is a directory, because the plugin's S3 backend is not on Maven Central. With a class path that has it in TEST_TIER_PLUGIN, the
store is MinIO."""
import os

import paths
from caller import Caller
from cluster import Cluster
from ledger import FIRST_TIME, Ledger
from servers import Servers, main
from tiers import PLUGIN, SETTINGS, TIERED, Store, create, move, offset, wait_until_tiered


def store_settings(servers: Servers) -> dict[str, object]:
    if "TEST_TIER_PLUGIN" in os.environ:
        return Store(servers).start().settings
    root = servers.directory / "store"
    root.mkdir()
    return SETTINGS | {"remote.log.storage.manager.class.path": f"{paths.CACHE}/tier-plugin/*",
                       "rsm.config.storage.backend.class": f"{PLUGIN}.storage.filesystem.FileSystemStorage",
                       "rsm.config.storage.root": root, "rsm.config.storage.overwrite.enabled": "true"}


def there_and_back(servers: Servers) -> str:
    cluster, settings = Cluster(servers.directory), store_settings(servers)
    kafka, millrace = cluster.controller("kafka", 1, **settings), cluster.broker("millrace", 2, **settings)
    servers.processes += cluster.nodes
    admin, ledger = Caller(kafka.start().port), Ledger(kafka.bootstrap, "t", settings={"transactional.id": "one"})
    millrace.start()
    plain = Ledger(kafka.bootstrap, "plain")
    for topic in ("t", "plain"):
        assert not create(admin, topic, TIERED | {"segment.bytes": 9 << 20, "local.retention.ms": 1000})
    for writer, reader in ((kafka, millrace), (millrace, kafka), (kafka, millrace)):
        ledger.transact(8)
        plain.write(2000)
        for topic in ("t", "plain"):
            wait_until_tiered(Caller(writer.port), topic)
            move(admin, topic, [reader.node_id])
        count = ledger.check() + plain.check()
        for number in range(0, plain.sent, 97):
            assert offset(Caller(reader.port), "plain", FIRST_TIME + number) == number, f"{reader.kind} searches by time"
    return f"{count} committed records are equal after each of three moves"


main(__doc__, {"moves": there_and_back})
