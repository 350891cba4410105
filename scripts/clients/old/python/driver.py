"""Old Python clients, for scripts/tests/old_clients: `driver.py LIBRARY BOOTSTRAP ACTION TOPIC [CODEC]`. Runs on Python 3.6."""
import importlib
import sys
from typing import TYPE_CHECKING

# Only the library under test is on the path.
if TYPE_CHECKING:
    from confluent_kafka import Consumer
    from confluent_kafka.admin import AdminClient
    from kafka import KafkaConsumer

RECORDS = [(b"key-%d" % number, b"value-%d" % number) for number in range(20)]
COMMITTED_OFFSET = 7
TIMEOUT_SECONDS = 30


class Librdkafka:
    def __init__(self, bootstrap: str, topic: str) -> None:
        self.library, self.topic = importlib.import_module("confluent_kafka"), topic
        self.settings = {"bootstrap.servers": bootstrap}

    def consumer(self) -> "Consumer":
        return self.library.Consumer({**self.settings, "group.id": self.topic, "enable.auto.commit": False,
                                      "default.topic.config": {"auto.offset.reset": "earliest"}})

    def admin(self) -> "AdminClient":
        return importlib.import_module("confluent_kafka.admin").AdminClient(self.settings)

    def produce(self, codec: str) -> None:
        producer = self.library.Producer({**self.settings, "compression.codec": codec})
        for key, value in RECORDS:
            producer.produce(self.topic, value, key, partition=0)
        producer.flush(TIMEOUT_SECONDS)

    def offsets(self) -> None:
        consumer = self.consumer()
        print(*consumer.get_watermark_offsets(self.library.TopicPartition(self.topic, 0), timeout=TIMEOUT_SECONDS))
        consumer.close()

    def consume(self) -> None:
        consumer = self.consumer()
        consumer.subscribe([self.topic])
        for _ in RECORDS:
            record = consumer.poll(TIMEOUT_SECONDS)
            print(record.error() or record.value().decode())
        consumer.commit(asynchronous=False)
        consumer.close()

    def create(self) -> None:
        admin = self.admin()
        admin.create_topics([self.library.admin.NewTopic(self.topic, 2, 1)], operation_timeout=TIMEOUT_SECONDS)[self.topic].result()

    def configs(self) -> None:
        admin = self.admin()
        resource = self.library.admin.ConfigResource("topic", self.topic)
        print(admin.describe_configs([resource])[resource].result()["retention.ms"].value)

    def delete(self) -> None:
        admin = self.admin()
        admin.delete_topics([self.topic], operation_timeout=TIMEOUT_SECONDS)[self.topic].result()


class KafkaPython:
    def __init__(self, bootstrap: str, topic: str, api_version: "tuple[int, ...] | None") -> None:
        self.library, self.topic = importlib.import_module("kafka"), topic
        self.settings = {"bootstrap_servers": bootstrap, "api_version": api_version}
        self.partition = self.library.TopicPartition(topic, 0)

    def consumer(self) -> "KafkaConsumer":
        consumer = self.library.KafkaConsumer(group_id=self.topic, enable_auto_commit=False, **self.settings)
        consumer.assign([self.partition])
        return consumer

    def produce(self, codec: str) -> None:
        producer = self.library.KafkaProducer(compression_type=None if codec == "none" else codec, linger_ms=50, **self.settings)
        for sent in [producer.send(self.topic, value, key, partition=0) for key, value in RECORDS]:
            sent.get(TIMEOUT_SECONDS)

    def offsets(self) -> None:
        consumer = self.consumer()
        consumer.seek_to_beginning()
        earliest = consumer.position(self.partition)
        consumer.seek_to_end()
        print(earliest, consumer.position(self.partition))

    def commit(self) -> None:
        self.consumer().commit({self.partition: self.library.structs.OffsetAndMetadata(COMMITTED_OFFSET, "")})


class Pykafka:
    def __init__(self, bootstrap: str, topic: str) -> None:
        self.library, self.group = importlib.import_module("pykafka"), topic.encode()
        self.client = self.library.KafkaClient(hosts=bootstrap)
        self.topic = self.client.topics[topic.encode()]

    def produce(self, codec: str) -> None:
        compression = getattr(self.library.common.CompressionType, codec.upper())
        with self.topic.get_producer(compression=compression, linger_ms=50) as producer:
            for key, value in RECORDS:
                producer.produce(value, partition_key=key)

    def offsets(self) -> None:
        print(*self.topic.earliest_available_offsets()[0].offset, *self.topic.latest_available_offsets()[0].offset)

    def commit(self) -> None:
        consumer = self.topic.get_simple_consumer(consumer_group=self.group, auto_start=False)
        consumer.commit_offsets([(self.topic.partitions[0], COMMITTED_OFFSET)])


def main() -> None:
    name, bootstrap, action, topic, *arguments = sys.argv[1:]
    library, _, api_version = name.partition("@")
    if library == "kafka-python":
        client: object = KafkaPython(bootstrap, topic, tuple(map(int, api_version.split("."))) if api_version else None)
    else:
        client = {"librdkafka": Librdkafka, "pykafka": Pykafka}[library](bootstrap, topic)
    getattr(client, action)(*arguments)


main()
