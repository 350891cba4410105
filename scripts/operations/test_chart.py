"""The Helm chart. `objects` validates what it renders; the other parts run its pods in a stand-in for Kubernetes."""
import concurrent.futures
import contextlib
import json
import pathlib
import select
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import threading
from collections.abc import Iterator

import chart_objects
import network
import paths
from caller import PATIENCE
from certificates import Authority
from helm_chart import HELM, NAMESPACE, Object, parse, render
from kubelet import Files, Pod
from kubernetes_cluster import NODES, OUTSIDE, ZONE, Cluster, create_network, ordinal_of
from node_access import http
from servers import Servers, main, until
from skips import skip_script

HERE = pathlib.Path(__file__).parent
NAME = "shop-millrace"
FIRST, SECOND, THIRD = (f"{NAME}-{ordinal}" for ordinal in range(3))
AS_ADMIN = ("--command-config", "/mnt/shared/config/client.properties")
# All nodes share this machine, without the limits of their pods.
CONFIG = {"millrace.shards": 2, "millrace.pin.cores": False, "millrace.journal.bytes": 16 << 20, "millrace.tail.bytes": 32 << 20,
          "offsets.topic.num.partitions": 3, "group.initial.rebalance.delay.ms": 0, "millrace.tls.files.check.interval.ms": 500}
PASSWORDS = {"admin": " a\"b'c\\n,d=e];${dir:/x:y} $(id) `&*#é\\", "shop": 'x",password=y]\\ ü'}
NODE_PORT = {"bootstrap.servers": f"{NODES[0].address}:30090"}


def admin(pod: Pod, words: str, data: str = "") -> str:
    return pod.container.execute("millrace", *words.split(), *AS_ADMIN, data=data)


def rows(pod: Pod, words: str) -> list[Object]:
    return [json.loads(line) for line in admin(pod, f"{words} --json").splitlines()]


def check_members(pod: Pod, brokers: int, voters: list[int], has_racks: bool = True) -> None:
    """Waits until the cluster is healthy with exactly these nodes."""
    expected = ({index: NODES[index].labels[ZONE] if has_racks else None for index in range(brokers)}, voters)

    def has_members() -> bool:
        status = rows(pod, "cluster status --wait --timeout 120")
        racks = {row["id"]: row["rack"] for row in status if "address" in row}
        return (racks, sorted(row["id"] for row in status if row.get("state") in ("leader", "follower"))) == expected

    until(f"the brokers and voters are {expected}", has_members, PATIENCE, pause=1)


@contextlib.contextmanager
def outside_client(cluster: Cluster, config: dict[str, str]) -> Iterator[None]:
    """Produces during the block, and then reads back every record."""
    with_hosts = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', str(cluster.outside_hosts)]
    command = [*network.enter(OUTSIDE), *with_hosts, sys.executable, str(HERE / "outside_client.py")]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:
        assert client.stdin and client.stdout
        try:
            print(json.dumps(config), file=client.stdin, flush=True)
            assert select.select([client.stdout], [], [], 2 * PATIENCE)[0], "the outside client got no acknowledgement"
            yield
            printed, _ = client.communicate(timeout=6 * PATIENCE)
            assert client.returncode == 0 and int(printed.split()[-1]) > 0, "the outside client failed"
        finally:
            client.kill()


def drain(cluster: Cluster) -> None:
    """Evicts every pod as early as its budget allows. Brokers and dedicated controllers go side by side."""
    placing = threading.Lock()

    def evict(names: list[str]) -> None:
        for name in names:
            until(f"{name} may be evicted", lambda name=name: cluster.may_evict(name), 3 * PATIENCE, pause=0.05)
            pod = cluster.pods[name]
            assert pod.run_pre_stop_hook(), f"the preStop hook of {name} failed"
            assert not any(cluster.may_evict(other) for other in names), "the budget allows a second eviction"
            if "controller" not in name:
                leaving = ordinal_of(name)
                for partition in rows(pod, "topic describe orders"):
                    assert len(set(partition["in_sync"]) - {leaving}) >= 2, f"{name} would stop beside {partition}"
            assert pod.container.signal(signal.SIGTERM) == 0, f"{name} did not stop cleanly"
            with placing:
                cluster.remove(name)
                cluster.create(name)

    groups = [[name for name in cluster.pods if ("controller" in name) == is_controller] for is_controller in (False, True)]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(evict, groups))
    cluster.wait_until_ready()


