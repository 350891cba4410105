"""Apache Kafka's tools and real clients at a secured broker."""
import concurrent.futures
import re
import time

import confluent_kafka
import usual
from caller import PATIENCE, soon
from confluent_kafka.admin import AdminClient
from guarded import ADMIN, ALICE, BOB, BRIEF_SECONDS, Guarded, alone
from logins import SCRAM_512, Login
from servers import Servers, until


class Tools:
    def __init__(self, servers: Servers, scene: Guarded, listener: str = "SECURED") -> None:
        self.scene, self.listener, self.runner = scene, listener, servers.tools(scene.node)

    def run(self, login: Login, line: str, status: int | None = 0, data: str = "") -> str:
        """All that a tool prints; the line is its class and its arguments."""
        tool, *arguments = line.split()
        secured = ["--bootstrap-server", self.scene.address(self.listener), "--command-config", self.scene.java_file(login, self.listener)]
        return "".join(self.runner.outcome(tool, *secured, *arguments, status=status, data=data))

    def shows(self, login: Login, line: str, *texts: str, status: int | None = 0) -> None:
        """At once, or when a change has arrived."""
        deadline = time.monotonic() + PATIENCE
        while not all(map((printed := self.run(login, line, status)).__contains__, texts)):
            assert time.monotonic() < deadline, f"{line}: {texts} are not all in: {printed}"
            time.sleep(0.5)


def administration(servers: Servers) -> str:
    tools = Tools(servers, alone(servers).start())
    acls(tools)
    users(tools)
    tokens(tools)
    return "kafka-acls, kafka-configs and kafka-delegation-tokens add, show and remove, and each change holds"


def acls(tools: Tools) -> None:
    create = "TopicCommand --create --topic orders"
    tools.shows(ALICE, create, "Authorization failed", status=1)
    tools.shows(ALICE, "AclCommand --list", "ClusterAuthorizationException", status=1)
    tools.run(ADMIN, "AclCommand --add --allow-principal User:alice --producer --topic ord --resource-pattern-type prefixed")
    tools.run(ADMIN, "AclCommand --add --allow-principal User:bob --allow-host 127.0.0.1 --consumer --topic orders --group readers")
    tools.shows(ADMIN, "AclCommand --list --topic orders --resource-pattern-type match", "name=ord, patternType=PREFIXED",
                "(principal=User:alice, host=*, operation=WRITE, permissionType=ALLOW)", "User:bob, host=127.0.0.1, operation=READ")
    tools.run(ALICE, create)
    tools.run(ALICE, "ConsoleProducer --topic orders --sync", data="the first order\n")
    read = "consumer.ConsoleConsumer --topic orders --from-beginning --max-messages 1 --group readers"
    tools.shows(BOB, read, "the first order")
    tools.shows(ALICE, read, "Processed a total of 0 messages", status=None)
    tools.shows(BOB, "TopicCommand --list", "orders")
    tools.run(ADMIN, "AclCommand --remove --force --topic orders")
    until("bob sees no topic", lambda: "orders" not in tools.run(BOB, "TopicCommand --list"), PATIENCE)


def users(tools: Tools) -> None:
    carl, configs = Login.of("carl", SCRAM_512), "ConfigCommand --entity-type users --entity-name carl"
    tools.run(ADMIN, f"{configs} --alter --add-config SCRAM-SHA-512=[iterations=8192,password={carl.password}]")
    tools.run(ADMIN, f"{configs} --alter --add-config producer_byte_rate=1024")
    tools.shows(ADMIN, f"{configs} --describe", "SCRAM-SHA-512=iterations=8192", "producer_byte_rate=1024")
    tools.shows(carl, f"{configs} --alter --delete-config producer_byte_rate", "ClusterAuthorizationException", status=1)
    earlier = tools.scene.caller(carl)
    assert earlier.is_served()
    tools.run(ADMIN, f"{configs} --alter --delete-config SCRAM-SHA-512")
    tools.shows(carl, "TopicCommand --list", "invalid credentials", status=None)
    assert earlier.is_served(), "a removed credential has ended a connection"


def tokens(tools: Tools) -> None:
    create = "DelegationTokenCommand --create --max-life-time-period -1 --renewer-principal User:bob"
    printed = tools.run(ALICE, create)
    found = re.search(r"^(\S{22}) +(\S{88}) +User:alice", printed, re.MULTILINE)
    assert found, printed
    token = Login(SCRAM_512, found[1], found[2], is_delegated=True)
    tools.shows(BOB, "DelegationTokenCommand --describe --owner-principal User:alice", token.user)
    tools.shows(token, "TopicCommand --list", "orders")
    tools.shows(token, create, "UnsupportedByAuthenticationException", status=1)
    tools.shows(BOB, f"DelegationTokenCommand --renew --renew-time-period 3600000 --hmac {token.password}", "Completed renew operation")
    tools.run(ALICE, f"DelegationTokenCommand --expire --expiry-time-period -1 --hmac {token.password}")
    soon("the token is rejected", lambda: not tools.scene.caller(token).is_served())


def logging_in_again(servers: Servers) -> str:
    scene, count = alone(servers).start(), 30 * BRIEF_SECONDS
    usual.create_topic(scene.caller(ADMIN), "lasting")
    idle = AdminClient(scene.librdkafka(ADMIN, "BRIEF"))
    assert "lasting" in idle.list_topics(timeout=PATIENCE).topics
    with concurrent.futures.ThreadPoolExecutor() as pool:
        reading = pool.submit(read, scene.librdkafka(ADMIN, "BRIEF"), "lasting", count)
        load = f"ProducerPerformance --topic lasting --num-records {count} --record-size 10 --throughput 10 --print-metrics"
        printed = Tools(servers, scene, "BRIEF").run(ADMIN, load)
        reading.result()
    again = metric(printed, "successful-reauthentication-total")
    assert again > 0 and metric(printed, "failed-reauthentication-total") == metric(printed, "record-error-total") == 0, printed
    assert usual.end_of(scene.caller(ADMIN), "lasting") == count
    assert "lasting" in idle.list_topics(timeout=PATIENCE).topics
    return f"sessions of {BRIEF_SECONDS} s: Java's producer re-authenticated {again:.0f} times, librdkafka read all {count} records"


def metric(printed: str, name: str) -> float:
    found = re.search(rf"^producer-metrics:{name}:.*: (\S+)$", printed, re.MULTILINE)
    assert found, f"no {name} in {printed}"
    return float(found[1])


def read(client: dict[str, object], topic: str, count: int) -> list[bytes]:
    """The first committed values of a topic, read by the group of the same name."""
    consumer = confluent_kafka.Consumer({**client, "group.id": topic, "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    records = consumer.consume(count, 2 * PATIENCE)
    consumer.close()
    failures = [record.error() for record in records if record.error()]
    assert len(records) == count and not failures, f"{len(records)} of {count} records of {topic}; {failures}"
    return [record.value() for record in records]
