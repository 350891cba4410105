"""The pods of the Helm chart with TLS, SCRAM and ACLs, on a real Kubernetes."""

import contextlib
import socket
import ssl

import pytest

from certificates import Authority
from harness import TIMEOUT, wait_until
from harness.http_port import OK, basic, expect, request
from tests.packaging.chart_release import AS_ADMIN, FIRST, NAME, NODE_PORT, ON_KUBERNETES
from tests.packaging.containers import HTTP_PORT
from tests.packaging.helm_chart import LOAD_BALANCER, NAMESPACE, SASL, TLS

pytestmark = [pytest.mark.long, *ON_KUBERNETES]

CONTROLLER = f"{NAME}-controller-0"
DOMAIN = f"{NAMESPACE}.svc"
PASSWORDS = {"admin": " a\"b'c\\n,d=e];${dir:/x:y} $(id) `&*#é\\", "shop": 'x",password=y]\\ ü'}


def certificate(authority, name, hosts):
    """The files of a TLS secret."""
    authority.sign(name, "/CN=millrace", ",".join(f"DNS:{host}" for host in hosts))
    files = {"tls.crt": f"{name}.pem", "tls.key": f"{name}.key", "ca.crt": "ca.pem"}
    return {key: (authority.directory / file).read_text() for key, file in files.items()}


def node_certificate(authority, name):
    hosts = [f"*.{NAME}.{DOMAIN}", f"*.{NAME}-controller.{DOMAIN}", f"{NAME}-bootstrap.{DOMAIN}"]
    return certificate(authority, name, hosts)


def renew_certificate(release, authority):
    renewed = node_certificate(authority, "renewed")
    release.update_secret("certificate", renewed)
    addresses = [(release.address(pod), 9093 if "controller" in pod else 9092) for pod in release.pods()]

    def all_have_it():
        served = {ssl.PEM_cert_to_DER_cert(ssl.get_server_certificate(address)) for address in addresses}
        return served == {ssl.PEM_cert_to_DER_cert(renewed["tls.crt"])}

    wait_until(all_have_it, "every pod has the renewed certificate", backoff=0.5)


def failure_as(release, user, password, *arguments):
    """The error message of a command with these credentials."""
    escaped = password.replace("\\", "\\\\").replace('"', '\\"')
    module = "org.apache.kafka.common.security.scram.ScramLoginModule"
    jaas = f'sasl.jaas.config={module} required username="{user}" password="{escaped}";'
    return release.execute(FIRST, "millrace", *arguments, *AS_ADMIN, "--command-property", jaas, status=1)


def check_access_is_restricted(release):
    denied = failure_as(release, "shop", PASSWORDS["shop"], "topic", "delete", "orders")
    assert "permission" in denied or "authorized" in denied, denied
    for address in (f"{CONTROLLER}.{NAME}-controller.{DOMAIN}:9093", f"{FIRST}.{NAME}.{DOMAIN}:9095"):
        refused = failure_as(release, "admin", PASSWORDS["shop"], "topic", "list", "-b", address)
        assert "authentication" in refused.lower()


def check_no_password_is_visible(release, pod):
    files = release.execute(pod, "cat", "/proc/1/cmdline", "/proc/1/environ", "/mnt/shared/config/server.properties")
    for text in (files, release.log(pod), release.log(pod, "configure")):
        assert not any(password[:4] in text for password in PASSWORDS.values()), f"{pod} shows a password"


def check_names_need_credentials(release, authority):
    tls = ssl.create_default_context(cafile=authority.certificate)
    tls.check_hostname = False
    for pod in (FIRST, CONTROLLER):
        address = f"{release.address(pod)}:{HTTP_PORT}"
        anonymous = request(address, "/metrics", source="")
        assert anonymous.status == OK and "orders" not in anonymous.body
        scraped = request(address, "/metrics", headers=basic("admin", PASSWORDS["admin"]), tls=tls, source="")
        expect(scraped, OK, "orders" if pod == FIRST else "kafka_controller_")


def allow_orders(release, principal):
    release.admin(f"acl add {principal} read,write topic orders")
    release.admin(f"acl add {principal} read group billing")


