"""Broker epochs, clean shutdowns, lost or frozen metadata, fast failure detection and refused startups."""
from __future__ import annotations

import contextlib
import json
import os
import shutil
import signal
import socket
import threading
from collections.abc import Iterator

import error_lines
from cluster import CLUSTER_ID, VOTERS, Node
from harness import (
    CONTROLLER,
    IDEMPOTENT,
    TIMEOUT,
    Lab,
    case,
    consume,
    live_brokers,
    numbers,
    partition_state,
    produce,
    request,
    run_millrace,
    stop_cleanly,
    wait_for,
    wait_for_isr,
)

METADATA = "__cluster_metadata-0"
SHORT_SESSION = {"broker.session.timeout.ms": 3000, "broker.heartbeat.interval.ms": 200}
LONG_SESSION = {"broker.session.timeout.ms": 600_000, "broker.heartbeat.interval.ms": 200}


def assert_exits(node: Node, reason: str) -> None:
    assert node.status_at_end(TIMEOUT) == 1 and node.said(reason), node.log_tail()


def leader_epoch(node: Node, topic: str) -> int:
    response = request(node, "Metadata", 8, {"topics": [{"name": topic}], "allow_auto_topic_creation": False})
    return int(response["topics"][0]["partitions"][0]["leader_epoch"])


def start_quorum(lab: Lab, **settings: object) -> list[Node]:
    """Three combined nodes."""
    nodes = lab.quorum({1: "millrace", 2: "millrace", 3: "millrace"})
    for node in nodes:
        node.settings |= {"broker.heartbeat.interval.ms": 200} | settings
    lab.start(*nodes)
    return nodes


@case
def replaced_process_exits(lab: Lab) -> None:
    """A hung broker is replaced and wakes up. It exits, and its successor stays in the ISR."""
    leader, former = lab.start_cluster(2, **SHORT_SESSION)
    lab.create_topic(leader, "t", "1:2", min_insync_replicas=2)
    produce(leader, "t", range(10))
    successor = lab.broker("millrace", 3, **SHORT_SESSION)
    successor.settings["node.id"] = 2
    former.expect_errors(*error_lines.REPLACED_PROCESS)
    with former.frozen():
        wait_for_isr(leader, "t", {1})
        successor.start()
        wait_for_isr(leader, "t", {1, 2})
    assert_exits(former, "another process has registered with this node.id")
    produce(leader, "t", range(10, 20))
    leader.kill()
    wait_for_isr(successor, "t", {2})
    lab.start(leader)
    wait_for_isr(successor, "t", {1, 2})
    assert consume(successor, "t") == numbers(20)


@case
def restored_broker_does_not_lead(lab: Lab) -> None:
    """Neither a snapshot of a running broker nor an old copy of a stopped one counts as a clean shutdown."""
    complete, restored = lab.start_cluster(2)
    lab.create_topic(complete, "t", "1:2", min_insync_replicas=2)
    produce(complete, "t", range(10))
    stop_cleanly(restored)
    old_copy = shutil.copytree(restored.data, lab.directory / "old-copy")
    lab.start(restored)
    wait_for_isr(complete, "t", {1, 2})
    with restored.frozen():
        snapshot = shutil.copytree(restored.data, lab.directory / "snapshot")
    for backup, count in (snapshot, 20), (old_copy, 30):
        produce(complete, "t", range(count - 10, count))
        stop_cleanly(restored, complete)
        shutil.rmtree(restored.data)
        backup.rename(restored.data)
        lab.start(restored)
        assert partition_state(restored, "t").leader == -1, f"the broker leads with its {backup.name}"
        lab.start(complete)
        wait_for_isr(complete, "t", {1, 2})
        assert consume(complete, "t") == numbers(count)


@case
def killed_cluster_recovers(lab: Lab) -> None:
    """No replica has shut down cleanly, and no operator is needed."""
    nodes = start_quorum(lab, **SHORT_SESSION)
    lab.create_topic(nodes[0], "t", "1:2:3", min_insync_replicas=2)
    lab.create_topic(nodes[0], "single", "1,2,3")
    produce(nodes[0], "t", range(10))
    with nodes[0].frozen(), nodes[1].frozen(), nodes[2].frozen():
        images = [shutil.copytree(node.data, lab.directory / f"crashed-{node.node_id}") for node in nodes]
    for node, image in zip(nodes, images, strict=True):
        node.kill()
        shutil.rmtree(node.data)
        image.rename(node.data)
    lab.start(*nodes)
    wait_for_isr(nodes[0], "t", {1, 2, 3})
    for node in nodes:
        wait_for_isr(node, "single", {node.node_id}, partition=node.node_id - 1)
    produce(nodes[0], "t", range(10, 20))
    assert consume(nodes[0], "t") == numbers(20)


