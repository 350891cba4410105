"""An S3 server for the remote tier."""

import os
from pathlib import Path
from typing import Self

import paths
from harness import http_client
from harness.cluster import Cluster
from harness.tiering import PLUGIN, SETTINGS
from harness.waiting import wait_until
from process import Process

SECRET = "secret-of-the-store"


class Store(Process):
    """MinIO with one bucket, inside a `with` block. A test that uses it needs the component `minio`."""

    def __init__(self, cluster: Cluster, launcher: tuple[str, ...] = ()) -> None:
        super().__init__("store", cluster.directory / "store.log")
        self.address = f"127.0.0.1:{cluster.reserve_port()}"
        self.bucket = cluster.directory / "store/bucket"
        self.bucket.mkdir(parents=True)
        storage = {
            "backend.class": f"{PLUGIN}.storage.s3.S3Storage",
            "s3.bucket.name": "bucket",
            "s3.region": "us-east-1",
            "s3.endpoint.url": f"http://{self.address}",
            "s3.path.style.access.enabled": True,
            "aws.access.key.id": "tests",
            "aws.secret.access.key": SECRET,
        }
        self.settings = SETTINGS | {f"rsm.config.storage.{name}": value for name, value in storage.items()}
        self._launcher = launcher

    def __enter__(self) -> Self:
        try:
            self.start()
        except BaseException:
            self.kill()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    def command(self) -> list[str]:
        credentials = ["MINIO_ROOT_USER=tests", f"MINIO_ROOT_PASSWORD={SECRET}"]
        variables = [*credentials, "MINIO_BROWSER=off", "MINIO_UPDATE=off", f"HOME={self.log.parent}"]
        server = [f"{paths.CACHE}/minio/bin/minio", "server", "--quiet", "--address", self.address]
        return [*self._launcher, "env", *variables, *server, str(self.bucket.parent)]

    def start(self) -> None:
        def is_ready() -> bool:
            assert self.alive(), self.log_tail()
            return http_client.request(self.address, "/minio/health/cluster").status == 200

        self.spawn()
        wait_until(is_ready, "the object store responds", retry_on=(OSError,))

    def objects(self) -> list[Path]:
        """MinIO has a directory for each."""
        return sorted(Path(path) for path, _, files in os.walk(self.bucket) if "xl.meta" in files)
