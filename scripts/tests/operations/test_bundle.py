"""`millrace cluster bundle` collects what it can, and no secret or record."""

import base64
import json
import os
import socket
import stat
import subprocess

import pytest

import paths
from harness import BROKER, COMBINED, CONTROLLER, TIMEOUT, error_codes, produce_request, record_batch, wait_until
from harness.connection import HOST, PRODUCE_VERSION
from logins import SECRET_MARK, Login

INCOMPLETE = 3
ADMIN, GUEST = Login.of("admin"), Login.of("guest")
BROKER_PARTS = {"configs.json", "log-dirs.json", "metrics.txt", "status.json"}
PLANTED = {
    "ssl.key.password": SECRET_MARK,
    "delegation.token.secret.key": SECRET_MARK,
    "millrace.console.schema.registry.basic.auth.user.info": f"user:{SECRET_MARK}",
    "sasl.oauthbearer.token.endpoint.url": f"https://user:{SECRET_MARK}@idp.invalid/token",
    "sasl.oauthbearer.jwks.endpoint.url": f"https://idp.invalid/keys?key={SECRET_MARK}",
    "sasl.oauthbearer.expected.issuer": f"https://user:a/{SECRET_MARK}@idp.invalid",
    "millrace.console.schema.registry.url": f"https://registry.invalid/{SECRET_MARK}",
    "sasl.oauthbearer.scope": ADMIN.jaas(),
    "rsm.config.aws.secret.access.key": SECRET_MARK,
    "some.plugin.credential": SECRET_MARK,
}


def millrace(*words, status=0, environment=None):
    command = [paths.MILLRACE, *map(str, words)]
    result = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT, env=environment)
    assert result.returncode == status, result
    return result


def read(bundle, part):
    return json.loads((bundle / part).read_text())


def assert_no_secret(bundle):
    secret = SECRET_MARK.encode()
    for file in filter(os.path.isfile, bundle.rglob("*")):
        for form in (secret, secret.hex().encode(), base64.b64encode(secret).rstrip(b"=")):
            assert form not in file.read_bytes(), file


def start_with_users(cluster, roles=COMBINED):
    """Returns the node, and for each user the options of a command. Its plaintext listener is for a super user."""
    node = cluster.add(roles)
    address = f"{HOST}:{cluster.reserve_port()}"
    controller = f",CONTROLLER://{HOST}:{node.controller_port}" if CONTROLLER in roles else ""
    node.settings["listeners"] = f"PLAINTEXT://{node.address},SASL://{address}{controller}"
    settings = {
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SASL:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
        "sasl.enabled.mechanisms": "PLAIN",
        "listener.name.sasl.plain.sasl.jaas.config": ADMIN.jaas([ADMIN.user, GUEST.user]),
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:admin;User:ANONYMOUS",
    }
    cluster.start(shards=1, settings=settings | PLANTED)
    options = {}
    for login in (ADMIN, GUEST):
        file = cluster.directory / f"{login.user}.properties"
        file.write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config={login.jaas()}\n")
        options[login.user] = ["-b", address, "--command-config", file]
    return node, options


