"""Black-box tests of a secured broker and secured clusters. Some parts are stricter than Apache Kafka, and fail with `kafka`."""
import functools

import acl_enforcement
import bearer_tokens
import certificate_chains
import client_text
import clusters
import connections
import format_comparison
import http_port
import identities
import java_formats
import object_stores
import open_ports
import secret_leaks
import servers
import startup_failures
import tls_streams
import with_tools

PARTS = {
    "tools": with_tools.administration,
    "startup-failures": startup_failures.startup_failures,
    "keys-file": bearer_tokens.from_a_file,
    "keys-http": bearer_tokens.by_http,
    "keys-https": bearer_tokens.by_https,
    "reauthentication": with_tools.logging_in_again,
    "names": identities.names,
    "authentication-errors": identities.readable_refusals,
    "version-1": identities.without_extensions,
    "stores": identities.replaced_stores,
    "clock": identities.clock_jumps,
    "revoked-acls": acl_enforcement.taken_away,
    "hidden-topics": acl_enforcement.hidden,
    "audit": acl_enforcement.audited,
    "restart": acl_enforcement.restarted,
    "half-open": connections.half_open,
    "handshakes": tls_streams.handshake_flood,
    "slow-reader": tls_streams.slow_reader,
    "truncated-tls": tls_streams.cut_streams,
    "limits": connections.limits,
    "idle": connections.idle,
    "secrets": secret_leaks.secrets_stay,
    "cluster-mtls": functools.partial(clusters.of_one_kind, "SSL"),
    "cluster-plain": functools.partial(clusters.of_one_kind, "SASL_SSL/PLAIN"),
    "cluster-scram": functools.partial(clusters.of_one_kind, "SASL_SSL/SCRAM-SHA-512"),
    "cluster-mixed": clusters.mixed,
    **certificate_chains.PARTS,
    **client_text.PARTS,
    **format_comparison.PARTS,
    **http_port.PARTS,
    **java_formats.PARTS,
    **object_stores.PARTS,
    **open_ports.PARTS,
}

if __name__ == "__main__":
    servers.main(__doc__, PARTS)
