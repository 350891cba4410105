"""The container image, laid out in a fresh Debian.

TEST_COMPOSE may name a directory with the examples that come with Apache Kafka's image."""

import contextlib
import os
import re
from pathlib import Path

import pytest
import yaml

import paths
from harness import http_client, network, run, wait_until
from tests.packaging import containers
from tests.packaging.containers import Service
from tests.packaging.version import VERSION_LINES

CONFIGURATIONS = paths.SCRIPTS / "harness/configurations"
MACHINES = list(range(1, 7))


def deployments():
    """Each is a list of services that run together."""
    yield [Service(["plain"], {})]
    for pattern in ("apache*.env", "testcontainers*.env"):
        files = sorted(CONFIGURATIONS.glob(pattern))
        assert files, f"no configuration matches {pattern}"
        for file in files:
            yield [Service(["broker", "c0ffee"], dict(re.findall(r"(?m)^(\w+)=(.*)$", file.read_text())))]
    if examples := os.environ.get("TEST_COMPOSE"):
        files = sorted(Path(examples).rglob("docker-compose.yml"))
        assert files, f"{examples} has no Compose file"
        yield from map(compose_services, files)


def compose_services(file):
    services = []
    for name, spec in yaml.safe_load(file.read_text())["services"].items():
        mounts = [volume.split(":") for volume in spec.get("volumes", [])]
        volumes = {inside: file.parent / outside for outside, inside, *_ in mounts}
        services.append(Service([spec.get("hostname", name), name], spec["environment"], volumes))
    return services


def wait_until_ready(container):
    def is_ready():
        response = http_client.request(container.http_address, "/readyz")
        return response.status == 200 and "Server started" in container.log.read_text()

    wait_until(is_ready, f"{container.name} is ready", retry_on=(OSError,))


def client_options(container):
    """Prefers a listener for other containers."""
    listeners = re.findall(r"(?m)^  listening .*?(\S+:\d+)( \(SSL\))?$", container.log.read_text())
    address, has_tls = min(listeners, key=lambda listener: listener[0].startswith("localhost"))
    options = ["--bootstrap-server", address]
    if has_tls:
        options += ["--command-property", "security.protocol=SSL", "ssl.endpoint.identification.algorithm="]
        for store, file in (("keystore", "kafka01.keystore.jks"), ("truststore", "kafka.truststore.jks")):
            password = (container.root / f"etc/kafka/secrets/kafka_{store}_creds").read_text().strip()
            options += [f"ssl.{store}.location=/etc/kafka/secrets/{file}", f"ssl.{store}.password={password}"]
    return options


def use_from_within(container):
    """As health checks and users do."""
    log = container.log.read_text()
    for text in ("Transitioning from RECOVERY to RUNNING", "Kafka Server started", "epoll"):
        assert text in log
    options = client_options(container)
    run(*container.within("/opt/kafka/bin/kafka-broker-api-versions.sh", *options))
    options += ["--topic", "t"]
    run(*container.within("kafka-topics", "--create", "--if-not-exists", *options))
    run(*container.within("kafka-console-producer.sh", *options), data="hello\n")
    consumer = ["kafka-console-consumer.sh", "--from-beginning", "--max-messages=1", "--group=g"]
    assert run(*container.within(*consumer, *options)).stdout == "hello\n"


@pytest.mark.isolated
@pytest.mark.needs("rootfs")
def test_containers_start_without_io_uring_or_root_and_serve_their_scripts(cleanup, directory):
    network.Network(MACHINES)
    image = containers.build_image(cleanup, directory)
    assert "production-lz4" in run(*containers.as_image_user(image), "millrace-bench", "list").stdout
    for number, services in enumerate(deployments()):
        own_directory = directory / f"deployment-{number}"
        own_directory.mkdir()
        with contextlib.ExitStack() as own_cleanup:
            started = containers.start(own_cleanup, own_directory, image, services)
            for container in started:
                wait_until_ready(container)
            use_from_within(started[-1])
            assert started[-1].stop()[0] == 0
    for program, line in VERSION_LINES.items():
        assert run(*containers.as_image_user(image), program, "--version").stdout == line