def test_a_bundle_has_no_secret_and_no_record(cluster):
    node, options = start_with_users(cluster)
    cluster.admin.create_topic("orders", configs={"retention.ms": 86_400_000})
    cluster.admin.alter_brokers({"another.plugin.credential": SECRET_MARK})
    with node.connect() as connection:
        request = produce_request("orders", {0: record_batch([SECRET_MARK.encode()])})
        assert not error_codes(connection.call("Produce", PRODUCE_VERSION, request))
    bundle = cluster.directory / "bundle"
    with socket.create_server((HOST, 0)) as proxy:
        proxied = os.environ | {"ALL_PROXY": f"http://{HOST}:{proxy.getsockname()[1]}", "NO_PROXY": "", "no_proxy": ""}
        result = millrace("cluster", "bundle", bundle, *options["admin"], environment=proxied)
        proxy.setblocking(False)
        with pytest.raises(BlockingIOError):
            proxy.accept()

    assert result.stdout == f"{bundle}\n" and stat.S_IMODE(bundle.stat().st_mode) == stat.S_IRWXU
    assert {file.name for file in (bundle / "broker-1").iterdir()} == BROKER_PARTS
    assert read(bundle, "bundle.json")["missing"] == {}
    assert read(bundle, "status.json")["brokers"][0]["id"] == 1
    assert read(bundle, "topic-configs.json")["orders"] == {"retention.ms": "86400000"}
    assert read(bundle, "broker-1/log-dirs.json")[0]["replica_bytes"]["orders-0"] > 0
    assert "millrace_info" in (bundle / "broker-1/metrics.txt").read_text()
    configs = read(bundle, "broker-1/configs.json")
    assert configs["listeners"]["value"] == node.settings["listeners"]
    assert configs["sasl.oauthbearer.token.endpoint.url"]["value"] == "[hidden]"
    assert_no_secret(bundle)
    assert "exists" in millrace("cluster", "bundle", bundle, *options["admin"], status=1).stderr


def test_a_missing_permission_is_noted(cluster):
    _, options = start_with_users(cluster)
    cluster.admin.create_topic("orders")
    millrace("acl", "add", "User:guest", "describe", "cluster", "kafka-cluster", *options["admin"])
    bundle = cluster.directory / "bundle"
    millrace("cluster", "bundle", bundle, *options["guest"], status=INCOMPLETE)
    missing = read(bundle, "bundle.json")["missing"]
    assert missing["broker-1/configs.json"] == "User:guest is not authorized for DescribeConfigs on the cluster"
    assert "orders" in missing["a topic"]
    assert read(bundle, "broker-1/status.json")["version"]


def test_a_broker_that_is_down_is_noted(cluster):
    cluster.add()
    cluster.add(BROKER)
    running, killed = cluster.start(shards=1)
    cluster.admin.create_topic("orders", assignment=[[1, 2]])
    killed.kill()
    wait_until(lambda: cluster.admin.isr("orders") == {running.id}, "the killed broker leaves the ISR")
    bundle = cluster.directory / "bundle"
    result = millrace("cluster", "bundle", bundle, "-b", cluster.bootstrap, status=INCOMPLETE)
    assert "broker-2 is missing" in result.stderr
    assert list(read(bundle, "bundle.json")["missing"]) == ["broker-2"]
    assert {file.name for file in (bundle / "broker-1").iterdir()} == BROKER_PARTS
    assert not read(bundle, "status.json")["is_healthy"]


@pytest.mark.long
def test_a_controller_without_a_broker_has_its_configs_and_metrics(cluster):
    controller = cluster.add(CONTROLLER)
    cluster.add(BROKER)
    cluster.start(shards=1, settings=PLANTED)
    bundle = cluster.directory / "bundle"
    millrace("cluster", "bundle", bundle, "-b", cluster.bootstrap)
    assert read(bundle, "controller-1/configs.json")["process.roles"]["value"] == CONTROLLER
    assert "activecontrollercount 1" in (bundle / "controller-1/metrics.txt").read_text()
    assert_no_secret(bundle)

    controller.stop()
    bundle = cluster.directory / "without-quorum"
    millrace("cluster", "bundle", bundle, "-b", cluster.bootstrap, status=INCOMPLETE)
    assert "controllers" in read(bundle, "bundle.json")["missing"]


def test_a_controller_with_other_security_settings_is_noted(cluster):
    cluster.add(CONTROLLER)
    _, options = start_with_users(cluster, BROKER)
    bundle = cluster.directory / "bundle"
    millrace("cluster", "bundle", bundle, *options["admin"], status=INCOMPLETE)
    [(part, reason)] = read(bundle, "bundle.json")["missing"].items()
    assert part == "controllers" and "does not use SASL" in reason
    assert_no_secret(bundle)
