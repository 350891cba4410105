"""Kerberos (SASL/GSSAPI) from outside, with an MIT KDC on loopback.

With `kafka` the parts are the control, except for those that apply only to Millrace: jaas-file, invalid-settings, commands,
dynamic-rules, replay-cache and idle-connections."""
import gssapi_setups
import kerberos_clients
import kerberos_clusters
import kerberos_rules
import kerberos_sites
import kerberos_tokens
import servers
from skips import skip_script_without

PARTS = {
    "clients": kerberos_clients.clients,
    "reauthentication": kerberos_clients.reauthentication,
    "tokens": kerberos_tokens.tokens,
    "key-rotation": kerberos_tokens.key_rotation,
    "rules": kerberos_rules.rules,
    "joins-kafka": kerberos_clusters.joins_kafka,
    "ticket-expiry": kerberos_clusters.ticket_expiry,
    **gssapi_setups.PARTS,
    **kerberos_sites.PARTS,
}

if __name__ == "__main__":
    skip_script_without("kerberos", "krb5kdc", "kadmin.local", "kinit")
    servers.main(__doc__, PARTS)
