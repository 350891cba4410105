"""Multiple log directories (JBOD): placement, moves under load, and disk failures."""
import collections
import json
import os
import pathlib
import random
import shutil
import tarfile
import time

import disks
import error_lines
import paths
import usual
from caller import Caller, errors, soon
from cluster import Cluster
from ledger import Ledger
from node_access import output
from replicas import all_placed
from servers import Servers, main
from skips import Skipped
from tiers import create

UNKNOWN_PARTITION, CORDONED, STORAGE_ERROR, NO_DIRECTORY = 3, 39, 56, 57
SEGMENTS: dict[str, object] = {"segment.bytes": 12 << 20}
RATE = "replica.alter.log.dirs.io.max.bytes.per.second"


def places(port: int, topic: str, future: bool = False) -> dict[int, pathlib.Path]:
    results = Caller(port).call("DescribeLogDirs", 5, {"topics": None})["results"]
    return {it["partition_index"]: pathlib.Path(result["log_dir"]) for result in results for of in result["topics"]
            for it in of["partitions"] if of["name"] == topic and it["is_future_key"] == future}


def ask_move(port: int, topic: str, target: pathlib.Path) -> set[int | str]:
    wanted = {"path": str(target), "topics": [{"name": topic, "partitions": [0]}]}
    return errors(Caller(port).call("AlterReplicaLogDirs", 2, {"dirs": [wanted]}))


def move(port: int, topic: str, target: pathlib.Path) -> None:
    soon(f"{topic} is in {target}", lambda: not ask_move(port, topic, target) and places(port, topic).get(0) == target)


def placement(servers: Servers) -> str:
    one, two = servers.directory / "data", servers.directory / "two"
    broker = servers.broker(settings={"log.dirs": f"{one},{two}"})
    admin, ledger = Caller(broker.port), Ledger(broker.bootstrap, "t", 8)
    assert not create(admin, "t", {}, *[[1]] * 8)
    ledger.write(80)
    before = places(broker.port, "t")
    assert collections.Counter(before.values()) == {one: 4, two: 4}, before
    admin.must("IncrementalAlterConfigs", 1, usual.broker_setting("cordoned.log.dirs", two))
    assert not create(admin, "late", {}, *[[1]] * 4)
    soon("a cordoned directory gets nothing", lambda: list(places(broker.port, "late").values()) == [one] * 4)
    for topic, target, code in (("late", two, CORDONED), ("late", one / "x", NO_DIRECTORY), ("none", one, UNKNOWN_PARTITION)):
        assert ask_move(broker.port, topic, target) == {code}, code
    broker.kill()
    if broker.kind == "millrace":
        broker.settings["log.dirs"] = f"{two},{one}"
    broker.start()
    assert ledger.check() == 80 and places(broker.port, "t") == before
    return "partitions are spread evenly, and found again after a kill; Kafka's refusals"


def moves(servers: Servers) -> str:
    both = [servers.directory / "data", servers.directory / "two"]
    broker = servers.broker(settings={"log.dirs": ",".join(map(str, both))})
    admin, tools, plan = Caller(broker.port), servers.tools(broker), servers.directory / "plan.json"
    ledger = Ledger(broker.bootstrap, "t", settings={"enable.idempotence": False, "retries": 0})
    assert not create(admin, "t", SEGMENTS)
    soon("it is placed", lambda: places(broker.port, "t"))
    ledger.write(5000)
    both.sort(key=lambda it: it == places(broker.port, "t")[0])
    admin.must("IncrementalAlterConfigs", 1, usual.broker_setting(RATE, 1000))
    assert not ask_move(broker.port, "t", both[0])
    soon("a throttled copy shows", lambda: places(broker.port, "t", future=True) == {0: both[0]})
    move(broker.port, "t", both[1])
    soon("a move that is taken back leaves nothing", lambda: not list(both[0].glob("t-0*-future")))
    admin.must("IncrementalAlterConfigs", 1, usual.broker_setting(RATE, None))
    ledger.slowest = 0
    with ledger.writing(300):
        for target in both * 3:
            placed = {"topic": "t", "partition": 0, "replicas": [1], "log_dirs": [str(target)]}
            plan.write_text(json.dumps({"version": 1, "partitions": [placed]}))
            tool = ["reassign.ReassignPartitionsCommand", "--reassignment-json-file", str(plan)]
            tools.run(*tool, "--execute")
            ledger.check(count=5000)
            while "completed successfully" not in (shown := tools.run(*tool, "--verify")):
                assert "in progress" in shown, shown
            assert (target / "t-0").is_dir()
    assert str(both[1]) in tools.run("LogDirsCommand", "--describe")
    return f"six moves; {ledger.check()} records of a producer that never retries are there once; longest wait {ledger.slowest:.2f} s"