def wait_for_log(pod: Pod, text: str) -> None:
    until(f"{pod.name} logs: {text}", lambda: text in pod.container.log.read_text(), PATIENCE, pod.container)


def lose_volume(cluster: Cluster, name: str) -> None:
    volume = cluster.pods[name].volumes["data"]
    cluster.remove(name)
    shutil.rmtree(volume)


def has_replica_in_sync(pod: Pod, broker: int) -> bool:
    return any(broker in partition["in_sync"] for partition in rows(pod, "topic describe orders"))


def scale_up(cluster: Cluster, values: Object) -> None:
    assert cluster.apply(render(values | {"brokers": {"count": 4}})) == [], "scaling restarted pods"
    first = cluster.pods[FIRST]
    check_members(first, 4, [0, 1, 2])
    printed = admin(first, "cluster balance --execute --disk-limit 100")  # this machine's disk may be nearly full
    until(f"broker 3 has a replica after: {printed}", lambda: has_replica_in_sync(first, 3), PATIENCE, pause=1)


def combined(servers: Servers) -> str:
    values = {"config": CONFIG, "rack": {"enabled": True}, "external": {"enabled": True}}
    with Cluster(servers) as cluster:
        cluster.apply(render(values))
        first = cluster.pods[FIRST]
        check_members(first, 3, [0, 1, 2])
        assert "epoll" in first.container.log.read_text()
        first.container.execute("millrace", "topic", "create", "orders", "-p", "6", "-b", f"{NAME}-bootstrap:9092")
        with outside_client(cluster, NODE_PORT):
            drain(cluster)
            lose_volume(cluster, FIRST)
            cluster.create(FIRST)
            cluster.wait_until_ready()
            scale_up(cluster, values)
    return "three nodes with racks serve an outside client through a drain, a lost volume and the addition of a fourth"


def certificate(authority: Authority, name: str, hosts: list[str]) -> Files:
    authority.sign(name, "/CN=millrace", ",".join(f"DNS:{host}" for host in hosts))
    files = {"tls.crt": f"{name}.pem", "tls.key": f"{name}.key", "ca.crt": "ca.pem"}
    return {key: (authority.directory / file).read_text() for key, file in files.items()}


def node_certificate(authority: Authority, name: str, domain: str = f"{NAMESPACE}.svc") -> Files:
    return certificate(authority, name, [f"*.{NAME}.{domain}", f"*.{NAME}-controller.{domain}", f"{NAME}-bootstrap.{domain}"])


def check_renewal(cluster: Cluster, authority: Authority) -> None:
    renewed = node_certificate(authority, "renewed")
    cluster.set_secret("certificate", renewed)
    expected = ssl.PEM_cert_to_DER_cert(renewed["tls.crt"])
    for pod in cluster.pods.values():
        address = (pod.address, 9093 if "controller" in pod.name else 9092)
        until(f"{pod.name} has the renewed certificate",
              lambda address=address: ssl.PEM_cert_to_DER_cert(ssl.get_server_certificate(address)) == expected, PATIENCE)


def check_no_password_is_visible(cluster: Cluster) -> None:
    for pod in cluster.pods.values():
        process = pathlib.Path(f"/proc/{pod.container.first_process()}")
        for file in (process / "cmdline", process / "environ", *pod.directory.glob("*.log"), pod.volumes["config"] / "server.properties"):
            assert not any(password[:4] in file.read_text() for password in PASSWORDS.values()), f"{file} has a password"


