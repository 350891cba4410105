"""What Apache Kafka 4.4 adds: feature levels, formatted directories, ACLs for address ranges, unregistering controllers, and settings."""
import contextlib
import socket
from collections.abc import Iterator

import paths
import usual
from acls import ALLOW, DENY, TOPIC_REFUSED, Acl, Kind, Operation, creation, grant, revoke
from bearer_tokens import takes
from caller import PATIENCE, Caller, Fields, errors, soon
from cluster import CLUSTER_ID, VOTERS, Cluster, Node
from guarded import alone
from ledger import VALUE_BYTES, Ledger
from logins import SCRAM_256, Login
from node_access import output
from own_scripts import OwnScripts
from servers import Servers, ToolRunner, main, until
from skips import Skipped
from tiers import LATEST_TIERED, SETTINGS, TIERED, alter, create, offset
from values import batch

UNSUPPORTED_VERSION, INVALID_CONFIG, INVALID_REQUEST, INVALID_RECORD, INVALID_UPDATE_VERSION, NOT_REGISTERED = 35, 40, 42, 87, 95, 136
UPGRADE, SAFE_DOWNGRADE = 1, 2
GROUP_RESOURCE, CONTROLLER_ENDPOINTS, GZIP = 32, 2, 1
AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
AUTO_JOIN = {"controller.quorum.auto.join.enable": "true"}
ALICE = Login.of("alice", SCRAM_256)


class Ipv6Caller(Caller):
    def open(self, patience: float) -> None:
        self.connection = socket.create_connection(("::1", self.port), patience)


@contextlib.contextmanager
def new_cluster(servers: Servers, name: str = "cluster") -> Iterator[Cluster]:
    (servers.directory / name).mkdir()
    with Cluster(servers.directory / name) as cluster:
        yield cluster


def add_controller(cluster: Cluster, servers: Servers, node_id: int = 1) -> Node:
    node = cluster.controller(servers.options.kind, node_id)
    if node.kind == "millrace":
        node.settings["millrace.shards"] = servers.options.shards
    return node


def kafka_tools(servers: Servers, bootstrap: str | None = None) -> ToolRunner:
    servers.runners.append(ToolRunner(bootstrap))
    return servers.runners[-1]


def format_with_kafka(tools: ToolRunner, node: Node, *options: str) -> None:
    node.settings["advertised.listeners"] = node.settings["listeners"]
    node.write_settings()
    tools.outcome("kafka.tools.StorageTool", "format", "-t", CLUSTER_ID, "-c", str(node.file), *options)


def only_millrace(servers: Servers, reason: str) -> None:
    if servers.options.kind == "kafka":
        raise Skipped(reason)


def levels_of(caller: Caller) -> tuple[int, int]:
    """`metadata.version` and `share.version`."""
    response = caller.must("ApiVersions", 4, {"client_software_name": "tests", "client_software_version": "1"})
    finalized = {feature["name"]: feature["max_version_level"] for feature in response["finalized_features"]}
    return finalized["metadata.version"], finalized.get("share.version", 0)


def formatted(servers: Servers) -> str:
    tools = kafka_tools(servers)
    cases = {"dynamic": (["--standalone", "--release-version", "4.1"], (27, 0)), "static": ([], (33, 2))}
    for name, (options, expected) in cases.items():
        with new_cluster(servers, name) as cluster:
            node = add_controller(cluster, servers)
            sasl_port = cluster.port_of(2)
            node.settings |= {
                "listeners": f"{node.settings['listeners']},SASL://127.0.0.1:{sasl_port}", "sasl.enabled.mechanisms": SCRAM_256,
                "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL:SASL_PLAINTEXT",
                "listener.name.sasl.scram-sha-256.sasl.jaas.config": ALICE.jaas()}
            if name == "static":
                node.settings[VOTERS] = f"1@{node.settings.pop('controller.quorum.bootstrap.servers')}"
            format_with_kafka(tools, node, *options, "--add-scram", f"{SCRAM_256}=[name={ALICE.user},password={ALICE.password}]")
            assert not (node.data / "bootstrap.checkpoint").exists()
            node.start()
            assert levels_of(Caller(node.port)) == expected, name
            until("the formatted user authenticates", Caller(sasl_port, ALICE).is_served, PATIENCE, node)
    with new_cluster(servers, "unstable") as cluster:
        node = add_controller(cluster, servers)
        node.settings["unstable.feature.versions.enable"] = "true"
        format_with_kafka(tools, node, "--standalone", "--feature", "metadata.version=34")
        del node.settings["unstable.feature.versions.enable"]
        node.spawn()
        assert node.status_at_end(PATIENCE) != 0
        assert node.kind == "kafka" or node.said("formatted with metadata.version=34"), node.log_tail()
    return "the levels and users of kafka-storage apply, with dynamic and static voters; an unknown level stops the startup"


