"""An MIT KDC on loopback, with all its files in one directory. It serves the brokers' realm and a trusted one."""

import socket

from harness import run, wait_until
from harness.connection import HOST
from process import Process

REALM, TRUSTED_REALM = REALMS = "MILL.TEST", "CORP.TEST"
SERVICE = "kafka"
BROKER_PRINCIPAL = f"{SERVICE}/localhost@{REALM}"
PASSWORD = "only-for-tests"
DEFAULT_CLOCK_SKEW_SECONDS = 300
LOGIN_MODULE = "com.sun.security.auth.module.Krb5LoginModule required"


class Kdc(Process):
    """Principals are given with their realm. Each has a keytab of its own."""

    def __init__(self, directory, port, clock_skew_seconds):
        super().__init__("krb5kdc", directory / "kdc.log")
        directory.mkdir()
        self.directory = directory
        self.port = port
        self.config = directory / "krb5.conf"
        self.config.write_text(self._client_config(clock_skew_seconds))
        (directory / "kdc.conf").write_text(self._server_config())
        # With these a process uses this KDC, and none of the machine's Kerberos files. A JVM needs `java_option`.
        self.environment = {
            "KRB5_CONFIG": str(self.config),
            "KRB5_KDC_PROFILE": str(directory / "kdc.conf"),
            "KRB5CCNAME": f"FILE:{directory}/default.ccache",
            "KRB5_KTNAME": f"FILE:{directory}/absent.keytab",
            "KRB5_CLIENT_KTNAME": f"FILE:{directory}/absent.keytab",
            "KRB5RCACHEDIR": str(directory),
        }
        self.java_option = f"-Djava.security.krb5.conf={self.config}"

    def start(self):
        """The test's process must have `environment` by now."""
        for realm in REALMS:
            run("/usr/sbin/kdb5_util", "create", "-s", "-P", PASSWORD, "-r", realm)
            self.administer(realm, f"addprinc -pw {PASSWORD} krbtgt/{REALM}@{TRUSTED_REALM}")
        self.spawn()
        wait_until(self._is_listening, "the KDC listens", backoff=0.02)

    def command(self):
        return ["/usr/sbin/krb5kdc", "-n", "-r", REALM, "-r", TRUSTED_REALM]

    def add(self, *principals):
        for realm in REALMS:
            own = [principal for principal in principals if principal.endswith(f"@{realm}")]
            creations = [f"addprinc -randkey {principal}" for principal in own]
            exports = [f"ktadd -k {self.keytab(principal)} {principal}" for principal in own]
            self.administer(realm, *creations, *exports)

    def administer(self, realm, *commands):
        result = run("/usr/sbin/kadmin.local", "-r", realm, data="\n".join([*commands, ""]))
        # The exit status is 0 even if a command fails.
        assert not [line for line in result.stderr.splitlines() if not line.startswith("No policy specified")]

    def kinit(self, principal):
        """Replaces the principal's cached tickets with a new ticket-granting ticket."""
        run("kinit", "-k", "-t", self.keytab(principal), "-c", self.ticket_cache(principal), principal)

    def keytab(self, principal):
        return self.directory / f"{principal.replace('/', '+')}.keytab"

    def ticket_cache(self, principal):
        return self.keytab(principal).with_suffix(".ccache")

    def jaas(self, principal):
        return f'{LOGIN_MODULE} useKeyTab=true storeKey=true keyTab="{self.keytab(principal)}" principal="{principal}";'

    def _is_listening(self):
        assert self.alive(), self.log_tail()
        with socket.socket() as probe:
            return probe.connect_ex((HOST, self.port)) == 0

    def _client_config(self, clock_skew_seconds):
        realms = "".join(f"{realm} = {{\n  kdc = {HOST}:{self.port}\n}}\n" for realm in REALMS)
        return f"""[libdefaults]
default_realm = {REALM}
dns_lookup_kdc = false
dns_lookup_realm = false
dns_uri_lookup = false
dns_canonicalize_hostname = false
rdns = false
qualify_shortname = ""
udp_preference_limit = 1
clockskew = {clock_skew_seconds}
[realms]
{realms}[domain_realm]
localhost = {REALM}
"""

    def _server_config(self):
        realms = "".join(
            f"{realm} = {{\n  database_name = {self.directory / realm}.db\n"
            f"  key_stash_file = {self.directory / realm}.stash\n}}\n"
            for realm in REALMS
        )
        return f"""[kdcdefaults]
kdc_listen = {HOST}:{self.port}
kdc_tcp_listen = {HOST}:{self.port}
[realms]
{realms}[logging]
kdc = FILE:{self.directory}/requests.log
default = FILE:{self.directory}/admin.log
"""
