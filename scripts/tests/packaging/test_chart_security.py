"""The pods of the Helm chart with TLS, SCRAM and ACLs, in a stand-in for Kubernetes."""

import contextlib
import socket
import ssl
from pathlib import Path

import pytest

from certificates import Authority
from harness import TIMEOUT, wait_until
from tests.packaging.chart_release import (
    AS_ADMIN,
    CONFIG,
    FIRST,
    NAME,
    NODE_PORT,
    admin,
    drain,
    is_in_an_isr,
    lose_volume,
    outside_client,
    replace_volume,
    wait_for_log,
    wait_for_members,
)
from tests.packaging.helm_chart import LOAD_BALANCER, NAMESPACE, SASL, TLS, render

pytestmark = [pytest.mark.long, pytest.mark.isolated, pytest.mark.needs("helm", "rootfs")]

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


def renew_certificate(kubernetes, authority):
    renewed = node_certificate(authority, "renewed")
    kubernetes.set_secret("certificate", renewed)
    addresses = [(pod.address, 9093 if "controller" in pod.name else 9092) for pod in kubernetes.pods.values()]

    def all_have_it():
        served = {ssl.PEM_cert_to_DER_cert(ssl.get_server_certificate(address)) for address in addresses}
        return served == {ssl.PEM_cert_to_DER_cert(renewed["tls.crt"])}

    wait_until(all_have_it, "every pod has the renewed certificate", backoff=0.5)


def failure_as(pod, user, password, *arguments):
    """The error message of a command with these credentials."""
    escaped = password.replace("\\", "\\\\").replace('"', '\\"')
    module = "org.apache.kafka.common.security.scram.ScramLoginModule"
    jaas = f'sasl.jaas.config={module} required username="{user}" password="{escaped}";'
    return pod.container.execute("millrace", *arguments, *AS_ADMIN, "--command-property", jaas, status=1)


def check_access_is_restricted(pod):
    denied = failure_as(pod, "shop", PASSWORDS["shop"], "topic", "delete", "orders")
    assert "permission" in denied or "authorized" in denied, denied
    for address in (f"{CONTROLLER}.{NAME}-controller.{DOMAIN}:9093", f"{FIRST}.{NAME}.{DOMAIN}:9095"):
        refused = failure_as(pod, "admin", PASSWORDS["shop"], "topic", "list", "-b", address)
        assert "authentication" in refused.lower()


def check_no_password_is_visible(pod):
    process = Path(f"/proc/{pod.container.first_process()}")
    logs = {pod.container.log, *pod.directory.glob("*.log")}
    for file in (process / "cmdline", process / "environ", pod.volumes["config"] / "server.properties", *logs):
        assert not any(password[:4] in file.read_text() for password in PASSWORDS.values()), f"{file} has a password"


def allow_orders(pod, principal):
    admin(pod, f"acl add {principal} read,write topic orders")
    admin(pod, f"acl add {principal} read group billing")


def test_a_secured_cluster_serves_a_client_through_a_renewal_a_drain_a_lost_volume_and_scaling(kubernetes, directory):
    balancing = {"enable": True, "delay.ms": 1000, "disk.limit.percent": 100}
    controller_config = {f"millrace.auto.balance.{name}": value for name, value in balancing.items()}
    values = {
        "config": CONFIG,
        "brokers": {"count": 5},
        "controllers": {"dedicated": True, "config": controller_config},
        "tls": TLS,
        "sasl": SASL,
        "rack": {"enabled": True, "from": "pod"},
        "external": LOAD_BALANCER | {"tlsSecretName": "public"},
    }
    voters, pods = [9000, 9001, 9002], kubernetes.pods
    private, public = Authority(directory / "private"), Authority(directory / "public", "Public CA")
    kubernetes.set_secret("certificate", node_certificate(private, "nodes"))
    kubernetes.set_secret("public", certificate(public, "brokers", ["*.example.test"]))
    kubernetes.set_secret("users", {"admin": PASSWORDS["admin"] + "\r\n", "shop": PASSWORDS["shop"]})
    kubernetes.apply(render(values))
    wait_for_members(pods[CONTROLLER], 5, voters)
    for pod in pods.values():
        assert "WARN millrace::config" not in pod.container.log.read_text(), f"{pod.name} warns about its settings"
    admin(pods[FIRST], "topic create orders -p 10")
    check_access_is_restricted(pods[FIRST])
    allow_orders(pods[FIRST], "User:shop")
    client = {
        "bootstrap.servers": "lb-0.example.test:9094",
        "security.protocol": "SASL_SSL",
        "sasl.mechanism": "SCRAM-SHA-512",
        "ssl.ca.location": str(public.certificate),
        "sasl.username": "shop",
        "sasl.password": PASSWORDS["shop"],
    }
    with outside_client(kubernetes, client):
        renew_certificate(kubernetes, private)
        drain(kubernetes)
        replace_volume(kubernetes, CONTROLLER)
        wait_for_members(pods[FIRST], 5, voters)
        assert kubernetes.apply(render(values | {"brokers": {"count": 6}})) == [], "scaling restarted pods"
        wait_until(lambda: is_in_an_isr(pods[FIRST], 5), "the new broker gets a replica", 2 * TIMEOUT, backoff=2)
    for pod in pods.values():
        check_no_password_is_visible(pod)


