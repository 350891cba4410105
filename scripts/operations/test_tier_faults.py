"""Two tiered topics are written while leaders and the store are killed, leaders freeze, and disks are lost. TEST_ROUNDS says how often."""
import base64
import collections
import os
import random
import shutil
import signal
import subprocess
import time

import error_lines
from caller import Caller, soon
from cluster import Cluster, Node
from ledger import VALUE_BYTES, Ledger
from replicas import all_placed
from servers import Servers, main, until
from tiers import EARLIEST, TIERED, Store, create, offset, wait_until_tiered

METADATA = "__remote_log_metadata"
STARTED, FINISHED, DELETED = 0, 1, 3
RETAINED = 600
FAULTS = ["leader", "store", "both", "leader", "freeze", "both", "disk"]
SETTINGS = {"rlmm.config.remote.log.metadata.topic.replication.factor": 3, "rlmm.config.remote.log.metadata.topic.min.isr": 2,
            "min.insync.replicas": 2, "broker.session.timeout.ms": 2000, "broker.heartbeat.interval.ms": 300,
            "replica.fetch.backoff.ms": 100, "replica.lag.time.max.ms": 5000, "millrace.journal.bytes": 8 << 20}


def states(bootstrap: str) -> dict[str, list[int]]:
    """What the metadata says of each segment, by its id."""
    command = ["kcat", "-C", "-e", "-q", "-b", bootstrap, "-t", METADATA, "-f", "%R%s"]
    rest, found = subprocess.run(command, capture_output=True, check=True, timeout=120).stdout, collections.defaultdict(list)
    while rest:
        end = 4 + int.from_bytes(rest[:4])
        record, rest = rest[4:end], rest[end:]
        segment = record[3 + record[3] + 21:][:16]  # behind the frame, and the topic's name, id and partition
        found[base64.urlsafe_b64encode(segment).decode()[:22]].append(record[-2] if record[1] else STARTED)
    return found


def rounds(servers: Servers) -> str:
    servers.expect_errors(*error_lines.FAILED_REMOTE_READ)
    store, cluster, chance = Store(servers).start(), Cluster(servers.directory), random.Random(1)
    controller = cluster.controller(servers.options.kind, 1, **store.settings | SETTINGS)
    brokers = {it: cluster.broker(servers.options.kind, it, **store.settings | SETTINGS) for it in (2, 3, 4)}
    servers.processes += cluster.nodes
    for node in cluster.nodes:
        node.start()
    admin, bootstrap = Caller(controller.port), controller.bootstrap
    assert not create(admin, "kept", TIERED, [2, 3, 4])
    assert not create(admin, "retained", TIERED | {"retention.bytes": RETAINED * VALUE_BYTES}, [2, 4, 3])
    kept, retained = Ledger(bootstrap, "kept"), Ledger(bootstrap, "retained")
    faults = [FAULTS[it % len(FAULTS)] for it in range(int(os.environ.get("TEST_ROUNDS", "7")))]

    def leader(topic: str) -> int:
        until("all ISRs are full", lambda: all(len(it.in_sync) == 3 for name in ("kept", "retained", METADATA)
                                             for it in all_placed(bootstrap, name)), 180, *cluster.nodes)
        return until("there is a leader", lambda: all_placed(bootstrap, topic)[0].leader, 60)

    with kept.writing(100), retained.writing(100):
        soon("something is copied", store.objects)
        for fault in faults:
            node = brokers[leader(chance.choice(["kept", "retained"]))]
            os.kill(store.pid, chance.choice([signal.SIGSTOP, signal.SIGCONT]))  # so that faults meet copies
            time.sleep(chance.uniform(0.2, 1.5))
            killed: dict[str, list[Store | Node]] = {"store": [store], "both": [store, node], "freeze": []}
            victims = killed.get(fault, [node])
            for victim in victims:
                victim.kill()
            if fault == "disk":
                shutil.rmtree(node.data)
            elif fault == "freeze":
                with node.frozen():
                    time.sleep(3.5)
            if store.alive():
                os.kill(store.pid, signal.SIGCONT)
            time.sleep(chance.uniform(0, 0.7))
            for victim in victims:
                victim.start()
    for ledger in (kept, retained):
        ledger.write(RETAINED)
        wait_until_tiered(Caller(brokers[leader(ledger.topic)].port), ledger.topic)

    def is_tidy() -> bool:
        left = {segment: 3 * (max(all_of) == FINISHED) for segment, all_of in states(bootstrap).items() if DELETED not in all_of}
        return dict(collections.Counter(it.stem[-22:] for it in store.objects())) == left

    soon("the store has the finished copies and nothing else", is_tidy)
    last = Caller(brokers[leader("retained")].port)
    soon("retention has caught up", lambda: offset(last, "retained", EARLIEST) > retained.sent - RETAINED - 250)
    assert retained.check(retained.sent - RETAINED * 9 // 10)
    count, copies = kept.check(), states(bootstrap).values()
    Caller(controller.port).must("DeleteTopics", 5, {"topic_names": ["kept", "retained"], "timeout_ms": 30_000})
    until("the store is empty", lambda: not store.objects(), 180)
    return (f"{dict(collections.Counter(faults))}: all {count} records are there; of {len(copies)} copies "
            f"{sum(FINISHED not in it for it in copies)} were torn, and no orphan is left")


main(__doc__, {"rounds": rounds})
