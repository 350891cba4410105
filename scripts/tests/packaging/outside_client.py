"""A program: a client in a network namespace that reaches no pod, where the harness's `VerifiedLoad` cannot run.

Its first line of input is its configuration as JSON; then it produces with acks=all until the input ends. It prints a
line when the first record is acknowledged, and at the end the number of records, all of which its group has read."""

import json
import select
import sys
import time

from confluent_kafka import Consumer, KafkaError, Message, Producer

TOPIC = "orders"
TIMEOUT_SECONDS = 180


def produce(config: dict[str, str]) -> set[bytes]:
    sent: set[bytes] = set()
    errors: list[KafkaError | None] = []

    def on_delivery(error: KafkaError | None, _: Message) -> None:
        if not errors:
            print("started", flush=True)
        errors.append(error)

    producer = Producer(config | {"enable.idempotence": True, "message.timeout.ms": TIMEOUT_SECONDS * 1000})
    while len(sent) < 50 or not select.select([sys.stdin], [], [], 0.02)[0]:
        value = str(len(sent)).encode()
        sent.add(value)
        producer.produce(TOPIC, value, value, on_delivery=on_delivery)
        producer.poll(0)
    producer.flush()
    assert len(errors) == len(sent) and not any(errors), [error for error in errors if error][:3]
    return sent


def consume(config: dict[str, str], expected: set[bytes]) -> None:
    consumer = Consumer(config | {"group.id": "billing", "auto.offset.reset": "earliest"})
    consumer.subscribe([TOPIC])
    missing, deadline = set(expected), time.monotonic() + TIMEOUT_SECONDS
    positions: dict[bytes, tuple[int, int]] = {}
    while missing:
        assert time.monotonic() < deadline, f"{len(missing)} of {len(expected)} acknowledged records are missing"
        for message in consumer.consume(1000, 0.2):
            if not message.error():
                position = (message.partition(), message.offset())
                assert positions.setdefault(message.value(), position) == position, f"{message.value()} is repeated"
                missing.discard(message.value())
    consumer.close()


def main() -> None:
    config = json.loads(sys.stdin.readline()) | {"log_level": 2, "reconnect.backoff.max.ms": 500}
    sent = produce(config)
    consume(config, sent)
    print(len(sent))


if __name__ == "__main__":
    main()
