"""`millrace cluster balance`, `replication-factor` and `decommission`, and automatic balancing, by deploy/docs/balancing.md.

grow       3 brokers grow to 5 under load; a stalled run is cancelled; the controller, a target and the command are killed
automatic  over SASL, the controller fills a new broker, after a restart of another and across a failover, and undoes no decommissioning;
           a user who may not change throttles decommissions a broker"""
import json

from balanced_cluster import SECURED, TIMEOUT, BackgroundCommand, PartitionName, Scene, Throttles, three_nodes
from ledger import VALUE_BYTES, Ledger
from node_access import millrace
from servers import Servers, main, until
from skips import Skipped

LEADER_RATE = "leader.replication.throttled.rate"
FOLLOWER_RATE = "follower.replication.throttled.rate"
LEADER_REPLICAS = "leader.replication.throttled.replicas"
FOLLOWER_REPLICAS = "follower.replication.throttled.replicas"
# The disk of the test machine may be fuller than the default limit.
BALANCE = "cluster balance --disk-limit 100"
RECORDS_PER_SECOND = 20


def check_dry_runs(scene: Scene) -> None:
    before = scene.assignments()
    printed = scene.text(BALANCE)
    assert "REPLICAS_AFTER" in printed and "add --execute" in printed, printed
    assert {row["replicas_after"] for row in scene.rows(BALANCE, "broker")} == {sum(map(len, before.values())) // 5}
    assert {row["topic"] for row in scene.rows(f"{BALANCE} --exclude-topics ord*,single", "move")} == {"skewed", "pairs"}
    assert "ordres" in scene.rows(f"{BALANCE} --exclude-topics ordres", "warning")[0]["text"]
    if scene.rows(BALANCE, "broker")[0]["disk_percent"] >= 1:
        assert scene.rows("cluster balance --disk-limit 1", "plan")[0]["bytes"] == 0
        assert "would exceed the disk limit" in scene.text("cluster balance --disk-limit 1")
    assert "such as 50MiB" in scene.text(f"{BALANCE} --throttle fast", status=2)
    assert scene.assignments() == before and not scene.moving()


def check_stall_and_cancel(scene: Scene, servers: Servers, own_throttles: Throttles) -> None:
    """Another tool's reassignment, which its own throttle keeps from completing, is neither touched nor cancelled."""
    scene.topic("foreign", 1, 1, 800, f"-c {FOLLOWER_REPLICAS}=*")
    target = 4 if scene.assignments()["foreign", 0] == [5] else 5
    scene.text(f"config set broker {target} {FOLLOWER_RATE}=1")
    foreign_throttles = {("foreign", FOLLOWER_REPLICAS): "*", (str(target), FOLLOWER_RATE): "1"}
    scene.expect_throttles(own_throttles | foreign_throttles)
    file = servers.directory / "foreign.json"
    file.write_text(json.dumps({"version": 1, "partitions": [{"topic": "foreign", "partition": 0, "replicas": [target]}]}))
    scene.scripts.run("ReassignPartitionsCommand", "--execute", "--reassignment-json-file", str(file))

    with BackgroundCommand(scene, f"{BALANCE} --execute --throttle 1KiB --stall-timeout 2") as run:
        run.wait_for("a stall is explained", "warning", lambda row: "no progress" in row["text"] and "raise the throttle" in row["text"])
    if scene.kind == "kafka":
        assert "orders-" in servers.tools(scene.nodes[1]).run("reassign.ReassignPartitionsCommand", "--list")
    said = millrace(scene.bootstrap, "cluster balance --cancel")
    assert said[-1]["reassignments"] > 0 and "foreign-0 continues" in said[0]["text"], said
    assert scene.moving() == {"foreign-0"}
    scene.expect_throttles(own_throttles | foreign_throttles)
    scene.text("topic delete foreign")
    scene.text(f"config set broker {target} --unset {FOLLOWER_RATE}")
    until("the topic is gone", lambda: ("foreign", 0) not in scene.partitions(), TIMEOUT)
    until("the cancelled replicas are gone", lambda: all(len(ids) <= 3 for ids in scene.assignments().values()), TIMEOUT)


def balance_with_kills(scene: Scene) -> None:
    """The first run is throttled below the inflow, so that every kill happens while partitions move."""
    with BackgroundCommand(scene, f"{BALANCE} --execute --throttle 64KiB") as run:
        for choose_victim in (scene.active_controller, lambda: scene.nodes[4]):
            run.skip_output()
            run.wait_for("partitions move", "progress", lambda row: row["partitions_moving"] and row["bytes_left"])
            victim = choose_victim()
            victim.kill()
            run.skip_output()
            run.wait_for("it goes on without the node", "progress", lambda row: row["partitions_moving"])
            victim.start(TIMEOUT)
        assert "is not available" in run.log.read_text()
    assert scene.moving() and scene.throttles()[("4", FOLLOWER_RATE)].lstrip("0") == "65536", "the command was not killed halfway"
    said = millrace(scene.bootstrap, f"{BALANCE} --execute --throttle 8MiB")
    progress = [row for row in said if row["kind"] == "progress"]
    assert said[-1]["kind"] == "complete" and progress[-1]["bytes_copied"] > 0 and progress[-1]["bytes_left"] == 0, said


def least_bytes(before: dict[PartitionName, list[int]], sizes: dict[PartitionName, int]) -> int:
    """A lower bound: each of the two new brokers needs a fifth of every topic's replicas, of different partitions."""
    least = 0
    for topic in {topic for topic, _ in before}:
        names = [name for name in before if name[0] == topic]
        share = sum(len(before[name]) for name in names) // 5
        least += 2 * sum(sorted(sizes[name] for name in names)[:share])
    return least


def check_replication_factor(scene: Scene, pairs: Ledger) -> None:
    def replicas() -> list[set[int]]:
        return [set(ids) for (topic, _), ids in sorted(scene.assignments().items()) if topic == "pairs"]

    command = "cluster replication-factor --disk-limit 100"
    assert "too few brokers" in scene.text(f"{command} 6 pairs --execute", status=1)
    assert "topic missing does not exist" in scene.text(f"{command} 2 missing", status=1)
    assert "min.insync.replicas=2" in scene.rows(f"{command} 1 orders", "warning")[0]["text"]
    for factor in (3, 1):
        before = replicas()
        assert scene.rows(f"{command} {factor} pairs", "plan")[0]["reassignments"] == len(before) and replicas() == before
        scene.text(f"{command} {factor} pairs --execute")
        until(f"{factor} replicas", lambda factor=factor: {len(ids) for ids in replicas()} == {factor}, TIMEOUT)
        assert all(old < new or new < old for old, new in zip(before, replicas(), strict=True))
        pairs.write(10)


def check_move_without_source(scene: Scene) -> None:
    """A topic with one replica gains a second one, and loses the first meanwhile."""
    scene.topic("lone", 1, 1, 400, "-c min.insync.replicas=2")
    source = scene.nodes[scene.assignments()["lone", 0][0]]
    command = "cluster replication-factor --disk-limit 100 2 lone"
    assert "acks=all to lone-0 fail" in scene.rows(command, "warning")[0]["text"]
    with BackgroundCommand(scene, f"{command} --execute --throttle 1KiB") as run:
        run.wait_for("it warns", "warning", lambda row: "acks=all to lone-0 fail" in row["text"])
        until("the partition moves", scene.moving, TIMEOUT)
    source.stop()
    until("the partition is offline", lambda: scene.partitions()["lone", 0].leader < 0, TIMEOUT)
    until("it is not cancelled", lambda: "but not that of lone-0" in scene.text("cluster balance --cancel", status=1), TIMEOUT)
    assert {value for (_, name), value in scene.throttles().items() if name == FOLLOWER_RATE} == {"01024"}
    source.start(TIMEOUT)
    scene.text(f"{command} --execute")


def grow(servers: Servers) -> str:
    with three_nodes(servers, {}) as scene:
        orders = scene.topic("orders", 20, 3, 2400, f"-c min.insync.replicas=2 -c {LEADER_REPLICAS}=0:7")
        pairs = scene.topic("pairs", 10, 2, 200)
        single = scene.topic("single", 5, 1, 50)
        scene.topic("skewed", 10, 3, 0)
        for partition in range(10):
            for _ in range(2 ** ((partition * 3) % 10 * 2 // 3)):
                orders.producer.produce("skewed", bytes(VALUE_BYTES), partition=partition)
        assert orders.producer.flush(TIMEOUT) == 0
        scene.text(f"config set broker 1 {LEADER_RATE}=50000000")
        own_throttles = {("orders", LEADER_REPLICAS): "0:7", ("1", LEADER_RATE): "50000000"}
        before, sizes = scene.assignments(), scene.sizes()

        with orders.writing(RECORDS_PER_SECOND):
            scene.add_brokers(4, 5)
            check_dry_runs(scene)
            check_stall_and_cancel(scene, servers, own_throttles)
            with scene.watching_replicas() as seen:
                balance_with_kills(scene)
                scene.expect_balanced({1, 2, 3, 4, 5})
            if scene.rows(BALANCE, "broker")[0]["disk_percent"] >= 1:
                assert "raise --disk-limit" in scene.text("cluster balance --disk-limit 1 --execute", status=1)
            assert scene.text(BALANCE).splitlines()[-1].startswith("nothing to do") and not scene.rows(BALANCE, "move")
            assert {name: len(ids) for name, ids in scene.assignments().items()} == {name: len(ids) for name, ids in before.items()}
            ratio = sum(sizes[name] for name, broker in seen if broker not in before[name]) / least_bytes(before, sizes)
            assert 1 <= ratio <= 1.2, f"{ratio} times the minimum was moved"
            scene.expect_throttles(own_throttles)
            check_replication_factor(scene, pairs)
        check_move_without_source(scene)
        scene.expect_throttles(own_throttles)
        records = sum(ledger.check() for ledger in (orders, pairs, single))
        return f"balanced with {ratio:.2f} times the minimum of bytes; all {records} records are there, and no throttle is left"


def decommission_without_throttle(scene: Scene, broker: int) -> None:
    command = f"cluster decommission {broker}"
    assert "User:operator is not authorized for Describe on the cluster" in scene.as_operator(command).stderr
    for acl in ("describe topic *", "alter cluster kafka-cluster"):
        scene.text(f"acl add User:operator {acl}")
    until("the ACLs apply", lambda: scene.as_operator(BALANCE).returncode == 0, TIMEOUT)
    assert scene.as_operator("cluster decommission 7 --if-exists").returncode == 0
    # Now it may throttle the topics but not the brokers, so the command has to take back what it has set.
    for acl in ("all topic *", "describe-configs cluster kafka-cluster"):
        scene.text(f"acl add User:operator {acl}")
    for node_id in scene.nodes:
        until("the ACLs apply", lambda node_id=node_id: scene.as_operator(f"config get broker {node_id}").returncode == 0, TIMEOUT)
    refused = scene.as_operator(f"{command} --throttle 100MiB")
    assert refused.returncode == 1 and "AlterConfigs on the cluster" in refused.stderr and not scene.moving(), refused
    done = scene.as_operator(command)
    assert done.returncode == 0 and done.stderr.count("are not throttled") == 1, done
    assert "left in" in done.stdout and "out of the cluster" in done.stdout, done


def lose_new_broker(scene: Scene, broker: int) -> None:
    """The controller removes its throttles although no broker is left to fill."""
    scene.add_brokers(broker)
    until("partitions move", scene.moving, TIMEOUT)
    scene.nodes[broker].kill()
    scene.scripts.outcome("ClusterTool", "unregister", "--bootstrap-server", scene.bootstrap, "--id", str(broker))
    until("it notices", lambda: any(node.said("its new brokers have left") for node in scene.nodes.values()), TIMEOUT)
    names = [name.rpartition("-") for name in scene.moving()]
    partitions = [{"topic": topic, "partition": int(index), "replicas": [broker]} for topic, _, index in names]
    file = scene.cluster.directory / "stuck.json"
    file.write_text(json.dumps({"version": 1, "partitions": partitions}))
    scene.scripts.run("ReassignPartitionsCommand", "--cancel", "--preserve-throttles", "--reassignment-json-file", str(file))
    scene.expect_throttles({})


def automatic(servers: Servers) -> str:
    if servers.options.kind != "millrace":
        raise Skipped("Kafka's controller does not balance")

    def logged(text: str) -> int:
        return sum(node.said(text) for node in scene.nodes.values())

    def balanced_brokers() -> list[str]:
        return [row["value"] for row in millrace(scene.bootstrap, "config get broker 1") if row["setting"] == f"{prefix}.brokers"]

    def configure(*settings: str) -> None:
        millrace(scene.bootstrap, "config set broker", "", *(f"{prefix}.{setting}" for setting in settings))

    prefix = "millrace.auto.balance"
    with three_nodes(servers, {**SECURED, f"{prefix}.delay.ms": "1s", f"{prefix}.disk.limit.percent": 100}) as scene:
        orders = scene.topic("orders", 8, 3, 2000, "-c min.insync.replicas=2")
        pairs = scene.topic("pairs", 6, 2, 60)
        scene.topic("pinned", 3, 1, 3)
        before = scene.assignments()
        assert not balanced_brokers() and not logged("automatic balancing"), "it is off by default"
        configure("enable=true", "throttle.bytes.per.second=16KiB", "exclude.topics=pin*")
        until("the present brokers are recorded", lambda: balanced_brokers() == ["1,2,3"], TIMEOUT)

        with orders.writing(RECORDS_PER_SECOND):
            restarting = next(node for node in scene.nodes.values() if node is not scene.active_controller())
            restarting.stop()
            scene.add_brokers(4)
            until("it waits", lambda: logged(f"automatic balancing: broker {restarting.node_id} is not available"), TIMEOUT)
            assert not scene.moving() and scene.assignments() == before
            restarting.start(TIMEOUT)
            until("partitions move", lambda: logged("automatic balancing in progress"), TIMEOUT)

            first = scene.active_controller()
            first.kill()
            others = [node for node in scene.nodes.values() if node is not first]
            until("the next controller takes over", lambda: any(node.said("found new brokers") for node in others), TIMEOUT)
            first.start(TIMEOUT)
            assert scene.moving() and not logged("automatic balancing completed")
            configure("throttle.bytes.per.second=50MiB")
            until("it completes", lambda: logged("automatic balancing completed"), TIMEOUT)
            scene.expect_balanced({1, 2, 3, 4})
            scene.expect_throttles({})
            assert all(ids == before[name] for name, ids in scene.assignments().items() if name[0] == "pinned")

            assert "No node 7; there are 1, 2, 3, 4" in scene.text("cluster decommission 7", status=1)
            assert "No node 7" in scene.text("cluster decommission 7 --if-exists")
            decommission_without_throttle(scene, 4)
            until("the broker is forgotten", lambda: balanced_brokers() == ["1,2,3"], TIMEOUT)
            scene.nodes[4].kill()
            assert not any(4 in ids for ids in scene.assignments().values())
        scene.expect_throttles({})
        records = orders.check() + pairs.check()
        configure("throttle.bytes.per.second=1KiB")
        lose_new_broker(scene, 5)
        return f"a new broker was filled across a failover, and decommissioned; all {records} records are there"


main(__doc__, {"grow": grow, "automatic": automatic})
