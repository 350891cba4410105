//! With `HOSTILE_SECURED=1` every test here runs over TLS, with SASL authentication and an
//! authorizer. Its requests are then replayed on unauthenticated connections.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::{Arc, LazyLock};

use protocol::api_key::ApiKey;
use protocol::messages::{SaslAuthenticateRequest, SaslHandshakeRequest};
use rcgen::{CertifiedKey, KeyPair};
use rustls::{ClientConfig, ClientConnection, RootCertStore};
use sasl::Mechanism;

use crate::client::{Client, Reply};

pub(crate) const PASSWORD: &str = "never-in-a-log";
/// The most writes replayed per test; later ones are only variations.
const REPLAYED_MAX: usize = 200;
/// More than a client may send before authentication.
const REPLAYED_BYTES_MAX: usize = 600_000;

static KEY: LazyLock<CertifiedKey<KeyPair>> =
    LazyLock::new(|| rcgen::generate_simple_self_signed([String::from("localhost")]).unwrap());

thread_local! {
    static SENT: RefCell<BTreeSet<Vec<u8>>> = const { RefCell::new(BTreeSet::new()) };
}

pub(crate) fn is_enabled() -> bool {
    std::env::var_os("HOSTILE_SECURED").is_some()
}

/// Security settings for the client and controller listeners.
pub(crate) fn settings() -> Vec<String> {
    let jaas = format!(
        "plain.sasl.jaas.config={} required user_a={PASSWORD};",
        Mechanism::Plain.login_module()
    );
    vec![
        "listener.security.protocol.map=PLAINTEXT:SASL_SSL,CONTROLLER:SASL_SSL".to_owned(),
        "sasl.enabled.mechanisms=PLAIN".to_owned(),
        "connection.failed.authentication.delay.ms=0".to_owned(),
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer".to_owned(),
        "super.users=User:a".to_owned(),
        format!("listener.name.plaintext.{jaas}"),
        format!("listener.name.controller.{jaas}"),
        format!("ssl.keystore.key={}", KEY.signing_key.serialize_pem()),
        format!("ssl.keystore.certificate.chain={}", KEY.cert.pem()),
    ]
}

pub(crate) fn session() -> ClientConnection {
    let mut roots = RootCertStore::empty();
    roots.add(KEY.cert.der().clone()).unwrap();
    let config = ClientConfig::builder_with_provider(Arc::new(
        rustls::crypto::aws_lc_rs::default_provider(),
    ))
    .with_safe_default_protocol_versions()
    .unwrap()
    .with_root_certificates(roots)
    .with_no_client_auth();
    ClientConnection::new(Arc::new(config), "localhost".try_into().unwrap()).unwrap()
}

/// The `SaslHandshake` and `SaslAuthenticate` requests.
pub(crate) fn authentication_requests() -> Vec<u8> {
    let handshake = SaslHandshakeRequest {
        mechanism: String::from("PLAIN"),
    };
    let password = SaslAuthenticateRequest {
        auth_bytes: format!("\0a\0{PASSWORD}").into(),
    };
    [
        crate::requests::encoded(0, 1, &handshake),
        crate::requests::encoded(0, 1, &password),
    ]
    .concat()
}

pub(crate) fn record_sent(bytes: &[u8]) {
    SENT.with_borrow_mut(|sent| {
        if !bytes.is_empty() && sent.len() < REPLAYED_MAX {
            sent.insert(bytes[..bytes.len().min(REPLAYED_BYTES_MAX)].to_vec());
        }
    });
}

/// Replays the recorded writes without authentication. Only `ApiVersions` and `SaslHandshake` may
/// get a response.
pub(crate) fn replay_unauthenticated(address: SocketAddr) {
    for bytes in SENT.take() {
        let mut client = Client::unauthenticated(address);
        client.send(&bytes);
        client.finish_sending();
        let has_api_key = |key: ApiKey| bytes.get(4..6) == Some(&key.code().to_be_bytes());
        while client.reply() != Reply::Closed {
            assert!(
                has_api_key(ApiKey::ApiVersions) || has_api_key(ApiKey::SaslHandshake),
                "{bytes:?}"
            );
        }
    }
    SENT.take();
}
