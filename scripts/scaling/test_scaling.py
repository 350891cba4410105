"""Counts what a request costs on brokers with 1, 16 and 64 shards, and prints each count beside its bar. No bar is a time.

A count is the difference of two scrapes around many requests. Nothing is subtracted for the scrape or for what the brokers do in the
background, so it is an upper bound."""
import argparse
import concurrent.futures
import pathlib
import random
import select
import time
from collections.abc import Callable, Iterable, Iterator
from typing import NamedTuple

from caller import KEYS, PATIENCE, Caller, Fields, errors
from cluster import Node
from page_cache import evict
from plain_wire import Batches, split
from production import call
from servers import FAILURES, until
from sharded import CALLS, DISK_READ_BYTES, DISK_WRITES, LEADERS, RECORDS, REPLICAS, Sharded
from skips import exit_with_counts

SHARDS = [1, 16, 64]
TOPIC, PARTITIONS = "t", 256
MIB = 1 << 20
RECORD_BYTES = 200
PRODUCE_VERSION, FETCH_VERSION = 7, 11
SMALL_JOURNALS: dict[str, object] = {"millrace.journal.bytes": 8 * MIB}
# With 64 shards, three brokers have 384 idle fetchers.
CLUSTER_SETTINGS = SMALL_JOURNALS | {"replica.fetch.wait.max.ms": 2000}

TAIL_CALLS_MAX, TAIL_RECORDS, SESSIONLESS_RECORDS = 6, 60, 5
# Not counted: the first fetches of a session reach all shards, and the followers connect.
WARM_UP_REQUESTS = 3
KEYED_BATCHES, KEYED_REQUESTS = 26, 40
BACKLOG_RATIO_MAX, BACKLOG_BATCHES, BACKLOG_BATCH_BYTES, BACKLOG_FETCHES, FETCH_BYTES = 1.25, 64, 16 << 10, 3, 50 * MIB
BUDGET = "millrace.disk.writes.per.second"
WRITES_BUDGET, LOW_BUDGET, BUDGET_SHARDS = 1500, 150, 32
PRODUCERS, REQUEST_RECORDS, REQUEST_SECONDS, REQUESTS_EACH = 40, 25, 0.2, 10  # 5,000 records/s
IDLE_MIB_MAX = 400


class Count(NamedTuple):
    """One without a bar is only printed."""
    what: str
    value: float
    bar: float | None


def shards_text(count: int) -> str:
    return "1 shard" if count == 1 else f"{count} shards"


def brokers(shards: int, count: int = 1, settings: dict[str, object] = SMALL_JOURNALS) -> Sharded:
    return Sharded("test-scaling", shards, count, settings)


def produce(caller: Caller, batches: Iterable[tuple[int, bytes]]) -> None:
    data = [{"index": index, "records": records} for index, records in batches]
    caller.must("Produce", PRODUCE_VERSION, {"acks": -1, "timeout_ms": 60_000, "topic_data": [{"name": TOPIC, "partition_data": data}]})


def fetch_request(offsets: dict[int, int], **fields: int) -> Fields:
    partitions = [{"partition": index, "fetch_offset": offset, "partition_max_bytes": MIB} for index, offset in offsets.items()]
    topics = [{"topic": TOPIC, "partitions": partitions}] if partitions else []
    return {"max_wait_ms": 60_000, "min_bytes": 1, "max_bytes": FETCH_BYTES, "topics": topics, **fields}


def fetched(response: Fields) -> dict[int, bytes]:
    """The records of the partitions that have some."""
    assert not errors(response), f"Fetch failed: {errors(response)}"
    return {it["partition_index"]: it["records"] for topic in response["responses"] for it in topic["partitions"] if it["records"]}


def is_asleep(node: Node) -> bool:
    """Whether no thread runs or waits for a core."""
    try:
        return all(stat.read_text().rpartition(") ")[2][0] != "R" for stat in pathlib.Path(f"/proc/{node.pid}/task").glob("*/stat"))
    except OSError:  # a thread has ended
        return False


def tail(options: argparse.Namespace) -> Iterator[Count]:
    for shards in options.shards or [*SHARDS, 32]:
        with brokers(shards) as cluster:
            cluster.start().create(TOPIC, PARTITIONS)
            what = f"{shards_text(shards)}: mailbox calls to produce and deliver a record"
            yield Count(f"{what}, in a fetch session", calls_per_delivery(cluster, TAIL_RECORDS, has_session=True), TAIL_CALLS_MAX)
            yield Count(f"{what}, without a session", calls_per_delivery(cluster, SESSIONLESS_RECORDS, has_session=False), None)


