"""Key stores and trust stores for the comparison with Apache Kafka.

A listener requires a client certificate or a password."""

import dataclasses
from collections.abc import Mapping

from logins import PLAIN, Login
from tests.security.chain_builder import Issued, Spec, in_pem, issue
from tests.security.format_cases import Client, Files, Listener
from tests.security.stores import CA, OTHER, PASSWORD, SAMPLES, Stores, jks, marked_pkcs12, one_line, openssl

# Texts of Millrace's warnings about a store that Kafka cannot open.
WRONG_TYPE, PEM_PASSWORD, NO_PASSWORD = (
    "is not the format of the store",
    "a PEM store takes no store password",
    "has no store password",
)
KEY_PASSWORD, KEY_FORM, KEY_CIPHER = (
    "is not the password of the key",
    "not an RSA or EC key in PKCS#8",
    "encrypted with PBES2",
)
CHAIN_ORDER, ONE_LINE = "not in the order", "several certificates on one line"
MALFORMED, NO_LOCATION = "Apache Kafka may reject this store", "a store password is set without ssl.truststore.location"
NO_SPACE = "no white space follows"


def key_stores(files: Files) -> list[Listener]:
    stores = Stores(files)
    own, first, pem = stores.own, stores.first, stores.pem
    p12, java, jceks = stores.pkcs12(), jks(chain=[own, first]), (SAMPLES / "java.jceks").read_bytes()
    two_passwords = jks(chain=[own], key_password=OTHER)
    holders = {
        kind: issue(Spec(key=kind), "CN=broker", first)
        for kind in ("RSA-1024", "RSA-2048", "P-384", "P-521", "Ed25519")
    }
    pems = {kind: holder.key_pem + holder.pem for kind, holder in holders.items()}
    inline = {"keystore.key": one_line(own.key_pem), "keystore.certificate.chain": one_line(own.pem)}
    unlock = {"key.password": PASSWORD}

    def case(
        name: str,
        kind: str,
        content: bytes | None,
        password: str | None = None,
        more: Mapping[str, str] | None = None,
        stricter: str = "",
        lenient: str = "",
    ) -> Listener:
        return stores.listener(f"{kind}: {name}", "keystore", kind, content, password, more, stricter, lenient)

    return [
        case("usual", "PKCS12", p12, PASSWORD),
        case("type in lower case", "pkcs12", p12, PASSWORD),
        case("a PKCS12 file", "JKS", p12, PASSWORD),
        case("unknown type", "P12", p12, PASSWORD),
        case("wrong password", "PKCS12", p12, OTHER),
        case("truncated", "PKCS12", p12[:-9], PASSWORD),
        case("RC2 and 3DES", "PKCS12", stores.pkcs12("-legacy"), PASSWORD),
        case("no MAC", "PKCS12", stores.pkcs12("-nomac"), PASSWORD),
        case(
            "AES-128, SHA-512",
            "PKCS12",
            stores.pkcs12("-keypbe", "aes-128-cbc", "-certpbe", "NONE", "-macalg", "sha512"),
            PASSWORD,
        ),
        case("no key", "PKCS12", stores.pkcs12("-nokeys"), PASSWORD),
        case("no certificate", "PKCS12", stores.pkcs12("-nocerts"), PASSWORD),
        case("empty password", "PKCS12", stores.pkcs12(password=""), ""),
        case("same key password", "PKCS12", p12, PASSWORD, unlock),
        case("a plain key", "PKCS12", stores.pkcs12("-keypbe", "NONE"), PASSWORD, lenient="the key is not encrypted"),
        case("BER", "PKCS12", b"\x30\x80" + p12[4:] + bytes(2), PASSWORD, stricter="it is encoded in BER"),
        case("Ed25519", "PKCS12", stores.pkcs12(pem=pems["Ed25519"]), PASSWORD),
        case("wrong key password", "PKCS12", p12, PASSWORD, {"key.password": OTHER}, lenient=KEY_PASSWORD),
        case("key password alone", "PKCS12", p12, None, unlock, lenient=NO_PASSWORD),
        case("no password", "PKCS12", p12),
        case("usual", "JKS", java, PASSWORD),
        case("a JKS file", "PKCS12", java, PASSWORD),
        case("a JKS file", "JCEKS", java, PASSWORD),
        case("wrong password", "JKS", java, OTHER),
        case("no password", "JKS", java),
        case("truncated", "JKS", java[:-9], PASSWORD),
        case("key password", "JKS", two_passwords, PASSWORD, {"key.password": OTHER}),
        case("key password missing", "JKS", two_passwords, PASSWORD),
        case("password beyond ASCII", "JKS", jks(chain=[own], key_password="gehe€m", password="gehe€m"), "gehe€m"),
        case("a line break after", "JKS", java + b"\n", PASSWORD),
        case("no key", "JKS", jks([first]), PASSWORD),
        case("empty", "JKS", b"", PASSWORD),
        case("as cert-manager writes it", "JKS", jks([first], [own], kind="X509"), PASSWORD),
        case(
            "key password",
            "PKCS12",
            (SAMPLES / "java-two-passwords.p12").read_bytes(),
            PASSWORD,
            {"key.password": OTHER},
        ),
        case("key password missing", "PKCS12", (SAMPLES / "java-two-passwords.p12").read_bytes(), PASSWORD),
        case(
            "a secret key",
            "JCEKS",
            (SAMPLES / "java-secret-key.jceks").read_bytes(),
            PASSWORD,
            stricter="it has a secret key",
        ),
        case("usual", "JCEKS", jceks, PASSWORD),
        case("a JCEKS file", "JKS", jceks, PASSWORD, lenient=WRONG_TYPE),
        case("usual", "PEM", pem),
        case("key last", "PEM", own.pem + first.pem + own.key_pem),
        case("CRLF", "PEM", pem.replace(b"\n", b"\r\n")),
        case("text between", "PEM", pem.replace(b"-----BEGIN", b"Bag Attributes\n    friendlyName: a\n-----BEGIN")),
        case("no key", "PEM", own.pem),
        case("no certificate", "PEM", own.key_pem),
        case("two keys", "PEM", first.key_pem + pem),
        case("another's key", "PEM", first.key_pem + own.pem),
        case("RSA", "PEM", pems["RSA-2048"]),
        case("P-384", "PEM", pems["P-384"]),
        case("P-521", "PEM", pems["P-521"]),
        case("RSA of 1024 bits", "PEM", pems["RSA-1024"], stricter="RSA from 2048 bits"),
        case("PBES1", "PEM", stores.encrypted("-v1", "PBE-SHA1-3DES"), None, unlock),
        case("no key password", "PEM", stores.encrypted()),
        case("wrong key password", "PEM", stores.encrypted("-v1", "PBE-SHA1-3DES"), None, {"key.password": OTHER}),
        case("in settings", "PEM", None, None, inline),
        case("in settings and a file", "PEM", pem, None, inline),
        case(
            "a chain in one line",
            "PEM",
            None,
            None,
            inline | {"keystore.certificate.chain": one_line(own.pem + first.pem)},
            lenient=ONE_LINE,
        ),
        case(
            "in settings without spaces",
            "PEM",
            None,
            None,
            {"keystore.key": one_line(own.key_pem, ""), "keystore.certificate.chain": one_line(own.pem, "")},
            lenient=NO_SPACE,
        ),
        case("only the key in settings", "PEM", None, None, {"keystore.key": inline["keystore.key"]}),
        case("a PEM file", "JKS", pem, lenient=WRONG_TYPE),
        case("a store password", "PEM", pem, PASSWORD, lenient=PEM_PASSWORD),
        case("a password for a plain key", "PEM", pem, None, unlock, lenient=KEY_PASSWORD),
        case(
            "PKCS#1",
            "PEM",
            openssl("rsa", "-traditional", data=pems["RSA-2048"]) + holders["RSA-2048"].pem,
            lenient=KEY_FORM,
        ),
        case("Ed25519", "PEM", pems["Ed25519"], lenient=KEY_FORM),
        case("PBES2 with 3DES", "PEM", stores.encrypted("-v2", "des3"), None, unlock, lenient=KEY_CIPHER),
        case("PBES2 with AES", "PEM", stores.encrypted(), None, unlock, lenient=KEY_CIPHER),
        case("CA first", "PEM", own.key_pem + first.pem + own.pem, lenient=CHAIN_ORDER),
    ]