def secured(servers: Servers) -> str:
    balancing = {"enable": True, "delay.ms": 1000, "disk.limit.percent": 100}
    controllers = {"dedicated": True, "config": {f"millrace.auto.balance.{name}": value for name, value in balancing.items()}}
    values = {"config": CONFIG, "brokers": {"count": 5}, "controllers": controllers, "tls": chart_objects.TLS,
              "sasl": chart_objects.SASL, "rack": {"enabled": True, "from": "pod"},
              "external": chart_objects.LOAD_BALANCER | {"tlsSecretName": "public"}}
    private, public = Authority(servers.directory / "private"), Authority(servers.directory / "public", "Public CA")
    controller = f"{NAME}-controller-0"
    with Cluster(servers) as cluster:
        cluster.set_secret("certificate", node_certificate(private, "nodes"))
        cluster.set_secret("public", certificate(public, "brokers", ["*.example.test"]))
        cluster.set_secret("users", {"admin": PASSWORDS["admin"] + "\r\n", "shop": PASSWORDS["shop"]})
        cluster.apply(render(values))
        first = cluster.pods[FIRST]
        check_members(cluster.pods[controller], 5, [9000, 9001, 9002])
        for pod in cluster.pods.values():
            assert "WARN millrace::config" not in pod.container.log.read_text(), f"{pod.name} warns about its settings"
        admin(first, "topic create orders -p 10")
        escaped = PASSWORDS["shop"].replace("\\", "\\\\").replace('"', '\\"')
        jaas = f'sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="shop" password="{escaped}";'
        denied = first.container.execute("millrace", "topic", "delete", "orders", *AS_ADMIN, "--command-property", jaas, status=1)
        assert "permission" in denied or "authorized" in denied, denied
        for port in (f"{controller}.{NAME}-controller.{NAMESPACE}.svc:9093", f"{FIRST}.{NAME}.{NAMESPACE}.svc:9095"):
            wrong = jaas.replace('username="shop"', 'username="admin"')
            refused = first.container.execute("millrace", "topic", "list", "-b", port, *AS_ADMIN, "--command-property", wrong, status=1)
            assert "authentication" in refused.lower(), refused
        admin(first, "acl add User:shop read,write topic orders")
        admin(first, "acl add User:shop read group billing")
        client = {"bootstrap.servers": "lb-0.example.test:9094", "security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-512",
                  "ssl.ca.location": str(public.certificate), "sasl.username": "shop", "sasl.password": PASSWORDS["shop"]}
        with outside_client(cluster, client):
            check_renewal(cluster, private)
            drain(cluster)
            lose_volume(cluster, controller)
            cluster.create(controller)
            cluster.wait_until_ready()
            check_members(cluster.pods[FIRST], 5, [9000, 9001, 9002])
            assert cluster.apply(render(values | {"brokers": {"count": 6}})) == [], "scaling restarted pods"
            until("the controller moves a replica to the new broker", lambda: has_replica_in_sync(cluster.pods[FIRST], 5), 3 * PATIENCE,
                  pause=2)
        check_no_password_is_visible(cluster)
    return "3 controllers and 5 brokers with TLS, SCRAM and ACLs serve a client through a renewal, a drain, a lost volume and scaling"


def check_hook_waits(cluster: Cluster) -> None:
    """A pod that is deleted while another is down keeps running until that one has caught up."""
    cluster.remove(THIRD)
    second = cluster.pods[SECOND]
    until("it is unsafe to stop a second pod", lambda: http("/safe-to-stop", at=f"{second.address}:9644")[0] == 503, PATIENCE)
    assert not cluster.may_evict(SECOND), "the budget allows a second eviction"
    with concurrent.futures.ThreadPoolExecutor() as pool:
        deletion = pool.submit(cluster.delete, SECOND)
        assert not concurrent.futures.wait([deletion], timeout=3).done, "the preStop hook did not wait"
        cluster.create(THIRD)
        deletion.result()
    cluster.create(SECOND)
    cluster.wait_until_ready()


def check_lone_empty_pod_waits(cluster: Cluster) -> None:
    """The pod that creates a new cluster stops last, so it is the last in-sync replica, and returns first without its volume."""
    for name in (THIRD, SECOND):
        assert cluster.pods[name].container.signal(signal.SIGTERM) == 0, f"{name} did not stop cleanly"
        cluster.remove(name)
    lose_volume(cluster, FIRST)
    cluster.create(FIRST)
    first = cluster.pods[FIRST]
    wait_for_log(first, f"waiting for {SECOND}")
    assert first.passes("livenessProbe") and not first.is_ready() and not (first.volumes["data"] / "logs").exists()
    assert first.run_pre_stop_hook() and first.container.signal(signal.SIGTERM) == 128 + signal.SIGTERM
    cluster.remove(FIRST)
    cluster.create(FIRST, SECOND, THIRD)
    cluster.wait_until_ready()
    check_members(cluster.pods[FIRST], 3, [0, 1, 2])


