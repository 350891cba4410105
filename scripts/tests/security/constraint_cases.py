"""Certificate chains with name constraints or policy constraints, and whether Apache Kafka accepts them."""

import dataclasses
import itertools
from collections.abc import Iterator, Sequence

from cryptography import x509

from tests.security.chain_builder import Spec
from tests.security.chain_cases import AUTHORITY, CA, HOST, LEAF, UNKNOWN, Case, address, constrained, named, policies

VIOLATION = "violates the name constraints"
ANY_POLICY = "2.5.29.32.0"
# From the policy 1.2.3 to 1.2.4.
MAPPING = x509.UnrecognizedExtension(x509.ObjectIdentifier("2.5.29.33"), bytes.fromhex("300a300806022a0306022a04"))


def chains() -> list[Case]:
    return [*name_constraints(), *nested_constraints(), *policy_constraints()]


def name_constraints() -> Iterator[Case]:
    """Each leaf is inside or outside of a subtree, which is permitted once and excluded once."""
    domain, directory = x509.DNSName("example.test"), x509.DirectoryName(x509.Name.from_rfc4514_string("O=Example"))
    mail, network, uri = (
        x509.RFC822Name("example.test"),
        address("10.0.0.0/8"),
        x509.UniformResourceIdentifier(".example.test"),
    )
    rows: list[tuple[x509.GeneralName, Spec, bool]] = [
        (domain, named(x509.DNSName(HOST)), True),
        (domain, named(x509.DNSName("EXAMPLE.test")), True),
        (domain, named(x509.DNSName("badexample.test")), False),
        (domain, named(subject=f"CN={HOST}"), True),
        (domain, named(subject="CN=alice"), False),
        (x509.DNSName(".example.test"), named(x509.DNSName(HOST)), True),
        (x509.DNSName(".example.test"), named(x509.DNSName("example.test")), False),
        (network, named(address("10.1.2.3")), True),
        (network, named(address("11.1.2.3")), False),
        (network, named(address("::1")), False),
        (network, named(subject="CN=11.1.2.3"), False),
        (network, named(subject="CN=10.1"), True),
        (network, named(subject="CN=11.1"), False),
        (domain, named(x509.DNSName("*.example.test")), True),
        (uri, named(x509.UniformResourceIdentifier("a://u@a.example.test:1")), True),
        (uri, named(x509.UniformResourceIdentifier("a://[::1]")), False),
        (x509.RegisteredID(UNKNOWN.oid), named(x509.RegisteredID(UNKNOWN.oid)), True),
        (x509.DirectoryName(x509.Name.from_rfc4514_string("2.5.4.5=a")), named(subject="CN=a,2.5.4.5=A"), False),
        (mail, named(x509.RFC822Name("a@example.test")), True),
        (mail, named(x509.RFC822Name("a@sub.example.test")), False),
        (uri, named(x509.UniformResourceIdentifier("spiffe://a.example.test/b")), True),
        (uri, named(x509.UniformResourceIdentifier("spiffe://other.test/a.example.test")), False),
        (directory, named(subject="CN=a,O=EXAMPLE"), True),
        (directory, named(subject="CN=a,O=Other"), False),
    ]
    for row, (subtree, leaf, is_inside) in enumerate(rows):
        yield Case(f"permitted {subtree}, row {row}", [AUTHORITY, constrained([subtree]), leaf], is_inside)
        yield Case(f"excluded {subtree}, row {row}", [AUTHORITY, constrained(excluded=[subtree]), leaf], not is_inside)
    incomparable: list[tuple[x509.GeneralName, x509.GeneralName]] = [
        (x509.OtherName(UNKNOWN.oid, UNKNOWN.value), x509.OtherName(x509.ObjectIdentifier("1.2.3.5"), UNKNOWN.value)),
        (x509.RegisteredID(UNKNOWN.oid), x509.RegisteredID(MAPPING.oid)),
        (x509.UniformResourceIdentifier("a://example.test"), domain),
        *(
            (uri, x509.UniformResourceIdentifier(text))
            for text in ("urn:a", "a://a.example.test:b", "a://a-.example.test", "a://*.example.test")
        ),
    ]
    for subtree, name in incomparable:
        yield Case(f"permitted {subtree} and {name}", [AUTHORITY, constrained([subtree]), named(name)], False)
        yield Case(f"excluded {subtree} and {name}", [AUTHORITY, constrained(excluded=[subtree]), named(name)], False)
    ca, outside = constrained([domain]), named(x509.DNSName("other.test"))
    yield Case("constrained root, inside", [ca, named(x509.DNSName(HOST))], True)
    yield Case("constrained root, outside", [ca, outside], True)
    yield Case("constrained intermediate in the trust store, outside", [AUTHORITY, ca, outside], True, trusted=[0, 1])
    yield Case("wildcard common name, inside", [AUTHORITY, ca, named(subject="CN=*.example.test")], True)
    yield Case("wildcard common name, outside", [AUTHORITY, ca, named(subject="CN=*.other.test")], True, VIOLATION)
    host, wildcard = x509.DNSName(HOST), named(x509.DNSName("*.kafka.example.test"))
    yield Case("wildcard for a permitted host", [AUTHORITY, constrained([host]), wildcard], False)
    yield Case("wildcard for an excluded host", [AUTHORITY, constrained(excluded=[host]), wildcard], True, VIOLATION)
    above = named(x509.DNSName("*.example.test"))
    yield Case("wildcard above an excluded host", [AUTHORITY, constrained(excluded=[host]), above], True)
    yield Case("a number as common name", [AUTHORITY, constrained([domain, network]), named(subject="CN=4711")], True)
    yield Case(
        "one of two names outside", [AUTHORITY, ca, named(x509.DNSName(HOST), x509.DNSName("other.test"))], False
    )


