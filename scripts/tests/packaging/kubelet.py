"""Runs a pod as the kubelet does: its volumes, environment, init containers, probes and preStop hook.

Each container is process 1 of its own namespaces, in the image's root file system. Resource limits do not apply."""

import contextlib
import dataclasses
import os
import pathlib
import re
import shlex
import signal
import tempfile

import paths
from harness import TIMEOUT, http_client, network, run
from node_check import CheckedProcess, Expectations
from tests.packaging import containers
from tests.packaging.helm_chart import NAMESPACE, Object

Files = dict[str, str]


@dataclasses.dataclass
class Node:
    name: str
    address: str
    labels: dict[str, str]


@dataclasses.dataclass
class Environment:
    """What the pods of a cluster share."""

    directory: pathlib.Path
    cleanup: contextlib.ExitStack
    image: pathlib.Path
    dns: pathlib.Path  # a directory with the file `hosts`
    variables: dict[str, str]
    # By "secret" or "configMap", and the name.
    sources: dict[tuple[str, str], Files] = dataclasses.field(default_factory=dict)


class Container(CheckedProcess):
    def __init__(self, pod: "Pod", spec: Object) -> None:
        super().__init__(f"{pod.name}/{spec['name']}", pod.directory / f"{spec['name']}.log")
        self.pod, self.spec = pod, spec
        self._is_signalled = False

    def command(self) -> list[str]:
        shared = self.pod.shared
        root = shared.image
        steps: list[list[object]] = [["hostname", self.pod.name], ["mount", "--bind", root, root]]
        mounts = [(shared.dns, "/dns", True)]
        for mount in self.spec["volumeMounts"]:
            mounts.append((self.pod.volumes[mount["name"]], mount["mountPath"], mount.get("readOnly")))
        for source, path, is_read_only in mounts:
            target = root / path.replace("/var/run/", "/run/").lstrip("/")  # /var/run is an absolute link
            target.mkdir(parents=True, exist_ok=True)
            steps.append(["mount", "--bind", *(["--read-only"] if is_read_only else []), source, target])
        steps.append(["mount", "-t", "proc", "proc", root / "proc"])
        if self.spec["securityContext"]["readOnlyRootFilesystem"]:
            steps.append(["mount", "-o", "remount,bind,ro", root])
        steps.append(["exec", "chroot", root, *self._as_user(*self.spec["command"])])
        script = " && ".join(shlex.join(map(str, step)) for step in steps)
        is_confined = self.pod.spec["securityContext"]["seccompProfile"]["type"] == "RuntimeDefault"
        seccomp = [str(paths.SCRIPTS / "without-io-uring")] if is_confined else []
        namespaces = ["unshare", "--mount", "--uts", "--pid", "--fork"]
        return [*seccomp, *network.enter(self.pod.machine), *namespaces, "sh", "-c", script]

    def _as_user(self, *command: str) -> list[str]:
        variables = dict(self.pod.shared.variables)
        for entry in self.spec["env"]:
            if "valueFrom" in entry:
                variables[entry["name"]] = self.pod.field(entry["valueFrom"]["fieldRef"]["fieldPath"])
            else:
                variables[entry["name"]] = re.sub(
                    r"\$\((\w+)\)", lambda found: variables.get(found[1], found[0]), entry["value"]
                )
        user = [f"--reuid={containers.STAGE['USER']}", "--regid=0", f"--groups={self.pod.group}", "--no-new-privs"]
        environment = [containers.STAGE["ENV"], *(f"{name}={value}" for name, value in variables.items())]
        return ["setpriv", *user, "env", "-i", *environment, *command]

    def first_process(self) -> int | None:
        """The container's process 1, as it is known outside."""
        children = pathlib.Path(f"/proc/{self.pid}/task/{self.pid}/children").read_text() if self.alive() else ""
        return int(children) if children else None

    def execute(self, *command: str, data: str = "", status: int = 0) -> str:
        """As `kubectl exec`. Returns the output, or the error message."""
        enter = ["nsenter", f"--target={self.first_process()}", "--mount", "--uts", "--net", "--pid", "--root", "--wd"]
        result = run(*enter, *self._as_user(*command), data=data, status=status)
        return result.stderr if status else result.stdout

    def signal(self, number: int) -> int:
        """Returns the exit status."""
        self._is_signalled = self.alive()
        if first := self.first_process():
            os.kill(first, number)
        return self.wait()

    def wait(self) -> int:
        return self.status_at_end(TIMEOUT)

    def unexpected_exits(self, shared: Expectations) -> list[int]:
        """Another thread may see the exit before `signal` does, whose caller checks the status."""
        return [] if self._is_signalled else super().unexpected_exits(shared)

    def kill(self) -> None:
        if self.alive():
            self.signal(signal.SIGKILL)
        super().kill()


