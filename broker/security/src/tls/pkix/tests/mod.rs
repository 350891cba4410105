//! Each rule of validation, with chains that it accepts and rejects. The system tests run such chains against Apache
//! Kafka too. A chain is written from its root to its leaf.

mod chain_builder;

use std::time::Duration;

use rcgen::ExtendedKeyUsagePurpose::{Any, ClientAuth, CodeSigning, ServerAuth};
use rcgen::KeyUsagePurpose::{DigitalSignature, KeyCertSign, KeyEncipherment};
use rcgen::{BasicConstraints, IsCa};
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::pki_types::{ServerName, UnixTime, alg_id};

use self::chain_builder::{
    CN, Field, INTEGER, O, OBJECT_IDENTIFIER, SERIAL_NUMBER, SET, Spec, ca, directory, dns, email,
    ip, issue, leaf, name, plain, relative_name, sequence, uri, version_1,
};
use super::{Role, TrustStore, check_host_name};
use crate::tls::der::{BIT_STRING, element};

/// The start of 2030.
const NOW: UnixTime = UnixTime::since_unix_epoch(Duration::from_secs(1_893_456_000));
const HOST: &str = "b1.kafka.example.test";
const UNKNOWN_EXTENSION: &[u64] = &[1, 2, 3, 4];
const NULL: &[u8] = &[5, 0];
const ECDSA_WITH_SHA_1: &[u8] = b"\x06\x07\x2a\x86\x48\xce\x3d\x04\x01";

// An expected result is a part of the result's debug text.
const VALID: &str = "Ok(Valid)";
const NO_PATH: &str = "UnknownIssuer";
const NOT_A_CA: &str = "is not a CA";
const OUTSIDE: &str = "violates the name constraints";

/// `trusted` and `sent` are positions in the chain.
fn verify(chain: &[Spec], trusted: &[usize], sent: &[usize], role: Role) -> String {
    let issued = issue(chain);
    let select =
        |positions: &[usize]| Vec::from_iter(positions.iter().map(|at| issued[*at].clone()));
    let algorithms = default_provider().signature_verification_algorithms;
    let (store, errors) = TrustStore::new(select(trusted), algorithms);
    assert_eq!(errors, []);
    let sent = select(sent);
    format!("{:?}", store.verify(&sent[0], &sent[1..], role, NOW))
}

#[track_caller]
fn check_sent(chain: &[Spec], trusted: &[usize], sent: &[usize], expected: &str) {
    for role in [Role::Client, Role::Server] {
        let result = verify(chain, trusted, sent, role);
        assert!(
            result.contains(expected),
            "{result}, not {expected}: {sent:?} of {chain:?}"
        );
    }
}

/// The root is trusted, and the others are sent in order.
#[track_caller]
fn check(chain: &[Spec], expected: &str) {
    check_sent(
        chain,
        &[0],
        &Vec::from_iter((1..chain.len()).rev()),
        expected,
    );
}

/// The leaf is sent twice, so that the path has to be searched for.
#[track_caller]
fn check_searched(chain: &[Spec], expected: &str) {
    let sent = (1..chain.len()).chain([chain.len() - 1]).rev();
    check_sent(chain, &[0], &Vec::from_iter(sent), expected);
}

/// `count` CAs and a leaf.
fn below_cas(count: usize) -> Vec<Spec> {
    [vec![ca(); count], vec![leaf()]].concat()
}

fn named(names: &[Vec<u8>]) -> Spec {
    plain().alternative_names(names)
}

fn common_name(name: &str) -> Spec {
    plain().subject(&[(CN, name)])
}

