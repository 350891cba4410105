"""A stand-in for Kubernetes' control plane: StatefulSets, DNS, Services and disruption budgets, without a scheduler."""

import concurrent.futures
import contextlib
import functools
import pathlib
import signal
import threading

from harness import TIMEOUT, network, run, wait_until
from tests.packaging import containers, kubernetes_api
from tests.packaging.helm_chart import NAMESPACE, Object, of_kind, selects
from tests.packaging.kubelet import Environment, Files, Node, Pod
from tests.packaging.service_proxy import Address, ServiceProxy

ZONE = "topology.kubernetes.io/zone"
# A machine that reaches the nodes and the load balancers, but no pod.
OUTSIDE = 1
POD_MACHINES = range(2, 11)
FIRST_POD_HOST = 20
# How long DNS keeps the former address of a pod.
DNS_CACHE_SECONDS = 2
API_ADDRESS = network.address_of(network.CLIENTS)
CLUSTER_IP = network.address_of(250)
NODES = [Node(f"node-{index}", f"10.78.0.{10 + index}", {ZONE: f"zone-{'abc'[index % 3]}"}) for index in range(6)]
IMMUTABLE_FIELDS = ("selector", "serviceName", "podManagementPolicy", "volumeClaimTemplates")


def _create_network() -> None:
    network.Network([OUTSIDE, *POD_MACHINES])
    run("ip", "address", "add", f"{CLUSTER_IP}/24", "dev", "bridge")
    for index, node in enumerate(NODES):
        run("ip", "address", "add", f"{node.address}/24", "dev", "bridge")
        run("ip", "address", "add", f"{_load_balancer(index)}/24", "dev", "bridge")
    _set_address(OUTSIDE, "10.78.0.200")


def _load_balancer(index: int) -> str:
    return f"10.78.0.{100 + index}"


def _set_address(machine: int, address: str) -> None:
    run("ip", "-n", machine, "-batch", "-", data=f"address flush dev wire\naddress add {address}/24 dev wire\n")


def ordinal_of(name: str) -> int:
    return int(name.rpartition("-")[2])


