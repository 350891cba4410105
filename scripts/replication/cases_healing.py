"""Replicas that are missing, corrupt, incomplete or on a failed disk give up their role and are replicated again."""
import concurrent.futures
import contextlib
import pathlib
import resource
import shutil
import threading
import time
from collections.abc import Iterator

import error_lines
from cluster import Node
from harness import (
    IDEMPOTENT,
    SURVIVES_FILE_LIMIT,
    Lab,
    case,
    consume,
    corrupt_batch,
    numbers,
    partition_state,
    produce,
    request,
    run_millrace,
    stop_and_compare,
    stop_cleanly,
    wait_for,
    wait_for_isr,
)

SET_ASIDE = "set replica directory aside"
REPLACED = "replaced corrupt segment"
SEGMENT_BYTES = 1 << 20
# Three segments' worth.
LARGE = [f"{number:01000}" for number in range(3000)]
SMALL = numbers(100)
SMALL_BATCHES = ("-X", "batch.size=50000")
SCRUB_OFTEN: dict[str, object] = {
    "log.initial.task.delay.ms": 0,
    "millrace.scrub.interval.ms": 500,
    "millrace.scrub.bytes.per.second": 1 << 30,
}


@contextlib.contextmanager
def load(node: Node, written: list[str]) -> Iterator[None]:
    """An idempotent producer writes to `t-0` during the block and adds to `written`. An error that is not retriable fails."""
    stop = threading.Event()

    def write() -> None:
        while not stop.wait(0.1):
            values = [f"load-{len(written) + number}" for number in range(10)]
            produce(node, "t", values, *IDEMPOTENT)
            written.extend(values)

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            yield
        finally:
            stop.set()
        writer.result()


def start_with_records(lab: Lab, brokers: int, values: list[str], **settings: object) -> list[Node]:
    """Broker 1 leads `t-0`, which has a replica with these records on every broker."""
    nodes = lab.start_cluster(brokers, **settings)
    assignment = ":".join(str(node.node_id) for node in nodes)
    lab.create_topic(nodes[0], "t", assignment, min_insync_replicas=2, segment_bytes=SEGMENT_BYTES)
    produce(nodes[0], "t", values, *SMALL_BATCHES)
    return nodes


