//! The public keys of an identity provider (RFC 7517), and which of them verifies a token. Pure.
//!
//! Keys are read and selected as in Kafka: their numbers in any form of Base64, and one key for a token, never each in turn.

use aws_lc_rs::digest::{self, SHA1_FOR_LEGACY_USE_ONLY, SHA256};
use aws_lc_rs::signature::{
    self, RsaParameters, RsaPublicKeyComponents, UnparsedPublicKey, VerificationAlgorithm,
};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::Value;
use x509_parser::prelude::{FromDer as _, X509Certificate};
use x509_parser::public_key::PublicKey;

/// The provider may have a new key.
pub(super) const UNKNOWN_KEY: &str = "no key of the provider has the token's key id and algorithm";
const RSA_BITS: std::ops::RangeInclusive<usize> = 2048..=8192;
const UNCOMPRESSED_POINT: u8 = 4;
/// Header parameters that identify a key by the hash of its certificate.
static THUMBPRINTS: [(&str, &digest::Algorithm); 2] =
    [("x5t", &SHA1_FOR_LEGACY_USE_ONLY), ("x5t#S256", &SHA256)];

#[derive(Debug)]
pub(super) struct KeySet {
    keys: Vec<Key>,
    /// The id of each key that cannot verify tokens, with the reason.
    pub(super) skipped: Vec<(String, &'static str)>,
}

#[derive(Debug)]
struct Key {
    /// As the provider wrote it, with the thumbprints of its certificate added.
    jwk: Value,
    material: Material,
}

#[derive(Debug)]
enum Material {
    Rsa { n: Vec<u8>, e: Vec<u8> },
    Point(Vec<u8>),
}

#[derive(Clone, Copy)]
enum Algorithm {
    Rsa(&'static RsaParameters),
    /// With the key type and the curve that it needs.
    Curve(
        &'static str,
        &'static str,
        &'static dyn VerificationAlgorithm,
    ),
}

impl Algorithm {
    fn named(name: &str) -> Option<Self> {
        Some(match name {
            "RS256" => Self::Rsa(&signature::RSA_PKCS1_2048_8192_SHA256),
            "RS384" => Self::Rsa(&signature::RSA_PKCS1_2048_8192_SHA384),
            "RS512" => Self::Rsa(&signature::RSA_PKCS1_2048_8192_SHA512),
            "PS256" => Self::Rsa(&signature::RSA_PSS_2048_8192_SHA256),
            "PS384" => Self::Rsa(&signature::RSA_PSS_2048_8192_SHA384),
            "PS512" => Self::Rsa(&signature::RSA_PSS_2048_8192_SHA512),
            "ES256" => Self::Curve("EC", "P-256", &signature::ECDSA_P256_SHA256_FIXED),
            "ES384" => Self::Curve("EC", "P-384", &signature::ECDSA_P384_SHA384_FIXED),
            "ES512" => Self::Curve("EC", "P-521", &signature::ECDSA_P521_SHA512_FIXED),
            "EdDSA" => Self::Curve("OKP", "Ed25519", &signature::ED25519),
            _ => return None,
        })
    }

    fn key_type(self) -> &'static str {
        match self {
            Self::Rsa(_) => "RSA",
            Self::Curve(key_type, ..) => key_type,
        }
    }
}

impl KeySet {
    /// `None`: the text is no key set.
    pub(super) fn read(text: &str) -> Option<Self> {
        let set: Value = serde_json::from_str(text.trim_start_matches('\u{feff}')).ok()?;
        let (mut keys, mut skipped) = (Vec::new(), Vec::new());
        for jwk in set["keys"].as_array()? {
            match Key::read(jwk) {
                Ok(key) => keys.push(key),
                Err(reason) => {
                    skipped.push((jwk["kid"].as_str().unwrap_or_default().to_owned(), reason))
                }
            }
        }
        Some(Self { keys, skipped })
    }

    pub(super) fn verify(
        &self,
        header: &Value,
        signed: &str,
        signature: &str,
    ) -> Result<(), &'static str> {
        const WRONG: &str = "the token's signature is wrong";
        let algorithm = header["alg"].as_str().and_then(Algorithm::named);
        let algorithm =
            algorithm.ok_or("the token is not signed, or its algorithm is not supported")?;
        let key = self.select(header, algorithm).ok_or(UNKNOWN_KEY)?;
        let signature = URL_SAFE_NO_PAD.decode(signature).map_err(|_| WRONG)?;
        let signed = signed.as_bytes();
        let is_valid = match (algorithm, &key.material) {
            (Algorithm::Rsa(parameters), Material::Rsa { n, e }) => {
                let public = RsaPublicKeyComponents { n, e };
                public.verify(parameters, signed, &signature).is_ok()
            }
            (Algorithm::Curve(_, curve, parameters), Material::Point(point)) => {
                let public = UnparsedPublicKey::new(parameters, point);
                key.jwk["crv"] == curve && public.verify(signed, &signature).is_ok()
            }
            (Algorithm::Rsa(_), Material::Point(_))
            | (Algorithm::Curve(..), Material::Rsa { .. }) => false,
        };
        is_valid.then_some(()).ok_or(WRONG)
    }

