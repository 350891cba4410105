"""The settings of listeners, sockets, connection limits and authentication have their effect."""

import contextlib
import subprocess
import time

from harness import BROKER, Connection, error_codes, record_batch, wait_until
from harness.connection import API_KEYS, HOST
from logins import Login

UNKNOWN_TOPIC, TOPIC_AUTHORIZATION_FAILED, INVALID_REQUEST = 3, 29, 42
BROKER_RESOURCE, SET, DELETE = 4, 0, 1
# Of a request from the client `test`, without tagged fields.
HEADER_BYTES = 14
# For a response that must not come.
SILENCE_SECONDS = 0.3
USER = Login.of("node")


def alter(connection, configs, broker="", api="IncrementalAlterConfigs"):
    entries = [{"name": name, "value": str(value)} for name, value in configs.items()]
    if api == "IncrementalAlterConfigs":
        for entry in entries:
            entry["config_operation"] = DELETE if configs[entry["name"]] is None else SET
    resource = {"resource_type": BROKER_RESOURCE, "resource_name": broker, "configs": entries}
    return error_codes(connection.call(api, 1, {"resources": [resource]}))


def is_served(connection, api="ApiVersions", version=0, request=b""):
    try:
        connection.call(api, version, request)
    except ConnectionError:
        return False
    return True


def served_of(node, count):
    with contextlib.ExitStack() as stack:
        return sum(is_served(stack.enter_context(node.connect())) for _ in range(count))


def sockets(port, state):
    command = ["ss", "-HtnmO", "state", state, "sport", "=", f":{port}"]
    return subprocess.check_output(command, text=True).splitlines()


def add_sasl_listener(node, port):
    controller = f",CONTROLLER://{HOST}:{node.controller_port}" if node.roles != BROKER else ""
    node.settings |= {
        "listeners": f"PLAINTEXT://{node.address},SASL_PLAINTEXT://{HOST}:{port}{controller}",
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
        "sasl.enabled.mechanisms": "PLAIN",
        "listener.name.sasl_plaintext.plain.sasl.jaas.config": USER.jaas([USER.user]),
    }


def start_with_sasl(cluster, settings):
    """Returns the port of the SASL listener."""
    node = cluster.add()
    port = cluster.reserve_port()
    add_sasl_listener(node, port)
    cluster.start(settings=settings)
    return port


def authenticate(connection, message):
    connection.call("SaslHandshake", 1, {"mechanism": "PLAIN"})
    return error_codes(connection.call("SaslAuthenticate", 1, {"auth_bytes": message}))