def corrupt_first_segment(node: Node, position: int = SEGMENT_BYTES // 2) -> None:
    """Changes a byte of a record, so that only the checksum shows it."""
    node.expect_errors(*error_lines.CORRUPT_REPLICA)
    segment = node.data / "t-0" / f"{0:020}.log"
    wait_for("the first segment is sealed", lambda: len(list(segment.parent.glob("*.log"))) > 2)
    position = segment.read_bytes().index(b"0" * 500, position) + 250
    with segment.open("r+b") as file:
        file.seek(position)
        file.write(b"x")


def set_aside(node: Node) -> list[pathlib.Path]:
    return list(node.data.glob("t-0.*-aside"))


def wait_until_healed(node: Node, brokers: list[Node]) -> None:
    wait_for(f"broker {node.node_id} sets its replica aside", lambda: node.said(SET_ASIDE), node)
    wait_for_isr(node, "t", {broker.node_id for broker in brokers})
    wait_for("the old directory is deleted", lambda: not set_aside(node), node)


def wait_until_replaced(node: Node, brokers: list[Node]) -> None:
    wait_for(f"broker {node.node_id} replaces its segment", lambda: node.said(REPLACED), node)
    wait_for_isr(node, "t", {broker.node_id for broker in brokers})
    assert not node.said(SET_ASIDE)


def wait_until_served(leader: Node, values: list[str]) -> None:
    """After a kill, a new leader's high watermark may be behind until its followers have fetched."""
    wait_for(f"broker {leader.node_id} serves all records", lambda: consume(leader, "t") == values, leader)


def lead(node: Node, election_type: int = 0) -> None:
    """Repeats an election, the preferred one by default, until this broker leads `t-0`."""
    def is_elected() -> bool:
        request(node, "ElectLeaders", 2, {"election_type": election_type, "topic_partitions": [{"topic": "t", "partitions": [0]}]})
        return partition_state(node, "t").leader == node.node_id
    wait_for(f"broker {node.node_id} is elected", is_elected, node)


@case
def lost_directory(lab: Lab) -> None:
    """The journal of a killed broker still has entries of the lost log; they must not come back at a later restart."""
    lab.expect_errors(*error_lines.OFFLINE_REPLICA)
    one, two = brokers = start_with_records(lab, 2, LARGE)
    one.kill()
    shutil.rmtree(one.data / "t-0")
    lab.start(one)
    wait_for_isr(two, "t", {1, 2}, leader=2)
    wait_for("the salvaged entries are dropped", lambda: not list(one.data.glob("salvage-*")), one)
    one.kill()
    lab.start(one)
    lead(one)
    wait_until_served(one, LARGE)
    stop_and_compare(brokers, "t-0")


@case
def leader_without_its_log(lab: Lab) -> None:
    """The broker that has lost the log starts first and is elected. The complete replica takes over when it is back."""
    lab.expect_errors(*error_lines.OFFLINE_REPLICA)
    one, two = brokers = start_with_records(lab, 2, SMALL)
    two.stop()
    one.stop()
    shutil.rmtree(one.data / "t-0")
    lab.start(one)
    wait_for("the broker reports the replica", lambda: one.said("replica cannot serve"), one)
    wait_for("the partition has no leader", lambda: partition_state(one, "t").leader == -1, one)
    lab.start(two)
    wait_for_isr(two, "t", {1, 2}, leader=2)
    assert consume(two, "t") == SMALL
    stop_and_compare(brokers, "t-0")


@case
def scrubber_finds_corrupt_leader(lab: Lab) -> None:
    written = list(LARGE)
    one, two, _ = brokers = start_with_records(lab, 3, written, **SCRUB_OFTEN)
    with load(two, written):
        corrupt_first_segment(one)
        wait_until_replaced(one, brokers)
    lead(one)
    assert consume(one, "t", "-X", "check.crcs=true") == written
    stop_and_compare(brokers, "t-0")


@case
def follower_finds_corrupt_leader(lab: Lab) -> None:
    """Without the scrubber, only the checksums of a new follower show the corruption."""
    one, two, _ = brokers = lab.start_cluster(3, millrace_scrub_bytes_per_second=0)
    lab.create_topic(one, "t", "1:2", segment_bytes=SEGMENT_BYTES)
    produce(one, "t", LARGE, *SMALL_BATCHES)
    one.stop()
    corrupt_first_segment(one)
    lab.start(one)
    lead(one)
    lab.reassign(two, "t", [1, 2, 3])
    wait_until_replaced(one, brokers)
    stop_and_compare(brokers, "t-0")


@case
def large_batch_is_not_corruption(lab: Lab) -> None:
    """A timestamp lookup decompresses as much of a batch as a producer may send."""
    one, _ = lab.start_cluster(2)
    lab.create_topic(one, "t", "1:2")
    value = lab.directory / "value"
    value.write_bytes(bytes(65 << 20))
    produce(one, "t", [], "-z", "zstd", "-X", f"message.max.bytes={80 << 20}", str(value))
    lookup = {"replica_id": -1, "topics": [{"name": "t", "partitions": [{"partition_index": 0, "timestamp": 0}]}]}
    found = request(one, "ListOffsets", 1, lookup)["topics"][0]["partitions"][0]
    assert (found["error_code"], found["offset"]) == (0, 0), found
    time.sleep(2)  # corruption is acted on once a second
    assert not one.said("replica cannot serve") and not one.said("corrupt segment")


@case
def corrupt_follower_is_needed(lab: Lab) -> None:
    """It stays in the ISR while `min.insync.replicas` needs it, and remembers the corruption across a restart."""
    one, two, three = brokers = start_with_records(lab, 3, LARGE, **SCRUB_OFTEN)
    three.stop()
    wait_for_isr(one, "t", {1, 2})
    # Only a copy of the whole replica helps, because the leader no longer returns the corrupt batch.
    deleted = {"name": "t", "partitions": [{"partition_index": 0, "offset": 700}]}
    request(one, "DeleteRecords", 1, {"topics": [deleted], "timeout_ms": 10_000})
    corrupt_first_segment(two)
    wait_for("the follower decides", lambda: two.said("min.insync.replicas needs it") or two.said(SET_ASIDE), two)
    assert not two.said(SET_ASIDE)
    produce(one, "t", SMALL)
    two.stop()
    two.settings["millrace.scrub.bytes.per.second"] = 0
    lab.start(two, three)
    wait_until_healed(two, brokers)
    lab.reassign(one, "t", [2, 1, 3])
    lead(two)
    assert consume(two, "t") == [*LARGE[700:], *SMALL]


def start_with_corrupt_replicas(lab: Lab) -> tuple[Node, Node]:
    """Two replicas are marked to be copied whole, and do not know where they are corrupt. Returns the leader, and the broker that has
    set its replica aside."""
    brokers = start_with_records(lab, 2, LARGE, millrace_scrub_bytes_per_second=0)
    # This tells the follower that LARGE is committed. Below `min.insync.replicas` a new leader's high watermark does not advance.
    produce(brokers[0], "t", ["last"])
    for node in brokers:
        node.stop()  # or the leader would serve the records from memory
        corrupt_first_segment(node, node.node_id * SEGMENT_BYTES // 4)
        (node.data / "t-0" / "corrupt-replica").touch()
    lab.start(*brokers)
    wait_for("a replica is set aside", lambda: any(set_aside(node) for node in brokers), *brokers)
    other = next(node for node in brokers if set_aside(node))
    return next(node for node in brokers if node is not other), other


@case
def every_replica_corrupt(lab: Lab) -> None:
    """The copy stops at the leader's corrupt batch. The former copy returns, and the two replicas repair each other."""
    leader, other = start_with_corrupt_replicas(lab)
    wait_for("the former copy is put back", lambda: other.said("put replica directory back"), other)
    markers = [node.data / "t-0" / "corrupt-replica" for node in (leader, other)]
    wait_for("both are replicated again", lambda: not any(marker.exists() for marker in markers), leader, other)
    wait_for_isr(leader, "t", {1, 2})
    assert consume(leader, "t") == [*LARGE, "last"]


@case
def last_copy_is_set_aside(lab: Lab) -> None:
    """The leader is lost during the copy. What was set aside is put back, and wins an unclean election."""
    leader, other = start_with_corrupt_replicas(lab)
    leader.stop()
    shutil.rmtree(leader.data / "t-0")
    wait_for("the former copy is put back", lambda: other.said("put replica directory back"), other)
    lead(other, election_type=1)
    end = {"replica_id": -1, "topics": [{"topic": "t", "partitions": [{"partition": 0, "leader_epoch": 0}]}]}

    def has_all_offsets() -> bool:
        return request(other, "OffsetForLeaderEpoch", 3, end)["topics"][0]["partitions"][0]["end_offset"] > len(LARGE)
    wait_for("it has all offsets", has_all_offsets, other)


@case
def empty_replica_wins_unclean_election(lab: Lab) -> None:
    """The corrupt leader is lost and replaced. What the other broker has set aside is the last copy, and stays."""
    leader, other = start_with_corrupt_replicas(lab)
    leader.stop()
    wait_for("the partition has no leader", lambda: partition_state(other, "t").leader == -1, other)
    new = lab.broker("millrace", 3)
    lab.start(new)
    lab.reassign(other, "t", [new.node_id, other.node_id])
    lead(new, election_type=1)
    wait_for_isr(other, "t", {new.node_id, other.node_id})
    time.sleep(2.5)  # two rounds of deletion
    assert any(LARGE[-1].encode() in segment.read_bytes() for segment in other.data.glob("t-0.*-aside/*.log"))


@case
def incomplete_replicas(lab: Lab) -> None:
    """A marked replica is replicated again. When all are marked, it takes an unclean election for one to lead."""
    one, two = brokers = start_with_records(lab, 2, SMALL)
    one.stop()
    (one.data / "t-0" / "incomplete-replica").touch()
    lab.start(one)
    wait_until_healed(one, brokers)
    for node in brokers:
        node.stop()
        (node.data / "t-0" / "incomplete-replica").touch()
    lab.start(one)
    wait_for("the broker reports the replica", lambda: one.said("replica cannot serve") == 2, one)
    wait_for("the partition has no leader", lambda: partition_state(one, "t").leader == -1, one)
    lead(one, election_type=1)
    lab.start(two)
    wait_until_healed(two, brokers)
    assert consume(one, "t") == SMALL
    stop_and_compare(brokers, "t-0")


@case
def repaired_replicas_are_replicated_again(lab: Lab) -> None:
    """One repair drops a corrupt batch, another one begins a lost partition at its former end. Both replicas lead later."""
    repaired, healthy = lab.start_cluster(2)
    topics = ("corrupt", "lost")
    for topic in topics:
        lab.create_topic(repaired, topic, "1:2")
        produce(repaired, topic, numbers(30), "-X", "batch.num.messages=1")
    stop_cleanly(repaired)
    corrupt_batch(repaired.data / "corrupt-0", 10)
    shutil.rmtree(repaired.data / "lost-0")
    clean_shutdown = repaired.data / "clean-shutdown"
    was_clean = clean_shutdown.exists()
    repairs = [("--partition", "corrupt-0"), ("--partition", "lost-0", "--log-start-offset", "30")]
    outputs = [run_millrace("log", "repair", "--execute", *options, repaired.data) for options in repairs]
    is_clean = clean_shutdown.exists()
    lab.start(repaired)
    for topic in topics:
        wait_for_isr(repaired, topic, {1, 2})
        lab.elect(repaired, topic)
        wait_for_isr(repaired, topic, {1, 2}, leader=1)
        assert consume(repaired, topic) == numbers(30), topic
    assert was_clean and not is_clean
    assert all("in a cluster the broker replicates an incomplete replica again" in output for output in outputs), outputs
    stop_and_compare([repaired, healthy], "corrupt-0", "lost-0")


@case
def failed_only_disk(lab: Lab) -> None:
    lab.expect_errors(*error_lines.FAILED_DISK)
    lab.separate_controller().spawn()
    one, two, _ = brokers = [lab.broker("millrace", node_id) for node_id in (1, 2, 3)]
    one.launcher = SURVIVES_FILE_LIMIT
    lab.start(*brokers)
    lab.create_topic(two, "t", "1:2:3", min_insync_replicas=2)
    written = list(SMALL)
    produce(two, "t", written)
    with load(two, written):
        resource.prlimit(one.pid, resource.RLIMIT_FSIZE, (0, 0))
        wait_for_isr(two, "t", {2, 3})
    wait_for("the broker is not ready", lambda: lab.http(one, "/readyz")[0] == 503, one)
    assert lab.metric(one, "kafka_log_logmanager_offlinelogdirectorycount") == 1
    one.kill()
    lab.start(one)
    lead(one)
    assert not one.said(SET_ASIDE)
    wait_until_served(one, written)
    wait_for_isr(one, "t", {1, 2, 3})
    stop_and_compare(brokers, "t-0")


@case
def full_disk(lab: Lab) -> None:
    """The broker hands over leadership, and stays in the ISR."""
    lab.expect_errors(*error_lines.FULL_DISK)
    lab.separate_controller().spawn()
    full, other = lab.broker("millrace", 1, millrace_disk_reserve_bytes=1 << 60), lab.broker("millrace", 2)
    lab.start(full, other)
    lab.create_topic(other, "t", "1:2", min_insync_replicas=2)
    wait_for_isr(other, "t", {1, 2}, leader=2)
    produce(other, "t", SMALL)
    stop_and_compare([full, other], "t-0")


@case
def moved_while_down(lab: Lab) -> None:
    one, two = start_with_records(lab, 2, SMALL)
    two.stop()
    lab.reassign(one, "t", [1])
    lab.start(two)
    wait_for("the stale directory is set aside", lambda: set_aside(two) and not (two.data / "t-0").exists(), two)
    lab.reassign(one, "t", [1, 2])
    wait_until_healed(two, [one, two])
    stop_and_compare([one, two], "t-0")


@case
def only_replica_on_empty_disk(lab: Lab) -> None:
    """The disk may only be unmounted, so the partition starts empty at the operator's word alone."""
    node, = lab.start_cluster(1)
    lab.create_topic(node, "t", "1")
    produce(node, "t", SMALL)
    node.stop()
    shutil.rmtree(node.data)
    lab.start(node)
    assert partition_state(node, "t").leader == -1
    lab.elect(node, "t", election="unclean")
    produce(node, "t", ["new"])
    node.stop()
    lab.start(node)
    wait_for_isr(node, "t", {1})
    assert consume(node, "t") == ["new"]


@case
def log_dirs_with_slashes(lab: Lab) -> None:
    """Tools compare the paths of `DescribeLogDirs` with those of a reassignment as text."""
    directories = [str(lab.directory / name) for name in ("a", "b")]
    lab.separate_controller().spawn()
    node = lab.broker("millrace", 1, log_dirs=",".join(f"{directory}/" for directory in directories))
    lab.start(node)
    results = request(node, "DescribeLogDirs", 4, {"topics": None})["results"]
    assert [result["log_dir"] for result in results] == directories
