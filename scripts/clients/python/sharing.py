"""confluent-kafka's share consumers, steered as `shares/share_clients.py` tells: `sharing.py BOOTSTRAP`."""
import sys

from confluent_kafka import AcknowledgeType, ShareConsumer


class Member:
    def __init__(self, queue: str, acknowledges: str, acquires: str, most: str) -> None:
        assert acquires == "batch_optimized", "librdkafka has no other mode"
        self.queue = queue
        self.consumer = ShareConsumer({"bootstrap.servers": sys.argv[1], "group.id": queue, "share.acknowledgement.mode": acknowledges,
                                       "max.poll.records": int(most), "fetch.wait.max.ms": 100, "log_level": 3})
        self.consumer.subscribe([queue])

    def poll(self) -> str:
        return " ".join(f"{record.offset()}:{record.delivery_count()}:{record.value().decode()}" for record in self.consumer.poll(0.3))

    def commit(self, *verdicts: str) -> int:
        for verdict in verdicts:
            offset, kind = map(int, verdict.split(":"))
            self.consumer.acknowledge_offset(self.queue, 0, offset, AcknowledgeType(kind))
        (failure,) = self.consumer.commit_sync().values()
        return failure.args[0].code() if failure else 0

    def close(self) -> str:
        self.consumer.close()
        return ""


def main() -> None:
    members = {}
    for name, order, *words in map(str.split, sys.stdin):
        if order == "open":
            members[name] = Member(*words)
            print(flush=True)
        else:
            print(getattr(members[name], order)(*words), flush=True)


main()