def nested_constraints() -> Iterator[Case]:
    """A row is what an upper and a lower CA permit, the leaf's names, and whether it is accepted.

    Java's result depends on the order of the subtrees."""
    a, b, xa, ya = (x509.DNSName(name) for name in ("a.test", "b.test", "x.a.test", "y.a.test"))
    ten, eleven, subnet = address("10.0.0.0/8"), address("11.0.0.0/8"), address("10.1.0.0/16")
    rows: list[tuple[Sequence[x509.GeneralName], Sequence[x509.GeneralName], Sequence[x509.GeneralName], bool]] = [
        ([a], [a], [xa], True),
        ([a], [xa], [xa], True),
        ([xa], [a], [xa], True),
        ([a], [xa], [ya], False),
        ([xa], [a], [ya], False),
        ([a], [b], [], False),
        ([a], [b], [a], False),
        ([a], [xa, ya], [xa], True),
        ([a], [xa, ya], [ya], False),
        ([a], [xa, a], [ya], True),
        ([a, b], [xa], [xa], False),
        ([b, a], [xa], [xa], True),
        ([a, b], [a], [xa], True),
        ([a], [b, a], [xa], True),
        ([a, b], [a], [b], False),
        ([a], [ten, eleven], [address("10.0.0.1")], True),
        ([a], [ten, eleven], [address("11.0.0.1")], False),
        ([ten], [subnet], [address("10.1.0.1")], True),
        ([subnet], [ten], [address("10.1.0.1")], True),
        ([ten], [eleven], [], False),
        ([a, ten], [a, eleven], [a], False),
    ]
    for kind in (x509.RFC822Name, x509.UniformResourceIdentifier):
        rows += [
            ([kind(".a.test")], [kind(lower)], [], lower != "b.test") for lower in (".a.test", "x.a.test", "b.test")
        ]
    for row, (upper, lower, names, is_accepted) in enumerate(rows):
        cas = [
            dataclasses.replace(constrained(subtrees), subject=f"O=CA {depth}")
            for depth, subtrees in enumerate((upper, lower))
        ]
        yield Case(f"nested constraints, row {row}", [AUTHORITY, *cas, named(*names)], is_accepted)
    yield Case("the leaf's own constraints do not overlap", [AUTHORITY, constrained([a]), constrained([b])], False)
    yield Case(
        "nested, excluded above", [AUTHORITY, constrained(excluded=[xa]), constrained([a], [ya]), named(xa)], False
    )
    yield Case(
        "nested, excluded below", [AUTHORITY, constrained([a], [ya]), constrained(excluded=[xa]), named(xa)], False
    )
    yield Case("nested, not excluded", [AUTHORITY, constrained([a], [ya]), constrained(excluded=[xa]), named(a)], True)
    yield Case(
        "a CA excludes all that it is permitted",
        [AUTHORITY, constrained([a]), constrained(excluded=[a]), named(b)],
        True,
        "violates the name constraints",
    )
    hosts = [x509.DNSName(f"h{number}.test") for number in range(500)]
    yield Case("500 permitted names", [AUTHORITY, constrained(hosts), named(*hosts[-100:])], True)
    units = [x509.DirectoryName(x509.Name.from_rfc4514_string(f"O={number}")) for number in range(300)]
    for kind, many in (("hosts", hosts), ("directory names", units)):
        yield Case(
            f"nested, hundreds of excluded {kind}",
            [AUTHORITY, *[constrained(excluded=many)] * 2, named(a, subject="O=a")],
            True,
            "too many name constraints",
        )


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
        "required after two": ([[x509.PolicyConstraints(2, None)]], {"", "1.2.3", "1.2.4", ANY_POLICY}),
    }
    for (name, (cas, accepted)), policy in itertools.product(issuing.items(), ("", "1.2.3", "1.2.4", ANY_POLICY)):
        chain = [
            AUTHORITY,
            *(Spec([CA], extensions) for extensions in cas),
            Spec([policies(policy)]) if policy else LEAF,
        ]
        yield Case(f"{name}, leaf policy {policy!r}", chain, policy in accepted)