#[test]
fn keys_and_signatures_must_be_strong() {
    let rsa = &rcgen::PKCS_RSA_SHA256;
    for key in [
        &rcgen::PKCS_ECDSA_P384_SHA384,
        &rcgen::PKCS_ECDSA_P521_SHA512,
        &rcgen::PKCS_ED25519,
        rsa,
    ] {
        check(&[ca(), ca().key(key), leaf()], VALID);
    }
    let pss = leaf().signed_with(&alg_id::RSA_PSS_SHA256);
    check(&[ca().key(rsa), pss.clone()], VALID);
    check(&[ca().key(rsa), pss.forged()], "BadSignature");

    check(&[ca().signed_with(ECDSA_WITH_SHA_1), leaf()], VALID);
    check(
        &[ca(), ca().signed_with(ECDSA_WITH_SHA_1), leaf()],
        "signed with SHA-1",
    );
    check(
        &[ca(), leaf().signed_with(ECDSA_WITH_SHA_1)],
        "signed with SHA-1",
    );
    check(
        &[ca(), leaf().signed_with(b"\x06\x02\x2a\x03")],
        "unsupported algorithm",
    );

    let key = |algorithm: &[u8], key: &[u8]| {
        sequence(&[&sequence(&[algorithm]), &element(BIT_STRING, &[&[0], key])])
    };
    let modulus = element(INTEGER, &[&[0], &[0xff; 128]]);
    let rsa_1024 = key(
        &alg_id::RSA_ENCRYPTION,
        &sequence(&[&modulus, &element(INTEGER, &[&[1, 0, 1]])]),
    );
    let ed448 = key(b"\x06\x03\x2b\x65\x71", &[1; 57]);
    for (key, reason) in [
        (rsa_1024, "RSA key of 1024 bits"),
        (ed448, "unsupported type of key"),
    ] {
        check(&[ca().field(Field::PublicKey, key.clone()), leaf()], reason);
        check(&[ca(), leaf().field(Field::PublicKey, key)], reason);
    }
}

#[test]
fn a_leaf_must_be_current_authentic_and_understood() {
    let unknown = plain().extension(UNKNOWN_EXTENSION, NULL);
    let without_subject = named(&[dns(HOST)]).subject(&[]);
    for (leaf, expected) in [
        (leaf(), VALID),
        (plain(), VALID),
        (version_1(), VALID),
        (ca(), VALID),
        (plain().expired(), "Expired"),
        (plain().not_yet_valid(), "NotValidYet"),
        (plain().forged(), "BadSignature"),
        (version_1().forged(), "BadSignature"),
        (unknown.clone(), VALID),
        (unknown.critical(), "unsupported critical extension"),
        (without_subject.clone(), "neither a subject nor"),
        (without_subject.critical(), VALID),
        (plain().usage(DigitalSignature), VALID),
        (plain().usage(KeyEncipherment), "without digitalSignature"),
    ] {
        check(&[ca(), leaf.clone()], expected);
        check(&[ca(), ca(), leaf], expected);
    }
}

#[test]
fn a_leaf_must_be_meant_for_its_role() {
    let usage = |purpose| plain().extended_usage(purpose);
    let netscape = |kind| plain().extension(&[2, 16, 840, 1, 113_730, 1, 1], kind);
    for (leaf, as_client, as_server) in [
        (usage(Any), VALID, VALID),
        (usage(ClientAuth), VALID, "without serverAuth"),
        (usage(ServerAuth), "without clientAuth", VALID),
        (
            usage(CodeSigning),
            "without clientAuth",
            "without serverAuth",
        ),
        (
            netscape(&[3, 2, 7, 0x80]),
            VALID,
            "nsCertType without server",
        ),
        (
            netscape(&[3, 2, 6, 0x40]),
            "nsCertType without client",
            VALID,
        ),
    ] {
        for (role, expected) in [(Role::Client, as_client), (Role::Server, as_server)] {
            let result = verify(&[ca(), leaf.clone()], &[0], &[1], role);
            assert!(
                result.contains(expected),
                "{result}, not {expected}: {leaf:?}"
            );
        }
    }
}

