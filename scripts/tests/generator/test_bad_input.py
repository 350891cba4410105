"""A mistake in the generator's input gives one line that names the cause, and leaves no topic."""

import socket

import pytest

from certificates import Authority
from harness.connection import HOST
from logins import SCRAM_512, SECRET_MARK, Login
from tests.generator.generator import SMALL, Worker, complete_report, driving, new_secret, run_generator
from tests.generator.production import Production

pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def cluster(new_module_cluster):
    return new_module_cluster(Production).start_nodes()


def assert_refused(cluster, arguments, *causes):
    result = run_generator("run", "production-lz4", *arguments, "--duration", "1s")
    assert result.returncode in (1, 2) and not result.stdout
    [line] = result.stderr.lower().splitlines()
    assert [cause for cause in causes if cause not in line] == [], line
    cluster.wait_until_no_topic_is_left()


def assert_serves_a_run(cluster, worker, secret):
    complete_report("production-lz4", *cluster.by_plaintext(), *SMALL, *secret, *driving(worker), "--duration", "1s")


def test_an_unreachable_worker_is_named(cluster, directory):
    secret = new_secret(directory / "secret")
    with Worker(cluster, HOST, secret) as worker, socket.socket() as not_listening:
        not_listening.bind((HOST, 0))
        unreachable = f"{HOST}:{not_listening.getsockname()[1]}"
        workers = ["--workers", f"{worker.address},{unreachable}"]
        assert_refused(cluster, [*cluster.by_plaintext(), *secret, *workers], "worker", unreachable)
        assert_serves_a_run(cluster, worker, secret)


def test_a_worker_refuses_another_secret(cluster, directory):
    secret, other = new_secret(directory / "secret"), new_secret(directory / "other")
    with Worker(cluster, HOST, secret) as worker:
        assert_refused(cluster, [*cluster.by_plaintext(), *other, *driving(worker)], "secret", worker.address)
        assert_serves_a_run(cluster, worker, secret)


def test_a_wrong_password_is_reported(cluster):
    setting = f"sasl.jaas.config={Login(SCRAM_512, 'alice', f'{SECRET_MARK}-wrong').jaas()}"
    assert_refused(cluster, [*cluster.by_sasl(), "--command-property", setting], "authentication")


def test_an_untrusted_certificate_is_reported(cluster, directory):
    setting = f"ssl.truststore.location={Authority(directory, 'Another CA').certificate}"
    assert_refused(cluster, [*cluster.by_sasl(), "--command-property", setting], "certificate")


@pytest.mark.parametrize(
    ("content", "causes"),
    [("", []), ('{"city": "Bern"}\n{"city": "Zürich"}\n', ["line 2", "utf-8"])],
    ids=["empty", "malformed"],
)
def test_a_bad_payload_file_is_named(cluster, directory, content, causes):
    file = directory / "payload.jsonl"
    file.write_text(content, encoding="latin-1")
    assert_refused(cluster, [*cluster.by_plaintext(), "--payload-lines", file], file.name, *causes)
