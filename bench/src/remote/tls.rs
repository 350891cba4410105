//! TLS 1.3 between the holders of one secret. Pure.
//!
//! HKDF-SHA256 derives an Ed25519 key for each role from the secret. Each side presents its own as a raw public key
//! (RFC 7250), and accepts only that of the other role.
//!
//! A public key allows offline guesses at the secret, and a TLS server shows its key to any client. So the worker,
//! whose port anyone may connect to, is the TLS client: it shows its key only to a coordinator that has the secret.

use std::sync::Arc;

use aws_lc_rs::hkdf::{HKDF_SHA256, Salt};
use aws_lc_rs::signature::Ed25519KeyPair;
use rustls::client::AlwaysResolvesClientRawPublicKeys;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::crypto::aws_lc_rs::sign::any_eddsa_type;
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key};
use rustls::pki_types::{CertificateDer, ServerName, SubjectPublicKeyInfoDer, UnixTime};
use rustls::server::AlwaysResolvesServerRawPublicKeys;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::sign::CertifiedKey;
use rustls::version::TLS13;
use rustls::{
    AlertDescription, CertificateError, ClientConfig, ClientConnection, Connection,
    DigitallySignedStruct, DistinguishedName, Error, PeerIncompatible, ServerConfig,
    ServerConnection, SignatureScheme,
};

use super::secret::Secret;

const SALT: &[u8] = b"millrace-bench workers";
const SEED_BYTES: usize = 32;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Coordinator,
    Worker,
}

impl Role {
    fn name(self) -> &'static str {
        match self {
            Self::Coordinator => "coordinator",
            Self::Worker => "worker",
        }
    }

    fn peer(self) -> Self {
        match self {
            Self::Coordinator => Self::Worker,
            Self::Worker => Self::Coordinator,
        }
    }
}

/// A connection whose handshake is still to be done.
pub(super) fn connection(secret: &Secret, role: Role) -> Result<Connection, Error> {
    with_keys(role, key(secret, role)?, &key(secret, role.peer())?)
}

/// Whether this side has rejected the peer's key or signature, or the peer ours.
pub(super) fn is_rejection(error: &Error) -> bool {
    matches!(
        error,
        Error::InvalidCertificate(_)
            | Error::AlertReceived(AlertDescription::AccessDenied | AlertDescription::DecryptError)
    )
}

fn key(secret: &Secret, role: Role) -> Result<CertifiedKey, Error> {
    let failed = || Error::General(String::from("cannot derive a key from the secret"));
    let mut seed = [0; SEED_BYTES];
    Salt::new(HKDF_SHA256, SALT)
        .extract(secret.bytes())
        .expand(&[role.name().as_bytes()], HKDF_SHA256)
        .and_then(|output| output.fill(&mut seed))
        .map_err(|_| failed())?;
    let pair = Ed25519KeyPair::from_seed_unchecked(&seed).map_err(|_| failed())?;
    let document = pair.to_pkcs8v1().map_err(|_| failed())?;
    let private = any_eddsa_type(&document.as_ref().into())?;
    let public = private.public_key().ok_or_else(failed)?.to_vec();
    Ok(CertifiedKey::new(vec![public.into()], private))
}

fn with_keys(role: Role, own: CertifiedKey, peer: &CertifiedKey) -> Result<Connection, Error> {
    let (provider, own) = (Arc::new(default_provider()), Arc::new(own));
    let pinned = Arc::new(PinnedKey {
        key: peer.end_entity_cert()?.to_vec().into(),
        algorithms: provider.signature_verification_algorithms,
    });
    Ok(match role {
        Role::Coordinator => {
            let mut config = ServerConfig::builder_with_provider(provider)
                .with_protocol_versions(&[&TLS13])?
                .with_client_cert_verifier(pinned)
                .with_cert_resolver(Arc::new(AlwaysResolvesServerRawPublicKeys::new(own)));
            config.send_tls13_tickets = 0;
            ServerConnection::new(Arc::new(config))?.into()
        }
        Role::Worker => {
            let config = ClientConfig::builder_with_provider(provider)
                .with_protocol_versions(&[&TLS13])?
                .dangerous()
                .with_custom_certificate_verifier(pinned)
                .with_client_cert_resolver(Arc::new(AlwaysResolvesClientRawPublicKeys::new(own)));
            // rustls requires a name, which nothing checks.
            let name = ServerName::try_from(Role::Coordinator.name());
            let name = name.map_err(|error| Error::General(error.to_string()))?;
            ClientConnection::new(Arc::new(config), name)?.into()
        }
    })
}