#[test]
fn malformed_certificates_are_rejected() {
    let unknown = plain().extension(UNKNOWN_EXTENSION, NULL);
    // A parser that stops at the empty set reads the subject as CN=admin.
    let gap = sequence(&[
        &relative_name(CN, "admin"),
        &[SET, 0],
        &relative_name(O, "guests"),
    ]);
    let critical = |name| named(&[name]).critical();
    let bad_name = "malformed subjectAltName";
    for (leaf, expected) in [
        (plain().field(Field::Subject, gap), "BadEncoding"),
        (plain().extension(&[1; 40], NULL), VALID),
        (plain().extension(&[1; 200], NULL), "BadEncoding"),
        (leaf().field(Field::Version, Vec::new()), "invalid version"),
        (
            plain().field(Field::Algorithm, sequence(&[ECDSA_WITH_SHA_1])),
            "two different signature algorithms",
        ),
        (plain().field(Field::Issuer, name(&[])), "empty issuer"),
        (
            unknown.extension(UNKNOWN_EXTENSION, NULL),
            "malformed or repeated",
        ),
        (
            plain().extension(&[2, 5, 29, 15], NULL),
            "malformed or repeated",
        ),
        (critical(email("a@bc")), VALID),
        (critical(email("abc@")), bad_name),
        (named(&[uri("spiffe://a.test/%zz")]), VALID),
    ] {
        check(&[ca(), leaf], expected);
    }
    for text in ["spiffe://a.test/%41", "urn:a:[b]", "a://u@[::1]:1/b"] {
        check(&[ca(), critical(uri(text))], VALID);
    }
    for text in [
        "spiffe://a.test/%zz",
        "a.test",
        "1a:b",
        "a://",
        "a://b/c#d#e",
        "a://b/[c]",
        "a://b/c d",
    ] {
        check(&[ca(), critical(uri(text))], bad_name);
    }
}

#[test]
fn less_is_required_of_a_root_than_of_an_intermediate() {
    let unknown = ca().extension(UNKNOWN_EXTENSION, NULL).critical();
    for (issuer, as_root, as_intermediate) in [
        (leaf(), NOT_A_CA, NOT_A_CA),
        (plain().usage(KeyCertSign), NOT_A_CA, NOT_A_CA),
        (version_1(), VALID, NOT_A_CA),
        (ca().usage(KeyCertSign), VALID, VALID),
        (
            ca().usage(DigitalSignature),
            "lacks keyCertSign",
            "lacks keyCertSign",
        ),
        (ca().extended_usage(ServerAuth), VALID, VALID),
        (ca().expired(), VALID, "Expired"),
        (ca().not_yet_valid(), VALID, "NotValidYet"),
        (unknown, VALID, "unsupported critical extension"),
        (ca().forged(), VALID, "BadSignature"),
    ] {
        check(&[issuer.clone(), leaf()], as_root);
        check_sent(&[issuer.clone(), leaf()], &[0], &[1, 0], as_root);
        check(&[ca(), issuer.clone(), leaf()], as_intermediate);
        check_sent(
            &[ca(), issuer, ca(), leaf()],
            &[0],
            &[3, 1, 2],
            as_intermediate,
        );
    }
}

#[test]
fn a_trusted_leaf_authenticates_only_itself() {
    for (pinned, rejection) in [
        (leaf(), NO_PATH),
        (version_1(), NO_PATH),
        (plain().extended_usage(CodeSigning), "extended key usage"),
    ] {
        let chain = [ca(), pinned];
        check_sent(&chain, &[1], &[1], VALID);
        check_sent(&chain[1..], &[0], &[0], VALID);
        check_sent(&chain[1..], &[], &[0], rejection);
    }
    check_sent(&[leaf().expired()], &[0], &[0], "Ok(PinnedOutsideValidity)");
    check_sent(&[ca(), leaf(), leaf()], &[0, 1], &[2, 1], NOT_A_CA);
}

