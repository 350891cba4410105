"""Settings, credentials and permissions of object stores, and what a node takes from its environment.

Every node has dummy credentials, only loopback endpoints, and no environment but what its test gives it."""

import json
import os
import re
import socket

import pytest

import error_lines
from harness import MIB, TIMEOUT, error_codes, messages, wait_until
from harness.connection import HOST
from harness.mock_bucket import Bucket
from harness.startup import add_standalone, starts
from logins import OAUTHBEARER, Login
from web_tokens import ISSUER, VALIDATOR

pytestmark = pytest.mark.usefixtures("millrace_only")

TOPIC = "t"
FOREIGN = "from-the-environment"
EARLIEST_LOCAL = -4
TIERING = {
    "remote.log.storage.system.enable": True,
    "remote.log.manager.task.interval.ms": 100,
    "remote.fetch.max.wait.ms": 30_000,
    "rlmm.config.remote.log.metadata.topic.num.partitions": 1,
}
IGNORED_SETTINGS = {
    "storage.s3.storage.class": "STANDARD_IA",
    "storage.s3.path.style.access.enabled": "false",
    "chunk.size": "1024",
    "upload.rate.limit.bytes.per.second": "2000000",
    "storage.gcs.bucket.name": "other",
    "storage.unheard.of": FOREIGN,
}


@pytest.fixture
def bucket(cluster):
    with Bucket(cluster.reserve_port()) as bucket:
        yield bucket


@pytest.fixture
def other_bucket(cluster):
    with Bucket(cluster.reserve_port()) as bucket:
        yield bucket


def s3(bucket):
    return {
        "storage.backend.class": "S3Storage",
        "storage.s3.bucket.name": "bucket",
        "storage.s3.region": "us-east-1",
        "storage.s3.endpoint.url": bucket.url,
        "storage.aws.access.key.id": "dummy",
        "storage.aws.secret.access.key": "dummy",
    }


def google(bucket):
    return {
        "storage.backend.class": "GcsStorage",
        "storage.gcs.bucket.name": "bucket",
        "storage.gcs.endpoint.url": bucket.url,
    }


def azure(bucket):
    return {
        "storage.backend.class": "AzureBlobStorage",
        "storage.azure.container.name": "bucket",
        "storage.azure.endpoint.url": bucket.url,
    }


def variables_for(bucket):
    endpoints = dict.fromkeys(["AWS_ENDPOINT_URL_S3", "GOOGLE_BASE_URL", "AZURE_STORAGE_ENDPOINT"], bucket.url)
    tokens = dict.fromkeys(["AWS_SESSION_TOKEN", "GOOGLE_BEARER_TOKEN", "AZURE_STORAGE_TOKEN"], FOREIGN)
    return endpoints | tokens | {"AWS_ALLOW_HTTP": "true"}


def add_node(cluster, plugin_settings, variables):
    node = add_standalone(cluster)
    node.settings |= TIERING | {f"rsm.config.{name}": value for name, value in plugin_settings.items()}
    node.prefix = ["env", "-i", *(f"{name}={value}" for name, value in variables.items())]
    return node


def start_with_topic(cluster, plugin_settings, variables):
    node = add_node(cluster, plugin_settings, variables)
    node.start()
    cluster.admin.create_topic(TOPIC, configs={"remote.storage.enable": True, "segment.bytes": MIB})
    return node


def write_segments(cluster, count):
    """Each record fills a segment."""
    for _ in range(count):
        cluster.admin.checked_call("Produce", 9, messages.produce(TOPIC, b"x" * 600_000))


def local_start_offset(cluster):
    request = {"replica_id": -1, "topics": [{"name": TOPIC, "partitions": [{"timestamp": EARLIEST_LOCAL}]}]}
    return cluster.admin.checked_call("ListOffsets", 8, request)["topics"][0]["partitions"][0]["offset"]


def can_read(cluster, offset):
    response = cluster.admin.call(
        "Fetch", 12, messages.fetch(TOPIC, offset, 1) | {"max_wait_ms": 30_000, "min_bytes": 1}
    )
    return not error_codes(response) and bool(response["responses"][0]["partitions"][0]["records"])


def check_copies_have_credential(cluster, bucket, other_bucket, credential):
    write_segments(cluster, 2)
    wait_until(lambda: bucket.keys("manifest") or other_bucket.requests, "a segment is copied")
    cluster.nodes[0].kill()
    assert not other_bucket.requests, "the endpoint of the environment is used"
    assert not [request for request in bucket.requests if credential not in request or FOREIGN in request]


@pytest.mark.parametrize(
    ("backend", "settings", "credential"),
    [
        (s3, {}, "Credential=dummy/"),
        (azure, {"storage.azure.sas.token": "sv=2020&sig=dummy"}, "sig=dummy"),
        (azure, {"storage.azure.account.name": "dummy", "storage.azure.account.key": "ZHVtbXk="}, "SharedKey dummy:"),
        (google, {"storage.gcs.credentials.json": '{"access_token": "dummy"}'}, "Bearer dummy"),
    ],
    ids=["s3", "azure-sas", "azure-key", "google"],
)
def test_the_settings_override_the_environment(cluster, bucket, other_bucket, backend, settings, credential):
    start_with_topic(cluster, backend(bucket) | settings, variables_for(other_bucket))
    check_copies_have_credential(cluster, bucket, other_bucket, credential)


