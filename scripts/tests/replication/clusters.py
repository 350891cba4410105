"""Clusters whose brokers 1, 2 and so on may all fail, and the steps that the tests of replication share."""

from harness import BROKER, CONTROLLER, TIMEOUT, Admin, wait_until
from harness.cluster import INTERNAL_TOPICS

CONTROLLER_ID = 9
NO_LEADER = -1
MIN_SHARDS = 4
METADATA_LOG = "__cluster_metadata-0"
VOTERS, BOOTSTRAP_SERVERS = "controller.quorum.voters", "controller.quorum.bootstrap.servers"
ONE_REPLICA = {f"{topic}.replication.factor": 1 for topic in INTERNAL_TOPICS}
# A paused follower is not fenced, and stays in the ISR.
KEEP_IN_ISR = {"broker.session.timeout.ms": 600_000, "replica.lag.time.max.ms": 600_000}
MIN_ISR_2 = {"min.insync.replicas": 2}
# A prefix: writes beyond the file size limit fail instead of killing the process. The log goes through a pipe, which
# has no limit.
SURVIVES_FILE_LIMIT = ["bash", "-c", 'trap "" XFSZ; exec "$@" > >(cat) 2>&1', "bash"]
# Options of kcat.
LEADER_ACK = ("-X", "acks=1")
SINGLE_RECORD_BATCHES = ("-X", "batch.num.messages=1")
SMALL_BATCHES = ("-X", "batch.num.messages=50")


def configure(cluster, settings=None, dynamic_quorum=False):
    shards = max(cluster.shards, MIN_SHARDS)
    return cluster.configure(shards=shards, settings=ONE_REPLICA | (settings or {}), dynamic_quorum=dynamic_quorum)


def spawn_controller(cluster, settings=None):
    """The only controller, which is no broker."""
    cluster.add(CONTROLLER, node_id=CONTROLLER_ID, settings={"millrace.shards": 1})
    (controller,) = configure(cluster, settings)
    controller.spawn()
    return controller


def add_broker(cluster, node_id, settings=None):
    cluster.add(BROKER, node_id=node_id)
    (broker,) = configure(cluster, settings)
    return broker


def add_standalone_node(cluster, settings=None):
    """A combined node that formats itself as the only voter of a dynamic quorum."""
    node = cluster.add(settings=settings)
    configure(cluster, {VOTERS: None, BOOTSTRAP_SERVERS: node.controller_address})
    return node


def start_brokers(cluster, count, settings=None):
    """Starts a separate controller and the brokers, all with these settings. Returns the brokers."""
    spawn_controller(cluster, settings)
    return start(*(add_broker(cluster, node_id, settings) for node_id in range(1, count + 1)))


def start_combined_nodes(cluster, settings=None, dynamic_quorum=False):
    for _ in range(3):
        cluster.add()
    return start(*configure(cluster, settings, dynamic_quorum))


def start(*brokers):
    """Unlike `Node.start` it does not wait for their replicas, which may be offline or unable to catch up."""
    for node in brokers:
        node.spawn()
    wait_until_unfenced(*brokers)
    return list(brokers)


def wait_until_unfenced(*brokers, timeout=TIMEOUT):
    ids = {node.id for node in brokers}
    what = f"the brokers {ids} list each other"
    wait_until(lambda: all(ids <= Admin([node]).broker_ids() for node in brokers), what, timeout, retry_on=(OSError,))


def stop(*nodes):
    for node in nodes:
        status, _ = node.stop()
        assert status == 0, f"{node.name} stopped with status {status}"


def assert_exits(node, reason):
    assert node.status_at_end(TIMEOUT) == 1
    assert node.log_lines(reason)


def call_until_accepted(node, api, version, request):
    """Repeats a request until its response has no error."""
    return wait_until(
        lambda: Admin([node]).checked_call(api, version, request),
        f"{node.name} accepts {api}",
        retry_on=(AssertionError, ConnectionError),
    )


def leader_id(node, topic, partition=0):
    """In the metadata of this node, which must have the partition."""
    return Admin([node]).partitions(topic)[partition]["leader_id"]


def wait_until_leaderless(node, topic):
    wait_until(lambda: leader_id(node, topic) == NO_LEADER, f"{topic} has no leader")


def wait_for_log(node, pattern):
    return wait_until(lambda: node.log_lines(pattern), f"{node.name} logs '{pattern}'")


def wait_for_stalls(node, activity, count):
    what = f"{count} partitions are stalled in {activity}"
    wait_until(lambda: node.metric("millrace_stalled_partitions", activity=activity) == count, what)


def wait_for_checkpoint(node, high_watermark):
    def is_checkpointed():
        return any(f" 0 {high_watermark} " in file.read_text() for file in node.data.glob("high-watermarks.*[0-9]"))

    wait_until(is_checkpointed, f"the high watermark {high_watermark} is checkpointed")


def describe_quorum(node):
    topics = [{"topic_name": "__cluster_metadata", "partitions": [{"partition_index": 0}]}]
    return call_until_accepted(node, "DescribeQuorum", 2, {"topics": topics})["topics"][0]["partitions"][0]


def voter_ids(node):
    return {voter["replica_id"] for voter in describe_quorum(node)["current_voters"]}


def replica_sizes(node, topic):
    """By log directory and partition."""
    return {
        (result["log_dir"], partition["partition_index"]): partition["partition_size"]
        for result in Admin([node]).call("DescribeLogDirs", 4, {"topics": None})["results"]
        for described in result["topics"]
        if described["name"] == topic
        for partition in described["partitions"]
    }


def delete_records_request(topic, offset, timeout_ms=30_000, partitions=(0,)):
    deletions = [{"partition_index": index, "offset": offset} for index in partitions]
    return {"topics": [{"name": topic, "partitions": deletions}], "timeout_ms": timeout_ms}


def numbers(*bounds):
    """The values of a range, as a consumer prints them."""
    return [str(number) for number in range(*bounds)]


def kilobytes(count, first=0):
    return [f"{number:0999}" for number in range(first, first + count)]
