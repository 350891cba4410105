"""An MIT KDC on loopback, with all its files in one directory. It serves the brokers' realm and a second realm that the first trusts."""
import os
import pathlib
import socket
import subprocess

from caller import PATIENCE
from process import Process
from servers import until

REALM, TRUSTED_REALM = REALMS = "MILL.TEST", "CORP.TEST"
SERVICE = "kafka"
BROKER = f"{SERVICE}/localhost@{REALM}"
PASSWORD = "only-for-tests"
DEFAULT_CLOCK_SKEW_SECONDS = 300


class Kdc(Process):
    """Principals are given with their realm. Each has a keytab of its own."""

    def __init__(self, directory: pathlib.Path, port: int, clock_skew_seconds: int = DEFAULT_CLOCK_SKEW_SECONDS) -> None:
        super().__init__("krb5kdc", directory / "kdc.log")
        directory.mkdir()
        self.directory, self.port = directory, port
        self.config = directory / "krb5.conf"
        self.java_option = f"-Djava.security.krb5.conf={self.config}"
        self.config.write_text(self._client_config(clock_skew_seconds))
        (directory / "kdc.conf").write_text(self._server_config())

    def start(self) -> None:
        """From here on, this process and its children use this KDC and none of the machine's Kerberos files. A JVM needs `java_option`."""
        os.environ.update({
            "KRB5_CONFIG": str(self.config),
            "KRB5_KDC_PROFILE": str(self.directory / "kdc.conf"),
            "KRB5CCNAME": f"FILE:{self.directory}/default.ccache",
            "KRB5_KTNAME": f"FILE:{self.directory}/absent.keytab",
            "KRB5_CLIENT_KTNAME": f"FILE:{self.directory}/absent.keytab",
            "KRB5RCACHEDIR": str(self.directory),
        })
        for realm in REALMS:
            subprocess.run(["/usr/sbin/kdb5_util", "create", "-s", "-P", PASSWORD, "-r", realm], check=True, capture_output=True)
            self.administer(realm, f"addprinc -pw {PASSWORD} krbtgt/{REALM}@{TRUSTED_REALM}")
        self.spawn()
        until("the KDC listens", self._is_listening, PATIENCE, self, pause=0.02)

    def command(self) -> list[str]:
        return ["/usr/sbin/krb5kdc", "-n", "-r", REALM, "-r", TRUSTED_REALM]

    def add(self, *principals: str) -> None:
        for realm in REALMS:
            own = [principal for principal in principals if principal.endswith(f"@{realm}")]
            self.administer(realm, *(f"addprinc -randkey {principal}" for principal in own),
                            *(f"ktadd -k {self.keytab(principal)} {principal}" for principal in own))

    def administer(self, realm: str, *commands: str) -> None:
        done = subprocess.run(["/usr/sbin/kadmin.local", "-r", realm], input="\n".join([*commands, ""]), text=True, capture_output=True,
                              check=True, timeout=PATIENCE)
        # The exit status is 0 even if a command fails.
        failures = [line for line in done.stderr.splitlines() if not line.startswith("No policy specified")]
        assert not failures, f"kadmin.local: {failures}"

    def keytab(self, principal: str) -> pathlib.Path:
        return self.directory / f"{principal.replace('/', '+')}.keytab"

    def ticket_cache(self, principal: str) -> pathlib.Path:
        return self.keytab(principal).with_suffix(".ccache")

    def jaas(self, principal: str) -> str:
        return ("com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true "
                f'keyTab="{self.keytab(principal)}" principal="{principal}";')

    def _is_listening(self) -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def _client_config(self, clock_skew_seconds: int) -> str:
        realms = "".join(f"{realm} = {{\n  kdc = 127.0.0.1:{self.port}\n}}\n" for realm in REALMS)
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

    def _server_config(self) -> str:
        realms = "".join(f"{realm} = {{\n  database_name = {self.directory / realm}.db\n"
                         f"  key_stash_file = {self.directory / realm}.stash\n}}\n" for realm in REALMS)
        return f"""[kdcdefaults]
kdc_listen = 127.0.0.1:{self.port}
kdc_tcp_listen = 127.0.0.1:{self.port}
[realms]
{realms}[logging]
kdc = FILE:{self.directory}/requests.log
default = FILE:{self.directory}/admin.log
"""
