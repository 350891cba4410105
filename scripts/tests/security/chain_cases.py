"""Certificate chains and whether Apache Kafka accepts them. `--broker kafka` confirms that."""

import dataclasses
import ipaddress
import itertools
from collections.abc import Iterator, Sequence

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.x509.oid import ExtendedKeyUsageOID

from tests.security.chain_builder import Spec, der

HOST = "b1.kafka.example.test"
HOSTS = [HOST, "broker", "under_score.example.test"]
CA, NOT_CA = x509.BasicConstraints(True, None), x509.BasicConstraints(False, None)
AUTHORITY, LEAF, VERSION_1 = Spec(critical=[CA]), Spec([NOT_CA]), Spec(is_version_1=True)
EXPIRED, FUTURE = (-9, -2), (2, 9)
UNKNOWN = x509.UnrecognizedExtension(x509.ObjectIdentifier("1.2.3.4"), b"\5\0")


@dataclasses.dataclass(frozen=True)
class Case:
    """`chain` runs from the root to the leaf. `trusted` and `sent` are positions in it; by default the root is trusted
    and the others are sent, leaf first. `stricter` is Millrace's reason for rejecting a chain that Kafka accepts.
    Host names are verified only if there is a `host`."""

    name: str
    chain: Sequence[Spec]
    is_accepted: bool
    stricter: str = ""
    trusted: Sequence[int] = (0,)
    sent: Sequence[int] = ()
    host: str = ""


def usage(*names: str) -> x509.KeyUsage:
    bits = (
        "digital_signature",
        "content_commitment",
        "key_encipherment",
        "data_encipherment",
        "key_agreement",
        "key_cert_sign",
        "crl_sign",
        "encipher_only",
        "decipher_only",
    )
    return x509.KeyUsage(*(bit in names for bit in bits))


def policies(*identifiers: str, qualifier: str = "") -> x509.CertificatePolicies:
    qualifiers = [qualifier] if qualifier else None
    return x509.CertificatePolicies(
        [x509.PolicyInformation(x509.ObjectIdentifier(oid), qualifiers) for oid in identifiers]
    )


def named(*names: x509.GeneralName, subject: str = "O=Example") -> Spec:
    return Spec([x509.SubjectAlternativeName(names)] if names else [NOT_CA], subject=subject)


def address(text: str) -> x509.IPAddress:
    return x509.IPAddress(ipaddress.ip_network(text) if "/" in text else ipaddress.ip_address(text))


def chains(role: str) -> list[Case]:
    """For a peer that is a `client` or a `server`."""
    return [
        *cryptography(),
        *leaves(role),
        *issuers(),
        *pinned(),
        *paths(),
        *searched_paths(),
        *issuer_names(),
        *encodings(),
        *alternative_names(),
    ]


