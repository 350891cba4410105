"""Certificate chains with Apache Kafka's verdict, which `scripts/test-security kafka client-chains server-chains` confirms."""
import dataclasses
import ipaddress
import itertools
from collections.abc import Iterator, Sequence

from chain_builder import Spec, der
from cryptography import x509
from cryptography.x509.oid import ExtendedKeyUsageOID

HOST = "b1.kafka.example.test"
HOSTS = [HOST, "broker", "under_score.example.test"]
CA, NOT_CA = x509.BasicConstraints(True, None), x509.BasicConstraints(False, None)
AUTHORITY, LEAF, VERSION_1 = Spec(critical=[CA]), Spec([NOT_CA]), Spec(is_version_1=True)
EXPIRED, FUTURE = (-9, -2), (2, 9)
UNKNOWN = x509.UnrecognizedExtension(x509.ObjectIdentifier("1.2.3.4"), b"\5\0")
ANY_POLICY = "2.5.29.32.0"
# From the policy 1.2.3 to 1.2.4.
MAPPING = x509.UnrecognizedExtension(x509.ObjectIdentifier("2.5.29.33"), bytes.fromhex("300a300806022a0306022a04"))


@dataclasses.dataclass(frozen=True)
class Case:
    """`chain` runs from the root to the leaf. `trusted` and `sent` are positions in it; by default the root is trusted and the others are
    sent, leaf first. `stricter` is Millrace's reason for rejecting a chain that Kafka accepts.
    Host names are verified only if there is a `host`."""
    name: str
    chain: Sequence[Spec]
    is_accepted: bool
    stricter: str = ""
    trusted: Sequence[int] = (0,)
    sent: Sequence[int] = ()
    host: str = ""


def usage(*names: str) -> x509.KeyUsage:
    bits = ("digital_signature", "content_commitment", "key_encipherment", "data_encipherment", "key_agreement", "key_cert_sign",
            "crl_sign", "encipher_only", "decipher_only")
    return x509.KeyUsage(*(bit in names for bit in bits))


def policies(*identifiers: str, qualifier: str = "") -> x509.CertificatePolicies:
    qualifiers = [qualifier] if qualifier else None
    return x509.CertificatePolicies([x509.PolicyInformation(x509.ObjectIdentifier(oid), qualifiers) for oid in identifiers])


def named(*names: x509.GeneralName, subject: str = "O=Example") -> Spec:
    return Spec([x509.SubjectAlternativeName(names)] if names else [NOT_CA], subject=subject)


def address(text: str) -> x509.IPAddress:
    return x509.IPAddress(ipaddress.ip_network(text) if "/" in text else ipaddress.ip_address(text))


def chains(role: str) -> list[Case]:
    """For a peer that is a `client` or a `server`."""
    return [*cryptography(), *leaves(role), *issuers(), *pinned(), *paths(), *name_constraints(), *policy_constraints(), *encodings()]


def cryptography() -> Iterator[Case]:
    yield Case("SHA-1 leaf", [AUTHORITY, Spec([NOT_CA], has_sha1=True)], True, "signed with SHA-1")
    yield Case("RSA-1024 leaf", [AUTHORITY, Spec([NOT_CA], key="RSA-1024")], True, "RSA key of 1024 bits")
    yield Case("RSA-1024 root", [Spec([CA], key="RSA-1024"), LEAF], True, "RSA key of 1024 bits")
    yield Case("SHA-1 intermediate", [AUTHORITY, Spec([CA], has_sha1=True), LEAF], True, "signed with SHA-1")
    yield Case("SHA-1 root", [Spec([CA], has_sha1=True), LEAF], True)
    for key in ("P-384", "P-521", "RSA-2048", "Ed25519"):
        yield Case(f"{key} leaf", [AUTHORITY, Spec([NOT_CA], key=key)], True)
        yield Case(f"{key} intermediate", [AUTHORITY, Spec([CA], key=key), LEAF], True)


