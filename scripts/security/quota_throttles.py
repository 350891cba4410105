"""How a client is throttled when it exceeds a quota. Nothing here depends on the speed of the machine."""
import time

import confluent_kafka
import usual
from caller import PATIENCE, Caller, errors, soon
from guarded import ADMIN, ALICE, Guarded, alone
from quota_rates import OPEN, QUOTA_EXCEEDED, TOPIC, connect, rationed
from servers import Servers
from with_tools import Tools, metric, read

KEY = "producer_byte_rate"
CLIENT = "differential"  # the client id of every caller
# The first that has a limit counts; None is the default.
PRECEDENCE: list[dict[str, str | None]] = [
    {"user": "alice", "client-id": CLIENT}, {"user": "alice", "client-id": None}, {"user": "alice"},
    {"user": None, "client-id": CLIENT}, {"user": None, "client-id": None}, {"user": None}, {"client-id": CLIENT}, {"client-id": None}]


def started(servers: Servers) -> Guarded:
    scene = alone(servers).start(OPEN)
    usual.create_topic(scene.caller(ADMIN), TOPIC)
    return scene


def throttle(caller: Caller, size: int) -> float:
    """In seconds, for a record of this size."""
    return caller.must("Produce", 9, usual.produce(TOPIC, bytes(size)))["throttle_time_ms"] / 1000


def throttles(servers: Servers) -> str:
    scene = started(servers)
    first, *others = rationed(scene, KEY, 1000, 4)
    assert 485 < throttle(first, 500_000) < 495, "500 s' worth gets its response at once, with what is over the window"
    assert all(throttle(other, 1) > 400 for other in others), "the connections of a user do not share the quota"
    assert throttle(scene.caller(ADMIN), 500_000) == 0
    reader, = rationed(scene, "consumer_byte_rate", 1000, 1)
    assert reader.must("Fetch", 12, usual.fetch(TOPIC))["throttle_time_ms"] > 400_000
    maker, late = rationed(scene, "controller_mutation_rate", 0.01, 2)
    assert maker.must("CreateTopics", 5, usual.new_topics("made", partitions=3))["throttle_time_ms"] > 0
    assert errors(late.call("CreateTopics", 7, usual.new_topics("late"))) == {QUOTA_EXCEEDED}
    asker, = rationed(scene, "request_percentage", 0.001, 1)
    soon("request time is throttled, for one window", lambda: asker.must("Metadata", 9, {"topics": None})["throttle_time_ms"] == 1000)
    scene.caller(ADMIN).must("AlterClientQuotas", 1, usual.quota("ip", "127.0.0.2", "connection_creation_rate", 1))
    soon("a connection too many is closed", lambda: not connect(scene.caller(source="127.0.0.2")))
    return "each kind of quota throttles its own user or address, on all connections"


def silence(servers: Servers) -> str:
    """Longer than the 30 s that the broker grants a request."""
    caller, = rationed(started(servers), KEY, 1000, 1)
    began, told = time.monotonic(), throttle(caller, 45_000)
    assert caller.is_served(2 * PATIENCE), "a throttled connection was closed"
    waited = time.monotonic() - began
    assert waited > told - 0.1 > 33, f"throttled for {told} s, and served after {waited:.1f} s"
    return f"throttled for {told:.1f} s, the connection is served again after {waited:.1f} s"


def precedence(servers: Servers) -> str:
    scene = started(servers)
    admin = scene.caller(ADMIN)

    def limit(entity: dict[str, str | None], value: float | None, holds: bool) -> None:
        request = usual.quota("user", "", KEY, value)
        request["entries"][0]["entity"] = [{"entity_type": kind, "entity_name": name} for kind, name in entity.items()]
        admin.must("AlterClientQuotas", 1, request)
        soon(f"{value} for {entity} counts", lambda: (throttle(scene.caller(ALICE), 1000) > 0) == holds)
    # tight and wide limits in turn, so that each one that comes or goes turns the outcome round
    levels = [(entity, place % 2 == 0) for place, entity in enumerate(reversed(PRECEDENCE))]
    for entity, is_tight in levels:
        limit(entity, 1 if is_tight else 1e9, is_tight)
    kept = scene.caller(ALICE)
    assert throttle(kept, 1000) == 0
    limit(PRECEDENCE[0], 1, True)
    assert throttle(kept, 1000) > 0, "an open connection keeps the old limit"
    limit(PRECEDENCE[0], 1e9, False)
    for entity, is_tight in reversed(levels):
        limit(entity, None, not is_tight)
    return f"{len(levels)} levels go before each other in Apache Kafka's order; limits that are lowered, raised and removed count"


def clients(servers: Servers) -> str:
    scene, values = started(servers), [b"%1000d" % number for number in range(130)]
    first, second = (rationed(scene, KEY, 10_000, count)[0].login for count in (1, 2))
    assert first and second
    told: list[object] = []
    producer = confluent_kafka.Producer({**scene.librdkafka(first), "enable.idempotence": True, "batch.size": 10_000,
                                         "throttle_cb": told.append})
    for value in values:
        producer.produce(TOPIC, value)
    assert producer.flush(PATIENCE) == 0 and told, "librdkafka was not throttled, or did not get through"
    load = f"ProducerPerformance --topic {TOPIC} --num-records {len(values)} --record-size 1000 --throughput -1 --print-metrics"
    average = metric(Tools(servers, scene).run(second, load), "produce-throttle-time-avg")
    assert average > 0 and usual.end_of(scene.caller(ADMIN), TOPIC) == 2 * len(values)
    assert read(scene.librdkafka(ADMIN), TOPIC, len(values)) == values
    return f"librdkafka and Java are throttled and lose nothing; Java's produce-throttle-time-avg is {average:.0f} ms"
