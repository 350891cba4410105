"""Each kind of broker begins from, and serves, what the other has put into the store. Needs TEST_TIER_PLUGIN."""
from caller import Caller
from cluster import Cluster
from ledger import FIRST_TIME, Ledger
from servers import Servers, main
from tiers import TIERED, Store, create, move, offset, wait_until_tiered


def there_and_back(servers: Servers) -> str:
    cluster, settings = Cluster(servers.directory), Store(servers).start().settings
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