/// Accepts one public key, and only its signatures.
#[derive(Debug)]
struct PinnedKey {
    key: SubjectPublicKeyInfoDer<'static>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl PinnedKey {
    fn check(&self, presented: &CertificateDer<'_>) -> Result<(), Error> {
        if presented.as_ref() == self.key.as_ref() {
            Ok(())
        } else {
            Err(CertificateError::ApplicationVerificationFailure.into())
        }
    }
}

/// The methods that rustls' two verifier traits have in common.
macro_rules! signature_methods {
    () => {
        fn verify_tls12_signature(
            &self,
            _message: &[u8],
            _key: &CertificateDer<'_>,
            _signature: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            Err(PeerIncompatible::Tls12NotOffered.into())
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            _key: &CertificateDer<'_>,
            signature: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            verify_tls13_signature_with_raw_key(message, &self.key, signature, &self.algorithms)
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            vec![SignatureScheme::ED25519]
        }

        fn requires_raw_public_keys(&self) -> bool {
            true
        }
    };
}

impl ServerCertVerifier for PinnedKey {
    fn verify_server_cert(
        &self,
        key: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.check(key).map(|()| ServerCertVerified::assertion())
    }

    signature_methods!();
}

impl ClientCertVerifier for PinnedKey {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        key: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.check(key).map(|()| ClientCertVerified::assertion())
    }

    signature_methods!();
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECRET: &[u8] = b"0123456789abcdef";
    const OTHER_SECRET: &[u8] = b"0123456789abcdeF";

    fn key_of(secret: &[u8], role: Role) -> CertifiedKey {
        key(&Secret::new(secret).unwrap(), role).unwrap()
    }

    fn deliver(from: &mut Connection, to: &mut Connection) -> Result<(), Error> {
        let mut bytes = Vec::new();
        while from.wants_write() {
            from.write_tls(&mut bytes).unwrap();
        }
        let mut bytes = bytes.as_slice();
        while !bytes.is_empty() {
            to.read_tls(&mut bytes).unwrap();
            to.process_new_packets()?;
        }
        Ok(())
    }

    /// The handshake of `role`, which has the secret, with a peer that accepts it and presents `presented`.
    fn handshake(role: Role, presented: CertifiedKey) -> Result<(), Error> {
        let mut own = connection(&Secret::new(SECRET).unwrap(), role).unwrap();
        let mut peer = with_keys(role.peer(), presented, &key_of(SECRET, role)).unwrap();
        for _ in 0..2 {
            deliver(&mut own, &mut peer).unwrap();
            deliver(&mut peer, &mut own)?;
        }
        assert!(!own.is_handshaking());
        Ok(())
    }

    #[test]
    fn each_side_accepts_only_the_key_of_the_other_role() {
        for role in [Role::Coordinator, Role::Worker] {
            assert_eq!(handshake(role, key_of(SECRET, role.peer())), Ok(()));
            for wrong in [key_of(OTHER_SECRET, role.peer()), key_of(SECRET, role)] {
                let rejected = CertificateError::ApplicationVerificationFailure;
                assert_eq!(handshake(role, wrong), Err(rejected.into()), "{role:?}");
            }
        }
    }

    #[test]
    fn the_right_public_key_is_not_enough() {
        for role in [Role::Coordinator, Role::Worker] {
            let public = key_of(SECRET, role.peer()).cert;
            let presented = CertifiedKey::new(public, key_of(OTHER_SECRET, role.peer()).key);
            let rejected = CertificateError::BadSignature;
            assert_eq!(handshake(role, presented), Err(rejected.into()), "{role:?}");
        }
    }
}