def test_nodes_change_their_user_under_load_and_replace_a_volume_without_the_first_user(kubernetes):
    sasl = SASL | {"mechanism": "SCRAM-SHA-256"}
    values = {"config": CONFIG, "sasl": sasl, "external": {"enabled": True}}
    password = PASSWORDS["shop"]  # librdkafka would trim the other one
    client = NODE_PORT | {
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": "SCRAM-SHA-256",
        "sasl.username": "admin",
        "sasl.password": password,
    }
    pods = kubernetes.pods
    kubernetes.set_secret("users", {"admin": password})
    kubernetes.apply(render(values))
    wait_for_members(pods[FIRST], 3, [0, 1, 2], has_racks=False)
    admin(pods[FIRST], "topic create orders -p 6")
    with outside_client(kubernetes, client):
        kubernetes.set_secret("users", {"admin": password, "next": PASSWORDS["admin"]})
        admin(pods[FIRST], "user set next -m SCRAM-SHA-256 --password-file /etc/millrace/users/next")
        values |= {"acls": {"superUsers": ["User:admin", "User:next"]}}
        assert len(kubernetes.apply(render(values))) == 3
        assert len(kubernetes.apply(render(values | {"sasl": sasl | {"nodeUser": "next"}}))) == 3
    admin(pods[FIRST], "user delete admin")
    replace_volume(kubernetes, FIRST)
    wait_for_members(pods[FIRST], 3, [0, 1, 2], has_racks=False)


def check_certificate_is_required(authority, address):
    context = ssl.create_default_context(cafile=authority.certificate)
    context.check_hostname = False
    with (
        context.wrap_socket(socket.create_connection(address, TIMEOUT)) as anonymous,
        contextlib.suppress(ssl.SSLError),
    ):
        assert anonymous.recv(1) == b""


def test_every_port_requires_a_certificate_and_an_empty_controller_creates_no_second_cluster(kubernetes, directory):
    values = {
        "config": CONFIG | {"millrace.io": "io_uring"},
        "brokers": {"count": 1},
        "controllers": {"count": 1, "dedicated": True},
        "clusterDomain": "cluster.local",
        "podSecurityContext": {"seccompProfile": {"type": "Unconfined"}},
        "acls": {"enabled": True},
        "tls": TLS | {"clientAuth": "required", "subject": "CN=millrace"},
        "external": LOAD_BALANCER | {"host": "lb-{id}.example.test"},
    }
    authority = Authority(directory / "private")
    hosts = [f"*.{NAME}.{DOMAIN}.cluster.local", f"*.{NAME}-controller.{DOMAIN}.cluster.local", "*.example.test"]
    kubernetes.set_secret("certificate", certificate(authority, "nodes", hosts))
    kubernetes.apply(render(values))
    broker = kubernetes.pods[FIRST]
    wait_for_members(broker, 1, [9000], has_racks=False)
    admin(broker, "topic create orders")
    allow_orders(broker, "User:CN=shop")
    key = str(authority.sign("shop", "/CN=shop", usage="client"))
    client = {
        "bootstrap.servers": "lb-0.example.test:9094",
        "security.protocol": "SSL",
        "ssl.key.location": key,
        "ssl.certificate.location": key,
        "ssl.ca.location": str(authority.certificate),
    }
    with outside_client(kubernetes, client):
        check_certificate_is_required(authority, (kubernetes.pods[CONTROLLER].address, 9093))
        for port in (9092, 9094, 9095):
            check_certificate_is_required(authority, (broker.address, port))
    lose_volume(kubernetes, CONTROLLER)
    kubernetes.create(CONTROLLER)
    wait_for_log(kubernetes.pods[CONTROLLER], "not creating a cluster")