def update_feature(admin: Caller, name: str, level: int, upgrade_type: int = UPGRADE) -> set[int | str]:
    update = {"feature": name, "max_version_level": level, "upgrade_type": upgrade_type}
    return errors(admin.call("UpdateFeatures", 2, {"feature_updates": [update]}))


def unregister(admin: Caller, controller_id: int) -> set[int | str]:
    return errors(admin.call("UnregisterController", 0, {"controller_id": controller_id}))


def write_acl(host: str, permission: int = ALLOW) -> Acl:
    return Acl("User:*", Operation.WRITE, Kind.TOPIC, "t", permission_type=permission, host=host)


def has_format(node: Node, number: int) -> bool:
    return node.kind == "kafka" or f"format: {number}" in (node.data / "format.version").read_text()


def levels(servers: Servers) -> str:
    with new_cluster(servers) as cluster:
        node = add_controller(cluster, servers)
        node.settings |= AUTHORIZER | {"super.users": "User:ANONYMOUS"}
        node.format_options = ["--release-version", "4.3"]
        admin, range_acl = Caller(node.start().port), creation(write_acl("10.0.0.0/8"))

        def change(level: int, upgrade_type: int = UPGRADE) -> None:
            assert not update_feature(admin, "metadata.version", level, upgrade_type), level
            soon(f"metadata.version is {level}", lambda: levels_of(admin)[0] == level)

        assert levels_of(admin) == (30, 1)
        change(31)
        assert errors(admin.call("CreateAcls", 3, range_acl)) == {UNSUPPORTED_VERSION}
        change(30, SAFE_DOWNGRADE)
        assert has_format(node, 2), "a rollback must be possible below level 32"
        change(32)
        assert has_format(node, 4), "an older version would ignore ACLs for ranges"
        admin.must("CreateAcls", 3, range_acl)
        assert unregister(admin, 7) == {UNSUPPORTED_VERSION}
        assert update_feature(admin, "metadata.version", 31, SAFE_DOWNGRADE) == {INVALID_UPDATE_VERSION}
        change(33)
        assert (unregister(admin, 7), unregister(admin, 1)) == ({NOT_REGISTERED}, {INVALID_REQUEST})
        for level, upgrade_type in ((32, SAFE_DOWNGRADE), (34, UPGRADE)):
            assert update_feature(admin, "metadata.version", level, upgrade_type) == {INVALID_UPDATE_VERSION}, level
        assert levels_of(admin) == (33, 1) and not update_feature(admin, "share.version", 2)
        node.kill()
        assert levels_of(Caller(node.start().port)) == (33, 2)
    return "ranges need level 32 and unregistering level 33; neither level can be lowered"


def has_ipv6() -> bool:
    with contextlib.suppress(OSError), socket.create_server(("::1", 0), family=socket.AF_INET6):
        return True
    return False


@contextlib.contextmanager
def authorizing_node(servers: Servers) -> Iterator[Caller]:
    """A node that listens on both address families, with the topic `t`. Yields a client that may change ACLs."""
    with new_cluster(servers) as cluster:
        node = add_controller(cluster, servers)
        node.settings |= AUTHORIZER | {"allow.everyone.if.no.acl.found": "true", "advertised.listeners": node.settings["listeners"]}
        node.settings["listeners"] = str(node.settings["listeners"]).replace("PLAINTEXT://127.0.0.1", "PLAINTEXT://")
        admin = Caller(node.start().port)
        usual.create_topic(admin, "t")
        yield admin


def may_write(caller: Caller) -> bool:
    found = errors(caller.call("Produce", 9, usual.produce("t")))
    assert found <= {TOPIC_REFUSED}, found
    return not found


def ipv4_ranges(servers: Servers) -> str:
    with authorizing_node(servers) as admin:
        for host in ("", "10.0.0.0/33", "10.0.0/8", "/8", "example.com/8", "::/129", "::ffff:10.0.0.0/104"):
            assert errors(admin.call("CreateAcls", 3, creation(write_acl(host)))) == {INVALID_REQUEST}, host
        grant(admin, write_acl("127.0.1.0/24"), write_acl("127.000.001.070/28", DENY), write_acl("::/0", DENY))
        expected = {"127.0.0.255": False, "127.0.1.0": True, "127.0.1.63": True, "127.0.1.64": False, "127.0.1.79": False,
                    "127.0.1.80": True, "127.0.1.255": True, "127.0.2.0": False}
        found = {source: may_write(Caller(admin.port, source=source)) for source in expected}
        assert found == expected, found
        scripts = OwnScripts(f"127.0.0.1:{admin.port}")
        scripts.run("AclCommand", "--add", "--allow-principal", "User:*", "--allow-host", "127.0.2.0/31",
                    "--operation", "Write", "--topic", "t")
        soon("the range of kafka-acls applies", lambda: may_write(Caller(admin.port, source="127.0.2.0")))
        scripts.close()
    return "the first and last address are inside; a denied range beats an allowed one; invalid ranges are rejected"


