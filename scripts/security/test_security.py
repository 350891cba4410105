"""A secured broker and secured clusters, from outside. Some parts ask for more than Apache Kafka does, and fail with `kafka`."""
import functools

import bearer_tokens
import certificate_chains
import client_text
import clusters
import connections
import format_comparison
import http_port
import identities
import in_force
import java_formats
import kept_secrets
import object_stores
import open_ports
import refused_starts
import servers
import tls_streams
import with_tools

PARTS = {
    "tools": with_tools.administration,
    "starts": refused_starts.refused_starts,
    "keys-file": bearer_tokens.from_a_file,
    "keys-http": bearer_tokens.by_http,
    "keys-https": bearer_tokens.by_https,
    "login-again": with_tools.logging_in_again,
    "names": identities.names,
    "refusals": identities.readable_refusals,
    "version-1": identities.without_extensions,
    "stores": identities.replaced_stores,
    "clock": identities.clock_jumps,
    "taken-away": in_force.taken_away,
    "hidden": in_force.hidden,
    "audit": in_force.audited,
    "restart": in_force.restarted,
    "half-open": connections.half_open,
    "handshakes": tls_streams.handshake_flood,
    "slow-reader": tls_streams.slow_reader,
    "cut": tls_streams.cut_streams,
    "limits": connections.limits,
    "idle": connections.idle,
    "secrets": kept_secrets.secrets_stay,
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