def killed_moves(servers: Servers) -> str:
    both, chance = [servers.directory / "data", servers.directory / "two"], random.Random(1)
    broker = servers.broker(settings={"log.dirs": ",".join(map(str, both)), "millrace.journal.bytes": 8 << 20})
    ledger, count = Ledger(broker.bootstrap, "t"), int(os.environ.get("TEST_ROUNDS", "16"))
    assert not create(Caller(broker.port), "t", SEGMENTS)
    ledger.write(600)
    with ledger.writing(50):
        for _ in range(count):
            began, other = time.monotonic(), places(broker.port, "t")[0]
            move(broker.port, "t", next(it for it in both if it != other))
            assert not ask_move(broker.port, "t", other)
            time.sleep((time.monotonic() - began) * chance.uniform(0.5, 1.1))
            broker.kill()
            broker.start()
            move(broker.port, "t", other)
    soon("one log is left", lambda: len([it for directory in both for it in directory.glob("t-0*")]) == 1)
    return f"{count} kills during moves: {ledger.check()} records are there once"


def loop_disk(servers: Servers) -> disks.Disk:
    if reason := disks.missing():
        raise Skipped(f"no loop-mounted file systems: {reason}")
    return disks.Disk(servers.directory)


def failure(servers: Servers) -> str:
    disk, cluster = loop_disk(servers), Cluster(servers.directory)
    first, node = (add(servers.options.kind, number) for add, number in ((cluster.controller, 1), (cluster.broker, 2)))
    node.settings["log.dirs"] = f"{node.data},{disk.directory}"
    servers.processes += cluster.nodes
    admin, ledger = Caller(first.port), Ledger(first.bootstrap, "t", 4)

    def in_sync() -> list[int]:
        return [len(it.in_sync) for it in all_placed(first.bootstrap, "t")]

    try:
        first.start()
        node.start()
        assert not create(admin, "t", {}, *[[2, 1]] * 4) and not create(admin, "single", {"flush.messages": 1}, [2])
        single = Ledger(first.bootstrap, "single")
        single.write(10)
        move(node.port, "single", disk.directory)
        with ledger.writing(100):
            time.sleep(1)
            left = [1 if it == disk.directory else 2 for _, it in sorted(places(node.port, "t").items())]
            assert set(left) == {1, 2}
            node.expect_errors(*error_lines.FAILED_DISK)
            disk.cut_power()
            soon("its leaders move, and no others", lambda: [it.leader for it in all_placed(first.bootstrap, "t")] == in_sync() == left)
        assert ledger.check() and (node.kind == "kafka" or node.said("Repair the disk and restart") == 1)
        node.stop()
        node.start()
        soon("it starts without the disk", lambda: in_sync() == left)
        assert errors(Caller(node.port).call("DescribeLogDirs", 5, {"topics": None})) == {STORAGE_ERROR}
        assert all_placed(first.bootstrap, "single")[0].leader is None
        node.stop()
        disk.unmount()
        disk.mount()
        node.start()
        soon("the repaired disk catches up", lambda: in_sync() == [2] * 4)
        assert single.check() == 10
        node.stop()
        shutil.rmtree(disk.directory)
        node.start()
        soon("a new disk is filled", lambda: in_sync() == [2] * 4)
        soon("it leads again", lambda: admin.call("ElectLeaders", 2, {"topic_partitions": None})
             and {it.leader for it in all_placed(first.bootstrap, "t")} == {2})
        assert all_placed(first.bootstrap, "single")[0].leader is None
        return f"the disk failed under load, stayed away, was repaired, and replaced: {ledger.check()} records are there once"
    finally:
        node.kill()
        disk.unmount()