def calls_per_delivery(cluster: Sharded, records: int, has_session: bool) -> float:
    """Each record is produced when the consumer's fetch waits, and must be all that the fetch returns."""
    chance, batches = random.Random(1), Batches()
    offsets = cluster.end_offsets(TOPIC)
    changed: dict[int, int] = {}
    with cluster.caller() as producer, cluster.caller() as consumer:
        opening = fetch_request(offsets, max_wait_ms=0, session_epoch=0 if has_session else -1)
        session_id = consumer.must("Fetch", FETCH_VERSION, opening)["session_id"]
        assert bool(session_id) == has_session, f"the session id is {session_id}"
        for epoch in range(1, WARM_UP_REQUESTS + records + 1):
            if epoch == WARM_UP_REQUESTS + 1:
                before = cluster.totals()
            request = fetch_request(changed, session_id=session_id, session_epoch=epoch) if has_session else fetch_request(offsets)
            consumer.connection.sendall(consumer.frame(KEYS["Fetch"], FETCH_VERSION, request))
            until("the broker has processed the fetch", lambda: is_asleep(cluster.nodes[0]), PATIENCE, pause=0.001)
            assert not select.select([consumer.connection], [], [], 0)[0], "the fetch did not wait"
            index, batch = chance.randrange(PARTITIONS), batches.next(RECORD_BYTES)
            produce(producer, [(index, batch)])
            delivered = fetched(consumer.answer(KEYS["Fetch"], FETCH_VERSION, consumer.correlation))
            assert list(delivered) == [index] and split(delivered[index]) == {offsets[index]: split(batch)[0]}, f"delivered: {delivered}"
            offsets[index] += 1
            changed = {index: offsets[index]}
        return checked_calls(cluster, cluster.totals().since(before), records) / records


def checked_calls(cluster: Sharded, counted: dict[str, float], records: int) -> float:
    assert counted[RECORDS] == records, f"the brokers count {counted[RECORDS]} of {records} records"
    assert cluster.shards == 1 or counted[CALLS] >= records / KEYED_BATCHES, f"only {counted[CALLS]} calls are counted"
    return counted[CALLS]


def keyed(options: argparse.Namespace) -> Iterator[Count]:
    """The bar is one call for each shard that can own one of the batches."""
    for shards in options.shards or SHARDS:
        with brokers(shards, 3, CLUSTER_SETTINGS) as cluster, cluster.caller() as producer:
            cluster.start().create(TOPIC, PARTITIONS, {"min.insync.replicas": 3})
            chance, batches, led = random.Random(1), Batches(), cluster.led_by(cluster.nodes[0], TOPIC)
            for _ in range(WARM_UP_REQUESTS):
                produce(producer, [(index, batches.next(RECORD_BYTES)) for index in led])
            before = cluster.totals()
            for _ in range(KEYED_REQUESTS):
                produce(producer, [(index, batches.next(RECORD_BYTES)) for index in chance.sample(led, KEYED_BATCHES)])
            calls = checked_calls(cluster, cluster.totals().since(before), KEYED_REQUESTS * KEYED_BATCHES)
        what = f"{shards_text(shards)}: mailbox calls of three brokers for a request of {KEYED_BATCHES} batches"
        yield Count(what, calls / KEYED_REQUESTS, min(shards, KEYED_BATCHES))


def backlog(options: argparse.Namespace) -> Iterator[Count]:
    """Each partition has 1 MiB in its active segment, so together they could fill a response five times."""
    with brokers(1, settings={}) as cluster:
        cluster.start().create(TOPIC, PARTITIONS)
        batches = Batches()
        with cluster.caller() as producer:
            for _ in range(BACKLOG_BATCHES):
                batch = batches.next(BACKLOG_BATCH_BYTES)
                produce(producer, [(index, batch) for index in range(PARTITIONS)])
        for shards in options.shards or SHARDS:
            cluster.stop()
            evict(cluster.nodes[0].data)
            cluster.shards = shards
            cluster.nodes[0].settings |= SMALL_JOURNALS
            cluster.start().wait_until_served(TOPIC)
            before, kernel_before = cluster.totals(), read_bytes(cluster.nodes[0])
            sent = fetch_backlog(cluster)
            read = {"metric": cluster.totals().since(before)[DISK_READ_BYTES], "kernel": read_bytes(cluster.nodes[0]) - kernel_before}
            for source, count in read.items():
                assert count >= 0.9 * sent, f"the {source} counts {count:.0f} bytes from the disk for {sent} fetched"
                yield Count(f"{shards_text(shards)}: disk bytes per byte fetched, by the {source}", count / sent, BACKLOG_RATIO_MAX)


