"""With an authorizer, the HTTP port names topics, groups and users only to this machine and to authorized scrapers."""

import json

import pytest

import paths
from harness import BROKER, CONTROLLER, acls, messages, run, wait_until
from harness.acls import CLUSTER_NAME, Acl, Operation, ResourceType
from harness.http_port import FORBIDDEN, OK, UNAUTHORIZED, basic, expect, request
from harness.metrics import Metrics
from harness.secured_cluster import ADMIN, ALICE, BOB
from logins import SCRAM_512, Login

pytestmark = pytest.mark.usefixtures("millrace_only")

# It exists only in the network namespace of an isolated test.
OTHER_HOST = "10.77.0.2"
TOPIC, GROUP = "layoffs", "letters"
NAMES = (TOPIC, GROUP, ADMIN.user)
HIDDEN = "millrace_metrics_names_hidden"
NAMING_LABELS = {"topic", "consumergroup", "user", "client_software_name"}
UNAVAILABLE = 503
HTTPS = {"millrace.http.tls": True}
BY_CERTIFICATE = HTTPS | {
    "millrace.console.listener": "CERTIFIED",
    "listener.name.certified.ssl.client.auth": "required",
}


@pytest.fixture
def other_host():
    run("ip", "address", "add", OTHER_HOST, "dev", "lo")


def millrace(cluster, *words, **options):
    connection = ["-b", cluster.address("SECURED"), "--command-config", cluster.command_config()]
    return run(paths.MILLRACE, *words, *connection, **options)


def plant_names(cluster, tls=None):
    quota = messages.alter_quota("user", ADMIN.user, "producer_byte_rate", 1e9)
    cluster.admin.checked_call("AlterClientQuotas", 1, quota)
    cluster.admin.create_topic(TOPIC)
    millrace(cluster, "produce", TOPIC, data="a\nb\n")
    millrace(cluster, "consume", TOPIC, "--group", GROUP, "-n", "1")
    address = cluster.brokers[0].http_address
    wait_until(lambda: names_in(request(address, "/metrics", tls=tls).body) == set(NAMES), "the metrics have all names")


def names_in(text):
    return {name for name in NAMES if name in text}


def allow_scraping(cluster, *users, host="*"):
    describing = (Operation.DESCRIBE, ResourceType.CLUSTER, CLUSTER_NAME)
    acls.grant(cluster.admin, *(Acl(f"User:{user}", *describing, host=host) for user in users))


def remote(node, path="/metrics", headers=None, tls=None):
    return request(node.http_address, path, headers=headers, tls=tls, source=OTHER_HOST)


def password(login):
    return basic(login.user, login.password)


@pytest.mark.long
@pytest.mark.isolated
def test_another_host_without_credentials_gets_everything_but_names(secured_cluster, other_host):
    [node] = secured_cluster.start()
    plant_names(secured_cluster)
    local, anonymous = node.metrics(), remote(node)
    assert anonymous.status == OK and not names_in(anonymous.body)
    assert (local.values(HIDDEN), Metrics(anonymous.body).values(HIDDEN)) == ([0], [1])
    public = {name for name, labels in local.series() if not labels.keys() & NAMING_LABELS}
    assert public <= {name for name, _ in Metrics(anonymous.body).series()}

    for probe in ("/healthz", "/readyz"):
        expect(remote(node, probe), OK)
    expect(request(node.http_address, "/safe-to-stop"), UNAVAILABLE, TOPIC)
    assert remote(node, "/safe-to-stop") == (UNAVAILABLE, "503 Service Unavailable\n")
    proxied = request(node.http_address, "/metrics", headers={"X-Forwarded-For": OTHER_HOST})
    assert proxied.status == OK and not names_in(proxied.body)
    expect(remote(node, headers=password(ADMIN)), FORBIDDEN, "HTTPS")