def ipv6_ranges(servers: Servers) -> str:
    if not has_ipv6():
        raise Skipped("this machine has no IPv6 loopback address")
    with authorizing_node(servers) as admin:
        for acls, expected in (([write_acl("::/127")], True), ([write_acl("::2/127"), write_acl("0.0.0.0/0")], False),
                               ([write_acl("*"), write_acl("::/64", DENY)], False), ([write_acl("*"), write_acl("fd00::/8", DENY)], True)):
            grant(admin, *acls)
            assert may_write(Ipv6Caller(admin.port)) == expected, acls
            revoke(admin)
    return "ranges allow and deny ::1, and no IPv4 range contains it"


def voters_of(admin: Caller) -> set[int]:
    response = admin.call("DescribeQuorum", 2, {"topics": [{"topic_name": "__cluster_metadata", "partitions": [{}]}]})
    return set() if errors(response) else {voter["replica_id"] for voter in response["topics"][0]["partitions"][0]["current_voters"]}


def registered_at(node: Node) -> set[int]:
    response = Caller(node.port + 1).must("DescribeCluster", 2, {"endpoint_type": CONTROLLER_ENDPOINTS})
    return {controller["broker_id"] for controller in response["brokers"]}


def directory_id(node: Node) -> str:
    return (node.data / "meta.properties").read_text().partition("directory.id=")[2].split()[0]


def controllers(servers: Servers) -> str:
    only_millrace(servers, "Kafka starts only on formatted directories")
    with new_cluster(servers) as cluster:
        first, second, third, fourth = (add_controller(cluster, servers, node_id) for node_id in (1, 2, 3, 4))
        first.settings |= AUTO_JOIN
        admin, tools, scripts = Caller(first.start().port), kafka_tools(servers, first.bootstrap), OwnScripts(first.bootstrap)
        leader = first.settings["controller.quorum.bootstrap.servers"]
        for node in (second, third, fourth):
            node.settings |= AUTO_JOIN | {"controller.quorum.bootstrap.servers": leader}
        # The second has the first one's controller port on another address, and the third names two other nodes.
        second.settings["listeners"] = f"PLAINTEXT://{second.bootstrap},CONTROLLER://127.0.0.2:{first.port + 1}"
        third.settings["controller.quorum.bootstrap.servers"] = f"{leader},127.0.0.2:{first.port + 1}"
        format_with_kafka(tools, fourth, "--no-initial-controllers")
        for node in (second, third, fourth):
            node.start()
        until("all are registered voters", lambda: voters_of(admin) == registered_at(first) == {1, 2, 3, 4}, PATIENCE, *cluster.nodes)

        fourth.stop()
        removal = ["remove-controller", "-i", "4", f"--controller-directory-id={directory_id(fourth)}", "--unregister"]
        for runner in (tools, scripts):
            assert runner.run("MetadataQuorumCommand", *removal, "--dry-run").endswith("DRY RUN of unregistering KRaft controller 4\n")
        assert scripts.run("MetadataQuorumCommand", *removal).endswith("Unregistered KRaft controller 4\n")
        soon("a follower has applied it", lambda: registered_at(third) == {1, 2, 3})
        scripts.run("ClusterTool", "unregister-controller", "--id", "4", status=1)

        for runner in (tools, scripts):
            printed, _ = runner.outcome("ClusterTool", "unregister-controller", "--bootstrap-server", third.bootstrap, "--id", "3")
            assert printed == "Controller 3 is no longer registered.\n"
            soon("a running voter registers again", lambda: registered_at(first) == {1, 2, 3})
        assert scripts.run("ClusterTool", "api-versions").count("UnregisterController(94): 0 [usable: 0]") == 3

        output(paths.MILLRACE, "cluster", "decommission", 1, "--bootstrap-server", third.bootstrap)
        assert first.alive() and registered_at(third) == voters_of(Caller(third.port)) == {2, 3}
        third.kill()
        assert registered_at(third.start()) == {2, 3}
        scripts.close()
    return "unformatted controllers join; the tools unregister them, and a decommissioned leader stays unregistered"


def set_group_config(admin: Caller, name: str, value: object) -> set[int | str]:
    resource = {"resource_type": GROUP_RESOURCE, "resource_name": "g", "configs": [{"name": name, "value": str(value)}]}
    return errors(admin.call("IncrementalAlterConfigs", 1, {"resources": [resource]}))


