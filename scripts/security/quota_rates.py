"""The rate that clients get when they demand several times their quota and ignore the throttle times in their responses."""
from __future__ import annotations

import concurrent.futures
import dataclasses
import pathlib
import time
import uuid
from collections.abc import Callable

import usual
from caller import KEYS, PATIENCE, Caller, errors
from guarded import ADMIN, Guarded, alone
from logins import Login
from servers import Servers

# A quota is counted over 11 s, and the first 11 s' worth passes at once. That burst returns with that period, so whole periods count.
BURST_SECONDS, SECONDS = 18, 33
GREED = 3
TOLERANCE = 0.1
CONNECTIONS = (1, 8)
BYTES, PERCENT, MUTATIONS, NEW_CONNECTIONS = 100_000, 5, 2, 10  # the limits, a second
TOPIC, VALUE = "rationed", bytes(20_000)
PRODUCE = usual.produce(TOPIC, VALUE)
QUOTA_EXCEEDED = 89
OPEN: dict[str, object] = {"allow.everyone.if.no.acl.found": "true"}


@dataclasses.dataclass
class Load:
    """`step` makes one request, and returns how much of the quota's unit it got; `meter` returns the sum where only the broker knows it."""
    name: str
    limit: float
    callers: list[Caller]
    step: Callable[[Caller], float]
    meter: Callable[[], float] | None = None
    amounts: list[float] = dataclasses.field(default_factory=list)

    def total(self) -> float:
        return self.meter() if self.meter else sum(self.amounts)

    def run(self, caller: Caller, end: float) -> None:
        while (began := time.monotonic()) < end:
            amount = self.step(caller)
            self.amounts.append(amount)
            time.sleep(max(0.002, began + amount * len(self.callers) / (GREED * self.limit) - time.monotonic()))


def produce(caller: Caller) -> float:
    caller.must("Produce", 9, PRODUCE)
    return len(caller.frame(KEYS["Produce"], 9, PRODUCE))


def fetch(caller: Caller) -> float:
    answer = caller.must("Fetch", 12, usual.fetch(TOPIC, size=len(VALUE)))
    return sum(len(partition["records"]) for topic in answer["responses"] for partition in topic["partitions"])


def create(caller: Caller) -> float:
    found = errors(caller.call("CreateTopics", 7, usual.new_topics(uuid.uuid4().hex)))
    assert found <= {QUOTA_EXCEEDED}, found
    return not found


def connect(caller: Caller) -> float:
    answer = caller.call("ApiVersions", 0, {})
    caller.close()
    return not errors(answer)


def rationed(scene: Guarded, key: str, limit: float, count: int) -> list[Caller]:
    """Connections of a user who has this quota and no other."""
    user = Login.of(f"{key}-{count}", "SCRAM-SHA-256")
    scene.caller(ADMIN).must("AlterClientQuotas", 1, usual.quota("user", user.user, key, limit))
    scene.add_scram(user)
    callers = [scene.caller(user) for _ in range(count)]
    assert all(caller.is_served() for caller in callers)  # one after the other, which spreads them over the shards
    return callers


def counted_loads(scene: Guarded) -> list[Load]:
    admin, loads = scene.caller(ADMIN), []
    usual.create_topic(admin, TOPIC)
    produce(admin)
    for count, listener in zip(CONNECTIONS, ("BRIEF", "PLAINTEXT"), strict=True):
        address, of_address, of_listener = f"127.0.0.{count + 1}", "connection_creation_rate", "max.connection.creation.rate"
        admin.must("AlterClientQuotas", 1, usual.quota("ip", address, of_address, NEW_CONNECTIONS))
        admin.must("IncrementalAlterConfigs", 1, usual.broker_setting(f"listener.name.{listener.lower()}.{of_listener}", NEW_CONNECTIONS))
        loads += [Load(of_address, NEW_CONNECTIONS, [scene.caller(source=address) for _ in range(count)], connect),
                  Load(of_listener, NEW_CONNECTIONS, [scene.caller(listener=listener) for _ in range(count)], connect)]
        kinds = [("producer_byte_rate", BYTES, produce), ("consumer_byte_rate", BYTES, fetch),
                 ("controller_mutation_rate", MUTATIONS, create)]
        loads += [Load(key, limit, rationed(scene, key, limit, count), step) for key, limit, step in kinds]
    return [*loads, Load("producer_byte_rate", 10 * BYTES, rationed(scene, "producer_byte_rate", 10 * BYTES, 64), produce)]


def timed_load(scene: Guarded, count: int) -> Load:
    """The only load of its broker: requests that cost it much and the client little, against the CPU time of the threads that serve."""
    asked = {"topics": [{"name": f"missing-{number}"} for number in range(1000)], "allow_auto_topic_creation": False}
    frame = scene.caller().frame(KEYS["Metadata"], 9, asked)
    serving = "data-plane" if scene.node.kind == "kafka" else "shard"
    threads = [task for task in pathlib.Path(f"/proc/{scene.node.pid}/task").iterdir() if serving in (task / "comm").read_text()]

    def step(caller: Caller) -> float:
        caller.connected(PATIENCE).sendall(frame)
        caller.next_frame()
        return 0

    def hundredths_of_seconds() -> float:
        return sum(int((thread / "schedstat").read_text().split()[0]) for thread in threads) / 1e7
    return Load("request_percentage", PERCENT, rationed(scene, "request_percentage", PERCENT, count), step, hundredths_of_seconds)


def rates(servers: Servers) -> str:
    loads = counted_loads(alone(servers).start(OPEN))
    loads += [timed_load(alone(servers, place=place).start(OPEN), count) for place, count in enumerate(CONNECTIONS, 1)]
    loads.sort(key=lambda load: (load.name, len(load.callers)))
    end = time.monotonic() + BURST_SECONDS + SECONDS
    with concurrent.futures.ThreadPoolExecutor(sum(len(load.callers) for load in loads)) as pool:
        runs = [pool.submit(load.run, caller, end) for load in loads for caller in load.callers]
        time.sleep(end - SECONDS - time.monotonic())
        before = [load.total() for load in loads]
        time.sleep(SECONDS)
        shares = [(load.total() - earlier) / SECONDS / load.limit for load, earlier in zip(loads, before, strict=True)]
    for run in runs:
        run.result()
    for load, share in zip(loads, shares, strict=True):
        print(f"{load.name:29} {len(load.callers):2} connections: {share * load.limit:11,.1f} of {load.limit:9,} ({share:.1%})")
    missed = sum(abs(share - 1) > TOLERANCE for share in shares)
    assert not missed, f"{missed} of {len(loads)} rates are not within {TOLERANCE:.0%} of their limits"
    return f"{len(loads)} rates over {SECONDS} s are within {TOLERANCE:.0%} of their limits"
