"""Named security setups for a broker and its clients: `SSL`, `mTLS`, and SASL ones such as `SASL_SSL/SCRAM-SHA-256`."""
import json
import pathlib
import ssl
from typing import Any

import web_tokens
from caller import Caller, soon
from certificates import Authority
from logins import HASHES, MECHANISMS, OAUTHBEARER, SCRAM_256, SECRET_MARK, Login

DELEGATED = "delegation-token"
NAMES = ["SSL", "mTLS", *(f"{protocol}/{way}" for protocol in ("SASL_SSL", "SASL_PLAINTEXT") for way in (*MECHANISMS, DELEGATED))]
TOKEN_READER = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler"
# Beside the listener without security, by which the test itself speaks to the broker.
PORT_OFFSET = 5


class Security:
    """The certificates and files of one way to connect; `environment` is for the broker and the clients."""

    def __init__(self, name: str, port: int, directory: pathlib.Path) -> None:
        protocol, _, way = name.partition("/")
        self.is_delegated = way == DELEGATED
        self.login = Login.of("alice", SCRAM_256 if self.is_delegated else way) if way else None
        self.protocol = "SSL" if protocol == "mTLS" else protocol
        self.port = port + PORT_OFFSET
        self.authority = Authority(directory / "certificates")
        self.settings = {
            "listeners": f"PLAINTEXT://127.0.0.1:{port},CLIENTS://127.0.0.1:{self.port}",
            "listener.security.protocol.map": f"PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,CLIENTS:{self.protocol}",
        }
        self.client: dict[str, Any] = {"protocol": self.protocol}
        self.java = {"security.protocol": self.protocol}
        if "SSL" in self.protocol:
            store = self.authority.sign("server", "/O=Test/CN=broker")
            self.settings |= {"ssl.keystore.type": "PEM", "ssl.keystore.location": str(store)}
            self.client["authority"] = str(self.authority.certificate)
            self.java |= {"ssl.truststore.type": "PEM", "ssl.truststore.location": str(self.authority.certificate)}
        if protocol == "mTLS":
            own = self.authority.sign("alice", "/O=Test/CN=alice", usage="client")
            self.settings |= {"ssl.client.auth": "required", "ssl.truststore.type": "PEM",
                              "ssl.truststore.location": str(self.authority.certificate)}
            self.client |= {"certificate": str(own.with_name("alice.chain.pem")), "key": str(own.with_name("alice.key"))}
            self.java |= {"ssl.keystore.type": "PEM", "ssl.keystore.location": str(own)}
        self.file = directory / "client.json"
        self.environment = {"TEST_SECURITY": str(self.file)}
        if self.login:
            self.settings |= {"listener.name.clients.sasl.enabled.mechanisms": self.login.mechanism,
                              f"listener.name.clients.{self.login.mechanism.lower()}.sasl.jaas.config": self.login.jaas([self.login.user])}
        if self.is_delegated:
            self.settings["delegation.token.secret.key"] = SECRET_MARK
        if way == OAUTHBEARER:
            self._issue_web_token(directory)

    def admit_clients(self) -> None:
        """Makes their user known to the broker, which runs by now, and writes their file."""
        if self.login:
            login = self._registered(self.login) if self.login.mechanism in HASHES else self.login
            self.client |= {"mechanism": login.mechanism, "delegation_token": login.is_delegated}
            self.java |= {"sasl.mechanism": login.mechanism, "sasl.jaas.config": login.jaas()}
            if login.mechanism != OAUTHBEARER:
                self.client |= {"user": login.user, "password": login.password}
        self.file.write_text(json.dumps({**self.client, "java": self.java}))

    def _issue_web_token(self, directory: pathlib.Path) -> None:
        issuer, file = web_tokens.Issuer(directory), directory / "token"
        self.client["token"] = issuer.token("alice")
        file.write_text(self.client["token"])
        self.settings |= web_tokens.broker_settings("clients", issuer.key_set.as_uri())
        self.java |= {"sasl.login.callback.handler.class": TOKEN_READER, "sasl.oauthbearer.token.endpoint.url": file.as_uri()}
        self.environment["JAVA_TOOL_OPTIONS"] = web_tokens.java_option(issuer.key_set.as_uri(), file.as_uri())

    def _registered(self, login: Login) -> Login:
        Caller(self.port - PORT_OFFSET).must("AlterUserScramCredentials", 0, {"upsertions": [login.credential()]})
        owner = self._logged_in(login)
        if self.is_delegated:
            login = Login.by_delegation(owner.must("CreateDelegationToken", 2, {"max_lifetime_ms": -1}))
            self._logged_in(login)
        return login

    def _logged_in(self, login: Login) -> Caller:
        caller = Caller(self.port, login, ssl.create_default_context(cafile=self.authority.certificate) if "SSL" in self.protocol else None)
        soon(f"the broker knows {login.user}", caller.is_served)
        return caller

    def settings_of(self, kind: str) -> dict[str, str]:
        """Apache Kafka has a listener for its controller too."""
        if kind != "kafka":
            return self.settings
        listeners = self.settings["listeners"]
        controller = f"CONTROLLER://127.0.0.1:{self.port - PORT_OFFSET + 1}"
        return {**self.settings, "listeners": f"{listeners},{controller}", "advertised.listeners": listeners,
                "inter.broker.listener.name": "PLAINTEXT"}

    @property
    def bootstrap(self) -> str:
        return f"127.0.0.1:{self.port}"
