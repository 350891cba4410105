"""No setting, variable or response makes the client of an object store panic. The tests have only loopback."""

import contextlib
import http.server
import json
import threading

import pytest

from harness import MIB, millrace, wait_until
from harness.tiering import SETTINGS, TIERED

pytestmark = pytest.mark.isolated

PORT = 9000
URL = f"http://127.0.0.1:{PORT}"
S3 = {"backend.class": "S3Storage", "s3.bucket.name": "b", "s3.endpoint.url": URL}
GCS = {"backend.class": "GcsStorage", "gcs.bucket.name": "b", "gcs.endpoint.url": URL}
AZURE = {
    "backend.class": "AzureBlobStorage",
    "azure.container.name": "b",
    "azure.account.name": "a",
    "azure.endpoint.url": URL,
}
INVALID = [
    (S3, "s3.endpoint.url", "127.0.0.1:9000"),
    (S3, "s3.endpoint.url", "http://127.0.0.1:99999"),
    (S3, "s3.bucket.name", "a b"),
    (S3 | {"s3.endpoint.url": None}, "s3.region", "eu west"),
    (S3, "aws.session.token", r"se\ncret"),
    (S3, "AWS_ACCESS_KEY_ID", "se\ncret"),
    (S3, "AWS_SESSION_TOKEN", "“secret”"),
    (S3, "AWS_TIMEOUT", "30"),
    (S3, "AWS_POOL_IDLE_TIMEOUT", f"{2**64 - 1}s"),
    (S3, "AWS_SKIP_SIGNATURE", "maybe"),
    (AZURE, "azure.account.key", "secret!"),
    (AZURE, "azure.sas.token", "secret"),
    (S3, "AWS_METADATA_ENDPOINT", "localhost"),
    (S3, "AWS_HTTP2_MAX_FRAME_SIZE", "1"),
    (GCS, "gcs.endpoint.url", "localhost:9000"),
    (GCS, "gcs.credentials.json", r'{"access_token": "se\\ncret"}'),
    (GCS, "GCE_METADATA_HOST", "localhost\n"),
    (AZURE, "azure.endpoint.url", "localhost:9000"),
    (AZURE, "AZURE_STORAGE_TOKEN", "se\ncret"),
    (AZURE, "IDENTITY_HEADER", "secret\n"),
]


def settings_of(storage):
    return SETTINGS | {f"rsm.config.storage.{name}": value for name, value in storage.items()}


def test_an_invalid_value_fails_the_startup_with_its_name(cluster):
    node = cluster.add()
    cluster.configure()
    node.format()
    common = node.settings
    for storage, name, value in INVALID:
        variables, own = ({name: value}, {}) if name.isupper() else ({}, {name: value})
        node.settings = common | settings_of(storage | own)
        message = millrace("start", node.write_settings(), status=1, environment=variables).stderr.splitlines()[-1]
        assert name in message and "cret" not in message, message


class Handler(http.server.BaseHTTPRequestHandler):
    """A GET is for a container's credentials, and a PUT is an upload."""

    def do_GET(self):
        self.server.authorizations.append(self.headers["Authorization"])
        token, length = self.server.tokens.pop(0) if self.server.tokens else ("valid", None)
        credentials = {
            "AccessKeyId": "issued",
            "SecretAccessKey": "s",
            "Token": token,
            "Expiration": "2100-01-01T00:00:00Z",
        }
        self.respond(json.dumps(credentials).encode(), length)

    def do_PUT(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.server.authorizations.append(self.headers["Authorization"])
        self.respond(b"", None)

    def respond(self, body, length):
        self.send_response(200)
        self.send_header("ETag", '"1"')
        self.send_header("Content-Length", length or len(body))
        self.end_headers()
        self.wfile.write(body)


@pytest.mark.long
def test_variables_are_trimmed_and_invalid_credentials_are_retried(cluster):
    token_file = cluster.directory / "token"
    token_file.write_text("of-file\n")
    container = [
        "AWS_ACCESS_KEY_ID=",
        "AWS_SECRET_ACCESS_KEY=",
        f"AWS_CONTAINER_CREDENTIALS_FULL_URI={URL}/credentials",
    ]
    node = cluster.add()
    cluster.configure(settings=settings_of(S3))
    for topic, variables, expected in (
        ("keys", ["AWS_ACCESS_KEY_ID=key\n", "AWS_SECRET_ACCESS_KEY=s\n"], ["Credential=key/"]),
        ("token", [*container, "AWS_CONTAINER_AUTHORIZATION_TOKEN=fixed"], ["'fixed'", "Credential=issued/"]),
        (
            "file",
            [*container, f"AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE={token_file}"],
            ["'of-file'", "Credential=issued/"],
        ),
    ):
        with contextlib.ExitStack() as stack:
            server = stack.enter_context(http.server.ThreadingHTTPServer(("127.0.0.1", PORT), Handler))
            server.authorizations, server.tokens = [], [("a\nb", None), ("a" * MIB, 2**63)]
            threading.Thread(target=server.serve_forever).start()
            stack.callback(server.shutdown)
            node.prefix = ["env", f"AWS_METADATA_ENDPOINT={URL}", *variables]
            node.start()
            cluster.admin.create_topic(topic, configs=TIERED | {"local.retention.bytes": -2})
            cluster.fill(topic, 2 * MIB)
            for text in expected:
                wait_until(lambda text=text, seen=server.authorizations: text in str(seen), f"a request has {text}")
            node.stop()