def cryptography() -> Iterator[Case]:
    yield Case("SHA-1 leaf", [AUTHORITY, Spec([NOT_CA], has_sha1=True)], True, "signed with SHA-1")
    yield Case("RSA-1024 leaf", [AUTHORITY, Spec([NOT_CA], key="RSA-1024")], True, "RSA key of 1024 bits")
    yield Case("RSA-1024 root", [Spec([CA], key="RSA-1024"), LEAF], True, "RSA key of 1024 bits")
    yield Case("SHA-1 intermediate", [AUTHORITY, Spec([CA], has_sha1=True), LEAF], True, "signed with SHA-1")
    yield Case("SHA-1 root", [Spec([CA], has_sha1=True), LEAF], True)
    for key in ("P-384", "P-521", "RSA-2048", "Ed25519"):
        yield Case(f"{key} leaf", [AUTHORITY, Spec([NOT_CA], key=key)], True)
        yield Case(f"{key} intermediate", [AUTHORITY, Spec([CA], key=key), LEAF], True)
    rsa_root, sha256 = Spec([CA], key="RSA-2048"), hashes.SHA256()
    for digest in (sha256, hashes.SHA384(), hashes.SHA512()):
        for salt in (0, 20, digest.digest_size, 2048 // 8 - digest.digest_size - 2):
            yield Case(
                f"PSS with {digest.name} and a salt of {salt}", [rsa_root, Spec(pss=(digest, digest, salt))], True
            )
    yield Case("forged PSS", [rsa_root, Spec(pss=(sha256, sha256, 20), is_forged=True)], False)
    yield Case(
        "PSS with two hashes",
        [rsa_root, Spec(pss=(sha256, hashes.SHA512(), 32))],
        True,
        "unsupported algorithm or parameters",
    )


def encodings() -> Iterator[Case]:
    yield Case("without the private key", [AUTHORITY, Spec(has_wrong_key=True)], False)
    yield Case("pinned, without the private key", [Spec([NOT_CA], has_wrong_key=True)], False, sent=[0])
    # Empty sets replace O=x. A parser that stops there reads the subject as CN=admin.
    gap = Spec(
        subject="OU=guests,O=x,CN=admin", edit=(bytes.fromhex("310a3008060355040a0c0178"), bytes.fromhex("3100") * 6)
    )
    yield Case("empty relative names in the subject", [AUTHORITY, gap], True, "BadEncoding")
    for length, stricter in ((40, ""), (200, "BadEncoding"), (5000, "")):
        extension = x509.UnrecognizedExtension(x509.ObjectIdentifier("1.2.3.4"), bytes(length))
        before = der(0x06, bytes.fromhex("2a0304")) + der(0x04, bytes(length))
        after = der(0x06, b"\x2a" + b"\1" * length) + der(0x04, bytes(2))
        yield Case(
            f"object identifier of {length} bytes",
            [AUTHORITY, Spec([extension], edit=(before, after))],
            length < 4096,
            stricter,
        )
    ca = constrained([x509.DNSName("example.test")])
    yield Case(
        "name outside the constraints, beside a URI that is not ASCII",
        [AUTHORITY, ca, beside_odd_uri("O=Example")],
        False,
    )


def alternative_names() -> Iterator[Case]:
    """Java rejects a malformed name in a critical extension, and otherwise ignores the extension."""
    well_formed = [
        "spiffe://a.test/%41",
        "urn:a:[b]",
        "a+b-c.1:d",
        "a:///b",
        "a://b/c#d",
        "a://b/c?[d]",
        "a://u@[::1]:1/b",
        "a://under_score:b/c",
    ]
    malformed = [
        "spiffe://a.test/%4",
        "spiffe://a.test/%zz",
        "spiffe://a%/b",
        "urn:a:%",
        "1a:b",
        "a_b:c",
        "a/b:c",
        "a.test",
        "a:",
        "a:#b",
        "a://",
        "a://b/c#d#e",
        "a://b/[c]",
        "a://b/c d",
        "a://[b]/c",
        "a://[::1]:b",
    ]
    for uri in [*well_formed, *malformed]:
        # The library refuses to write some of them.
        placeholder = "x" * len(uri)
        names = x509.SubjectAlternativeName([x509.UniformResourceIdentifier(placeholder)])
        edit = (der(0x86, placeholder.encode()), der(0x86, uri.encode()))
        yield Case(f"critical URI {uri}", [AUTHORITY, Spec(critical=[names], edit=edit)], uri in well_formed)
        if "%" in uri:
            yield Case(f"URI {uri}", [AUTHORITY, Spec([names], edit=edit)], True)
    for mail in ("a@bc", "abc@", "ab@."):
        leaf = Spec(critical=[x509.SubjectAlternativeName([x509.RFC822Name("x@yz")])], edit=(b"x@yz", mail.encode()))
        yield Case(f"critical email address {mail}", [AUTHORITY, leaf], mail == "a@bc")


def beside_odd_uri(subject: str) -> Spec:
    leaf = named(x509.DNSName("other.test"), x509.UniformResourceIdentifier("spiffe://a/zo__"), subject=subject)
    return dataclasses.replace(leaf, edit=(b"/zo__", "/zoë".encode()))


def leaves(role: str) -> Iterator[Case]:
    kinds = {
        "version 1": (VERSION_1, True),
        "no extensions": (Spec(), True),
        "CA:TRUE": (AUTHORITY, True),
        "expired": (Spec(days=EXPIRED), False),
        "not yet valid": (Spec(days=FUTURE), False),
        "forged": (Spec(is_forged=True), False),
        "forged version 1": (Spec(is_version_1=True, is_forged=True), False),
        "unknown extension": (Spec([UNKNOWN]), True),
        "unknown critical extension": (Spec(critical=[UNKNOWN]), False),
        "critical policy": (Spec(critical=[policies("1.2.3")]), True),
        "empty subject": (named(x509.DNSName(HOST), subject=""), False),
        "empty subject, critical names": (
            Spec(critical=[x509.SubjectAlternativeName([x509.DNSName(HOST)])], subject=""),
            True,
        ),
    }
    for bits in (
        ["digital_signature"],
        ["digital_signature", "key_encipherment"],
        ["key_encipherment"],
        ["key_agreement"],
        ["key_cert_sign"],
    ):
        kinds[f"key usage {bits}"] = (Spec([usage(*bits)]), "digital_signature" in bits)
    purposes = {
        "client": ExtendedKeyUsageOID.CLIENT_AUTH,
        "server": ExtendedKeyUsageOID.SERVER_AUTH,
        "any": ExtendedKeyUsageOID.ANY_EXTENDED_KEY_USAGE,
        "code": ExtendedKeyUsageOID.CODE_SIGNING,
    }
    for purpose, oid in purposes.items():
        kinds[f"extended usage {purpose}"] = (Spec(critical=[x509.ExtendedKeyUsage([oid])]), purpose in (role, "any"))
    for purpose, encoded in (("client", "03020780"), ("server", "03020640")):
        netscape = x509.UnrecognizedExtension(x509.ObjectIdentifier("2.16.840.1.113730.1.1"), bytes.fromhex(encoded))
        kinds[f"nsCertType {purpose}"] = (Spec([netscape]), purpose == role)
    for name, (leaf, is_accepted) in kinds.items():
        yield Case(f"leaf: {name}", [AUTHORITY, leaf], is_accepted)
        yield Case(f"leaf of an intermediate: {name}", [AUTHORITY, AUTHORITY, leaf], is_accepted)


def issuers() -> Iterator[Case]:
    """Each kind, and whether it is accepted as a trusted root and as an intermediate."""
    kinds = {
        "CA:FALSE": (LEAF, False, False),
        "no basic constraints": (Spec([usage("key_cert_sign")]), False, False),
        "version 1": (VERSION_1, True, False),
        "keyCertSign": (Spec([CA, usage("key_cert_sign")]), True, True),
        "no keyCertSign": (Spec([CA, usage("digital_signature", "crl_sign")]), False, False),
        "serverAuth only": (Spec([CA, x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH])]), True, True),
        "expired": (Spec([CA], days=EXPIRED), True, False),
        "not yet valid": (Spec([CA], days=FUTURE), True, False),
        "unknown critical extension": (Spec([CA], [UNKNOWN]), True, False),
        "forged": (Spec([CA], is_forged=True), True, False),
    }
    for name, (issuer, as_root, as_intermediate) in kinds.items():
        yield Case(f"root: {name}", [issuer, LEAF], as_root)
        yield Case(f"root, also sent: {name}", [issuer, LEAF], as_root, sent=[1, 0])
        yield Case(f"intermediate: {name}", [AUTHORITY, issuer, LEAF], as_intermediate)
        yield Case(
            f"intermediate, out of order: {name}", [AUTHORITY, issuer, AUTHORITY, LEAF], as_intermediate, sent=[3, 1, 2]
        )