def fetch_backlog(cluster: Sharded) -> int:
    """Returns the bytes of the whole batches. As a consumer does, it lists the partitions that were served last."""
    offsets, sent = dict.fromkeys(range(PARTITIONS), 0), 0
    with cluster.caller() as consumer:
        for _ in range(BACKLOG_FETCHES):
            for index, records in fetched(consumer.call("Fetch", FETCH_VERSION, fetch_request(offsets))).items():
                whole, offset = split(records), offsets.pop(index)
                assert list(whole) == list(range(offset, offset + len(whole))), f"partition {index} from {offset}: {list(whole)}"
                offsets[index] = offset + len(whole)
                sent += sum(map(len, whole.values()))
    assert sent >= BACKLOG_FETCHES * FETCH_BYTES / 2, f"{BACKLOG_FETCHES} fetches of {FETCH_BYTES} bytes returned only {sent}"
    return sent


def read_bytes(node: Node) -> int:
    lines = pathlib.Path(f"/proc/{node.pid}/io").read_text().splitlines()
    return int(dict(line.split(": ") for line in lines)["read_bytes"])


def placement(options: argparse.Namespace) -> Iterator[Count]:
    """The metrics do not name topics, so the cluster has one topic at a time."""
    for shards in options.shards or SHARDS:
        with brokers(shards, options.brokers, CLUSTER_SETTINGS) as cluster:
            count = options.brokers * shards + 5
            cluster.start().create(TOPIC, count)
            yield from imbalance(cluster, "assigned by the controller")
            call(cluster.nodes[0], "DeleteTopics", 5, {"topic_names": [TOPIC], "timeout_ms": 60_000})
            cluster.wait_for("no replica is left", lambda: cluster.totals()[REPLICAS] == 0)
            chance = random.Random(1)
            cluster.create(TOPIC, [chance.sample(range(1, options.brokers + 1), 2) for _ in range(count)])
            yield from imbalance(cluster, "assigned by hand")
            cluster.stop()
            cluster.start().wait_until_served(TOPIC)
            cluster.wait_for("the preferred replicas lead", lambda: elect_preferred(cluster))
            yield from imbalance(cluster, "after a restart")


def elect_preferred(cluster: Sharded) -> bool:
    call(cluster.nodes[0], "ElectLeaders", 2, {"topic_partitions": None})
    return all(partition["leader_id"] == partition["replica_nodes"][0] for partition in cluster.partitions(TOPIC))


def imbalance(cluster: Sharded, when: str) -> Iterator[Count]:
    """The largest difference between two shards of a broker, once its shards report all that the metadata assigns to it."""
    partitions = cluster.partitions(TOPIC)

    def settled(node: Node) -> dict[str, list[float]] | None:
        samples = cluster.scrape(node)
        assigned = {LEADERS: sum(it["leader_id"] == node.node_id for it in partitions),
                    REPLICAS: sum(node.node_id in it["replica_nodes"] for it in partitions)}
        assert all(len(samples.get(name, [])) == cluster.shards for name in assigned), f"not every shard reports {list(assigned)}"
        return samples if all(sum(samples[name]) == count for name, count in assigned.items()) else None

    scrapes = [until(f"{node.name} has its replicas", lambda node=node: settled(node), PATIENCE, node) for node in cluster.nodes]
    for name, metric in (("leaders", LEADERS), ("replicas", REPLICAS)):
        difference = max(max(samples[metric]) - min(samples[metric]) for samples in scrapes)
        yield Count(f"{shards_text(cluster.shards)}, {when}: {name} of the busiest shard less those of the idlest", difference, 1)


