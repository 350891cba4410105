"""Three nodes for the generator's production presets, with a plaintext, a SASL_SSL and an mTLS listener each."""

from certificates import PASSWORD, Authority
from harness import Cluster, wait_until
from harness.connection import HOST
from logins import PLAIN, SCRAM_512, Login

PLAIN_USER, SCRAM_USER = Login.of("alice", PLAIN), Login.of("alice", SCRAM_512)
SETTINGS = {
    "listener.name.sasl.sasl.enabled.mechanisms": f"{PLAIN},{SCRAM_512}",
    "listener.name.sasl.plain.sasl.jaas.config": PLAIN_USER.jaas([PLAIN_USER.user]),
    "listener.name.sasl.scram-sha-512.sasl.jaas.config": SCRAM_USER.jaas(),
    "listener.name.mtls.ssl.client.auth": "required",
    # The files of one run are removed before the next one starts.
    "log.segment.delete.delay.ms": 1000,
    "log.initial.task.delay.ms": 0,
}
MIN_RECORDS_OF_RUNNING_LOAD = 100


class Production(Cluster):
    """Replication and the quorum use plaintext."""

    def start_nodes(self, host=HOST):
        self._certificates = Authority(self.directory / "certificates")
        self._trust = {"ssl.truststore.type": "PEM", "ssl.truststore.location": self._certificates.certificate}
        key_store = self._certificates.sign("node", "/O=Test/CN=node", f"IP:{host}")
        for _ in range(3):
            node = self.add()
            node.host = host
            node.add_listener("SASL", "SASL_SSL")
            node.add_listener("MTLS", "SSL")
            node.format_options = [
                "--add-scram",
                f"{SCRAM_512}=[name={SCRAM_USER.user},password={SCRAM_USER.password}]",
            ]
        self.start(settings=SETTINGS | self._trust | {"ssl.keystore.type": "PEM", "ssl.keystore.location": key_store})
        return self

    @property
    def pids(self):
        return ",".join(str(node.pid) for node in self.nodes)

    def by_plaintext(self):
        """The generator's options for this listener; likewise `by_sasl` and `by_certificate`."""
        return ["--bootstrap", self.bootstrap]

    def by_sasl(self, login=SCRAM_USER):
        return ["--bootstrap", self._addresses("SASL"), "--command-config", self.sasl_file(login)]

    def by_certificate(self):
        key_store = self._certificates.sign("client", "/O=Test/CN=alice", usage="client").with_name("client.p12")
        settings = {
            "security.protocol": "SSL",
            "ssl.keystore.type": "PKCS12",
            "ssl.keystore.location": key_store,
            "ssl.keystore.password": PASSWORD,
        }
        return ["--bootstrap", self._addresses("MTLS"), "--command-config", self._client_file("mtls", settings)]

    def sasl_file(self, login=SCRAM_USER):
        settings = {
            "security.protocol": "SASL_SSL",
            "sasl.mechanism": login.mechanism,
            "sasl.jaas.config": login.jaas(),
        }
        return self._client_file(f"{login.user}-{login.mechanism}", settings)

    def topics(self):
        """The partition indexes of every topic that is not internal."""
        listed = self.admin.call("Metadata", 12, {"topics": None})["topics"]
        return {
            topic["name"]: [partition["partition_index"] for partition in topic["partitions"]]
            for topic in listed
            if not topic["is_internal"]
        }

    def stored_records(self):
        """Without the partitions whose leader is not ready."""
        topics, end_offsets = self.topics(), {}
        for node in self.nodes:
            if node.alive():
                with node.connect() as connection:
                    for topic, partitions in topics.items():
                        served = connection.list_offsets(topic, partitions)
                        end_offsets |= {(topic, partition): offset for partition, offset in served.items()}
        return sum(end_offsets.values())

    def wait_for_load(self, timeout):
        wait_until(lambda: self.stored_records() >= MIN_RECORDS_OF_RUNNING_LOAD, "the load has begun", timeout, 0.2)

    def wait_until_no_topic_is_left(self):
        wait_until(lambda: not self.topics(), "no topic is left")

    def _addresses(self, listener):
        return ",".join(f"{node.host}:{node.listeners[listener].port}" for node in self.nodes)

    def _client_file(self, name, settings):
        """A file for `--command-config`, which trusts the nodes."""
        file = self.directory / f"{name}.properties"
        file.write_text("".join(f"{key}={value}\n" for key, value in (self._trust | settings).items()))
        return file
