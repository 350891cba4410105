"""A connection ends when a new trust store rejects its certificate. Apache Kafka keeps it open."""

import pytest

from certificates import Authority
from harness import messages, wait_until
from harness.probes import is_admitted, is_served

pytestmark = pytest.mark.usefixtures("millrace_only")

NODE_SUBJECT = "/O=Test/CN=node"


def trust_store(cluster, name, *certificates):
    store = cluster.directory / f"{name}.pem"
    store.write_text("".join(certificate.read_text() for certificate in certificates))
    return store


def client(cluster, authority, name):
    context = cluster.tls()
    context.load_cert_chain(authority.sign(name, f"/CN={name}", usage="client"))
    return context


def ends(connection):
    """Only reads: Python's `ssl` reports a failed write again on the next read of any other socket."""
    return connection.socket.recv(1) == b""


def test_connections_end_with_their_ca_or_their_pinned_certificate(secured_cluster, connect):
    cluster = secured_cluster
    removed, foreign = (Authority(cluster.directory / name, name) for name in ("removed", "foreign"))
    signers = {"signed": removed, "unpinned": foreign, "pinned": foreign, "trusted": cluster.authority}
    contexts = {name: client(cluster, signer, name) for name, signer in signers.items()}
    remaining = [cluster.authority.certificate, foreign.directory / "pinned.pem"]
    before = trust_store(cluster, "before", *remaining, removed.certificate, foreign.directory / "unpinned.pem")
    setting = "listener.name.certified.ssl.truststore.location"
    cluster.start(settings={setting: before})
    connections = {name: connect(listener="CERTIFIED", tls=context) for name, context in contexts.items()}
    connections["anonymous"] = connect(listener="CERTIFIED")
    assert all(map(is_served, connections.values()))
    cluster.admin.alter_broker(setting, trust_store(cluster, "after", *remaining))
    assert all(ends(connections.pop(name)) for name in ("signed", "unpinned"))
    assert [name for name, connection in connections.items() if not is_served(connection)] == []


@pytest.mark.long
def test_a_cluster_replicates_throughout_the_replacement_of_its_ca(secured_cluster, connect):
    cluster = secured_cluster
    cluster.internal_security = "SSL"
    old, new = cluster.authority, Authority(cluster.directory / "new", "New CA")
    nodes = cluster.start(3)
    held = [connect(listener="NODES", node=node, tls=client(cluster, old, "held")) for node in nodes]
    renewed = client(cluster, new, "renewed")
    renewed.load_verify_locations(new.certificate)
    steps = {
        "both": ("truststore", trust_store(cluster, "both", old.certificate, new.certificate)),
        "key": ("keystore", new.sign("node", NODE_SUBJECT).with_name("node.p12")),
        "new": ("truststore", new.certificate),
    }
    for step, (kind, store) in steps.items():
        assert all(map(is_served, held))
        for node in nodes:
            for listener in ("nodes", "controller"):
                reloads = len(node.log_lines("new connections get the keys"))
                setting = f"listener.name.{listener}.ssl.{kind}.location"
                with node.connect() as connection:
                    connection.checked_call(
                        "IncrementalAlterConfigs", 1, messages.alter_broker_config(setting, store, node.id)
                    )
                wait_until(
                    lambda node=node, reloads=reloads: len(node.log_lines("new connections get the keys")) > reloads,
                    "the node reloads",
                )
        cluster.admin.create_topic(step, replicas=3)
        cluster.fill(step, 1)
        cluster.admin.wait_for_isr(step, {node.id for node in nodes})
    assert all(map(ends, held))
    assert all(is_admitted(cluster.connect, listener="NODES", node=node, tls=renewed) for node in nodes)


def test_nodes_stay_connected_if_their_own_ca_is_removed(secured_cluster, connect):
    """The listener CERTIFIED shows that the connections have been validated."""
    cluster = secured_cluster
    cluster.internal_security = "SSL"
    store = trust_store(cluster, "trusted", cluster.authority.certificate)
    cluster.start(shards=1, settings={"ssl.truststore.location": store, "millrace.tls.files.check.interval.ms": 100})
    context = cluster.tls(NODE_SUBJECT)
    between_nodes, of_client = (connect(listener=listener, tls=context) for listener in ("CONTROLLER", "CERTIFIED"))
    assert is_served(of_client)
    between_nodes.checked_call("ApiVersions", 0, {})
    Authority(cluster.directory / "wrong", "Wrong CA").certificate.replace(store)
    assert ends(of_client)
    between_nodes.checked_call("ApiVersions", 0, {})