def pinned() -> Iterator[Case]:
    for name, leaf in {
        "CA:FALSE": LEAF,
        "CA:TRUE": AUTHORITY,
        "version 1": VERSION_1,
        "code signing": Spec([x509.ExtendedKeyUsage([ExtendedKeyUsageOID.CODE_SIGNING])]),
    }.items():
        yield Case(f"pinned, self-signed: {name}", [leaf], True, sent=[0])
        yield Case(f"pinned, of an unknown CA: {name}", [AUTHORITY, leaf], True, trusted=[1])
        yield Case(f"not pinned, self-signed: {name}", [leaf], False, trusted=[], sent=[0])
    for name, days in (("expired", EXPIRED), ("not yet valid", FUTURE)):
        yield Case(f"pinned, {name}", [Spec([NOT_CA], days=days)], True, sent=[0])
        yield Case(f"pinned, of a trusted CA, {name}", [AUTHORITY, Spec([NOT_CA], days=days)], True, trusted=[0, 1])
    yield Case("signed by a pinned leaf of a trusted CA", [AUTHORITY, LEAF, LEAF], False, trusted=[0, 1])


def paths() -> Iterator[Case]:
    four = [AUTHORITY, AUTHORITY, AUTHORITY, LEAF]
    for count in range(4):
        for others in itertools.permutations(range(3), count):
            yield Case(f"sent after the leaf: {others}", four, {1, 2} <= set(others), sent=[3, *others])
    yield Case("trusted intermediate", four, True, trusted=[1])
    yield Case("unknown root", four, False, trusted=[], sent=[3, 2, 1, 0])
    for length in range(8, 12):
        yield Case(f"{length} certificates", [*[AUTHORITY] * length, LEAF], length <= 10)
    for size in (31_000, 33_000):
        yield Case(
            f"certificate of {size} bytes",
            [AUTHORITY, Spec([x509.UnrecognizedExtension(UNKNOWN.oid, bytes(size))])],
            size < 32_768,
        )
    for limit, below in itertools.product(range(2), range(3)):
        limited = Spec(critical=[x509.BasicConstraints(True, limit)])
        yield Case(
            f"path length {limit}, {below} below", [AUTHORITY, limited, *[AUTHORITY] * below, LEAF], below <= limit
        )
    for key_id in (b"right", b"wrong"):
        ca, issued = (
            Spec([CA, x509.SubjectKeyIdentifier(b"right")]),
            Spec([CA, x509.AuthorityKeyIdentifier(key_id, None, None)]),
        )
        name = f"authority key identifier {key_id!r}"
        yield Case(name, [ca, issued], key_id == b"right")
        yield Case(f"{name} of an intermediate", [AUTHORITY, ca, issued], True)
        yield Case(f"{name}, out of order", [ca, issued, LEAF], True, sent=[2, 0, 1])
        yield Case(f"{name} of an intermediate, out of order", [AUTHORITY, ca, issued], True, sent=[2, 0, 1])
    renewed = [Spec([CA], subject="CN=Renewed"), Spec(subject="CN=Renewed", is_version_1=True), LEAF]
    yield Case("new key of the root in version 1", renewed, True)
    yield Case("new key of the root in version 1, out of order", renewed, False, sent=[2, 2, 1])
    yield Case("new key of an intermediate in version 1", [AUTHORITY, *renewed], False)