def commits(options: argparse.Namespace) -> Iterator[Count]:
    """A slow machine stays within any high budget, so the load also runs with a low one, which it has just exceeded."""
    for shards in options.shards or [*SHARDS, BUDGET_SHARDS]:
        rate = writes_per_second(shards, WRITES_BUDGET)
        yield Count(f"{shards_text(shards)}: disk writes a second with a budget of {WRITES_BUDGET}", rate, WRITES_BUDGET)
        if shards == BUDGET_SHARDS:
            assert rate > 1.5 * LOW_BUDGET, f"a budget of {LOW_BUDGET} would not limit {rate:.0f} writes a second, and so prove nothing"
            rate = writes_per_second(shards, LOW_BUDGET)
            yield Count(f"{shards_text(shards)}: disk writes a second with a budget of {LOW_BUDGET}", rate, LOW_BUDGET)


def writes_per_second(shards: int, budget: int) -> float:
    def send(number: int) -> None:
        chance, batches = random.Random(number), Batches()
        with cluster.caller() as producer:
            for request in range(REQUESTS_EACH):
                time.sleep(max(0, began + (request + number / PRODUCERS) * REQUEST_SECONDS - time.monotonic()))
                produce(producer, [(index, batches.next(RECORD_BYTES)) for index in chance.sample(range(PARTITIONS), REQUEST_RECORDS)])

    with brokers(shards, settings=SMALL_JOURNALS | {BUDGET: budget}) as cluster:
        cluster.start().create(TOPIC, PARTITIONS)
        with cluster.caller() as producer:  # every partition gets its first segment
            produce(producer, [(index, Batches().next(RECORD_BYTES)) for index in range(PARTITIONS)])
        first_scrape = time.monotonic()
        before, began = cluster.totals(), time.monotonic()
        with concurrent.futures.ThreadPoolExecutor(PRODUCERS) as pool:
            list(pool.map(send, range(PRODUCERS)))
        counted = cluster.totals().since(before)
        seconds = time.monotonic() - first_scrape
    records = PRODUCERS * REQUESTS_EACH * REQUEST_RECORDS
    assert counted[RECORDS] == records, f"the broker counts {counted[RECORDS]} of {records} records"
    assert counted[DISK_WRITES] >= REQUESTS_EACH, f"only {counted[DISK_WRITES]} writes are counted"
    return counted[DISK_WRITES] / seconds


def idle(options: argparse.Namespace) -> Iterator[Count]:
    """With the default settings."""
    for shards in options.shards or SHARDS:
        with brokers(shards, settings={}) as cluster:
            (node,) = cluster.start().nodes
            assert len(cluster.scrape(node).get(CALLS, [])) == shards, f"not every shard reports {CALLS}"
            until("the broker is idle", lambda node=node: is_asleep(node), PATIENCE, node)
            yield Count(f"{shards_text(shards)}: resident MiB of an idle broker", node.rss_mib(), IDLE_MIB_MAX)


PARTS: dict[str, Callable[[argparse.Namespace], Iterator[Count]]] = {
    part.__name__: part for part in (tail, keyed, backlog, placement, commits, idle)
}


def run(name: str, options: argparse.Namespace) -> list[bool]:
    """Whether each bar of the part is met."""
    began, met = time.monotonic(), []
    try:
        for what, value, bar in PARTS[name](options):
            if bar is not None:
                met.append(value <= bar)
            outcome, limit = ("", "no bar") if bar is None else ("ok" if met[-1] else "FAIL", f"at most {bar:g}")
            print(f"{outcome:4} {name}, {what}: {round(value, 2):g} ({limit})", flush=True)
    except FAILURES as failure:
        print(f"FAIL {name}: {failure}", flush=True)
        met.append(False)
    print(f"     {name}: {time.monotonic() - began:.1f} s", flush=True)
    return met


def main() -> None:
    parser = argparse.ArgumentParser("scripts/test-scaling", description=__doc__)
    parser.add_argument("parts", nargs="*", metavar="PART", help=f"default: all of {', '.join(PARTS)}")
    parser.add_argument("--shards", type=int, action="append", help="of each broker, instead of the part's own counts; may be repeated")
    parser.add_argument("--brokers", type=int, default=3, choices=range(3, 13), metavar="3..12", help="for placement (3)")
    options = parser.parse_args()
    if unknown := [name for name in options.parts if name not in PARTS]:
        parser.error(f"unknown part '{unknown[0]}'; choose from {', '.join(PARTS)}")
    if min(options.shards or SHARDS) < 1:
        parser.error("--shards must be at least 1")
    met = [is_met for name in options.parts or PARTS for is_met in run(name, options)]
    exit_with_counts(met.count(True), met.count(False), 0)


if __name__ == "__main__":
    main()
