//! Right and wrong messages of each mechanism, and JAAS configurations as people write them.
#![expect(clippy::unwrap_used, reason = "a failed step is a failed test")]

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use sasl::scram::{Challenge, Client, Credential, Greeting, Proof, Scram};
use sasl::{Secret, bearer, jaas, plain};

fn credential(scram: Scram) -> Credential {
    let salt = STANDARD.decode("W22ZaJ0SNY7soEsUEjb6gQ==").unwrap();
    scram.credential(
        &scram.salted_password("pencil", &salt, 4096),
        salt.into(),
        4096,
    )
}

fn exchange(scram: Scram, user: &str, password: &str, known: Credential) -> (Challenge, Proof) {
    let client = Client::new(scram, user, "rOprNGfwEbeRWgbNEkqO".to_owned());
    let greeting = client.greeting();
    let greeting = Greeting::read(scram, greeting.as_bytes()).unwrap();
    assert_eq!(greeting.user, user);
    let (challenge, message) = greeting.challenge(known, "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0");
    (
        challenge,
        client
            .prove(message.as_bytes(), &Secret::new(password))
            .unwrap(),
    )
}

#[test]
fn scram_gives_the_example_of_rfc_7677() {
    let (challenge, proof) = exchange(Scram::Sha256, "user", "pencil", credential(Scram::Sha256));
    assert!(
        proof
            .message
            .ends_with(",p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=")
    );
    assert_eq!(
        proof.expected,
        "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="
    );
    assert_eq!(
        challenge.check(proof.message.as_bytes()),
        Ok(proof.expected)
    );
}

#[test]
fn scram_accepts_only_the_right_proof() {
    let scram = Scram::Sha512;
    let cause = |password, known, change: fn(String) -> String| {
        let (challenge, proof) = exchange(scram, "a,=2C=b", password, known);
        challenge
            .check(change(proof.message).as_bytes())
            .err()
            .map(|denied| denied.cause)
            .unwrap_or_default()
    };
    assert_eq!(cause("pencil", credential(scram), |message| message), "");
    assert_eq!(
        cause("pen", credential(scram), |message| message),
        "wrong password"
    );
    assert!(cause("", scram.decoy("s", "a"), |message| message).starts_with("no such user"));
    let empty = |message: String| format!("{},p=", message.split(",p=").next().unwrap());
    assert_eq!(cause("pencil", credential(scram), empty), "wrong password");
    let twice = |message: String| message.replace(",r=", ",r=rOprNGfwEbeRWgbNEkqO");
    assert!(cause("pencil", credential(scram), twice).contains("librdkafka"));
    for wrong in [
        "y,,n=a,r=x",
        "n,a=b,n=a,r=x",
        "n,,n=a=b,r=x",
        "n,,n=,r=x",
        "n,,n=a,r=",
    ] {
        assert!(Greeting::read(scram, wrong.as_bytes()).is_err(), "{wrong}");
    }
}

#[test]
fn plain_accepts_only_the_right_password() {
    let users = plain::Users::new([("a", "x"), ("b", "y"), ("c", "")].into_iter());
    assert_eq!(users.check(b"\0a\0x"), Ok("a"));
    assert_eq!(users.check(b"a\0a\0x"), Ok("a"));
    for wrong in [
        "\0a\0y", "\0z\0x", "b\0a\0x", "\0c\0", "a\0x", "\0a\0x\0", "",
    ] {
        assert!(users.check(wrong.as_bytes()).is_err(), "{wrong:?}");
    }
}

#[test]
fn a_bearer_token_is_found_before_its_extensions() {
    assert_eq!(
        bearer::read(b"n,a=o,\x01auth=Bearer t.u.v\x01k=v\x01\x01"),
        Ok(("o", "t.u.v"))
    );
    assert!(bearer::read(b"n,,\x01auth=Basic t\x01\x01").is_err());
}

#[test]
fn jaas_has_quotes_escapes_and_comments() {
    let text = r#"a.B Required /* c */ user_a="p\"q" "user_b@c" = 'it;s' user_d=w.1 user_e="\101\t"; // end"#;
    let module = jaas::setting(text).unwrap();
    let users: Vec<_> = module.options_after("user_").collect();
    assert_eq!(
        users,
        [("a", "p\"q"), ("b@c", "it;s"), ("d", "w.1"), ("e", "A\t")]
    );
    assert!(!format!("{module:?}").contains("it;s"));
    for wrong in [
        "a required",
        "a needed;",
        "a required k=a@b;",
        "a required k=\"v;",
        "a required; b required;",
    ] {
        assert!(jaas::setting(wrong).is_err(), "{wrong}");
    }
    let sections = jaas::file(
        "\u{feff}KafkaServer {\r\n a required\r\n k=\"v\";\r\n b optional; };\r\nClient {};",
    )
    .unwrap();
    assert_eq!(sections["KafkaServer"][0].option("k"), Some("v"));
    assert_eq!(
        (sections["KafkaServer"].len(), sections["Client"].len()),
        (2, 0)
    );
}

#[test]
fn random_message_fragments_never_authenticate() {
    let pieces =
        "n,|,|n=|r=|c=|,p=|a=|=|=2|\0|\x01|auth=|Bearer |ä|\"|'|\\|7|/*|*/|//|;|{|}| required |a";
    let pieces: Vec<_> = pieces.split('|').collect();
    let (users, known) = (
        plain::Users::new([("a", "x")].into_iter()),
        credential(Scram::Sha256),
    );
    let greeting = Greeting::read(Scram::Sha256, b"n,,n=a,r=a").unwrap();
    let mut random = fastrand::Rng::with_seed(1);
    for _ in 0..50_000 {
        let text: String = (0..random.usize(..12))
            .map(|_| *random.choice(&pieces).unwrap())
            .collect();
        let bytes = text.as_bytes();
        drop((
            jaas::setting(&text),
            jaas::file(&text),
            bearer::read(bytes),
            Greeting::read(Scram::Sha256, bytes),
        ));
        assert!(users.check(bytes).is_err());
        assert!(
            greeting
                .challenge(known.clone(), "")
                .0
                .check(bytes)
                .is_err()
        );
    }
}