def encodings() -> Iterator[Case]:
    yield Case("without the private key", [AUTHORITY, Spec(has_wrong_key=True)], False)
    yield Case("pinned, without the private key", [Spec([NOT_CA], has_wrong_key=True)], False, sent=[0])
    # Empty sets replace O=x. A parser that stops there reads the subject as CN=admin.
    gap = Spec(subject="OU=guests,O=x,CN=admin", edit=(bytes.fromhex("310a3008060355040a0c0178"), bytes.fromhex("3100") * 6))
    yield Case("empty relative names in the subject", [AUTHORITY, gap], True, "BadEncoding")
    for length, stricter in ((40, ""), (200, "BadEncoding"), (5000, "")):
        extension = x509.UnrecognizedExtension(x509.ObjectIdentifier("1.2.3.4"), bytes(length))
        before = der(0x06, bytes.fromhex("2a0304")) + der(0x04, bytes(length))
        after = der(0x06, b"\x2a" + b"\1" * length) + der(0x04, bytes(2))
        yield Case(f"object identifier of {length} bytes", [AUTHORITY, Spec([extension], edit=(before, after))], length < 4096, stricter)
    constrained = Spec([CA], [x509.NameConstraints([x509.DNSName("example.test")], None)])
    yield Case("name outside the constraints, beside a URI that is not ASCII", [AUTHORITY, constrained, beside_odd_uri("O=Example")], False)


def beside_odd_uri(subject: str) -> Spec:
    leaf = named(x509.DNSName("other.test"), x509.UniformResourceIdentifier("spiffe://a/zo__"), subject=subject)
    return dataclasses.replace(leaf, edit=(b"/zo__", "/zoë".encode()))


def leaves(role: str) -> Iterator[Case]:
    kinds = {"version 1": (VERSION_1, True), "no extensions": (Spec(), True), "CA:TRUE": (AUTHORITY, True),
             "expired": (Spec(days=EXPIRED), False), "not yet valid": (Spec(days=FUTURE), False), "forged": (Spec(is_forged=True), False),
             "forged version 1": (Spec(is_version_1=True, is_forged=True), False),
             "unknown extension": (Spec([UNKNOWN]), True), "unknown critical extension": (Spec(critical=[UNKNOWN]), False),
             "critical policy": (Spec(critical=[policies("1.2.3")]), True),
             "empty subject": (named(x509.DNSName(HOST), subject=""), False),
             "empty subject, critical names": (Spec(critical=[x509.SubjectAlternativeName([x509.DNSName(HOST)])], subject=""), True)}
    for bits in (["digital_signature"], ["digital_signature", "key_encipherment"], ["key_encipherment"], ["key_agreement"],
                 ["key_cert_sign"]):
        kinds[f"key usage {bits}"] = (Spec([usage(*bits)]), "digital_signature" in bits)
    purposes = {"client": ExtendedKeyUsageOID.CLIENT_AUTH, "server": ExtendedKeyUsageOID.SERVER_AUTH,
                "any": ExtendedKeyUsageOID.ANY_EXTENDED_KEY_USAGE, "code": ExtendedKeyUsageOID.CODE_SIGNING}
    for purpose, oid in purposes.items():
        kinds[f"extended usage {purpose}"] = (Spec(critical=[x509.ExtendedKeyUsage([oid])]), purpose in (role, "any"))
    for purpose, encoded in (("client", "03020780"), ("server", "03020640")):
        netscape = x509.UnrecognizedExtension(x509.ObjectIdentifier("2.16.840.1.113730.1.1"), bytes.fromhex(encoded))
        kinds[f"nsCertType {purpose}"] = (Spec([netscape]), purpose == role)
    for name, (leaf, is_accepted) in kinds.items():
        yield Case(f"leaf: {name}", [AUTHORITY, leaf], is_accepted)
        yield Case(f"leaf of an intermediate: {name}", [AUTHORITY, AUTHORITY, leaf], is_accepted)


def issuers() -> Iterator[Case]:
    """Each kind with its verdict as a trusted root and as an intermediate."""
    kinds = {"CA:FALSE": (LEAF, False, False), "no basic constraints": (Spec([usage("key_cert_sign")]), False, False),
             "version 1": (VERSION_1, True, False), "keyCertSign": (Spec([CA, usage("key_cert_sign")]), True, True),
             "no keyCertSign": (Spec([CA, usage("digital_signature", "crl_sign")]), False, False),
             "serverAuth only": (Spec([CA, x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH])]), True, True),
             "expired": (Spec([CA], days=EXPIRED), True, False), "not yet valid": (Spec([CA], days=FUTURE), True, False),
             "unknown critical extension": (Spec([CA], [UNKNOWN]), True, False), "forged": (Spec([CA], is_forged=True), True, False)}
    for name, (issuer, as_root, as_intermediate) in kinds.items():
        yield Case(f"root: {name}", [issuer, LEAF], as_root)
        yield Case(f"root, also sent: {name}", [issuer, LEAF], as_root, sent=[1, 0])
        yield Case(f"intermediate: {name}", [AUTHORITY, issuer, LEAF], as_intermediate)
        yield Case(f"intermediate, out of order: {name}", [AUTHORITY, issuer, AUTHORITY, LEAF], as_intermediate, sent=[3, 1, 2])


