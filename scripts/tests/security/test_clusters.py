"""Three nodes with an authorizer, which reach each other only over secured listeners."""

import contextlib
import functools

import pytest
from confluent_kafka import Producer

from harness import TIMEOUT, Admin, Connection, KafkaNode, acls, error_codes, messages, wait_until
from harness.acls import (
    CLUSTER_AUTHORIZATION_FAILED,
    PREFIXED,
    TOPIC_AUTHORIZATION_FAILED,
    Acl,
    Operation,
    ResourceType,
)
from harness.probes import REFUSALS, is_admitted
from harness.secured_cluster import BOB
from harness.secured_tools import read
from logins import SCRAM_256, Login

SAM = Login.of("sam", SCRAM_256)
TOPIC, PARTITIONS, RECORDS_PER_TRANSACTION = "shop", 3, 30
BOBS_HOST = "127.0.0.2"
SAMS_RESOURCES = (ResourceType.TOPIC, ResourceType.GROUP, ResourceType.TRANSACTIONAL_ID)
ACLS = [
    *(Acl("User:sam", Operation.ALL, kind, TOPIC, PREFIXED) for kind in SAMS_RESOURCES),
    Acl("User:bob", Operation.CREATE, ResourceType.TOPIC, "bob", PREFIXED, host=BOBS_HOST),
]
SETTINGS = {"default.replication.factor": 3, "min.insync.replicas": 2, "transaction.state.log.min.isr": 2}
DELEGATION_TOKEN_REQUEST_NOT_ALLOWED = 64
# A node with long ones leaves the election to others.
ELECTION_TIMEOUTS = ["controller.quorum.election.timeout.ms", "controller.quorum.fetch.timeout.ms"]
DESCRIBE_QUORUM = {"topics": [{"topic_name": "__cluster_metadata", "partitions": [{}]}]}


def start(cluster):
    cluster.start(settings=SETTINGS)
    acls.grant(cluster.admin, *ACLS)
    cluster.add_scram_user(SAM)
    with cluster.connect(SAM) as sam:
        sam.checked_call("CreateTopics", 7, messages.create_topics(TOPIC, partitions=PARTITIONS, replicas=3))


def check_internal_listeners_reject_anonymous_clients(cluster):
    for listener in ("CONTROLLER", "NODES"):
        without_tls = functools.partial(Connection, cluster.nodes[0].listeners[listener].port)
        with_tls = functools.partial(cluster.connect, listener=listener)
        for connect in (without_tls, with_tls):
            with pytest.raises(REFUSALS), connect() as connection:
                connection.call("DescribeQuorum", 0, DESCRIBE_QUORUM)


def check_forwarded_requests(cluster, label):
    """Every node's are authorized by the client's name, address and authentication method."""
    for node in cluster.nodes:
        creation = messages.create_topics(f"bob-{label}-{node.id}")
        with cluster.connect(BOB, node=node) as bob:
            assert error_codes(bob.call("CreateTopics", 7, creation)) == {TOPIC_AUTHORIZATION_FAILED}, node.name
            response = bob.call("DeleteAcls", 3, acls.deletion(acls.EVERY))
            assert error_codes(response) == {CLUSTER_AUTHORIZATION_FAILED}, node.name
            token = bob.checked_call("CreateDelegationToken", 3, messages.create_token())
        assert token["principal_name"] == token["token_requester_principal_name"] == "bob", node.name
        with cluster.connect(BOB, node=node, source=BOBS_HOST) as bob:
            [created] = bob.call("CreateTopics", 7, creation)["topics"]
            assert created["error_code"] == 0, node.name
            assert created["topic_config_error_code"] == TOPIC_AUTHORIZATION_FAILED, node.name
        cluster.wait_for_user(Login.by_delegation(token))
        with cluster.connect(Login.by_delegation(token), node=node) as delegate:
            response = delegate.call("CreateDelegationToken", 3, messages.create_token())
            assert error_codes(response) == {DELEGATION_TOKEN_REQUEST_NOT_ALLOWED}, node.name


