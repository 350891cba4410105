"""Kerberos (SASL/GSSAPI) from outside, with an MIT KDC on loopback. Every part also passes with `kafka`, which is the control."""
import kerberos_clients
import kerberos_clusters
import kerberos_rules
import kerberos_tokens
import servers

PARTS = {
    "clients": kerberos_clients.clients,
    "reauthentication": kerberos_clients.reauthentication,
    "tokens": kerberos_tokens.tokens,
    "key-rotation": kerberos_tokens.key_rotation,
    "rules": kerberos_rules.rules,
    "joins-kafka": kerberos_clusters.joins_kafka,
    "ticket-expiry": kerberos_clusters.ticket_expiry,
}

if __name__ == "__main__":
    servers.main(__doc__, PARTS)