def searched_paths() -> Iterator[Case]:
    """The leaf is sent twice, so the chain is not in order. Each root is tried without and with an intermediate."""

    def out_of_order(name: str, chain: list[Spec], is_accepted: bool) -> Case:
        return Case(f"out of order, {name}", chain, is_accepted, sent=[len(chain) - 1, *range(len(chain) - 1, 0, -1)])

    roots = {
        "valid": (AUTHORITY, True, True),
        "expired": (Spec([CA], days=EXPIRED), True, False),
        "not yet valid": (Spec([CA], days=FUTURE), True, False),
        "short-lived": (Spec([CA], days=(-1, 2)), True, True),
        "CA:FALSE": (LEAF, False, False),
        "path length 0": (Spec([x509.BasicConstraints(True, 0)]), True, True),
    }
    for days in ((-9, 90), (-9, 2), (0, 90), EXPIRED):
        roots[f"version 1 for days {days}"] = (Spec(is_version_1=True, days=days), days == (-9, 90), days == (-9, 90))
    for name, (root, directly, indirectly) in roots.items():
        yield out_of_order(f"root: {name}", [root, LEAF], directly)
        yield out_of_order(f"intermediate below root: {name}", [root, AUTHORITY, LEAF], indirectly)
    renewed = Spec([CA], subject="CN=Renewed intermediate")
    for count in (5, 6):
        yield out_of_order(f"{count} intermediates", [AUTHORITY, *[AUTHORITY] * count, LEAF], count == 5)
    yield out_of_order("5 intermediates and a new key", [*[AUTHORITY] * 5, renewed, renewed, LEAF], True)
    for count in (1, 2):
        yield out_of_order(
            f"{count} new keys of an intermediate", [AUTHORITY, renewed, *[renewed] * count, LEAF], count == 1
        )
    yield Case("2 new keys of an intermediate", [AUTHORITY, renewed, renewed, renewed, LEAF], True)