def produce_errors(producer: Caller, value_bytes: int, codec: int) -> set[int | str]:
    data: Fields = {"name": "t", "partition_data": [{"records": batch([bytes(100), bytes(value_bytes)], codec=codec)}]}
    return errors(producer.call("Produce", 9, {"acks": -1, "timeout_ms": 30_000, "topic_data": [data]}))


def settings(servers: Servers) -> str:
    limit = "max.decompressed.message.bytes"
    scene = alone(servers)
    scene.node.settings = {name: value for name, value in scene.node.settings.items() if "oauthbearer.expected" not in name}
    scene.start({limit: 2000, "super.users": "User:admin;User:node;User:ANONYMOUS", "group.streams.assignors": "sticky",
                 "sasl.oauthbearer.allow.unverified.audience": "true", "sasl.oauthbearer.allow.unverified.issuer": "true"})
    assert takes(scene, scene.issuer.token("alice", aud="others", iss="others")) and not scene.node.said("is not set: tokens")

    admin = Caller(scene.node.port)
    usual.create_topic(admin, "t")
    overhead = 10  # of a record with its key
    assert not produce_errors(admin, 2000 - overhead, GZIP) and not produce_errors(admin, 5000, codec=0)
    assert produce_errors(admin, 2001 - overhead, GZIP) == {INVALID_RECORD}
    assert alter(admin, "t", {limit: 0}) == {INVALID_CONFIG} and not alter(admin, "t", {limit: 500_000})
    soon("the topic's limit applies", lambda: not produce_errors(admin, 400_000, GZIP))
    assert produce_errors(admin, 600_000, GZIP) == {INVALID_RECORD}

    month = 30 * 86_400_000
    assert errors(admin.call("IncrementalAlterConfigs", 1, usual.broker_setting("log.remote.copy.lag.ms", month))) == {INVALID_REQUEST}
    admin.must("IncrementalAlterConfigs", 1, usual.broker_setting("log.remote.copy.lag.ms", 1000))

    accepted = {"streams.assignor.name": "sticky", "streams.rack.aware.assignment.tags": "zone", "streams.num.warmup.replicas": 1,
                "consumer.assignor.offload.enable": "false"}
    for name, value in accepted.items():
        assert not set_group_config(admin, name, value), name
    for name, value in (("streams.assignor.name", "com.example.Assignor"), ("streams.num.warmup.replicas", 21)):
        assert set_group_config(admin, name, value) == {INVALID_CONFIG}, name
    return "the limit of a decompressed record is exact; the OAuth waivers and the streams settings are accepted"


def copy_lag(servers: Servers) -> str:
    only_millrace(servers, "Kafka needs a plugin for remote storage")
    root, forever = servers.directory / "store", 1 << 62
    root.mkdir()
    store = {"rsm.config.storage.backend.class": "FileSystemStorage", "rsm.config.storage.root": root}
    broker = servers.broker(settings=SETTINGS | store | {"log.remote.copy.lag.ms": forever})
    admin, unlimited = Caller(broker.port), TIERED | {"local.retention.bytes": -2}
    assert create(admin, "t", TIERED | {"remote.copy.lag.bytes": 2 << 20}) == {INVALID_CONFIG}
    assert create(admin, "t", TIERED | {"local.retention.ms": 1000}) == {INVALID_CONFIG}
    count = 600
    for topic in ("age", "size"):
        assert not create(admin, topic, unlimited)
        Ledger(broker.bootstrap, topic).write(count)

    def base_offset(topic: str, segment: int) -> int:
        return sorted(int(file.stem) for file in broker.directory.glob(f"{topic}-0/*.log"))[segment]

    def is_copied_before(topic: str, segment: int) -> bool:
        return offset(admin, topic, LATEST_TIERED) + 1 == base_offset(topic, segment)

    assert not alter(admin, "size", {"remote.copy.lag.bytes": (count - base_offset("size", 2)) * VALUE_BYTES})
    soon("the segments with enough bytes after them are copied", lambda: is_copied_before("size", 2))
    assert is_copied_before("age", 0)
    assert not alter(admin, "age", {"remote.copy.lag.ms": 60_000})  # the records are two hours old
    soon("all sealed segments are copied", lambda: is_copied_before("age", -1))
    assert is_copied_before("size", 2)
    return "segments wait for their age or for newer bytes; a lag above the local retention is rejected"


main(__doc__, {"formatted": formatted, "levels": levels, "ipv4-ranges": ipv4_ranges, "ipv6-ranges": ipv6_ranges, "controllers": controllers,
               "settings": settings, "copy-lag": copy_lag})