@case
def recovered_quorum_reuses_nothing(lab: Lab) -> None:
    """The survivor of a quorum has missed a block of producer ids and several leader epochs."""
    voters = ",".join(f"{node_id}@127.0.0.1:{lab.port_of(node_id) + 1}" for node_id in (7, 8, 9))
    controllers = []
    for node_id in 7, 8, 9:
        role = {"process.roles": "controller", "listeners": f"CONTROLLER://127.0.0.1:{lab.port_of(node_id) + 1}", VOTERS: voters}
        controllers.append(lab.controller("millrace", node_id, **(role | {"millrace.shards": 1})))
        controllers[-1].spawn()
    broker, survivor = lab.broker("millrace", 1), controllers[-1]
    lab.start(broker)
    lab.create_topic(broker, "survives", "1")
    wait_for("the survivor has the topic", lambda: any(b"survives" in log.read_bytes() for log in survivor.data.glob(f"{METADATA}/*.log")))
    survivor.kill()
    for _ in range(2):
        stop_cleanly(broker)
        lab.start(broker)
    produce(broker, "survives", ["before"], *IDEMPOTENT)
    lost_leader_epoch = leader_epoch(broker, "survives")
    stop_cleanly(broker)
    for node in controllers:
        node.kill()
    run_millrace("cluster", "recover-quorum", "--config", survivor.file, "--execute")
    marker = broker.data / "clean-shutdown"
    lost_marker = marker.read_text() if marker.exists() else None
    survivor.spawn()
    lab.start(broker)
    produce(broker, "survives", ["after"], *IDEMPOTENT)
    assert consume(broker, "survives") == ["before", "after"], "a producer id was used twice"
    assert leader_epoch(broker, "survives") > lost_leader_epoch, "the leader epoch went back"
    stop_cleanly(broker)
    assert lost_marker and int(marker.read_text()) > int(lost_marker), "the broker epoch went back"
    assert not (survivor.data / METADATA / "records-lost").exists()


@case
def crashed_survivor_leads(lab: Lab) -> None:
    """All nodes crash and two are lost. After `recover-quorum` the third one does not wait for them as eligible leaders."""
    survivor, *lost = start_quorum(lab)
    lab.create_topic(survivor, "t", "1:2:3,2:3:1", min_insync_replicas=2)
    produce(survivor, "t", range(10))
    with lost[0].frozen(), lost[1].frozen():
        survivor.kill()
        for node in lost:
            node.expect_exit(-signal.SIGKILL)
            os.kill(node.pid, signal.SIGKILL)
    run_millrace("cluster", "recover-quorum", "--config", survivor.file, "--execute")
    lab.start(survivor)
    assert [partition_state(survivor, "t", partition).leader for partition in (0, 1)] == [1, 1]
    joining = lab.broker("millrace", 4, **{VOTERS: f"1@127.0.0.1:{survivor.port + 1}"})
    lab.start(joining)
    lab.reassign(survivor, "t", [1, 4])
    wait_for_isr(survivor, "t", {1, 4})
    produce(survivor, "t", range(10, 20))
    assert consume(survivor, "t") == numbers(20)


@case
def corrupt_metadata_tail(lab: Lab) -> None:
    """The last batch, a block of producer ids, is corrupt after a clean shutdown."""
    node = lab.controller("millrace", 1).start()
    lab.create_topic(node, "t", "1")
    produce(node, "t", ["before"], *IDEMPOTENT)
    stop_cleanly(node)
    segment = max(node.data.glob(f"{METADATA}/*.log"))
    content = bytearray(segment.read_bytes())
    content[-2] ^= 1
    segment.write_bytes(content)
    node.spawn()
    assert_exits(node, f"create the empty file {METADATA}/records-lost")
    assert segment.read_bytes() == content
    (node.data / METADATA / "records-lost").touch()
    node.start()
    produce(node, "t", ["after"], *IDEMPOTENT)
    assert consume(node, "t") == ["before", "after"]


@case
def failed_metadata_log_exits(lab: Lab) -> None:
    """A combined node that cannot store a metadata snapshot exits, and others lead its partitions."""
    first, _, failing = start_quorum(lab, **{"metadata.log.max.record.bytes.between.snapshots": 16384})
    lab.create_topic(first, "t", "3:1:2")
    failing.expect_errors(*error_lines.FAILED_METADATA_LOG)
    (failing.data / METADATA).rename(failing.data / "unmounted")
    lab.tool("TopicCommand", first, "--create", "--topic", "large", "--partitions", "300", "--replication-factor", "1", status=None)
    assert_exits(failing, "the metadata log of this node has failed")
    wait_for_isr(first, "t", {1, 2})


@case
def blocked_metadata_log_fences(lab: Lab) -> None:
    """A combined node that is not the active controller hangs in the write of a metadata snapshot."""
    nodes = start_quorum(lab, **{"metadata.log.max.record.bytes.between.snapshots": 16384})
    quorum = json.loads((nodes[0].data / METADATA / "quorum-state").read_text())
    blocked, other = (node for node in nodes if not lab.metric(node, "kafka_controller_kafkacontroller_activecontrollercount"))
    lab.create_topic(other, "t", f"{blocked.node_id}:{other.node_id}")
    # opening a named pipe blocks, whichever offset the snapshot has
    for offset in range(400):
        os.mkfifo(blocked.data / METADATA / f"{offset:020}-{quorum['leaderEpoch']:010}.checkpoint.part")
    lab.tool("TopicCommand", other, "--create", "--topic", "large", "--partitions", "300", "--replication-factor", "1")
    wait_for_isr(other, "t", {other.node_id})
    assert blocked.said("the metadata log of this node is blocked")


