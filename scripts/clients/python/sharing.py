"""confluent-kafka's share consumers, for harness/share_clients.py: `sharing.py BOOTSTRAP`."""

import sys

from confluent_kafka import AcknowledgeType, ShareConsumer


class Member:
    def __init__(self, queue: str, acknowledgement_mode: str, acquire_mode: str, max_records: str) -> None:
        assert acquire_mode == "batch_optimized", "librdkafka has no other mode"
        self.queue = queue
        self.consumer = ShareConsumer(
            {
                "bootstrap.servers": sys.argv[1],
                "group.id": queue,
                "share.acknowledgement.mode": acknowledgement_mode,
                "max.poll.records": int(max_records),
                "fetch.wait.max.ms": 100,
                "log_level": 3,
            }
        )
        self.consumer.subscribe([queue])

    def poll(self) -> str:
        return " ".join(
            f"{record.offset()}:{record.delivery_count()}:{record.value().decode()}"
            for record in self.consumer.poll(0.3)
        )

    def commit(self, *acknowledgements: str) -> int:
        for acknowledgement in acknowledgements:
            offset, kind = map(int, acknowledgement.split(":"))
            self.consumer.acknowledge_offset(self.queue, 0, offset, AcknowledgeType(kind))
        (failure,) = self.consumer.commit_sync().values()
        return failure.args[0].code() if failure else 0

    def close(self) -> str:
        self.consumer.close()
        return ""


def main() -> None:
    members = {}
    for name, command, *words in map(str.split, sys.stdin):
        if command == "open":
            members[name] = Member(*words)
            print(flush=True)
        else:
            print(getattr(members[name], command)(*words), flush=True)


main()