def test_a_renewed_token_file_overrides_the_environment(cluster, bucket, other_bucket, directory):
    file = directory / "token.json"
    file.write_text(json.dumps({"access_token": "first"}))
    start_with_topic(cluster, google(bucket) | {"storage.gcs.credentials.path": file}, variables_for(other_bucket))
    file.write_text(json.dumps({"access_token": "renewed"}))
    check_copies_have_credential(cluster, bucket, other_bucket, "Bearer renewed")


def test_a_revoked_permission_is_distinguished_from_a_lost_object(cluster, bucket):
    cluster.expect_errors(*error_lines.FAILED_REMOTE_READ, *error_lines.LOST_REMOTE_OBJECT)
    node = start_with_topic(cluster, s3(bucket), {})
    write_segments(cluster, 3)
    wait_until(lambda: bucket.count("^HEAD .*manifest") >= 2, "two copies are verified")

    bucket.denies_reads = True
    stored, checks_before = dict(bucket.objects), bucket.count("^HEAD ")
    write_segments(cluster, 1)
    cluster.admin.alter_topic(TOPIC, {"local.retention.ms": 1})
    wait_until(lambda: bucket.count("^HEAD ") >= checks_before + 20, "several rounds are denied")
    assert local_start_offset(cluster) == 0, "a local segment was deleted while its copy could not be read"
    is_unchanged = stored == {key: body for key, body in dict(bucket.objects).items() if not key.endswith(".probe")}
    assert is_unchanged, f"the objects {sorted(stored)} have changed to {bucket.keys('')}"
    assert not node.log_lines("has lost"), "a revoked permission was taken for a lost object"

    lost = bucket.keys(".indexes")[-1]
    lost_content = bucket.objects.pop(lost)
    bucket.denies_reads = False
    wait_until(lambda: local_start_offset(cluster) >= 3, "the local retention proceeds")
    base_offsets = [int(key.rpartition("/")[2][:20]) for key in bucket.keys(".indexes")]
    assert base_offsets[:3] == [0, 1, 2], f"{lost} was not copied again"

    node.stop()
    node.settings["remote.log.manager.task.interval.ms"] = 30_000  # each round forgets which copies are lost
    second_copy = bucket.keys(".indexes")[1]
    bucket.objects[lost] = lost_content
    del bucket.objects[second_copy.removesuffix("indexes") + "log"]
    node.start()
    wait_until(lambda: can_read(cluster, 1), "the first copy is read when the second is lost")
    wait_until(lambda: not bucket.keys(".probe"), "no probe is left")


def test_ignored_plugin_settings_are_logged_without_their_values(cluster, bucket):
    node = add_node(cluster, s3(bucket) | IGNORED_SETTINGS, {})
    assert starts(node)
    log = node.log.read_text()
    assert sorted(re.findall(r"ignored tiered storage setting.*?rsm\.config\.([\w.]+)", log)) == sorted(
        IGNORED_SETTINGS
    )
    assert FOREIGN not in log


def test_unsupported_or_misspelled_plugin_settings_stop_the_startup(cluster, bucket, other_bucket):
    without_endpoint = s3(bucket) | {"storage.s3.endpoint.url": None}
    mistakes = [
        (s3(bucket), "storage.proxy.host", HOST),
        (s3(bucket), "key.prefx", "a/"),
        (s3(bucket), "key.prefix", "/a/"),
        (s3(bucket), "encryption.enable", "true"),
        (s3(bucket), "storage.aws.credentials.provider.class", "com.example.Own"),
        (without_endpoint, "storage.s3.endpoint.ulr", bucket.url),
        (without_endpoint, "s3.endpoint.url", bucket.url),
    ]
    for settings, name, value in mistakes:
        node = add_node(cluster, settings | {name: value}, variables_for(other_bucket))
        assert not starts(node), name
        assert f"rsm.config.{name} " in node.log.read_text()


def test_a_failed_request_for_the_jwks_names_the_proxy_of_the_environment(cluster, bucket):
    proxy, key_server = (f"{HOST}:{cluster.reserve_port()}" for _ in range(2))
    node = add_node(cluster, s3(bucket), {"HTTP_PROXY": f"http://{proxy}"})
    node.settings |= {
        "listeners": f"SASL_PLAINTEXT://{node.address}",
        "inter.broker.listener.name": "SASL_PLAINTEXT",
        "sasl.enabled.mechanisms": OAUTHBEARER,
        "sasl.mechanism.inter.broker.protocol": OAUTHBEARER,
        "listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config": Login.of("", OAUTHBEARER).jaas(),
        "listener.name.sasl_plaintext.oauthbearer.sasl.server.callback.handler.class": VALIDATOR,
        "sasl.oauthbearer.jwks.endpoint.url": f"https://{key_server}/keys",
        "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms": 100,
        "sasl.oauthbearer.expected.issuer": ISSUER,
    }
    assert not starts(node)
    assert f"proxy {proxy}" in node.log.read_text()


def test_a_service_manager_in_the_abstract_namespace_is_notified(cluster, bucket):
    name = f"millrace-test-{os.getpid()}"
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(f"\0{name}")
        manager.settimeout(TIMEOUT)
        node = add_node(cluster, s3(bucket), {"NOTIFY_SOCKET": f"@{name}"})
        node.spawn()
        assert manager.recv(100).strip() == b"READY=1"
        node.stop()
        assert manager.recv(100).strip() == b"STOPPING=1"