def check_changes_reach_all_nodes(cluster, name):
    """Writes every kind of metadata record about security, and its removal. The ACL is twice in both requests."""
    admin, user = cluster.admin, Login.of(name, SCRAM_256)
    acl = Acl(f"User:{name}", Operation.READ, ResourceType.TOPIC, TOPIC)
    acls.grant(admin, acl, acl)
    admin.checked_call("AlterClientQuotas", 1, messages.alter_quota("user", name, "producer_byte_rate", 1000))
    token = admin.checked_call("CreateDelegationToken", 3, messages.create_token())
    cluster.add_scram_user(user)

    def presence():
        """Of each change at each node."""
        for node in cluster.nodes:
            with node.connect() as connection:
                yield acl in acls.listed(connection)
                yield name in str(connection.checked_call("DescribeClientQuotas", 1, {}))
            for login in (user, Login.by_delegation(token)):
                yield is_admitted(cluster.connect, login, node=node)

    wait_until(lambda: set(presence()) == {True}, "all nodes have all changes")
    admin.checked_call("DeleteAcls", 3, acls.deletion(acl, acl))
    admin.checked_call("AlterClientQuotas", 1, messages.alter_quota("user", name, "producer_byte_rate", None))
    admin.checked_call("ExpireDelegationToken", 2, {"hmac": token["hmac"], "expiry_time_period_ms": -1})
    admin.checked_call("AlterUserScramCredentials", 0, {"deletions": [user.credential()]})
    wait_until(lambda: set(presence()) == {False}, "all nodes have all removals")


def transact(cluster, label):
    """Aborts one transaction and commits another. Returns the values of the second."""
    config = cluster.client_config(SAM) | {"transactional.id": TOPIC, "metadata.recovery.strategy": "none"}
    with contextlib.closing(Producer(config)) as producer:
        producer.init_transactions(TIMEOUT)
        for end in (producer.abort_transaction, producer.commit_transaction):
            values = [f"{label} {end.__name__} {number}".encode() for number in range(RECORDS_PER_TRANSACTION)]
            producer.begin_transaction()
            for number, value in enumerate(values):
                producer.produce(TOPIC, value, partition=number % PARTITIONS)
            assert producer.flush(TIMEOUT) == 0
            end(TIMEOUT)
    return values


def use_everything(cluster, label):
    """Returns the committed values."""
    check_forwarded_requests(cluster, label)
    check_changes_reach_all_nodes(cluster, label)
    return transact(cluster, label)


def active_controller(cluster):
    running = {node.id: node for node in cluster.nodes if node.alive()}

    def find():
        with running[min(running)].connect(timeout=5) as connection:
            response = connection.call("DescribeQuorum", 0, DESCRIBE_QUORUM)
        return not error_codes(response) and running.get(response["topics"][0]["partitions"][0]["leader_id"])

    return wait_until(find, "there is an active controller", retry_on=(OSError,))


def rejoin(cluster, node):
    node.start()
    cluster.wait_for_user(SAM)
    admin = Admin([node])
    assert acls.listed(admin) == set(ACLS)

    def isr_sizes():
        return [len(partition["isr_nodes"]) for partition in admin.partitions(TOPIC).values()]

    wait_until(lambda: isr_sizes() == [3] * PARTITIONS, f"{node.name} is in the ISR")


@pytest.mark.long
@pytest.mark.parametrize(
    "security", ["SSL", "SASL_SSL/PLAIN", "SASL_SSL/SCRAM-SHA-512"], ids=["mtls", "plain", "scram"]
)
def test_security_and_transactions_survive_a_controller_failover(secured_cluster, security):
    cluster = secured_cluster
    cluster.internal_security = security
    for _ in range(3):
        cluster.add()
    start(cluster)
    check_internal_listeners_reject_anonymous_clients(cluster)
    values = use_everything(cluster, "first")

    victim = active_controller(cluster)
    victim.kill()
    values += transact(cluster, "second")
    rejoin(cluster, victim)
    check_forwarded_requests(cluster, "second")
    assert sorted(read(cluster.client_config(SAM), TOPIC, len(values))) == sorted(values)


@pytest.mark.long
def test_kafka_and_millrace_apply_the_security_metadata_of_each_other(secured_cluster):
    """Each is the active controller once, and writes what the other one reads, also at startup."""
    cluster = secured_cluster
    cluster.internal_security = "SASL_SSL/PLAIN"
    kafka = cluster.add(node_type=KafkaNode)
    others = [cluster.add(settings=dict.fromkeys(ELECTION_TIMEOUTS, 300_000)) for _ in range(2)]
    start(cluster)
    assert active_controller(cluster) is kafka
    values = use_everything(cluster, "first")

    for node in reversed(cluster.nodes):
        node.kill()
    for node in others:
        node.settings |= dict.fromkeys(ELECTION_TIMEOUTS, 5000)
        node.spawn()
    active_controller(cluster)
    rejoin(cluster, kafka)
    assert active_controller(cluster) in others
    values += use_everything(cluster, "second")

    kafka.stop()
    rejoin(cluster, kafka)
    assert sorted(read(cluster.client_config(SAM), TOPIC, len(values))) == sorted(values)
    assert not kafka.log_lines("Encountered metadata"), "Apache Kafka has logged a metadata fault"