@case
def inter_broker_listener_changes(lab: Lab) -> None:
    """One rolling restart adds a listener and the next one uses it. Startup must not validate the old registrations."""
    nodes = start_quorum(lab, **{"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,NEW:PLAINTEXT,CONTROLLER:PLAINTEXT"})
    lab.create_topic(nodes[0], "t", "1:2:3")
    # much metadata between the old registrations and the new ones
    for value in range(20):
        configs = [{"name": "log.retention.ms", "config_operation": 0, "value": str(10**9 + value)}]
        changes = [{"resource_type": 4, "resource_name": "", "configs": configs}]
        assert request(nodes[0], "IncrementalAlterConfigs", 1, {"resources": changes})["responses"][0]["error_code"] == 0
    for listener in "PLAINTEXT", "NEW":
        for node in nodes:
            stop_cleanly(node)
            if listener == "PLAINTEXT":
                node.settings["listeners"] = f"{node.settings['listeners']},NEW://127.0.0.1:{lab.spare_port(node.node_id)}"
            node.settings["inter.broker.listener.name"] = listener
            lab.start(node)
    wait_for_isr(nodes[0], "t", {1, 2, 3})


@contextlib.contextmanager
def proxy(port: int, target: int) -> Iterator[None]:
    """Forwards TCP connections inside of the block, and closes all of them at its end."""
    def copy(source: socket.socket, sink: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                sink.sendall(data)
            sink.shutdown(socket.SHUT_RDWR)

    def accept() -> None:
        with contextlib.suppress(OSError):
            while True:
                client = sockets[0].accept()[0]
                try:
                    server = socket.create_connection(("127.0.0.1", target))
                except OSError:
                    client.close()
                    continue
                sockets.extend((client, server))
                for pair in (client, server), (server, client):
                    threading.Thread(target=copy, args=pair, daemon=True).start()

    sockets = [socket.create_server(("127.0.0.1", port))]
    threading.Thread(target=accept, daemon=True).start()
    try:
        yield
    finally:
        for each in sockets:
            with contextlib.suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)
            each.close()


@case
def fast_failure_detection(lab: Lab) -> None:
    """Broker 1 loses its proxy, broker 2 has the detection off, and broker 3 has an only replica. Only broker 4 is fenced."""
    controller = lab.separate_controller(**LONG_SESSION)
    controller.spawn()
    inbound, outbound = lab.spare_port(0), lab.spare_port(1)
    behind_proxy = {"advertised.listeners": f"PLAINTEXT://127.0.0.1:{inbound}", VOTERS: f"{CONTROLLER}@127.0.0.1:{outbound}"}
    proxied = lab.broker("millrace", 1, **(LONG_SESSION | behind_proxy))
    unprobed = lab.broker("millrace", 2, **(LONG_SESSION | {"millrace.fast.failure.detection.enable": "false"}))
    last_replica, plain, witness = (lab.broker("millrace", node_id, **LONG_SESSION) for node_id in (3, 4, 5))
    with proxy(inbound, proxied.port), proxy(outbound, controller.port + 1):
        lab.start(proxied, unprobed, last_replica, plain, witness)
        lab.create_topic(witness, "only", "3")
        lab.create_topic(witness, "shared", "3:5")
    unprobed.kill()
    last_replica.kill()
    wait_for_isr(witness, "shared", {5})
    plain.kill()
    wait_for("the dead broker is fenced", lambda: 4 not in live_brokers(witness), witness)
    assert live_brokers(witness) == {1, 2, 3, 5}
    assert partition_state(witness, "only").leader == 3


@case
def refused_start_writes_nothing(lab: Lab) -> None:
    """Then the format command that the refusal recommends works."""
    node = lab.controller("millrace", 1)
    for port in node.port, int(str(node.settings["millrace.http.listener"]).rpartition(":")[2]):
        with socket.create_server(("127.0.0.1", port)):
            node.spawn()
            assert_exits(node, str(port))
    del node.settings["cluster.id"]
    node.settings["controller.quorum.bootstrap.servers"] = f"127.0.0.1:{node.port + 1},127.0.0.1:{lab.spare_port(0)}"
    node.spawn()
    assert_exits(node, "not formatted")
    assert not node.data.exists(), sorted(node.data.iterdir())
    run_millrace("storage", "format", "-c", node.file, f"--cluster-id={CLUSTER_ID}", "--no-initial-controllers")


@case
def overridden_min_isr_is_logged(lab: Lab) -> None:
    """`min.insync.replicas` is added to the configuration after the cluster has stored its default."""
    node = lab.controller("millrace", 1).start()
    stop_cleanly(node)
    assert not node.said("min.insync.replicas")
    node.settings["min.insync.replicas"] = 2
    node.start()
    wait_for("the warning", lambda: node.said("--entity-default --add-config min.insync.replicas=2"), node)