def trust_stores(files: Files) -> list[Listener]:
    stores = Stores(files)
    own, first, second = stores.own, stores.first, stores.second
    both, java, p12 = first.pem + second.pem, jks([first, second]), marked_pkcs12([first, second], PASSWORD)
    with_key = jks([second], [own, first], OTHER)

    def case(
        name: str,
        kind: str,
        content: bytes | None,
        password: str | None = None,
        more: Mapping[str, str] | None = None,
        lenient: str = "",
    ) -> Listener:
        return stores.listener(f"{kind}: {name}", "truststore", kind, content, password, more, lenient=lenient)

    def after_first(name: str, content: bytes) -> Listener:
        return case(name, "PEM", first.pem + content)

    def unused(name: str, kind: str, content: bytes | None, password: str | None = None, lenient: str = "") -> Listener:
        used, alice = (
            case(f"not used, {name}", kind, content, password, {"client.auth": "none"}, lenient),
            Login.of("alice"),
        )
        settings = {**used.settings, "sasl.enabled.mechanisms": PLAIN, "plain.sasl.jaas.config": alice.jaas(["alice"])}
        return dataclasses.replace(used, protocol="SASL_SSL", settings=settings, clients=[Client("alice", alice)])

    # Its outline is that of a certificate, but its subject is not a name.
    malformed = issue(
        dataclasses.replace(CA, edit=(b"\x06\x03\x55\x04\x0a", b"\x04\x03\x55\x04\x0a")), "O=Malformed", first
    )
    return [
        *(
            case(f"certificates of type {kind}", "JKS", jks([first], kind=kind), PASSWORD)
            for kind in ("X509", "x.509", "PGP")
        ),
        case("a malformed subject", "JKS", jks([first, malformed]), PASSWORD, lenient=MALFORMED),
        case("a malformed subject", "PEM", first.pem + malformed.pem, lenient=MALFORMED),
        case("an alias twice", "JKS", jks([first, second], aliases=["ca", "ca"]), PASSWORD),
        case("an alias in capitals", "JKS", jks([first, second], aliases=["ca", "CA"]), PASSWORD),
        case("an alias twice", "PKCS12", marked_pkcs12([first, second], PASSWORD, [b"ca", b"CA"]), PASSWORD),
        unused("usual", "PEM", both),
        unused("no entry", "JKS", jks(), PASSWORD),
        unused("truncated", "JKS", java[:-30]),
        unused("a malformed subject", "PEM", malformed.pem, lenient=MALFORMED),
        unused("a password and no location", "JKS", None, PASSWORD, NO_LOCATION),
        case("one CA", "JKS", jks([first]), PASSWORD),
        case("two CAs", "JKS", java, PASSWORD),
        case("no password", "JKS", java),
        case("wrong password", "JKS", java, OTHER),
        case("no entry", "JKS", jks(), PASSWORD),
        case("truncated", "JKS", java[:-30]),
        case("a key entry", "JKS", jks([second], [own, first]), PASSWORD),
        case("a key with its own password", "JKS", with_key, PASSWORD),
        case("a key and no password", "JKS", with_key),
        case("a JKS file", "PKCS12", java, PASSWORD),
        case("a PKCS12 file", "JKS", p12, PASSWORD),
        case(
            "a malformed certificate",
            "JKS",
            jks([first, Issued(second.subject, second.encoded[:-9], second.key)]),
            PASSWORD,
        ),
        case("two CAs", "PKCS12", p12, PASSWORD),
        case("no password", "PKCS12", p12),
        case("wrong password", "PKCS12", p12, OTHER),
        case("not encrypted", "PKCS12", marked_pkcs12([first], None)),
        case("a key entry", "PKCS12", stores.pkcs12(), PASSWORD),
        case("only a MAC, no password", "PKCS12", stores.pkcs12("-certpbe", "NONE")),
        case("an empty password, not set", "PKCS12", stores.pkcs12(password=""), lenient=NO_PASSWORD),
        case("a line break after", "PKCS12", p12 + b"\n", PASSWORD),
        case("only a MAC, wrong password", "PKCS12", stores.pkcs12("-certpbe", "NONE"), OTHER),
        case("an unknown MAC", "PKCS12", stores.pkcs12("-certpbe", "NONE", "-macalg", "sha3-256"), OTHER),
        case("not marked", "PKCS12", stores.pkcs12("-nokeys", pem=both), PASSWORD),
        case(
            "the key password opens it",
            "PKCS12",
            p12,
            None,
            {
                "keystore.type": "JKS",
                "keystore.location": str(files.write(jks(chain=[own]))),
                "keystore.password": PASSWORD,
                "key.password": PASSWORD,
            },
        ),
        case("two CAs", "PEM", both),
        case("CRLF", "PEM", both.replace(b"\n", b"\r\n")),
        case("no last line break", "PEM", both.rstrip()),
        case("a byte order mark", "PEM", b"\xef\xbb\xbf" + both),
        case("UTF-16", "PEM", both.decode().encode("utf-16")),
        case("DER", "PEM", first.encoded),
        case("empty", "PEM", b""),
        case("with a key", "PEM", stores.pem),
        case("with an encrypted key", "PEM", stores.encrypted() + second.pem),
        case("no line break between", "PEM", first.pem.rstrip() + second.pem),
        after_first("a CA twice", first.pem),
        after_first("a comment in Latin-1", "# Jürgen\n".encode("latin-1") + second.pem),
        after_first("indented", second.pem.replace(b"\n", b"\n  ")),
        after_first("no end line", second.pem.partition(b"-----END")[0]),
        after_first("commented out", b"".join(b"# " + line for line in second.pem.splitlines(True))),
        after_first("only the first line commented out", b"# " + second.pem),
        after_first("four dashes", second.pem.replace(b"-----", b"----")),
        after_first("another end label", second.pem.replace(b"END CERTIFICATE", b"END X509 CRL")),
        after_first("a header", second.pem.replace(b"-----\n", b"-----\nComment: second\n", 1)),
        after_first("no padding", second.pem.replace(b"=", b"")),
        after_first("not a certificate", in_pem(b"CERTIFICATE", b"text")),
        after_first("X509 CERTIFICATE", in_pem(b"X509 CERTIFICATE", second.encoded)),
        after_first("TRUSTED CERTIFICATE", openssl("x509", "-addtrust", "clientAuth", data=second.pem)),
        after_first(
            "a request", openssl("req", "-new", "-subj", "/CN=request", "-key", files.write(second.key_pem), data=b"")
        ),
        case("in a setting", "PEM", None, None, {"truststore.certificates": one_line(first.pem)}),
        case(
            "in a setting without spaces",
            "PEM",
            None,
            None,
            {"truststore.certificates": one_line(first.pem, "")},
            lenient=NO_SPACE,
        ),
        case("two CAs in a setting", "PEM", None, None, {"truststore.certificates": both.decode()}),
        case("two CAs in one line", "PEM", None, None, {"truststore.certificates": one_line(both)}),
        case("in a setting and a file", "PEM", both, None, {"truststore.certificates": one_line(first.pem)}),
        case("a PEM file", "JKS", both, lenient=WRONG_TYPE),
        case("a store password", "PEM", both, PASSWORD, lenient=PEM_PASSWORD),
    ]
