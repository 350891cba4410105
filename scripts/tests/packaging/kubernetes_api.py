"""A mock of the Kubernetes API over HTTPS, for an `isolated` test.

Service accounts may read what the applied roles allow, and the administrator anything."""

import http.server
import json
import pathlib
import ssl
import threading

from certificates import Authority
from tests.packaging.helm_chart import NAMESPACE, Object, of_kind

PORT = 6443
ADMINISTRATOR = "administrator"
KINDS = {
    "v1": ["ConfigMap", "Service", "ServiceAccount"],
    "apps/v1": ["StatefulSet"],
    "policy/v1": ["PodDisruptionBudget"],
}


def _discovery() -> dict[str, Object]:
    """What Helm requests before it looks up an object, by path."""
    groups = [
        {"name": version.removesuffix("/v1"), "versions": [{"groupVersion": version, "version": "v1"}]}
        for version in KINDS
        if version != "v1"
    ]
    documents: dict[str, Object] = {
        "/version": {"major": "1", "minor": "35", "gitVersion": "v1.35.0"},
        "/api": {"versions": ["v1"]},
        "/apis": {"groups": groups},
    }
    for version, kinds in KINDS.items():
        resources = [{"name": f"{kind.lower()}s", "kind": kind, "namespaced": True, "verbs": ["get"]} for kind in kinds]
        documents["/api/v1" if version == "v1" else f"/apis/{version}"] = {
            "groupVersion": version,
            "resources": resources,
        }
    return documents


class Api(http.server.ThreadingHTTPServer):
    def __init__(self, directory: pathlib.Path, address: str) -> None:
        super().__init__((address, PORT), _Handler, bind_and_activate=False)
        self.objects: list[Object] = []
        self.resources = _discovery()  # by their path
        authority = Authority(directory, "Kubernetes")
        self.certificate = authority.certificate
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(authority.sign("api", "/CN=api", f"IP:{address}"))
        self.socket = context.wrap_socket(self.socket, server_side=True)
        super(http.server.HTTPServer, self).server_bind()  # HTTPServer's would look up the address in the DNS
        self.server_activate()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()

    def allows(self, account: str, resource: str) -> bool:
        if account == ADMINISTRATOR:
            return True
        subject = {"kind": "ServiceAccount", "name": account, "namespace": NAMESPACE}
        kinds = ["ClusterRoleBinding"] if resource == "nodes" else ["ClusterRoleBinding", "RoleBinding"]
        roles = [
            binding["roleRef"]
            for binding in self.objects
            if binding["kind"] in kinds and subject in binding["subjects"]
        ]
        rules = [rule for role in roles for rule in of_kind(self.objects, role["kind"])[role["name"]]["rules"]]
        return any(
            "" in rule["apiGroups"] and resource in rule["resources"] and "get" in rule["verbs"] for rule in rules
        )


class _Handler(http.server.BaseHTTPRequestHandler):
    server: Api

    def do_GET(self) -> None:
        path = self.path.partition("?")[0]
        if not self.server.allows(self.headers.get("Authorization", "").removeprefix("Bearer "), path.split("/")[-2]):
            status, body = 403, {"message": f"{path} is forbidden"}
        elif path in self.server.resources:
            status, body = 200, self.server.resources[path]
        else:
            status, body = 404, {"message": f"{path} not found"}
        data = json.dumps(body).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    def log_message(self, *_: object) -> None:
        pass