def test_connections_above_the_limit_take_no_descriptors(cluster):
    limit, leaving, waiting = 20, 10, 400
    [node] = cluster.start(settings={"max.connections": limit, "socket.listen.backlog.size": 2 * waiting})
    idle = node.descriptors()
    with contextlib.ExitStack() as stack:
        with node.paused():
            clients = [stack.enter_context(node.connect()) for _ in range(limit + waiting)]
        for client in clients[:leaving]:
            client.close()
        assert is_served(clients[limit + leaving // 2])
        assert node.descriptors() < idle + waiting // 4


def test_connection_limits_change_dynamically(cluster):
    [node] = cluster.start(settings={"quota.window.num": 2})

    def third_waits_until_the_limit_is_raised():
        with node.connect() as second, node.connect(timeout=SILENCE_SECONDS) as third:
            assert is_served(second)
            with contextlib.suppress(TimeoutError):
                return not is_served(third)
            assert not alter(admin, {"max.connections": None})
            third.socket.settimeout(second.socket.gettimeout())
            return not error_codes(third.receive())

    def seconds_for_20_connections():
        start = time.monotonic()
        assert served_of(node, 20) == 20
        return time.monotonic() - start

    with node.connect() as admin:
        assert not alter(admin, {"max.connections.per.ip": 3})
        wait_until(lambda: served_of(node, 6) == 2, "an address has three connections")
        assert not alter(admin, {"max.connections.per.ip.overrides": f"{HOST}:5"}, "1")
        wait_until(lambda: served_of(node, 6) == 4, "the override applies")
        assert not alter(admin, {"max.connections.per.ip.overrides": f"{HOST}:100"}, "1")
        assert not alter(admin, {"max.connections": 2})
        wait_until(third_waits_until_the_limit_is_raised, "the broker has two connections")
        assert not alter(admin, {"max.connection.creation.rate": 10})
        wait_until(lambda: seconds_for_20_connections() > 0.9, "the connections after a burst of ten are delayed")


def test_a_change_that_cannot_apply_or_locks_clients_out_is_rejected(cluster):
    [node] = cluster.start()
    listeners, protocols = (node.settings[name] for name in ("listeners", "listener.security.protocol.map"))
    of_all_brokers = [
        {"max.connections": 0},
        {"listener.name.plaintext.max.connections": 0},
        {"max.connection.creation.rate": 0},
        {"max.connections.per.ip": 0},
        {"max.connections.per.ip.overrides": "no-count"},
    ]
    of_one_broker = [
        {"listeners": "invalid"},
        {"listeners": f"{listeners},MORE://{HOST}:0", "listener.security.protocol.map": f"{protocols},MORE:PLAINTEXT"},
        {"listener.security.protocol.map": "PLAINTEXT:SSL,CONTROLLER:PLAINTEXT"},
        {"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:SSL"},
        {"sasl.kerberos.service.name": "other"},
    ]
    with node.connect() as admin:
        for api in ("IncrementalAlterConfigs", "AlterConfigs"):
            for broker, changes in (("", of_all_brokers), ("1", of_all_brokers + of_one_broker)):
                for change in changes:
                    assert alter(admin, change, broker, api) == {INVALID_REQUEST}, (api, broker, change)
        assert not alter(admin, {"listeners": listeners, "listener.security.protocol.map": f"{protocols},L:SSL"}, "1")
        assert not alter(admin, {"max.connections.per.ip": 0, "max.connections.per.ip.overrides": f"{HOST}:3"})
        wait_until(lambda: served_of(node, 6) == 2, "the allow list applies")
        assert alter(admin, {"max.connections.per.ip.overrides": None}) == {INVALID_REQUEST}
        assert alter(admin, {"max.connections.per.ip": 0}, api="AlterConfigs") == {INVALID_REQUEST}


def test_acls_apply_only_with_an_authorizer(cluster):
    authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    [node] = cluster.start()

    def metadata_errors():
        with node.connect() as connection:
            request = {"topics": [{"name": "t"}], "allow_auto_topic_creation": False}
            return error_codes(connection.call("Metadata", 12, request))

    assert metadata_errors() == {UNKNOWN_TOPIC}
    node.settings["authorizer.class.name"] = authorizer
    node.restart()
    assert metadata_errors() == {TOPIC_AUTHORIZATION_FAILED}


def test_a_controller_listener_serves_no_clients(cluster):
    node = cluster.add()
    listeners = f"PLAINTEXT://{node.address},OTHER://{HOST}:{node.controller_port}"
    cluster.start(
        settings={
            "listeners": listeners,
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,OTHER:PLAINTEXT",
            "controller.listener.names": "OTHER",
        }
    )
    for port, serves_clients in ((node.port, True), (node.controller_port, False)):
        with Connection(port) as connection:
            keys = {api["api_key"] for api in connection.call("ApiVersions", 0, {})["api_keys"]}
        assert (API_KEYS["Produce"] in keys, API_KEYS["Vote"] in keys) == (serves_clients, not serves_clients)


def test_sockets_have_the_configured_sizes(cluster):
    sizes = {"socket.receive.buffer.bytes": 30_000, "socket.send.buffer.bytes": 40_000}
    [node] = cluster.start(settings=sizes | {"socket.listen.backlog.size": 17})
    [listening] = sockets(node.port, "listening")
    assert listening.split()[1] == "17"
    with node.connect() as connection:
        assert is_served(connection)
        accepted = sockets(node.port, "established")[0]
    # The kernel doubles both sizes.
    assert ",rb60000," in accepted
    assert ",tb80000," in accepted


def test_requests_are_limited_before_and_after_authentication(cluster):
    port = start_with_sasl(cluster, {"socket.request.max.bytes": 2000, "sasl.server.max.receive.size": 500})

    def has_response(request_bytes, is_authenticated):
        with Connection(port) as connection:
            if is_authenticated:
                assert not authenticate(connection, USER.only_message())
            mechanism = "x" * (request_bytes - HEADER_BYTES - 2)
            return is_served(connection, "SaslHandshake", 1, {"mechanism": mechanism})

    assert [has_response(size, is_authenticated=False) for size in (500, 501)] == [True, False]
    assert [has_response(size, is_authenticated=True) for size in (2000, 2001)] == [True, False]


def test_each_authenticated_connection_is_counted(cluster):
    port = start_with_sasl(cluster, {})
    name = "kafka_server_socket_server_metrics_successful_authentication_total"
    [node] = cluster.nodes
    with Connection(port) as accepted, Connection(port) as rejected:
        assert not authenticate(accepted, USER.only_message())
        assert authenticate(rejected, b"\0node\0wrong")
    wait_until(lambda: node.metric(name) == 1, "one authentication is counted")


def test_a_failed_authentication_is_delayed(cluster):
    port = start_with_sasl(cluster, {"connection.failed.authentication.delay.ms": 600})
    with Connection(port) as connection:
        start = time.monotonic()
        assert authenticate(connection, b"\0node\0wrong")
        assert time.monotonic() - start >= 0.6


def test_delegation_tokens_expire_and_are_removed(cluster):
    hour = 3_600_000
    port = start_with_sasl(
        cluster,
        {
            "delegation.token.secret.key": "secret",
            "delegation.token.max.lifetime.ms": 5 * hour,
            "delegation.token.expiry.time.ms": 2 * hour,
            "delegation.token.expiry.check.interval.ms": 100,
        },
    )
    with Connection(port) as connection:

        def create(lifetime):
            return connection.call("CreateDelegationToken", 3, {"max_lifetime_ms": lifetime})

        def described():
            tokens = connection.call("DescribeDelegationToken", 3, {"owners": None})["tokens"]
            return {token["token_id"] for token in tokens}

        assert not authenticate(connection, USER.only_message())
        lasting = set()
        for requested, hours in ((-1, [2, 5]), (9 * hour, [2, 5]), (3 * hour, [2, 3]), (hour, [1, 1])):
            token = create(requested)
            ends = (token["expiry_timestamp_ms"], token["max_timestamp_ms"])
            assert [(end - token["issue_timestamp_ms"]) / hour for end in ends] == hours
            lasting.add(token["token_id"])
        assert not error_codes(create(1))
        lasting.add(create(-1)["token_id"])
        wait_until(lambda: described() == lasting, "only the expired token is removed")


def test_a_follower_uses_the_inter_broker_listener(cluster):
    leader, follower = cluster.add(), cluster.add(BROKER)
    port = cluster.reserve_port()
    add_sasl_listener(leader, port)
    add_sasl_listener(follower, cluster.reserve_port())
    cluster.start(settings={"sasl.mechanism.inter.broker.protocol": "PLAIN"})
    cluster.admin.create_topic("t", assignment=[[1, 2]], configs={"min.insync.replicas": 2})

    def replicates_with_sasl():
        with leader.connect() as connection:
            wait_until(lambda: not error_codes(connection.produce("t", 0, record_batch([b"x"]))), "both have a record")
        return bool(sockets(port, "established"))

    assert not replicates_with_sasl()
    for setting in ("inter.broker.listener.name", "security.inter.broker.protocol"):
        del follower.settings["inter.broker.listener.name"]
        follower.settings[setting] = "SASL_PLAINTEXT"
        follower.restart()
        assert replicates_with_sasl(), setting