def issuer_names() -> Iterator[Case]:
    """Case and spaces count in the attributes that RFC 2253 has no keyword for."""
    rows = [
        ("CN=Issuing CA", "CN=ISSUING  ca", True),
        ("CN=Issuing CA", "CN=Other CA", False),
        ("CN=Zoë", "CN=ZOË", True),
        ("CN=Straße", "CN=STRASSE", True),
        ("CN=a", "CN=a\t", True),
        ("CN=a b", "CN=a\tb", False),
        (r"CN=\#a", r"CN=\ #a", False),
        ("UID=a", "UID=A", True),
        ("STREET=a", "STREET=A", True),
        ("DC=a", "DC=A", False),
    ]
    for serial_number_or_title in ("2.5.4.5", "2.5.4.12"):
        rows += [
            (f"{serial_number_or_title}=a b", f"{serial_number_or_title}={value}", value == "a b")
            for value in ("a b", "A b", "a  b")
        ]
    for subject, issuer, is_accepted in rows:
        yield Case(
            f"issuer {subject!r} written {issuer!r}",
            [AUTHORITY, Spec([CA], subject=subject), Spec(issuer=issuer)],
            is_accepted,
        )
    yield Case(
        "issuer in another Unicode form",
        [AUTHORITY, Spec([CA], subject="CN=Zoë"), Spec(issuer="CN=Zoe\u0308")],
        True,
        "UnknownIssuer",
    )


def constrained(permitted: Sequence[x509.GeneralName] = (), excluded: Sequence[x509.GeneralName] = ()) -> Spec:
    return Spec([CA], [x509.NameConstraints(permitted or None, excluded or None)])


def host_names() -> Iterator[Case]:
    patterns = {
        HOST: True,
        HOST.upper(): True,
        "*.kafka.example.test": True,
        "b*.kafka.example.test": True,
        "*1.kafka.example.test": True,
        "c*.kafka.example.test": False,
        "*.example.test": False,
        "*": False,
        "b2.kafka.example.test": False,
        f"*.{HOST}": False,
        f"{HOST}.": False,
    }
    rows = [(HOST, pattern, is_accepted) for pattern, is_accepted in patterns.items()]
    rows += [
        ("broker", "broker", True),
        ("broker", "b*", False),
        (HOSTS[2], HOSTS[2], False),
        ("127.0.0.1", "127.0.0.1", False),
    ]
    for host, pattern, is_accepted in rows:
        yield Case(f"{host} by DNS name {pattern}", [AUTHORITY, named(x509.DNSName(pattern))], is_accepted, host=host)
        yield Case(
            f"{host} by common name {pattern}", [AUTHORITY, named(subject=f"CN={pattern}")], is_accepted, host=host
        )
    for name, leaf, is_accepted in (
        ("beside a DNS name", named(x509.DNSName("other.test"), subject=f"CN={HOST}"), False),
        ("beside an address", named(address("10.0.0.1"), subject=f"CN={HOST}"), True),
        ("beside a DNS name and a URI that is not ASCII", beside_odd_uri(f"CN={HOST}"), False),
        ("most specific", named(subject=f"CN={HOST},CN=other"), True),
        ("least specific", named(subject=f"CN=other,CN={HOST}"), False),
        ("version 1", Spec(subject="CN=*.kafka.example.test", is_version_1=True), True),
    ):
        yield Case(f"common name, {name}", [AUTHORITY, leaf], is_accepted, host=HOST)
    for text in ("127.0.0.1", "127.0.0.2"):
        yield Case(f"address {text}", [AUTHORITY, named(address(text))], text == "127.0.0.1", host="127.0.0.1")
    for domain in ("kafka.example.test", "other.test"):
        yield Case(
            f"pinned for *.{domain}", [named(subject=f"CN=*.{domain}")], HOST.endswith(domain), sent=[0], host=HOST
        )
