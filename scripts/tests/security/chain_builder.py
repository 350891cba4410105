"""Builds certificate chains from descriptions, including those that no CA should issue."""

import base64
import dataclasses
import datetime
import functools
from collections.abc import Sequence

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, padding, rsa

type Key = ec.EllipticCurvePrivateKey | rsa.RSAPrivateKey | ed25519.Ed25519PrivateKey
SEQUENCE, BIT_STRING = 0x30, 0x03
VERSION_3 = bytes.fromhex("a003020102")
ECDSA_SHA256, ECDSA_SHA1 = bytes.fromhex("300a06082a8648ce3d040302"), bytes.fromhex("300906072a8648ce3d0401")
CURVES = {"P-256": ec.SECP256R1(), "P-384": ec.SECP384R1(), "P-521": ec.SECP521R1()}


@dataclasses.dataclass(frozen=True)
class Spec:
    """One certificate. `days` is its validity relative to now; `issuer` replaces the name of the certificate that
    signs it. `edit` replaces bytes with as many others before signing.
    `pss` is the hash, the mask's hash and the salt length of an RSA-PSS signature."""

    extensions: Sequence[x509.ExtensionType] = ()
    critical: Sequence[x509.ExtensionType] = ()
    subject: str | None = None
    issuer: str | None = None
    days: tuple[int, int] = (-1, 30)
    key: str = "P-256"
    is_version_1: bool = False
    has_sha1: bool = False
    is_forged: bool = False
    has_wrong_key: bool = False
    edit: tuple[bytes, bytes] | None = None
    pss: tuple[hashes.SHA256 | hashes.SHA384 | hashes.SHA512, hashes.HashAlgorithm, int] | None = None


@dataclasses.dataclass(frozen=True)
class Issued:
    subject: x509.Name
    encoded: bytes
    key: Key
    has_wrong_key: bool = False

    @property
    def pem(self) -> bytes:
        return in_pem(b"CERTIFICATE", self.encoded)

    @property
    def key_pem(self) -> bytes:
        encoded = self.key.private_bytes(
            serialization.Encoding.DER, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
        )
        if self.has_wrong_key:
            # OpenSSL compares only the public part of a key with the certificate.
            assert isinstance(self.key, ec.EllipticCurvePrivateKey)
            secret = self.key.private_numbers().private_value
            encoded = encoded.replace(secret.to_bytes(32), (secret ^ 1).to_bytes(32))
        return in_pem(b"PRIVATE KEY", encoded)


def in_pem(label: bytes, encoded: bytes) -> bytes:
    return b"-----BEGIN %s-----\n%s-----END %s-----\n" % (label, base64.encodebytes(encoded), label)


def issue(spec: Spec, default_subject: str, issuer: Issued | None) -> Issued:
    """Self-signed without an issuer."""
    key = new_key(spec.key)
    subject = x509.Name.from_rfc4514_string(default_subject if spec.subject is None else spec.subject)
    issuer_name = issuer.subject if issuer else subject
    not_before, not_after = (datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=days) for days in spec.days)
    builder = x509.CertificateBuilder(
        x509.Name.from_rfc4514_string(spec.issuer) if spec.issuer else issuer_name,
        subject,
        key.public_key(),
        x509.random_serial_number(),
        not_before,
        not_after,
    )
    for extension in [*spec.extensions, *spec.critical]:
        builder = builder.add_extension(extension, critical=extension in spec.critical)
    signer = issuer.key if issuer else key
    if spec.is_forged:
        signer = new_key("RSA-2056" if spec.pss else "P-256")
    if spec.pss:
        digest, mask_digest, salt_length = spec.pss
        certificate = builder.sign(signer, digest, rsa_padding=padding.PSS(padding.MGF1(mask_digest), salt_length))
    else:
        certificate = builder.sign(signer, None if isinstance(signer, ed25519.Ed25519PrivateKey) else hashes.SHA256())
    is_edited = spec.is_version_1 or spec.has_sha1 or spec.edit
    encoded = (
        in_legacy_form(certificate, spec, signer) if is_edited else certificate.public_bytes(serialization.Encoding.DER)
    )
    return Issued(subject, encoded, key, spec.has_wrong_key)


def new_key(kind: str) -> Key:
    if kind in CURVES:
        return ec.generate_private_key(CURVES[kind])
    return ed25519.Ed25519PrivateKey.generate() if kind == "Ed25519" else rsa_key(int(kind.removeprefix("RSA-")))


@functools.cache
def rsa_key(bits: int) -> rsa.RSAPrivateKey:
    return rsa.generate_private_key(65537, bits)


def in_legacy_form(certificate: x509.Certificate, spec: Spec, signer: Key) -> bytes:
    """The library writes neither version 1, SHA-1 nor malformed fields, so the encoding is edited and signed again."""
    assert isinstance(signer, ec.EllipticCurvePrivateKey)
    encoded = certificate.tbs_certificate_bytes
    fields = encoded[encoded.index(VERSION_3) :]
    if spec.edit:
        assert fields.count(spec.edit[0]) == 1
        fields = fields.replace(*spec.edit)
    algorithm = ECDSA_SHA1 if spec.has_sha1 else ECDSA_SHA256
    signed = der(
        SEQUENCE, (fields.removeprefix(VERSION_3) if spec.is_version_1 else fields).replace(ECDSA_SHA256, algorithm, 1)
    )
    signature = signer.sign(signed, ec.ECDSA(hashes.SHA1() if spec.has_sha1 else hashes.SHA256()))
    return der(SEQUENCE, signed + algorithm + der(BIT_STRING, b"\0" + signature))


def der(tag: int, content: bytes) -> bytes:
    length = len(content).to_bytes(max(1, (len(content).bit_length() + 7) // 8))
    return bytes([tag]) + (length if len(content) < 0x80 else bytes([0x80 + len(length)]) + length) + content
