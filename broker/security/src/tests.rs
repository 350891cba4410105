//! The effect of TLS and SASL settings on real handshakes, at startup and after a dynamic change.

use std::sync::Arc;

use config::dynamic::ConfigMap;
use config::effective::Listener;
use config::layers::Layers;
use config::listener_config::ListenerConfig;
use config::listeners::Endpoint;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use rustls::Connection;
use sasl::Mechanism;

use crate::tls::in_memory;
use crate::{Security, outbound};

const HOST: &str = "broker.test";
const SAMPLES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/tls/stores/samples");
const TRUSTED: &str = "ssl.truststore.certificates";

type Values<'a> = &'a [(&'a str, &'a str)];

struct Authority(CertifiedIssuer<'static, KeyPair>);

impl Authority {
    fn new(name: &str) -> Self {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        Self(CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap())
    }

    fn key_store(&self, common_name: &str, hosts: &[&str]) -> ConfigMap {
        let hosts: Vec<_> = hosts.iter().map(ToString::to_string).collect();
        let mut params = CertificateParams::new(hosts).unwrap();
        params
            .distinguished_name
            .push(DnType::CommonName, common_name);
        let key = KeyPair::generate().unwrap();
        map(&[
            ("ssl.keystore.type", "PEM"),
            ("ssl.keystore.key", &key.serialize_pem()),
            (
                "ssl.keystore.certificate.chain",
                &params.signed_by(&key, &self.0).unwrap().pem(),
            ),
        ])
    }

    fn trust_store(&self) -> ConfigMap {
        map(&[("ssl.truststore.type", "PEM"), (TRUSTED, &self.0.pem())])
    }

    fn stores(&self, common_name: &str) -> ConfigMap {
        let mut stores = self.key_store(common_name, &[HOST]);
        stores.extend(self.trust_store());
        stores
    }
}

fn map(values: Values<'_>) -> ConfigMap {
    let owned = values
        .iter()
        .map(|(name, value)| (name.to_string(), value.to_string()));
    owned.collect()
}

fn layers(base: &ConfigMap, values: Values<'_>) -> Layers {
    let base = base.iter().map(|(name, value)| (&**name, &**value));
    Layers::of(base.chain(values.iter().copied()))
}

/// A broker with the listener `L`.
struct Broker {
    listeners: [Listener; 1],
    startup: Layers,
    security: Arc<Security>,
}

impl Broker {
    fn start(base: &ConfigMap, values: Values<'_>) -> anyhow::Result<Self> {
        let protocol = [("listener.security.protocol.map", "L:SSL")];
        let startup = layers(base, &[&protocol, values].concat());
        let listeners = [Listener {
            endpoint: Endpoint {
                name: "L".to_owned(),
                host: String::new(),
                port: 0,
            },
            protocol: ListenerConfig::new(&startup, "L").protocol(),
            controller: false,
            advertised_host: HOST.to_owned(),
            advertised_port: 0,
        }];
        let security = crate::load(&listeners, &startup)?.load_full();
        Ok(Self {
            listeners,
            startup,
            security,
        })
    }

    /// Validates and applies dynamic configs, which get the listener's prefix and replace earlier ones.
    fn alter(&mut self, configs: &ConfigMap) -> anyhow::Result<()> {
        let prefixed = configs
            .iter()
            .map(|(name, value)| (format!("listener.name.l.{name}"), value.clone()));
        let layers = self
            .startup
            .with_dynamic(&ConfigMap::new(), &prefixed.collect());
        self.security.check_change(0, &self.listeners[0], &layers)?;
        self.security = Arc::new(self.security.reloaded(&self.listeners, &layers).unwrap());
        Ok(())
    }

    fn accept(&self, stores: &ConfigMap, properties: Values<'_>) -> Option<Connection> {
        let properties = [&[("security.protocol", "SSL")], properties].concat();
        let client = outbound::of_tool(&layers(stores, &properties)).unwrap();
        let server = self.security.listeners[0].tls.as_ref().unwrap();
        in_memory::handshake(&client.tls.unwrap(), &server.config, HOST).ok()
    }

    fn principal_of(&self, stores: &ConfigMap) -> Option<String> {
        let connection = self.accept(stores, &[])?;
        let server = self.security.listeners[0].tls.as_ref().unwrap();
        Some(
            server
                .principal_of(connection.peer_certificates())?
                .to_string(),
        )
    }
}

/// One broker that started with these values, and one that got them dynamically.
fn started_and_altered(base: &ConfigMap, values: Values<'_>) -> [Broker; 2] {
    let mut altered = Broker::start(base, &[]).unwrap();
    if !values.is_empty() {
        altered.alter(&map(values)).unwrap();
    }
    [Broker::start(base, values).unwrap(), altered]
}

#[test]
fn settings_choose_the_tls_version_and_the_cipher_suite() {
    const VERSIONS: &str = "ssl.enabled.protocols";
    const SUITES: &str = "ssl.cipher.suites";
    const CHACHA: &str = "TLS_CHACHA20_POLY1305_SHA256";
    const AES: &str = "TLS_AES_128_GCM_SHA256";
    const PREFERS_OLD: (&str, &str) = ("ssl.protocol", "TLSv1.2");
    let (new, old) = (
        Some("TLS13_AES_256_GCM_SHA384"),
        Some("TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"),
    );
    let chacha = Some("TLS13_CHACHA20_POLY1305_SHA256");
    let stores = Authority::new("ca").stores("node");
    let cases: [(Values<'_>, Values<'_>, _); 10] = [
        (&[], &[], new),
        (&[(VERSIONS, "TLSv1.2")], &[], old),
        (&[], &[(VERSIONS, "TLSv1.2")], old),
        (&[(VERSIONS, "TLSv1.3")], &[(VERSIONS, "TLSv1.2")], None),
        (&[PREFERS_OLD], &[], new),
        (&[], &[PREFERS_OLD], old),
        (&[], &[PREFERS_OLD, (SUITES, CHACHA)], chacha),
        (&[], &[PREFERS_OLD, (VERSIONS, "TLSv1.3")], new),
        (&[(SUITES, &format!("{CHACHA},{AES}"))], &[], chacha),
        (&[(SUITES, CHACHA)], &[(SUITES, AES)], None),
    ];
    for (server, client, expected) in cases {
        for broker in started_and_altered(&stores, server) {
            let suite = broker
                .accept(&stores, client)
                .and_then(|connection| connection.negotiated_cipher_suite());
            let suite = suite.map(|suite| format!("{:?}", suite.suite()));
            assert_eq!(suite.as_deref(), expected, "{server:?} {client:?}");
        }
    }
}

#[test]
fn client_auth_and_mapping_rules_decide_the_principal() {
    let authority = Authority::new("ca");
    let stores = authority.stores("node");
    let mut untrusted = Authority::new("other").key_store("Alice", &[HOST]);
    untrusted.extend(authority.trust_store());
    let clients = [
        authority.stores("Alice"),
        authority.trust_store(),
        untrusted,
    ];
    let (alice, anonymous) = (Some("User:CN=Alice"), Some("User:ANONYMOUS"));
    for (mode, expected) in [
        ("none", [anonymous; 3]),
        ("requested", [alice, anonymous, None]),
        ("required", [alice, None, None]),
    ] {
        for broker in started_and_altered(&stores, &[("ssl.client.auth", mode)]) {
            let principals = clients.each_ref().map(|client| broker.principal_of(client));
            assert_eq!(
                principals.each_ref().map(Option::as_deref),
                expected,
                "{mode}"
            );
        }
    }
    for (rules, expected) in [
        ("RULE:^CN=(.*)$/$1/L,DEFAULT", Some("User:alice")),
        ("RULE:^OU=(.*)$/$1/,DEFAULT", alice),
        ("RULE:^OU=(.*)$/$1/", None),
    ] {
        let values = [
            ("ssl.client.auth", "required"),
            ("ssl.principal.mapping.rules", rules),
        ];
        let broker = Broker::start(&stores, &values).unwrap();
        assert_eq!(
            broker.principal_of(&clients[0]).as_deref(),
            expected,
            "{rules}"
        );
    }
}

#[test]
fn a_broker_verifies_the_host_name_unless_that_is_disabled() {
    let stores = Authority::new("ca").stores("node");
    let connects_to = |broker: &Broker, host| {
        let client = broker.security.to_brokers.clone().unwrap().tls.unwrap();
        let server = broker.security.listeners[0].tls.as_ref().unwrap();
        in_memory::handshake(&client, &server.config, host).is_ok()
    };
    let mut broker = Broker::start(&stores, &[("inter.broker.listener.name", "L")]).unwrap();
    assert!(connects_to(&broker, HOST) && !connects_to(&broker, "other.test"));
    broker
        .alter(&map(&[("ssl.endpoint.identification.algorithm", "")]))
        .unwrap();
    assert!(connects_to(&broker, "other.test"));
}

#[test]
fn new_stores_apply_to_new_connections() {
    let (old, new) = (Authority::new("old"), Authority::new("new"));
    let mut broker =
        Broker::start(&old.stores("node"), &[("ssl.client.auth", "required")]).unwrap();
    let clients = [old.stores("a"), new.stores("a")];
    let accepted = |broker: &Broker| {
        clients
            .each_ref()
            .map(|client| broker.accept(client, &[]).is_some())
    };
    assert_eq!(accepted(&broker), [true, false]);
    broker.alter(&new.stores("node")).unwrap();
    assert_eq!(accepted(&broker), [false, true]);
}

#[test]
fn a_new_certificate_keeps_its_names_unless_changes_are_allowed() {
    let authority = Authority::new("ca");
    let certificates = [
        authority.key_store("node", &[HOST, "more.test"]),
        authority.key_store("renamed", &[HOST]),
        authority.key_store("node", &["other.test"]),
    ];
    let cases: [(Values<'_>, _); 3] = [
        (&[], [true, false, false]),
        (&[("ssl.allow.dn.changes", "true")], [true, true, false]),
        (&[("ssl.allow.san.changes", "true")], [true, false, true]),
    ];
    for (values, expected) in cases {
        let accepted = certificates.each_ref().map(|certificate| {
            let mut broker = Broker::start(&authority.stores("node"), values).unwrap();
            broker.alter(certificate).is_ok()
        });
        assert_eq!(accepted, expected, "{values:?}");
    }
}

#[test]
fn the_inter_broker_listener_changes_its_authority_only_in_steps() {
    let (old, new) = (Authority::new("old"), Authority::new("new"));
    let mut broker =
        Broker::start(&old.stores("node"), &[("inter.broker.listener.name", "L")]).unwrap();
    let mut configs = new.key_store("node", &[HOST]);
    for at_once in [&configs, &new.trust_store(), &new.stores("node")] {
        let error = format!("{:#}", broker.alter(at_once).unwrap_err());
        assert!(error.contains("could not connect"), "{error}");
    }
    let both = map(&[(TRUSTED, &(old.0.pem() + &new.0.pem()))]);
    broker.alter(&both).unwrap();
    configs.extend(both);
    broker.alter(&configs).unwrap();
    broker.alter(&new.stores("node")).unwrap();
    assert!(broker.accept(&new.trust_store(), &[]).is_some());
}

#[test]
fn a_store_opens_only_with_a_known_type_and_its_passwords() {
    let (keys, trusted) = (
        format!("{SAMPLES}/java.jks"),
        format!("{SAMPLES}/java-trust.p12"),
    );
    let valid = [
        ("ssl.keystore.type", "JKS"),
        ("ssl.keystore.location", &keys),
        ("ssl.keystore.password", "changeit"),
        ("ssl.key.password", "otherpass"),
        ("ssl.truststore.type", "PKCS12"),
        ("ssl.truststore.location", &trusted),
        ("ssl.truststore.password", "changeit"),
    ];
    let mut broker = Broker::start(&map(&valid), &[]).unwrap();
    for (name, _) in valid {
        let wrong = [(name, "wrong")];
        let errors = [
            Broker::start(&map(&valid), &wrong).err(),
            broker.alter(&map(&wrong)).err(),
        ];
        for error in errors {
            let error = format!("{:#}", error.expect(name));
            assert!(error.contains(name), "{name}: {error}");
        }
    }
}

#[test]
fn a_broker_changes_to_another_mechanism_once_it_is_enabled() {
    const ENABLED: &str = "sasl.enabled.mechanisms";
    const CHOSEN: &str = "sasl.mechanism.inter.broker.protocol";
    let [plain, scram] = ["PLAIN", "SCRAM-SHA-256"].map(|name| {
        let module = Mechanism::named(name).unwrap().login_module();
        format!("{module} required username=node password=secret;")
    });
    let values = [
        ("listener.security.protocol.map", "L:SASL_PLAINTEXT"),
        ("inter.broker.listener.name", "L"),
        ("controller.listener.names", "L"),
        ("listener.name.l.plain.sasl.jaas.config", &plain),
        ("listener.name.l.scram-sha-256.sasl.jaas.config", &scram),
        ("sasl.mechanism.controller.protocol", "SCRAM-SHA-256"),
        (ENABLED, "PLAIN"),
        (CHOSEN, "PLAIN"),
    ];
    let mut broker = Broker::start(&ConfigMap::new(), &values).unwrap();
    let mechanisms = |broker: &Broker| {
        let outbound = [&broker.security.to_brokers, &broker.security.to_controllers];
        outbound.map(|outbound| {
            outbound
                .clone()
                .unwrap()
                .credentials
                .unwrap()
                .mechanism()
                .name()
        })
    };
    assert_eq!(mechanisms(&broker), ["PLAIN", "SCRAM-SHA-256"]);
    let (both, chosen) = ((ENABLED, "PLAIN,SCRAM-SHA-256"), (CHOSEN, "SCRAM-SHA-256"));
    broker.alter(&map(&[chosen])).unwrap_err();
    broker
        .alter(&map(&[(ENABLED, "SCRAM-SHA-256")]))
        .unwrap_err();
    broker.alter(&map(&[both])).unwrap();
    broker.alter(&map(&[both, chosen])).unwrap();
    assert_eq!(mechanisms(&broker), ["SCRAM-SHA-256"; 2]);
}