#[test]
fn a_path_is_found_in_any_order_and_is_bounded() {
    for (sent, expected) in [
        (&[3, 2, 1][..], VALID),
        (&[3, 2, 1, 0], VALID),
        (&[3, 0, 1, 2], VALID),
        (&[3, 2, 0], NO_PATH),
        (&[3], NO_PATH),
    ] {
        check_sent(&below_cas(3), &[0], sent, expected);
    }
    check_sent(&below_cas(3), &[1], &[3, 2, 1], VALID);
    check_sent(&below_cas(3), &[], &[3, 2, 1, 0], NO_PATH);
    check(&below_cas(10), VALID);
    check(&below_cas(11), "more than 10 certificates");
    check_searched(&below_cas(6), VALID);
    check_searched(&below_cas(7), NO_PATH);
    for (bytes, expected) in [(31_000, VALID), (33_000, "more than 32 KiB")] {
        check(
            &[ca(), plain().extension(UNKNOWN_EXTENSION, &vec![0; bytes])],
            expected,
        );
    }
    let too_long = "path length constraint";
    for (limit, below, expected) in [
        (0, 0, VALID),
        (0, 1, too_long),
        (1, 1, VALID),
        (1, 2, too_long),
    ] {
        let limited = plain().basic_constraints(IsCa::Ca(BasicConstraints::Constrained(limit)));
        check(&[vec![ca(), limited], below_cas(below)].concat(), expected);
    }
}

#[test]
fn the_rules_for_a_searched_path_differ() {
    let root = ca().key_id(b"right");
    let issued_by =
        |id: &[u8]| ca().extension(&[2, 5, 29, 35], &sequence(&[&element(0x80, &[id])]));
    let renewed = ca().subject(&[(CN, "Renewed")]);
    let in_version_1 = version_1().subject(&[(CN, "Renewed")]);
    let twice_renewed = [vec![ca()], vec![renewed.clone(); 3], vec![leaf()]].concat();
    for (chain, in_order, searched) in [
        (vec![root.clone(), issued_by(b"right")], VALID, VALID),
        (vec![root, issued_by(b"wrong")], NO_PATH, VALID),
        (vec![ca().expired(), leaf()], VALID, VALID),
        (
            vec![ca().expired(), ca(), leaf()],
            VALID,
            "is expired or not yet valid",
        ),
        (vec![version_1().years(2020, 2040), leaf()], VALID, VALID),
        (
            vec![version_1(), leaf().years(2029, 2040)],
            VALID,
            "valid for less time",
        ),
        (vec![renewed.clone(), in_version_1, leaf()], VALID, NOT_A_CA),
        (vec![ca(), renewed.clone(), renewed, leaf()], VALID, VALID),
        (twice_renewed, VALID, "BadSignature"),
    ] {
        check(&chain, in_order);
        check_searched(&chain, searched);
    }
}

#[test]
fn case_and_spaces_count_only_in_attributes_without_a_keyword() {
    for (attribute, subject, issuer, expected) in [
        (CN, "Issuing CA", "ISSUING  ca", VALID),
        (CN, "Issuing CA", "Other CA", NO_PATH),
        (CN, "Straße", "STRASSE", VALID),
        (CN, "a b", "a\tb", NO_PATH),
        (CN, "#a", " #a", NO_PATH),
        (SERIAL_NUMBER, "a b", "a b", VALID),
        (SERIAL_NUMBER, "a b", "A b", NO_PATH),
    ] {
        let issued = plain().field(Field::Issuer, name(&[(attribute, issuer)]));
        check(
            &[ca(), ca().subject(&[(attribute, subject)]), issued],
            expected,
        );
    }
}