@pytest.mark.long
@pytest.mark.isolated
def test_a_scraper_needs_valid_credentials_and_describe_on_the_cluster(secured_cluster, other_host):
    [node] = secured_cluster.start(settings=HTTPS)
    tls, scram = secured_cluster.tls(), Login.of("prometheus", SCRAM_512)
    secured_cluster.add_scram_user(scram)
    plant_names(secured_cluster)
    token = {"Authorization": f"Bearer {secured_cluster.issuer.token(ALICE.user)}"}
    accepted = [password(ALICE), password(scram), token]
    for headers in accepted:
        expect(remote(node, headers=headers, tls=tls), FORBIDDEN, "Describe on the cluster")

    allow_scraping(secured_cluster, ALICE.user, scram.user, host=OTHER_HOST)
    allow_scraping(secured_cluster, BOB.user, host=node.host)
    for headers in accepted:
        assert names_in(remote(node, headers=headers, tls=tls).body) == set(NAMES)
        expect(remote(node, "/safe-to-stop", headers, tls), UNAVAILABLE, TOPIC)
        expect(remote(node, headers=headers), FORBIDDEN, "HTTPS")
    expect(remote(node, headers=password(BOB), tls=tls), FORBIDDEN, "Describe on the cluster")
    assert not names_in(remote(node, tls=tls).body)

    wrong = [basic(user, "wrong") for user in (ALICE.user, scram.user, "nobody", "")]
    wrong += [{"Authorization": text} for text in ("Bearer a.b.c", "Bearer", "Basic !", "Negotiate YQ==")]
    for headers in wrong:
        assert remote(node, headers=headers, tls=tls) == (UNAUTHORIZED, "401 Unauthorized\n"), headers
    assert not names_in(remote(node, "/safe-to-stop", wrong[0], tls).body)
    node.wait_for_log(f"HTTP authentication failed.*peer={OTHER_HOST}")


@pytest.mark.long
@pytest.mark.isolated
def test_a_scraper_may_authenticate_with_a_certificate(secured_cluster, other_host):
    [node] = secured_cluster.start(settings=BY_CERTIFICATE)
    tls = secured_cluster.tls("/CN=prometheus")
    plant_names(secured_cluster, tls)
    expect(remote(node, tls=tls), FORBIDDEN, "User:CN=prometheus")
    allow_scraping(secured_cluster, "CN=prometheus")
    assert names_in(remote(node, tls=tls).body) == set(NAMES)


@pytest.mark.long
@pytest.mark.isolated
@pytest.mark.parametrize(("security", "wrong_status"), [("SASL_SSL/PLAIN", UNAUTHORIZED), ("SSL", OK)])
def test_a_separate_controller_serves_https_to_the_same_scraper(secured_cluster, other_host, security, wrong_status):
    secured_cluster.internal_security = security
    controller = secured_cluster.add(CONTROLLER)
    secured_cluster.add(BROKER)
    secured_cluster.start(settings=HTTPS)
    tls = secured_cluster.tls()
    expect(remote(controller, headers=password(ADMIN), tls=tls), OK, "activecontrollercount 1")
    expect(remote(controller, headers=basic(ADMIN.user, "wrong"), tls=tls), wrong_status)
    expect(remote(controller, "/healthz"), OK)


def test_the_bundle_and_the_load_generator_scrape_with_their_certificate(secured_cluster, directory):
    [node] = secured_cluster.start(settings=BY_CERTIFICATE)
    own = secured_cluster.authority.sign("client", "/CN=client", usage="client")
    client = ["--command-config", secured_cluster.command_config()]
    for setting in ("ssl.keystore.type=PEM", f"ssl.keystore.location={own}"):
        client += ["--command-property", setting]
    address = secured_cluster.address("SECURED")

    run(paths.MILLRACE, "cluster", "bundle", directory / "bundle", "-b", address, *client)
    assert "millrace_info" in (directory / "bundle/broker-1/metrics.txt").read_text()
    load = ["--rate", "100", "--warm-up", "0s", "--duration", "1s", "--json", "--quiet"]
    scraping = ["--broker-metrics", f"https://{node.http_address}"]
    report = json.loads(run(paths.BENCH, "run", *load, "--bootstrap", address, *client, *scraping).stdout)
    assert report["broker"]["cpu_seconds"] > 0
