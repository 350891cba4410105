"""Apache Kafka's tools and real clients at a secured broker."""

import re
from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka.admin import AdminClient

from harness import TIMEOUT, SecuredCluster, acls, wait_until
from harness.acls import Acl, Operation, ResourceType
from harness.probes import is_admitted, is_served
from harness.secured_cluster import ADMIN, ALICE, BOB, BRIEF_SECONDS
from harness.secured_tools import TOOL_BACKOFF_SECONDS, Tools, metric, read
from logins import SCRAM_512, Login

RECORDS_PER_SECOND = 10


@pytest.fixture(scope="module")
def cluster(new_module_cluster):
    cluster = new_module_cluster(SecuredCluster)
    cluster.start()
    return cluster


@pytest.fixture
def tools(kafka_tools, cluster):
    return Tools(kafka_tools, cluster)


@pytest.mark.long
def test_kafka_acls_adds_lists_and_removes(tools):
    create = "TopicCommand --create --topic orders"
    tools.shows(ALICE, create, "Authorization failed", status=1)
    tools.shows(ALICE, "AclCommand --list", "ClusterAuthorizationException", status=1)
    add = "AclCommand --add --allow-principal"
    tools.run(ADMIN, f"{add} User:alice --producer --topic ord --resource-pattern-type prefixed")
    tools.run(ADMIN, f"{add} User:bob --allow-host 127.0.0.1 --consumer --topic orders --group readers")
    tools.shows(
        ADMIN,
        "AclCommand --list --topic orders --resource-pattern-type match",
        "name=ord, patternType=PREFIXED",
        "(principal=User:alice, host=*, operation=WRITE, permissionType=ALLOW)",
        "User:bob, host=127.0.0.1, operation=READ",
    )
    tools.run(ALICE, create)
    tools.run(ALICE, "ConsoleProducer --topic orders --sync", data="the first order\n")
    consume = "consumer.ConsoleConsumer --topic orders --from-beginning --max-messages 1 --group readers"
    tools.shows(BOB, consume, "the first order")
    tools.shows(ALICE, consume, "Processed a total of 0 messages", status=None)
    tools.shows(BOB, "TopicCommand --list", "orders")
    tools.run(ADMIN, "AclCommand --remove --force --topic orders")
    wait_until(
        lambda: "orders" not in tools.run(BOB, "TopicCommand --list"), "bob sees no topic", backoff=TOOL_BACKOFF_SECONDS
    )


@pytest.mark.long
def test_kafka_configs_adds_describes_and_removes_a_user(tools, cluster):
    carl, configs = Login.of("carl", SCRAM_512), "ConfigCommand --entity-type users --entity-name carl"
    tools.run(ADMIN, f"{configs} --alter --add-config SCRAM-SHA-512=[iterations=8192,password={carl.password}]")
    tools.run(ADMIN, f"{configs} --alter --add-config producer_byte_rate=1024")
    tools.shows(ADMIN, f"{configs} --describe", "SCRAM-SHA-512=iterations=8192", "producer_byte_rate=1024")
    remove = f"{configs} --alter --delete-config"
    tools.shows(carl, f"{remove} producer_byte_rate", "ClusterAuthorizationException", status=1)
    with cluster.connect(carl) as earlier:
        assert is_served(earlier)
    tools.run(ADMIN, f"{remove} SCRAM-SHA-512")
    tools.shows(carl, "TopicCommand --list", "invalid credentials", status=None)


def test_kafka_delegation_tokens_creates_renews_and_expires(tools, cluster):
    cluster.admin.create_topic("delegated")
    acls.grant(cluster.admin, Acl("User:alice", Operation.DESCRIBE, ResourceType.TOPIC, "delegated"))
    tool = "DelegationTokenCommand"
    create = f"{tool} --create --max-life-time-period -1 --renewer-principal User:bob"
    printed = tools.run(ALICE, create)
    found = re.search(r"^(\S{22}) +(\S{88}) +User:alice", printed, re.MULTILINE)
    assert found, printed
    token = Login(SCRAM_512, found[1], found[2], is_delegated=True)
    tools.shows(BOB, f"{tool} --describe --owner-principal User:alice", token.user)
    tools.shows(token, "TopicCommand --list", "delegated")
    tools.shows(token, create, "UnsupportedByAuthenticationException", status=1)
    tools.shows(BOB, f"{tool} --renew --renew-time-period 3600000 --hmac {token.password}", "Completed renew operation")
    tools.run(ALICE, f"{tool} --expire --expiry-time-period -1 --hmac {token.password}")
    wait_until(lambda: not is_admitted(cluster.connect, token), "the token is rejected")


@pytest.mark.long
def test_java_and_librdkafka_outlast_their_sasl_sessions(kafka_tools, cluster):
    count = 3 * BRIEF_SECONDS * RECORDS_PER_SECOND
    cluster.admin.create_topic("lasting")
    config = cluster.client_config(ADMIN, "BRIEF")
    load = f"--topic lasting --num-records {count} --record-size 10 --throughput {RECORDS_PER_SECOND} --print-metrics"
    with AdminClient(config) as idle, ThreadPoolExecutor() as pool:
        assert "lasting" in idle.list_topics(timeout=TIMEOUT).topics
        reading = pool.submit(read, config, "lasting", count)
        printed = Tools(kafka_tools, cluster, "BRIEF").run(ADMIN, f"ProducerPerformance {load}")
        reading.result()
        assert metric(printed, "successful-reauthentication-total") > 0
        assert metric(printed, "failed-reauthentication-total") == metric(printed, "record-error-total") == 0
        assert cluster.admin.end_offsets("lasting") == {0: count}
        assert "lasting" in idle.list_topics(timeout=TIMEOUT).topics