#[test]
fn a_name_is_inside_or_outside_of_a_subtree() {
    let (domain, network) = (dns("example.test"), ip("10.0.0.0/255.0.0.0"));
    let (subdomains, uris) = (dns(".example.test"), uri(".example.test"));
    let (mail, unit) = (email("example.test"), directory(&[(O, "Example")]));
    for (subtree, leaf, is_inside) in [
        (&domain, named(&[dns(HOST)]), true),
        (&domain, named(&[dns("EXAMPLE.test")]), true),
        (&domain, named(&[dns("badexample.test")]), false),
        (&domain, common_name(HOST), true),
        (&domain, common_name("alice"), false),
        (&subdomains, named(&[dns(HOST)]), true),
        (&subdomains, named(&[dns("example.test")]), false),
        (&network, named(&[ip("10.1.2.3")]), true),
        (&network, named(&[ip("11.1.2.3")]), false),
        (&network, named(&[ip("::1")]), false),
        (&network, common_name("10.1"), true),
        (&network, common_name("11.1"), false),
        (&mail, named(&[email("a@example.test")]), true),
        (&mail, named(&[email("a@sub.example.test")]), false),
        (&uris, named(&[uri("a://u@a.example.test:1")]), true),
        (&uris, named(&[uri("a://b.test/a.example.test")]), false),
        (&unit, plain().subject(&[(O, "EXAMPLE"), (CN, "a")]), true),
        (&unit, plain().subject(&[(O, "Other"), (CN, "a")]), false),
    ] {
        let subtrees = std::slice::from_ref(subtree);
        let expected = |is_allowed| if is_allowed { VALID } else { OUTSIDE };
        check(
            &[ca(), ca().name_constraints(subtrees, &[]), leaf.clone()],
            expected(is_inside),
        );
        check(
            &[ca(), ca().name_constraints(&[], subtrees), leaf],
            expected(!is_inside),
        );
    }
}

#[test]
fn name_constraints_cover_all_names_below_an_intermediate() {
    let permits = |bases: &[Vec<u8>]| ca().name_constraints(bases, &[]);
    let excludes = |bases: &[Vec<u8>]| ca().name_constraints(&[], bases);
    let (domain, outside) = (permits(&[dns("example.test")]), named(&[dns("b.test")]));
    check(&[domain.clone(), outside], VALID);
    check(&[ca(), domain, named(&[dns(HOST), dns("b.test")])], OUTSIDE);
    // A URI without a host is neither inside nor outside.
    for constrained in [permits(&[uri(".a.test")]), excludes(&[uri(".a.test")])] {
        check(&[ca(), constrained, named(&[uri("urn:a")])], OUTSIDE);
    }
    let with_minimum = [dns("a.test"), vec![0x80, 1, 1]].concat();
    for base in [with_minimum, uri("a://a.test")] {
        check(
            &[ca(), permits(&[base]), leaf()],
            "are malformed or have a minimum",
        );
    }
    let hosts = Vec::from_iter((0..500).map(|number| dns(&format!("h{number}.test"))));
    check(&[ca(), permits(&hosts), named(&hosts[400..])], VALID);
    check(
        &[ca(), excludes(&hosts), excludes(&hosts), leaf()],
        "too many name constraints",
    );
}

#[test]
fn nested_name_constraints_are_combined_as_in_java() {
    let hosts = |list: &str| Vec::from_iter(list.split_whitespace().map(dns));
    // The permitted and the excluded hosts of the upper CA and of the lower one.
    for (upper, lower, host, expected) in [
        (("a", ""), ("x.a", ""), "x.a", VALID),
        (("a", ""), ("x.a", ""), "y.a", OUTSIDE),
        (("x.a", ""), ("a", ""), "y.a", OUTSIDE),
        (("a", ""), ("b", ""), "a", "cannot be combined"),
        (("a", ""), ("x.a y.a", ""), "x.a", VALID),
        (("a", ""), ("x.a y.a", ""), "y.a", OUTSIDE),
        (("b a", ""), ("x.a", ""), "x.a", VALID),
        (("a b", ""), ("x.a", ""), "x.a", "cannot be combined"),
        (("", "x.a"), ("a", "y.a"), "x.a", OUTSIDE),
        (("a", "y.a"), ("", "x.a"), "x.a", OUTSIDE),
        (("a", "y.a"), ("", "x.a"), "a", VALID),
        // Java accepts this one.
        (("a", ""), ("", "a"), "b", OUTSIDE),
    ] {
        let [upper, lower] = [upper, lower].map(|(permitted, excluded)| {
            ca().name_constraints(&hosts(permitted), &hosts(excluded))
        });
        check(&[ca(), upper, lower, named(&[dns(host)])], expected);
    }
}