def pinned() -> Iterator[Case]:
    for name, leaf in {"CA:FALSE": LEAF, "CA:TRUE": AUTHORITY, "version 1": VERSION_1,
                       "code signing": Spec([x509.ExtendedKeyUsage([ExtendedKeyUsageOID.CODE_SIGNING])])}.items():
        yield Case(f"pinned, self-signed: {name}", [leaf], True, sent=[0])
        yield Case(f"pinned, of an unknown CA: {name}", [AUTHORITY, leaf], True, trusted=[1])
        yield Case(f"not pinned, self-signed: {name}", [leaf], False, trusted=[], sent=[0])
    yield Case("pinned, expired", [Spec([NOT_CA], days=EXPIRED)], True, "Expired", sent=[0])
    yield Case("signed by a pinned leaf of a trusted CA", [AUTHORITY, LEAF, LEAF], False, trusted=[0, 1])


def paths() -> Iterator[Case]:
    four = [AUTHORITY, AUTHORITY, AUTHORITY, LEAF]
    for count in range(4):
        for others in itertools.permutations(range(3), count):
            yield Case(f"sent after the leaf: {others}", four, {1, 2} <= set(others), sent=[3, *others])
    yield Case("trusted intermediate", four, True, trusted=[1])
    yield Case("unknown root", four, False, trusted=[], sent=[3, 2, 1, 0])
    yield Case("eleven certificates", [*[AUTHORITY] * 11, LEAF], False)
    for limit, below in itertools.product(range(2), range(3)):
        limited = Spec(critical=[x509.BasicConstraints(True, limit)])
        yield Case(f"path length {limit}, {below} below", [AUTHORITY, limited, *[AUTHORITY] * below, LEAF], below <= limit)
    for issuer, is_accepted in (("CN=ISSUING  ca", True), ("CN=Other CA", False)):
        yield Case(f"issuer written {issuer}", [AUTHORITY, Spec([CA], subject="CN=Issuing CA"), Spec(issuer=issuer)], is_accepted)
    for key_id in (b"right", b"wrong"):
        chain = [Spec([CA, x509.SubjectKeyIdentifier(b"right")]), Spec([x509.AuthorityKeyIdentifier(key_id, None, None)])]
        yield Case(f"authority key identifier {key_id!r}", chain, key_id == b"right")


def name_constraints() -> Iterator[Case]:
    """Each leaf is inside or outside of a subtree, which is permitted once and excluded once."""
    domain, directory = x509.DNSName("example.test"), x509.DirectoryName(x509.Name.from_rfc4514_string("O=Example"))
    mail, network, uri = x509.RFC822Name("example.test"), address("10.0.0.0/8"), x509.UniformResourceIdentifier(".example.test")
    rows: list[tuple[x509.GeneralName, Spec, bool]] = [
        (domain, named(x509.DNSName(HOST)), True), (domain, named(x509.DNSName("EXAMPLE.test")), True),
        (domain, named(x509.DNSName("badexample.test")), False), (domain, named(subject=f"CN={HOST}"), True),
        (domain, named(subject="CN=alice"), False),
        (x509.DNSName(".example.test"), named(x509.DNSName(HOST)), True),
        (x509.DNSName(".example.test"), named(x509.DNSName("example.test")), False),
        (network, named(address("10.1.2.3")), True), (network, named(address("11.1.2.3")), False), (network, named(address("::1")), False),
        (network, named(subject="CN=11.1.2.3"), False),
        (mail, named(x509.RFC822Name("a@example.test")), True), (mail, named(x509.RFC822Name("a@sub.example.test")), False),
        (uri, named(x509.UniformResourceIdentifier("spiffe://a.example.test/b")), True),
        (uri, named(x509.UniformResourceIdentifier("spiffe://other.test/a.example.test")), False),
        (directory, named(subject="CN=a,O=EXAMPLE"), True), (directory, named(subject="CN=a,O=Other"), False)]
    for row, (subtree, leaf, is_inside) in enumerate(rows):
        yield Case(f"permitted {subtree}, row {row}", [AUTHORITY, Spec([CA], [x509.NameConstraints([subtree], None)]), leaf], is_inside)
        yield Case(f"excluded {subtree}, row {row}", [AUTHORITY, Spec([CA], [x509.NameConstraints(None, [subtree])]), leaf], not is_inside)
    constrained, violation = Spec([CA], [x509.NameConstraints([domain], None)]), "violates the name constraints"
    yield Case("constrained root, inside", [constrained, named(x509.DNSName(HOST))], True)
    yield Case("constrained root, outside", [constrained, named(x509.DNSName("other.test"))], True, violation)
    yield Case("wildcard common name, outside", [AUTHORITY, constrained, named(subject="CN=*.other.test")], True, violation)
    yield Case("one of two names outside", [AUTHORITY, constrained, named(x509.DNSName(HOST), x509.DNSName("other.test"))], False)