class Pod:
    def __init__(
        self, shared: Environment, name: str, template: Object, node: Node, machine: int, address: str
    ) -> None:
        self.shared, self.name, self.template = shared, name, template
        self.node, self.machine, self.address = node, machine, address
        self.spec = template["spec"]
        self.group = self.spec["securityContext"]["fsGroup"]
        # Kubernetes 1.35 and later copy the zone from the node.
        self.labels = template["metadata"]["labels"] | node.labels | {"statefulset.kubernetes.io/pod-name": name}
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix=f"{name}.", dir=shared.directory))
        self.volumes = {
            volume["name"]: self._writable(self.directory / volume["name"]) for volume in self.spec.get("volumes", [])
        }
        self.volumes["data"] = self._writable(shared.directory / f"data-{name}")
        self.is_terminating = False
        (spec,) = self.spec["containers"]
        self.container = Container(self, spec)

    def _writable(self, directory: pathlib.Path) -> pathlib.Path:
        directory.mkdir(exist_ok=True)
        os.chown(directory, 0, self.group)
        directory.chmod(0o2770)
        return directory

    def field(self, path: str) -> str:
        if label := re.fullmatch(r"metadata\.labels\['(.*)'\]", path):
            return self.labels.get(label[1], "")
        return {
            "metadata.name": self.name,
            "metadata.namespace": NAMESPACE,
            "spec.nodeName": self.node.name,
            "status.hostIP": self.node.address,
        }[path]

    def refresh_volumes(self) -> None:
        """Writes the Secrets and ConfigMaps, and switches to them with one rename."""
        for volume in self.spec.get("volumes", []):
            if "emptyDir" in volume:
                continue
            (kind,) = volume.keys() - {"name"}
            directory = self.volumes[volume["name"]]
            version = pathlib.Path(tempfile.mkdtemp(prefix="..", dir=directory))
            version.chmod(0o755)
            for source in volume[kind]["sources"] if kind == "projected" else [{kind: volume[kind]}]:
                for name, text in self._files(source).items():
                    (version / name).write_text(text)
                    (version / name).chmod(volume[kind].get("defaultMode", 0o644))
                    if not (directory / name).is_symlink():
                        (directory / name).symlink_to(f"..data/{name}")
            (directory / "..next").symlink_to(version.name)
            (directory / "..next").rename(directory / "..data")

    def _files(self, source: Object) -> Files:
        ((kind, spec),) = source.items()
        if kind == "serviceAccountToken":
            # The mock of the API takes the name as the token.
            return {spec["path"]: self.spec["serviceAccountName"]}
        files = self.shared.sources[kind, spec.get("name") or spec["secretName"]]
        return {item["path"]: files[item["key"]] for item in spec["items"]} if "items" in spec else files

    def initialize(self) -> str | None:
        """Runs the init containers. Returns the log of one that fails."""
        self.refresh_volumes()
        for spec in self.spec.get("initContainers", []):
            container = Container(self, spec)
            container.spawn()
            if container.wait() != 0:
                return container.log.read_text()
        return None

    def start(self) -> None:
        failure = self.initialize()
        assert failure is None, f"the init container of {self.name} failed: {failure}"
        containers.supervise(self.shared.cleanup, self.container).spawn()

    def port(self, name_or_number: str | int) -> int:
        ports = {port["name"]: port["containerPort"] for port in self.container.spec.get("ports", [])}
        return ports[name_or_number] if isinstance(name_or_number, str) else name_or_number

    def _get(self, handler: Object, seconds: float) -> bool:
        url = f"http://{self.address}:{self.port(handler['httpGet']['port'])}{handler['httpGet']['path']}"
        try:
            http_client.WITHOUT_PROXY.open(url, timeout=seconds).close()
        except OSError:
            return False
        return True

    def passes(self, probe: str) -> bool:
        spec = self.container.spec.get(probe)
        return self.container.alive() and (spec is None or self._get(spec, spec["timeoutSeconds"]))

    def is_ready(self) -> bool:
        return not self.is_terminating and self.passes("startupProbe") and self.passes("readinessProbe")

    def run_pre_stop_hook(self) -> bool:
        """Whether it succeeded. The kubelet would go on regardless."""
        self.is_terminating = True
        hook = self.container.spec.get("lifecycle", {}).get("preStop")
        return hook is None or self._get(hook, self.spec["terminationGracePeriodSeconds"])