#[test]
fn a_policy_is_needed_only_where_a_ca_requires_one() {
    let id = |bytes: &[u8]| element(OBJECT_IDENTIFIER, &[bytes]);
    let (first, second, any) = (id(&[42, 3]), id(&[42, 4]), id(&[0x55, 29, 32, 0]));
    let policy = |spec: Spec, policy: &[u8]| {
        spec.extension(&[2, 5, 29, 32], &sequence(&[&sequence(&[policy])]))
    };
    let constraints = |fields: &[u8]| ca().extension(&[2, 5, 29, 36], &sequence(&[fields]));
    let required_after = |count| constraints(&[0x80, 1, count]);
    let maps = |spec: Spec, from: &[u8]| {
        spec.extension(&[2, 5, 29, 33], &sequence(&[&sequence(&[from, &second])]))
    };
    let requires_first = policy(required_after(0), &first);
    let inhibits_any = policy(required_after(0), &any).extension(&[2, 5, 29, 54], &[INTEGER, 1, 0]);
    let inhibits_mapping = policy(constraints(&[0x80, 1, 0, 0x81, 1, 0]), &first);
    let leaves = [
        leaf(),
        policy(plain(), &first),
        policy(plain(), &second),
        policy(plain(), &any),
    ];
    for (cas, accepted) in [
        (vec![requires_first.clone()], [false, true, false, true]),
        (vec![inhibits_any], [false, true, true, false]),
        (
            vec![maps(requires_first, &first)],
            [false, false, true, true],
        ),
        (
            vec![inhibits_mapping, maps(policy(ca(), &first), &first)],
            [false; 4],
        ),
        (vec![required_after(1)], [false; 4]),
        (vec![required_after(2)], [true; 4]),
    ] {
        for (leaf, is_accepted) in leaves.iter().zip(accepted) {
            let chain = [vec![ca()], cas.clone(), vec![leaf.clone()]].concat();
            check(
                &chain,
                if is_accepted {
                    VALID
                } else {
                    "has no certificate policy"
                },
            );
        }
    }
    check(&[ca(), maps(ca(), &any), leaf()], "maps anyPolicy");
    let statement = sequence(&[&id(&[43, 6, 1, 5, 5, 7, 2, 1]), b"\x16\x03a:b"]);
    let qualified = policy(plain(), &[first, sequence(&[&statement])].concat()).critical();
    check(&[ca(), qualified.clone()], "has qualifiers");
    check(&[ca(), ca(), qualified], VALID);
}

#[test]
fn a_host_matches_a_dns_name_or_else_the_common_name() {
    let matches = |leaf: Spec, host: &str| {
        check_host_name(&issue(&[leaf])[0], &ServerName::try_from(host).unwrap()).is_ok()
    };
    for (host, pattern, expected) in [
        (HOST, HOST, true),
        (HOST, "B*.kafka.example.test", true),
        (HOST, "*.example.test", false),
        (HOST, "b2.kafka.example.test", false),
        ("broker", "broker", true),
        ("under_score.test", "under_score.test", false),
        ("127.0.0.1", "127.0.0.1", false),
    ] {
        assert_eq!(matches(named(&[dns(pattern)]), host), expected, "{pattern}");
        assert_eq!(matches(common_name(pattern), host), expected, "{pattern}");
    }
    assert!(!matches(
        common_name(HOST).alternative_names(&[dns("other.test")]),
        HOST
    ));
    assert!(matches(
        common_name(HOST).alternative_names(&[ip("10.0.0.1")]),
        HOST
    ));
    assert!(matches(plain().subject(&[(CN, "other"), (CN, HOST)]), HOST));
    assert!(!matches(
        plain().subject(&[(CN, HOST), (CN, "other")]),
        HOST
    ));
    assert!(matches(named(&[ip("127.0.0.1")]), "127.0.0.1"));
    assert!(!matches(named(&[ip("127.0.0.2")]), "127.0.0.1"));
}
