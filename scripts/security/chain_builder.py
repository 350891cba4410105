"""Builds certificate chains from descriptions, including those that no CA should issue."""
import dataclasses
import datetime
import functools
import typing
from collections.abc import Sequence

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa

Key: typing.TypeAlias = ec.EllipticCurvePrivateKey | rsa.RSAPrivateKey | ed25519.Ed25519PrivateKey
SEQUENCE, BIT_STRING = 0x30, 0x03
VERSION_3 = bytes.fromhex("a003020102")
ECDSA_SHA256, ECDSA_SHA1 = bytes.fromhex("300a06082a8648ce3d040302"), bytes.fromhex("300906072a8648ce3d0401")
CURVES = {"P-256": ec.SECP256R1(), "P-384": ec.SECP384R1(), "P-521": ec.SECP521R1()}


@dataclasses.dataclass(frozen=True)
class Spec:
    """One certificate. `days` is its validity relative to now; `issuer` replaces the name of the certificate that signs it."""
    extensions: Sequence[x509.ExtensionType] = ()
    critical: Sequence[x509.ExtensionType] = ()
    subject: str | None = None
    issuer: str | None = None
    days: tuple[int, int] = (-1, 30)
    key: str = "P-256"
    is_version_1: bool = False
    has_sha1: bool = False
    is_forged: bool = False


@dataclasses.dataclass(frozen=True)
class Issued:
    certificate: x509.Certificate
    key: Key

    @property
    def pem(self) -> bytes:
        return self.certificate.public_bytes(serialization.Encoding.PEM)

    @property
    def key_pem(self) -> bytes:
        return self.key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())


def issue(spec: Spec, default_subject: str, issuer: Issued | None) -> Issued:
    """Self-signed without an issuer."""
    key = new_key(spec.key)
    subject = x509.Name.from_rfc4514_string(default_subject if spec.subject is None else spec.subject)
    issuer_name = issuer.certificate.subject if issuer else subject
    not_before, not_after = (datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=days) for days in spec.days)
    builder = x509.CertificateBuilder(x509.Name.from_rfc4514_string(spec.issuer) if spec.issuer else issuer_name, subject, key.public_key(),
                                      x509.random_serial_number(), not_before, not_after)
    for extension in [*spec.extensions, *spec.critical]:
        builder = builder.add_extension(extension, critical=extension in spec.critical)
    signer = new_key("P-256") if spec.is_forged else issuer.key if issuer else key
    certificate = builder.sign(signer, None if isinstance(signer, ed25519.Ed25519PrivateKey) else hashes.SHA256())
    if spec.is_version_1 or spec.has_sha1:
        certificate = in_legacy_form(certificate, spec, signer)
    return Issued(certificate, key)


def new_key(kind: str) -> Key:
    if kind in CURVES:
        return ec.generate_private_key(CURVES[kind])
    return ed25519.Ed25519PrivateKey.generate() if kind == "Ed25519" else rsa_key(int(kind.removeprefix("RSA-")))


@functools.cache
def rsa_key(bits: int) -> rsa.RSAPrivateKey:
    return rsa.generate_private_key(65537, bits)


def in_legacy_form(certificate: x509.Certificate, spec: Spec, signer: Key) -> x509.Certificate:
    """The library writes neither version 1 nor SHA-1, so the encoding is edited and signed again."""
    assert isinstance(signer, ec.EllipticCurvePrivateKey)
    encoded = certificate.tbs_certificate_bytes
    fields = encoded[encoded.index(VERSION_3):]
    algorithm = ECDSA_SHA1 if spec.has_sha1 else ECDSA_SHA256
    signed = der(SEQUENCE, (fields.removeprefix(VERSION_3) if spec.is_version_1 else fields).replace(ECDSA_SHA256, algorithm, 1))
    signature = signer.sign(signed, ec.ECDSA(hashes.SHA1() if spec.has_sha1 else hashes.SHA256()))
    return x509.load_der_x509_certificate(der(SEQUENCE, signed + algorithm + der(BIT_STRING, b"\0" + signature)))


def der(tag: int, content: bytes) -> bytes:
    length = len(content).to_bytes(max(1, (len(content).bit_length() + 7) // 8))
    return bytes([tag]) + (length if len(content) < 0x80 else bytes([0x80 + len(length)]) + length) + content
