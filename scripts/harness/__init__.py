"""What system tests are written with. "Adding a test" in scripts/README.md is the introduction."""

from harness.admin import Admin
from harness.cluster import Cluster
from harness.commands import json_rows, millrace, run
from harness.connection import AuthenticationError, Connection, Fields, error_codes, fetch_request, produce_request
from harness.disk import Disk
from harness.kafka_node import KafkaNode
from harness.load import VerifiedLoad
from harness.node import BROKER, COMBINED, CONTROLLER, Limits, Node
from harness.records import Batch, batches, record_batch
from harness.secured_cluster import SecuredCluster
from harness.slow_volume import SlowVolume
from harness.units import GIB, KIB, MIB
from harness.waiting import TIMEOUT, Background, wait_until

__all__ = [
    "BROKER",
    "COMBINED",
    "CONTROLLER",
    "GIB",
    "KIB",
    "MIB",
    "TIMEOUT",
    "Admin",
    "AuthenticationError",
    "Background",
    "Batch",
    "Cluster",
    "Connection",
    "Disk",
    "Fields",
    "KafkaNode",
    "Limits",
    "Node",
    "SecuredCluster",
    "SlowVolume",
    "VerifiedLoad",
    "batches",
    "error_codes",
    "fetch_request",
    "json_rows",
    "millrace",
    "produce_request",
    "record_batch",
    "run",
    "wait_until",
]