def check_quorum_recovery(cluster: Cluster) -> None:
    """The procedure of the manual, after two of three volumes are lost. Their pods are back before the operator acts."""
    for name in (FIRST, SECOND):
        lose_volume(cluster, name)
    cluster.create(FIRST, SECOND)
    for name in (FIRST, SECOND):
        wait_for_log(cluster.pods[name], "Joining the cluster")
    cluster.pods[THIRD].container.execute("touch", "/var/lib/kafka/data/maintenance")
    cluster.remove(THIRD)
    cluster.create(THIRD)
    third = cluster.pods[THIRD]
    wait_for_log(third, "Not starting the node")
    third.container.execute("millrace", "cluster", "recover-quorum", "--config", "/mnt/shared/config/server.properties", "--execute")
    third.container.execute("rm", "/var/lib/kafka/data/maintenance")
    cluster.wait_until_ready()
    check_members(third, 3, [0, 1, 2])


def check_refusals(cluster: Cluster, values: Object) -> None:
    """What only the init container can find out."""
    cluster.set_secret("users", {"shop": "a"})
    without_role = [found for found in render(values) if found["kind"] != "ClusterRoleBinding"]
    for objects, reason in ((render(values | {"controllers": {"dedicated": True}}), "restore controllers.dedicated"),
                            (render(values | {"rack": {"enabled": True, "label": "row"}}), "node node-0 has no label row"),
                            (render(values | {"rack": {"enabled": True, "label": "row", "from": "pod"}}), "pod has no label row"),
                            (render(values | {"sasl": chart_objects.SASL}), "no password for admin"), (without_role, "is forbidden")):
        cluster.store(objects)
        cluster.remove(FIRST)
        failure = cluster.schedule(FIRST).initialize()
        assert failure and reason in failure, failure


def operations(servers: Servers) -> str:
    hosts = [node.address for node in reversed(NODES)]
    values = {"config": CONFIG, "rack": {"enabled": True}, "external": {"enabled": True, "hosts": hosts}}
    with Cluster(servers) as cluster:
        cluster.apply(render(values))
        check_members(cluster.pods[FIRST], 3, [0, 1, 2])
        wait_for_log(cluster.pods[SECOND], f"advertised as {hosts[1]}:30091")
        admin(cluster.pods[FIRST], "topic create orders -p 6")
        with outside_client(cluster, NODE_PORT):
            scale_up(cluster, values)
            admin(cluster.pods[FIRST], "cluster decommission 3")
            assert cluster.apply(render(values)) == [], "scaling restarted pods"
            check_members(cluster.pods[FIRST], 3, [0, 1, 2])
            assert cluster.apply(render(values | {"config": CONFIG | {"num.partitions": 4}})) == [THIRD, SECOND, FIRST]
            check_hook_waits(cluster)
            check_lone_empty_pod_waits(cluster)
        before = sorted(admin(cluster.pods[FIRST], "consume orders --idle 5").split())
        check_quorum_recovery(cluster)
        assert before and sorted(admin(cluster.pods[FIRST], f"consume orders -n {len(before)}").split()) == before
        check_refusals(cluster, values)
    return "no record is lost by scaling down, an update, deleting two pods or lost volumes; a change of roles is refused"


def new_password(servers: Servers) -> str:
    sasl = chart_objects.SASL | {"mechanism": "SCRAM-SHA-256"}
    values = {"config": CONFIG, "sasl": sasl, "external": {"enabled": True}}
    client = NODE_PORT | {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-256", "sasl.username": "admin",
                          "sasl.password": PASSWORDS["shop"]}  # librdkafka would trim the other one
    with Cluster(servers) as cluster:
        cluster.set_secret("users", {"admin": PASSWORDS["shop"]})
        cluster.apply(render(values))
        check_members(cluster.pods[FIRST], 3, [0, 1, 2], has_racks=False)
        admin(cluster.pods[FIRST], "topic create orders -p 6")
        with outside_client(cluster, client):
            cluster.set_secret("users", {"admin": PASSWORDS["shop"], "next": PASSWORDS["admin"]})
            admin(cluster.pods[FIRST], "user set next -m SCRAM-SHA-256 --password-file /etc/millrace/users/next")
            values |= {"acls": {"superUsers": ["User:admin", "User:next"]}}
            assert len(cluster.apply(render(values))) == 3
            assert len(cluster.apply(render(values | {"sasl": sasl | {"nodeUser": "next"}}))) == 3
        admin(cluster.pods[FIRST], "user delete admin")
        lose_volume(cluster, FIRST)
        cluster.create(FIRST)
        cluster.wait_until_ready()
        check_members(cluster.pods[FIRST], 3, [0, 1, 2], has_racks=False)
    return "three nodes with SCRAM change to another user under load, and replace a volume without the first user"


