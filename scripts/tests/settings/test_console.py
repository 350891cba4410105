"""The settings of the HTTP listener and the console have the effect that the manual states."""

import base64
import contextlib
import json
import socket
import ssl
import subprocess
import threading
import urllib.error
import urllib.request
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

import error_lines
import paths
from certificates import PASSWORD, Authority
from harness import TIMEOUT, error_codes, record_batch, wait_until
from harness.connection import HOST

AVRO_STRING = b"\0\0\0\0\1" + b"\x0cteapot"


def call(node, body):
    """The status and the body of the response."""
    data, headers = json.dumps({"call": body}).encode(), {"content-type": "application/json"}
    request = urllib.request.Request(f"http://{HOST}:{node.http_port}/api", data, headers)
    try:
        response = urllib.request.urlopen(request, timeout=TIMEOUT)
    except urllib.error.HTTPError as refusal:
        response = refusal
    with response:
        return response.status, response.read().decode()


def test_the_console_permits_what_its_access_level_names(cluster):
    [node] = cluster.start()
    ok, forbidden = HTTPStatus.OK, HTTPStatus.FORBIDDEN
    for level, statuses in {"off": [forbidden, forbidden], "read": [ok, forbidden], "write": [ok, ok]}.items():
        node.settings["millrace.console"] = level
        node.restart()
        calls = ["topics", {"change": {"create-topic": {"topic": "new"}}}]
        assert [call(node, body)[0] for body in calls] == statuses, level
    node.stop()
    node.settings["millrace.http.listener"] = "off"
    node.spawn()
    wait_until(lambda: cluster.admin.partitions("new"), "the node serves clients", retry_on=(OSError,))
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection((HOST, node.http_port))


@contextlib.contextmanager
def registry(key_and_chain, requests):
    """Serves one schema over HTTPS, and appends each request's headers to `requests`. Yields its URL."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            requests.append(self.headers)
            body = json.dumps({"schema": '"string"'}).encode()
            self.send_response(HTTPStatus.OK)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(key_and_chain)
    with ThreadingHTTPServer((HOST, 0), Handler) as server:
        server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield f"https://{HOST}:{server.server_port}"
        finally:
            server.shutdown()


@pytest.mark.long
def test_the_console_reaches_its_schema_registry(cluster):
    def decoded():
        search = {"topic": "events", "text": "", "from": "start", "live": False, "valueDecoding": "auto"}
        status, body = call(node, {"messages": search})
        assert status == HTTPStatus.OK, body
        return json.dumps(json.loads(body)["records"][0]["decoded"]["value"])

    authority, requests = Authority(cluster.directory / "tls"), []
    store = cluster.directory / "trust.p12"
    key_tool = ["keytool", "-importcert", "-noprompt", "-storetype", "PKCS12", "-storepass", PASSWORD]
    subprocess.run([*key_tool, "-file", authority.certificate, "-keystore", store], check=True)
    with registry(authority.sign("registry", "/CN=registry"), requests) as url, socket.socket() as refusing:
        refusing.bind((HOST, 0))
        settings = {
            "millrace.console.schema.registry.url": f"https://{HOST}:{refusing.getsockname()[1]},{url}",
            "millrace.console.schema.registry.basic.auth.user.info": "user:secret",
        }
        [node] = cluster.start(settings=settings)
        cluster.admin.create_topic("events")
        with node.connect() as connection:
            assert not error_codes(connection.produce("events", 0, record_batch([AVRO_STRING])))
        assert "unavailable" in decoded() and not requests

        node.settings["millrace.console.schema.registry.ssl.truststore.location"] = authority.certificate
        node.settings["millrace.console.schema.registry.ssl.truststore.type"] = "PEM"
        node.restart()
        wait_until(lambda: "teapot" in decoded(), "the record is decoded")
        assert requests[-1]["Authorization"] == f"Basic {base64.b64encode(b'user:secret').decode()}"

        node.settings["millrace.console.schema.registry.ssl.truststore.location"] = store
        node.settings["millrace.console.schema.registry.ssl.truststore.type"] = "PKCS12"
        node.settings["millrace.console.schema.registry.ssl.truststore.password"] = PASSWORD
        node.settings["millrace.console.schema.registry.bearer.auth.token"] = "token"
        node.settings["millrace.console.schema.registry.bearer.auth.logical.cluster"] = "lsrc-1"
        node.settings["millrace.console.schema.registry.bearer.auth.identity.pool.id"] = "pool-2"
        node.restart()
        wait_until(lambda: "teapot" in decoded(), "the record is decoded")
        assert requests[-1]["Authorization"] == "Bearer token"
        assert (requests[-1]["target-sr-cluster"], requests[-1]["Confluent-Identity-Pool-Id"]) == ("lsrc-1", "pool-2")

    node.stop()
    node.settings["millrace.console.schema.registry.ssl.truststore.password"] = "wrong"
    start = subprocess.run([paths.MILLRACE, "start", node.write_settings()], capture_output=True, timeout=TIMEOUT)
    assert start.returncode in error_lines.REFUSED_START and b"truststore" in start.stderr