class Kubernetes:
    def __init__(self, cleanup: contextlib.ExitStack, directory: pathlib.Path) -> None:
        _create_network()
        image, dns = containers.build_image(cleanup, directory), directory / "dns"
        dns.mkdir()
        (image / "etc/hosts").unlink(missing_ok=True)
        (image / "etc/hosts").symlink_to("/dns/hosts")
        (image / "etc/nsswitch.conf").write_text("hosts: files\n")
        variables = {"KUBERNETES_SERVICE_HOST": API_ADDRESS, "KUBERNETES_SERVICE_PORT": str(kubernetes_api.PORT)}
        self.shared = Environment(directory, cleanup, image, dns, variables)
        self.api = cleanup.enter_context(kubernetes_api.Api(directory / "api", API_ADDRESS))
        self.api.resources |= {f"/api/v1/nodes/{node.name}": {"metadata": {"labels": node.labels}} for node in NODES}
        self.shared.sources["configMap", "kube-root-ca.crt"] = {"ca.crt": self.api.certificate.read_text()}
        self.outside_hosts = directory / "outside-hosts"
        self.outside_hosts.write_text(
            "".join(f"{_load_balancer(index)} lb-{index}.example.test\n" for index in range(len(NODES)))
        )
        self.objects: list[Object] = []
        self.pods: dict[str, Pod] = {}
        self.proxies: dict[Address, ServiceProxy] = {}
        self._former_machines: dict[str, int] = {}
        self._dns_updates: list[threading.Timer] = []
        self._dns_lock = threading.Lock()
        cleanup.callback(self._close)

    def _close(self) -> None:
        self._wait_for_dns()
        for proxy in self.proxies.values():
            proxy.close()

    def set_secret(self, name: str, files: Files) -> None:
        self.shared.sources["secret", name] = files
        for pod in self.pods.values():
            pod.refresh_volumes()

    def templates(self) -> dict[str, Object]:
        """Of the pods that should exist, by their names."""
        return {
            f"{name}-{ordinal}": found["spec"]["template"]
            for name, found in of_kind(self.objects, "StatefulSet").items()
            for ordinal in range(found["spec"]["replicas"])
        }

    def store(self, objects: list[Object]) -> None:
        """Replaces the objects without acting on the StatefulSets."""
        before = of_kind(self.objects, "StatefulSet")
        for name, found in of_kind(objects, "StatefulSet").items():
            for field in IMMUTABLE_FIELDS if name in before else ():
                assert found["spec"][field] == before[name]["spec"][field], (
                    f"{field} of StatefulSet {name} is immutable"
                )
        self.objects = self.api.objects = objects
        self.shared.sources |= {
            ("configMap", name): found["data"] for name, found in of_kind(objects, "ConfigMap").items()
        }
        for name, service in of_kind(objects, "Service").items():
            self._expose(name, service["spec"])
        for pod in self.pods.values():
            pod.refresh_volumes()

    def apply(self, objects: list[Object]) -> list[str]:
        """Creates, removes and updates pods until all are ready. Returns the names of those that it restarted."""
        self.store(objects)
        templates = self.templates()
        for name in sorted(self.pods.keys() - templates.keys(), reverse=True):
            self.delete(name)
        self.create(*(name for name in templates if name not in self.pods))
        self.wait_until_ready()
        outdated = [name for name in reversed(templates) if self.pods[name].template != templates[name]]
        for name in outdated:
            self.delete(name)
            self.create(name)
            self.wait_until_ready()
        return outdated

    def schedule(self, name: str) -> Pod:
        """A pod that is not started yet. A replaced pod gets another address, if possible one that was used before."""
        former = self._former_machines.get(name)
        machine = min(set(POD_MACHINES) - {pod.machine for pod in self.pods.values()} - {former})
        address = network.address_of(FIRST_POD_HOST + machine)
        pod = Pod(self.shared, name, self.templates()[name], NODES[ordinal_of(name)], machine, address)
        _set_address(machine, pod.address)
        self.pods[name] = pod
        if former is None:
            self._publish_names()
        else:
            self._publish_names_later()
        return pod

    def create(self, *names: str) -> None:
        with concurrent.futures.ThreadPoolExecutor(len(POD_MACHINES)) as pool:
            list(pool.map(Pod.start, [self.schedule(name) for name in names]))

    def wait_until_ready(self) -> None:
        self._wait_for_dns()
        for pod in self.pods.values():
            wait_until(pod.is_ready, f"{pod.name} is ready", 2 * TIMEOUT, backoff=0.2)
            assert pod.passes("livenessProbe")

    def delete(self, name: str) -> None:
        pod = self.pods[name]
        assert pod.run_pre_stop_hook(), f"the preStop hook of {name} failed"
        status = pod.container.signal(signal.SIGTERM)
        assert status == 0, f"{name} exited with {status}"
        self.remove(name)

    def remove(self, name: str) -> None:
        """Without notice, as when its node fails. Its volume stays."""
        pod = self.pods.pop(name)
        pod.container.kill()
        self._former_machines[name] = pod.machine
        self._publish_names_later()

    def may_evict(self, name: str) -> bool:
        budgets = [budget["spec"] for budget in of_kind(self.objects, "PodDisruptionBudget").values()]
        (budget,) = [budget for budget in budgets if selects(budget["selector"]["matchLabels"], self.pods[name].labels)]
        covered = [
            other
            for other, template in self.templates().items()
            if selects(budget["selector"]["matchLabels"], template["metadata"]["labels"])
        ]
        unavailable = [other for other in covered if not ((pod := self.pods.get(other)) and pod.is_ready())]
        return len(unavailable) < budget["maxUnavailable"]

    def _endpoints(self, service: Object) -> list[Pod]:
        selected = [pod for pod in list(self.pods.values()) if selects(service["selector"], pod.labels)]
        return [pod for pod in selected if service.get("publishNotReadyAddresses") or pod.is_ready()]

    def _first_endpoint(self, service: Object) -> Address | None:
        (port,) = service["ports"]
        return next(
            ((pod.address, pod.port(port.get("targetPort", port["port"]))) for pod in self._endpoints(service)), None
        )

    def _expose(self, name: str, service: Object) -> None:
        if service.get("clusterIP") == "None":
            return
        (port,) = service["ports"]
        addresses = [(CLUSTER_IP, port["port"])]
        if service.get("type") == "NodePort":
            addresses = [(node.address, port["nodePort"]) for node in NODES]
        elif service.get("type") == "LoadBalancer":
            index = ordinal_of(name.removesuffix("-external"))
            addresses = [(_load_balancer(index), port["port"])]
            status = {"loadBalancer": {"ingress": [{"hostname": f"lb-{index}.example.test"}]}}
            self.api.resources[f"/api/v1/namespaces/{NAMESPACE}/services/{name}"] = {"status": status}
        for address in set(addresses) - self.proxies.keys():
            self.proxies[address] = ServiceProxy(address, functools.partial(self._first_endpoint, service))

    def _publish_names_later(self) -> None:
        update = threading.Timer(DNS_CACHE_SECONDS, self._publish_names)
        update.start()
        self._dns_updates.append(update)

    def _wait_for_dns(self) -> None:
        for update in self._dns_updates:
            update.join()

    def _publish_names(self) -> None:
        with self._dns_lock:
            (self.shared.dns / "next").write_text(self._hosts())
            (self.shared.dns / "next").rename(self.shared.dns / "hosts")

    def _hosts(self) -> str:
        records = []
        governing = {name: found["spec"]["serviceName"] for name, found in of_kind(self.objects, "StatefulSet").items()}
        for name, service in of_kind(self.objects, "Service").items():
            if service["spec"].get("clusterIP") == "None":
                endpoints = [
                    pod for pod in self._endpoints(service["spec"]) if governing[pod.name.rpartition("-")[0]] == name
                ]
                records += [(pod.address, f"{pod.name}.{name}") for pod in endpoints]
            elif "type" not in service["spec"]:
                records.append((CLUSTER_IP, name))
        suffixes = (f".{NAMESPACE}.svc.cluster.local", f".{NAMESPACE}.svc", "")
        lines = [f"{address} {' '.join(name + suffix for suffix in suffixes)}\n" for address, name in records]
        return "127.0.0.1 localhost\n" + "".join(lines)
