"""Builds key stores and trust stores in Java's formats, and listeners that use them."""

import hashlib
import struct
import subprocess
from collections.abc import Mapping, Sequence

from cryptography import x509
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.serialization import pkcs12

import paths
from tests.security.chain_builder import SEQUENCE, Issued, Spec, der, issue
from tests.security.format_cases import Client, Files, Listener

PASSWORD, OTHER = "changeit", "otherpass"
# Written by keytool.
SAMPLES = paths.ROOT / "broker/security/src/tls/stores/samples"
JKS_MAGIC, JKS_VERSION, KEY_ENTRY, TRUSTED_ENTRY = 0xFEEDFEED, 2, 1, 2
JKS_KEY_ALGORITHM = bytes.fromhex("300e060a2b060104012a021101010500")
OCTET_STRING = 0x04
CA = Spec(critical=[x509.BasicConstraints(True, None)])


def openssl(*arguments: object, data: bytes) -> bytes:
    return subprocess.run(["openssl", *map(str, arguments)], input=data, check=True, capture_output=True).stdout


def jks(
    trusted: Sequence[Issued] = (),
    chain: Sequence[Issued] = (),
    key_password: str = PASSWORD,
    password: str = PASSWORD,
    kind: str = "X.509",
    aliases: Sequence[str] = ("ca0", "ca1"),
) -> bytes:
    """Certificate entries, and a key entry for the first of `chain`."""

    def text(value: str) -> bytes:
        return struct.pack(">H", len(value)) + value.encode()

    def sized(content: bytes) -> bytes:
        return struct.pack(">I", len(content)) + content

    def entry(tag: int, alias: str, content: bytes) -> bytes:
        return struct.pack(">I", tag) + text(alias) + bytes(8) + content

    entries = [
        entry(TRUSTED_ENTRY, aliases[number], text(kind) + sized(ca.encoded)) for number, ca in enumerate(trusted)
    ]
    if chain:
        certificates = b"".join(text(kind) + sized(link.encoded) for link in chain)
        entries.append(
            entry(
                KEY_ENTRY, "key", sized(jks_key(chain[0], key_password)) + struct.pack(">I", len(chain)) + certificates
            )
        )
    content = struct.pack(">III", JKS_MAGIC, JKS_VERSION, len(entries)) + b"".join(entries)
    return content + hashlib.sha1(password.encode("utf-16-be") + b"Mighty Aphrodite" + content).digest()


def jks_key(owner: Issued, password: str) -> bytes:
    key = owner.key.private_bytes(
        serialization.Encoding.DER, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    secret, stream = password.encode("utf-16-be"), [bytes(20)]
    while len(stream) * 20 < len(key) + 20:
        stream.append(hashlib.sha1(secret + stream[-1]).digest())
    masked = bytes(byte ^ mask for byte, mask in zip(key, b"".join(stream[1:]), strict=False))
    return der(
        SEQUENCE, JKS_KEY_ALGORITHM + der(OCTET_STRING, stream[0] + masked + hashlib.sha1(secret + key).digest())
    )


def marked_pkcs12(
    trusted: Sequence[Issued], password: str | None, aliases: Sequence[bytes] = (b"ca0", b"ca1")
) -> bytes:
    """With the attribute by which keytool marks a certificate as trusted."""
    bags = [
        pkcs12.PKCS12Certificate(x509.load_der_x509_certificate(ca.encoded), aliases[number])
        for number, ca in enumerate(trusted)
    ]
    return pkcs12.serialize_java_truststore(
        bags, serialization.BestAvailableEncryption(password.encode()) if password else serialization.NoEncryption()
    )


def one_line(pem: bytes, separator: str = " ") -> str:
    return pem.decode().replace("\n", separator)


class Stores:
    """Two CAs with a client each, and a broker's key that the first has signed."""

    def __init__(self, files: Files) -> None:
        self.files = files
        self.first, self.second = (issue(CA, f"CN={name} CA", None) for name in ("First", "Second"))
        self.own = issue(Spec(), "CN=broker", self.first)
        self.pem = self.own.key_pem + self.own.pem + self.first.pem
        holders = {
            "alice": issue(Spec(), "CN=alice", self.first),
            "bob": issue(Spec(), "CN=bob", self.second),
            "broker": self.own,
        }
        self.clients = [Client(name, files.write(holder.key_pem + holder.pem)) for name, holder in holders.items()]

    def pkcs12(self, *options: str, password: str = PASSWORD, pem: bytes = b"") -> bytes:
        return openssl(
            "pkcs12",
            "-export",
            "-in",
            self.files.write(pem or self.pem),
            "-passout",
            f"pass:{password}",
            *options,
            data=b"",
        )

    def encrypted(self, *options: str) -> bytes:
        return (
            openssl("pkcs8", "-topk8", "-passout", f"pass:{PASSWORD}", *options, data=self.own.key_pem) + self.own.pem
        )

    def listener(
        self,
        name: str,
        store: str,
        kind: str,
        content: bytes | None,
        password: str | None = None,
        more: Mapping[str, str] | None = None,
        stricter: str = "",
        lenient: str = "",
    ) -> Listener:
        """`store` is "keystore" or "truststore". The other one is a plain PEM file."""
        other, its_content = ("truststore", self.first.pem) if store == "keystore" else ("keystore", self.pem)
        settings = {
            "client.auth": "required",
            f"{other}.type": "PEM",
            f"{other}.location": self.files.write(its_content),
            f"{store}.type": kind,
            f"{store}.location": None if content is None else self.files.write(content),
            f"{store}.password": password,
            **(more or {}),
        }
        tried = self.clients[:1] if store == "keystore" else self.clients
        return Listener(
            name,
            "SSL",
            {f"ssl.{key}": value for key, value in settings.items() if value is not None},
            tried,
            stricter=stricter,
            lenient=lenient,
        )