def test_a_secured_cluster_serves_a_client_through_a_renewal_restarts_a_lost_volume_and_scaling(release, directory):
    balancing = {"enable": True, "delay.ms": 1000, "disk.limit.percent": 100}
    controller_config = {f"millrace.auto.balance.{name}": value for name, value in balancing.items()}
    values = {
        "brokers": {"count": 5},
        "controllers": {"dedicated": True, "config": controller_config},
        "tls": TLS,
        "sasl": SASL,
        "rack": {"enabled": True, "from": "pod"},
        "podLabels": {"topology.kubernetes.io/zone": "zone-1"},  # Kubernetes sets it from 1.35 on
        "external": LOAD_BALANCER | {"tlsSecretName": "public"},
    }
    voters = [9000, 9001, 9002]
    private, public = Authority(directory / "private"), Authority(directory / "public", "Public CA")
    release.set_secret("certificate", node_certificate(private, "nodes"))
    release.set_secret("public", certificate(public, "brokers", ["*.example.test"]))
    release.set_secret("users", {"admin": PASSWORDS["admin"] + "\r\n", "shop": PASSWORDS["shop"]})
    release.install(values)
    assert set(release.wait_for_members(5, voters, CONTROLLER)) == {"zone-1"}
    for pod in release.pods():
        assert "WARN millrace::config" not in release.log(pod), f"{pod} warns about its settings"
    release.admin("topic create orders -p 10")
    check_access_is_restricted(release)
    check_names_need_credentials(release, private)
    allow_orders(release, "User:shop")
    client = {
        "bootstrap.servers": "lb-0.example.test:9094",
        "security.protocol": "SASL_SSL",
        "sasl.mechanism": "SCRAM-SHA-512",
        "ssl.ca.location": str(public.certificate),
        "sasl.username": "shop",
        "sasl.password": PASSWORDS["shop"],
    }
    with release.outside_client(client):
        renew_certificate(release, private)
        release.kubectl("delete", "pod", FIRST, CONTROLLER)
        release.wait_until_ready()
        release.lose_volumes(CONTROLLER)
        release.wait_until_ready()
        release.wait_for_members(5, voters)
        assert release.upgrade({"brokers": {"count": 6}}) == [], "scaling restarted pods"
        release.wait_for_replica(5)
    for pod in release.pods():
        check_no_password_is_visible(release, pod)


def test_nodes_change_their_user_under_load_and_replace_a_volume_without_the_first_user(release):
    sasl = SASL | {"mechanism": "SCRAM-SHA-256"}
    values = {"sasl": sasl, "external": {"enabled": True}}
    password = PASSWORDS["shop"]  # librdkafka would trim the other one
    client = NODE_PORT | {
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": "SCRAM-SHA-256",
        "sasl.username": "admin",
        "sasl.password": password,
    }
    release.set_secret("users", {"admin": password})
    release.install(values)
    release.wait_for_members(3)
    release.admin("topic create orders -p 6")
    with release.outside_client(client):
        release.update_secret("users", {"admin": password, "next": PASSWORDS["admin"]})
        wait_until(lambda: "next" in release.execute(FIRST, "ls", "/etc/millrace/users"), "the pod has it", backoff=2)
        release.admin("user set next -m SCRAM-SHA-256 --password-file /etc/millrace/users/next")
        assert len(release.upgrade({"acls": {"superUsers": ["User:admin", "User:next"]}})) == 3
        assert len(release.upgrade({"sasl": sasl | {"nodeUser": "next"}})) == 3
    release.admin("user delete admin")
    release.lose_volumes(FIRST)
    release.wait_until_ready()
    release.wait_for_members(3)


def check_certificate_is_required(authority, address):
    context = ssl.create_default_context(cafile=authority.certificate)
    context.check_hostname = False
    with (
        context.wrap_socket(socket.create_connection(address, TIMEOUT)) as anonymous,
        contextlib.suppress(ssl.SSLError),
    ):
        assert anonymous.recv(1) == b""


def test_every_port_requires_a_certificate_and_an_empty_controller_creates_no_second_cluster(release, directory):
    values = {
        "config": {"millrace.io": "io_uring"},
        "brokers": {"count": 1},
        "controllers": {"count": 1, "dedicated": True},
        "clusterDomain": "cluster.local",
        "podSecurityContext": {"seccompProfile": {"type": "Unconfined"}},
        "acls": {"enabled": True},
        "tls": TLS | {"clientAuth": "required", "subject": "CN=millrace"},
        "external": LOAD_BALANCER | {"host": "lb-{id}.example.test"},
    }
    release.enforce_pod_security("privileged")
    authority = Authority(directory / "private")
    hosts = [f"*.{NAME}.{DOMAIN}.cluster.local", f"*.{NAME}-controller.{DOMAIN}.cluster.local", "*.example.test"]
    release.set_secret("certificate", certificate(authority, "nodes", hosts))
    release.install(values)
    release.wait_for_members(1, [9000])
    release.admin("topic create orders")
    allow_orders(release, "User:CN=shop")
    key = str(authority.sign("shop", "/CN=shop", usage="client"))
    client = {
        "bootstrap.servers": "lb-0.example.test:9094",
        "security.protocol": "SSL",
        "ssl.key.location": key,
        "ssl.certificate.location": key,
        "ssl.ca.location": str(authority.certificate),
    }
    with release.outside_client(client):
        check_certificate_is_required(authority, (release.address(CONTROLLER), 9093))
        for port in (9092, 9094, 9095):
            check_certificate_is_required(authority, (release.address(FIRST), port))
    release.lose_volumes(CONTROLLER)
    release.wait_for_log(CONTROLLER, "not creating a cluster")