def mutual_tls(servers: Servers) -> str:
    values = {"config": CONFIG | {"millrace.io": "io_uring"}, "brokers": {"count": 1}, "controllers": {"count": 1, "dedicated": True},
              "clusterDomain": "cluster.local", "podSecurityContext": {"seccompProfile": {"type": "Unconfined"}}, "acls": {"enabled": True},
              "tls": chart_objects.TLS | {"clientAuth": "required", "subject": "CN=millrace"},
              "external": chart_objects.LOAD_BALANCER | {"host": "lb-{id}.example.test"}}
    authority, controller = Authority(servers.directory / "private"), f"{NAME}-controller-0"
    domain = f"{NAMESPACE}.svc.cluster.local"
    with Cluster(servers) as cluster:
        hosts = [f"*.{NAME}.{domain}", f"*.{NAME}-controller.{domain}", "*.example.test"]
        cluster.set_secret("certificate", certificate(authority, "nodes", hosts))
        cluster.apply(render(values))
        broker = cluster.pods[FIRST]
        check_members(broker, 1, [9000], has_racks=False)
        admin(broker, "topic create orders")
        admin(broker, "acl add User:CN=shop read,write topic orders")
        admin(broker, "acl add User:CN=shop read group billing")
        key = str(authority.sign("shop", "/CN=shop", usage="client"))
        with outside_client(cluster, {"bootstrap.servers": "lb-0.example.test:9094", "security.protocol": "SSL", "ssl.key.location": key,
                                      "ssl.certificate.location": key, "ssl.ca.location": str(authority.certificate)}):
            context = ssl.create_default_context(cafile=authority.certificate)
            context.check_hostname = False
            for address in ((cluster.pods[controller].address, 9093), *((broker.address, port) for port in (9092, 9094, 9095))):
                with context.wrap_socket(socket.create_connection(address, PATIENCE)) as anonymous, contextlib.suppress(ssl.SSLError):
                    assert anonymous.recv(1) == b""
        lose_volume(cluster, controller)
        cluster.create(controller)
        wait_for_log(cluster.pods[controller], "not creating a cluster")
    return "one broker with io_uring requires certificates on every port, and a controller without its volume creates no second cluster"


def manifest(servers: Servers) -> str:
    with Cluster(servers) as cluster:
        cluster.shared.variables |= {"MILLRACE_SHARDS": "2", "MILLRACE_PIN_CORES": "false", "MILLRACE_JOURNAL_BYTES": str(16 << 20)}
        current = chart_objects.MANIFEST.read_text()
        cluster.apply(parse((HERE / "earlier-manifest.yaml").read_text()))
        cluster.pods["millrace-0"].container.execute("millrace", "topic", "create", "kept")
        cluster.pods["millrace-0"].container.execute("millrace", "produce", "kept", data="before\n")
        assert len(cluster.apply(parse(current))) == 3
        assert cluster.apply(parse(current.replace("replicas: 3", "replicas: 4"))) == [], "scaling restarted pods"
        check_members(cluster.pods["millrace-3"], 4, [0, 1, 2], has_racks=False)
        assert admin(cluster.pods["millrace-3"], "consume kept -n 1") == "before\n"
        for name in list(cluster.pods):
            lose_volume(cluster, name)
        cluster.apply(parse(current))
        check_members(cluster.pods["millrace-0"], 3, [0, 1, 2], has_racks=False)
    return "deploy/kubernetes.yaml updates a cluster of its earlier version with the data, takes a fourth replica, and creates a cluster"


if not HELM.exists() or not paths.ROOTFS.exists():
    skip_script("not installed: run `scripts/install helm rootfs` as root")
create_network()
main(__doc__, {"objects": chart_objects.objects, "combined": combined, "secured": secured, "operations": operations,
               "new-password": new_password, "mutual-tls": mutual_tls, "manifest": manifest})