    /// The first key that fits; `alg` and `crv` of the keys only decide between several.
    fn select(&self, header: &Value, algorithm: Algorithm) -> Option<&Key> {
        let agrees = |key: &Key, name: &str| {
            header[name].is_null() || key.jwk[name].is_null() || key.jwk[name] == header[name]
        };
        let mut fitting: Vec<&Key> = self.keys.iter().collect();
        fitting.retain(|key| {
            key.jwk["kty"] == algorithm.key_type()
                && (header["kid"].is_null() || key.jwk["kid"] == header["kid"])
                && THUMBPRINTS.iter().all(|(name, _)| agrees(key, name))
        });
        if fitting.len() > 1 {
            fitting.retain(|key| agrees(key, "alg"));
        }
        if let Algorithm::Curve(_, curve, _) = algorithm {
            fitting.retain(|key| key.jwk["crv"] == curve);
        }
        fitting.first().copied()
    }
}

impl Key {
    fn read(jwk: &Value) -> Result<Self, &'static str> {
        let material = Material::read(jwk)?;
        let operations = &jwk["key_ops"];
        let may_verify = operations
            .as_array()
            .is_some_and(|all| all.iter().any(|it| it == "verify"));
        if !(jwk["use"].is_null() || jwk["use"] == "sig") || !(operations.is_null() || may_verify) {
            return Err("its use or key_ops excludes verifying signatures");
        }
        if ["kid", "alg"]
            .iter()
            .any(|name| !jwk[*name].is_null() && !jwk[*name].is_string())
        {
            return Err("its kid or alg is not a string");
        }
        let mut jwk = jwk.clone();
        if !jwk["x5c"][0].is_null() {
            let certificate = bytes(&jwk["x5c"][0]).filter(|it| material.is_in(it));
            let certificate = certificate.ok_or("its x5c is not a certificate for this key")?;
            for (name, hash) in THUMBPRINTS {
                if jwk[name].is_null() {
                    jwk[name] = URL_SAFE_NO_PAD
                        .encode(digest::digest(hash, &certificate))
                        .into();
                }
            }
        }
        Ok(Self { jwk, material })
    }
}

impl Material {
    fn read(jwk: &Value) -> Result<Self, &'static str> {
        const MALFORMED: &str = "a number of the key is missing or malformed";
        let number = |name: &str| {
            bytes(&jwk[name])
                .map(|it| magnitude(&it).to_vec())
                .ok_or(MALFORMED)
        };
        let point = |width: usize| -> Result<Self, &'static str> {
            let mut point = vec![UNCOMPRESSED_POINT];
            for coordinate in [number("x")?, number("y")?] {
                let zeros = width.checked_sub(coordinate.len()).ok_or(MALFORMED)?;
                point.resize(point.len() + zeros, 0);
                point.extend(coordinate);
            }
            Ok(Self::Point(point))
        };
        match (jwk["kty"].as_str(), jwk["crv"].as_str()) {
            (Some("RSA"), _) => {
                let (n, e) = (number("n")?, number("e")?);
                let unused = n.first().map_or(0, |byte| byte.leading_zeros() as usize);
                match RSA_BITS.contains(&(n.len() * 8 - unused)) {
                    true => Ok(Self::Rsa { n, e }),
                    false => Err("an RSA key must have 2048 to 8192 bits"),
                }
            }
            (Some("EC"), Some("P-256")) => point(32),
            (Some("EC"), Some("P-384")) => point(48),
            (Some("EC"), Some("P-521")) => point(66),
            (Some("OKP"), Some("Ed25519")) => bytes(&jwk["x"]).map(Self::Point).ok_or(MALFORMED),
            _ => Err("only RSA, P-256, P-384, P-521 and Ed25519 keys are supported"),
        }
    }

    fn is_in(&self, certificate: &[u8]) -> bool {
        let Ok((_, certificate)) = X509Certificate::from_der(certificate) else {
            return false;
        };
        let public = certificate.public_key();
        match self {
            Self::Rsa { n, e } => matches!(public.parsed(), Ok(PublicKey::RSA(key))
                if magnitude(key.modulus) == n.as_slice() && magnitude(key.exponent) == e.as_slice()),
            Self::Point(point) => public.subject_public_key.data[..] == point[..],
        }
    }
}

/// Base64 in either alphabet, with or without padding and line breaks.
fn bytes(text: &Value) -> Option<Vec<u8>> {
    let mut text = text.as_str()?.replace('+', "-").replace('/', "_");
    text.retain(|c| !c.is_ascii_whitespace());
    URL_SAFE_NO_PAD.decode(text.trim_end_matches('=')).ok()
}

/// A big-endian number without its leading zeros.
fn magnitude(number: &[u8]) -> &[u8] {
    &number[number.iter().take_while(|byte| **byte == 0).count()..]
}