def policy_constraints() -> Iterator[Case]:
    qualified = Spec(critical=[policies("1.2.3", qualifier="http://example.test")])
    yield Case("critical policy with a qualifier", [AUTHORITY, qualified], False)
    yield Case("critical policy with a qualifier, below a CA without policies", [AUTHORITY, AUTHORITY, qualified], True)
    explicit, unmapped = x509.PolicyConstraints(0, None), x509.PolicyConstraints(0, 0)
    issuing: dict[str, tuple[list[list[x509.ExtensionType]], set[str]]] = {
        "one policy": ([[explicit, policies("1.2.3")]], {"1.2.3", ANY_POLICY}),
        "any policy inhibited": ([[explicit, policies(ANY_POLICY), x509.InhibitAnyPolicy(0)]], {"1.2.3", "1.2.4"}),
        "mapped": ([[explicit, policies("1.2.3"), MAPPING]], {"1.2.4", ANY_POLICY}),
        "mapping inhibited": ([[unmapped, policies("1.2.3")], [policies("1.2.3"), MAPPING]], set()),
        "required after one": ([[x509.PolicyConstraints(1, None)]], set()),
        "required after two": ([[x509.PolicyConstraints(2, None)]], {"", "1.2.3", "1.2.4", ANY_POLICY})}
    for (name, (cas, accepted)), policy in itertools.product(issuing.items(), ("", "1.2.3", "1.2.4", ANY_POLICY)):
        chain = [AUTHORITY, *(Spec([CA], extensions) for extensions in cas), Spec([policies(policy)]) if policy else LEAF]
        yield Case(f"{name}, leaf policy {policy!r}", chain, policy in accepted)


def host_names() -> Iterator[Case]:
    patterns = {HOST: True, HOST.upper(): True, "*.kafka.example.test": True, "b*.kafka.example.test": True, "*1.kafka.example.test": True,
                "c*.kafka.example.test": False, "*.example.test": False, "*": False, "b2.kafka.example.test": False, f"*.{HOST}": False,
                f"{HOST}.": False}
    rows = [(HOST, pattern, is_accepted) for pattern, is_accepted in patterns.items()]
    rows += [("broker", "broker", True), ("broker", "b*", False), (HOSTS[2], HOSTS[2], False), ("127.0.0.1", "127.0.0.1", False)]
    for host, pattern, is_accepted in rows:
        yield Case(f"{host} by DNS name {pattern}", [AUTHORITY, named(x509.DNSName(pattern))], is_accepted, host=host)
        yield Case(f"{host} by common name {pattern}", [AUTHORITY, named(subject=f"CN={pattern}")], is_accepted, host=host)
    for name, leaf, is_accepted in (("beside a DNS name", named(x509.DNSName("other.test"), subject=f"CN={HOST}"), False),
                                    ("beside an address", named(address("10.0.0.1"), subject=f"CN={HOST}"), True),
                                    ("beside a DNS name and a URI that is not ASCII", beside_odd_uri(f"CN={HOST}"), False),
                                    ("most specific", named(subject=f"CN={HOST},CN=other"), True),
                                    ("least specific", named(subject=f"CN=other,CN={HOST}"), False),
                                    ("version 1", Spec(subject="CN=*.kafka.example.test", is_version_1=True), True)):
        yield Case(f"common name, {name}", [AUTHORITY, leaf], is_accepted, host=HOST)
    for text in ("127.0.0.1", "127.0.0.2"):
        yield Case(f"address {text}", [AUTHORITY, named(address(text))], text == "127.0.0.1", host="127.0.0.1")
    for domain in ("kafka.example.test", "other.test"):
        yield Case(f"pinned for *.{domain}", [named(subject=f"CN=*.{domain}")], HOST.endswith(domain), sent=[0], host=HOST)