def hang(servers: Servers) -> str:
    servers.expect_errors(*error_lines.HUNG_DISK)
    disk, cluster = loop_disk(servers), Cluster(servers.directory)
    first, node = cluster.controller("millrace", 1), cluster.broker("millrace", 2, log_dir_failure_timeout_ms=3000)
    node.settings["log.dirs"] = f"{node.data},{disk.directory}"
    servers.processes += cluster.nodes
    ledger = Ledger(first.bootstrap, "t", 4)
    ledger.infers_offsets = True
    try:
        first.start()
        node.start()
        assert not create(Caller(first.port), "t", {}, *[[2, 1]] * 4)
        ledger.write(40)
        leaders = [1 if place == disk.directory else 2 for _, place in sorted(places(node.port, "t").items())]
        assert set(leaders) == {1, 2}
        disks.command("fsfreeze", "--freeze", disk.mount_point)
        try:
            with ledger.writing(100):
                soon("its leaders move, and no others", lambda: [placed.leader for placed in all_placed(first.bootstrap, "t")] == leaders)
            ledger.write(40)
            assert node.said("Repair the disk and restart") == 1
        finally:
            disks.command("fsfreeze", "--unfreeze", disk.mount_point)
        return f"a frozen disk went offline, and the other went on: {ledger.check()} records are there once"
    finally:
        node.kill()
        disk.unmount()


def stall(servers: Servers) -> str:
    servers.expect_errors("log directory hangs")
    disk = loop_disk(servers)
    settings = {"log.dirs": f"{servers.directory / 'data'},{disk.directory}", "log.dir.failure.timeout.ms": 1000}
    broker = servers.broker(settings=settings)
    try:
        assert not create(Caller(broker.port), "t", {}, *[[1]] * 4)
        ledger = Ledger(broker.bootstrap, "t", 4)
        ledger.write(40)
        assert disk.directory in places(broker.port, "t").values()
        with ledger.writing(100):
            disks.command("fsfreeze", "--freeze", disk.mount_point)
            try:
                soon("the broker notices", lambda: "log directory hangs" in broker.log_tail())
                time.sleep(1.5)
            finally:
                disks.command("fsfreeze", "--unfreeze", disk.mount_point)
            assert not errors(Caller(broker.port).call("DescribeLogDirs", 5, {"topics": None})), "the directory is offline"
        return f"a frozen disk with the only replicas stayed online: {ledger.check()} records are there once"
    finally:
        broker.kill()
        disk.unmount()


def followers_disk(servers: Servers) -> str:
    cluster, settings = Cluster(servers.directory), {"log.initial.task.delay.ms": 0, "log.retention.check.interval.ms": 200}
    leader, follower = cluster.controller(servers.options.kind, 1, **settings), cluster.broker(servers.options.kind, 2, **settings)
    servers.processes += cluster.nodes
    admin, log = Caller(leader.start().port), follower.start().data / "t-0"
    assert not create(admin, "t", {"segment.bytes": 1 << 20, "retention.bytes": 1 << 20}, [1, 2])
    Ledger(leader.bootstrap, "t").write(1000)
    soon("the follower's old segments go", lambda: min((int(it.stem) for it in log.glob("*.log")), default=0) > 600)
    return "retention frees the disk of a follower too"


def second_disk(servers: Servers) -> str:
    one, two = servers.directory / "data", servers.directory / "two"
    with tarfile.open(paths.SCRIPTS / "upgrade/format-1.tar.xz") as archive:
        archive.extractall(servers.directory)
    broker = servers.broker(settings={"log.dirs": f"{two},{one}"})
    move(broker.port, "plain", two)
    assert output("kcat", "-C", "-e", "-q", "-b", broker.bootstrap, "-t", "plain").splitlines() == [f"value {it}" for it in range(1000)]
    assert broker.stop()[0] == 0
    for directory in (one, two):
        assert "format: 3" in (directory / "format.version").read_text()
        output(paths.MILLRACE, "log", "verify", directory)
    return "a directory of format 1 gets a second one beside it, and a partition moves there"


main(__doc__, {"placement": placement, "moves": moves, "kills": killed_moves, "failure": failure, "hang": hang,
               "stall": stall, "follower": followers_disk, "upgrade": second_disk})
