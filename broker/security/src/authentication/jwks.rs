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

use super::jwt::{encoding, is_optional_text};

/// The provider may have a new key.
pub(super) const UNKNOWN_KEY: &str = "no key of the provider has the token's key id and algorithm";
const UNSUPPORTED_TYPE: &str = "only RSA, P-256, P-384, P-521 and Ed25519 keys are supported";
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
    Rsa {
        n: Vec<u8>,
        e: Vec<u8>,
    },
    Point(Vec<u8>),
    /// With the reason. Kafka may select such a key, so it hides later keys with the same id.
    Unsupported(&'static str),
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
        let set = encoding::json_object(text)?;
        let (mut keys, mut skipped) = (Vec::new(), Vec::new());
        for jwk in set["keys"].as_array()? {
            if !jwk.is_object() && !jwk.is_null() {
                return None;
            }
            let key = Key::read(jwk);
            if let Err(reason)
            | Ok(Key {
                material: Material::Unsupported(reason),
                ..
            }) = key
            {
                skipped.push((jwk["kid"].as_str().unwrap_or_default().to_owned(), reason));
            }
            keys.extend(key.ok());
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
        let signature = encoding::base64(signature).ok_or(WRONG)?;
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
            (_, Material::Unsupported(reason)) => return Err(reason),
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
        if let Algorithm::Curve("EC", curve, _) = algorithm {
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
            .is_some_and(|all| all.iter().any(|operation| operation == "verify"));
        if !(jwk["use"].is_null() || jwk["use"] == "sig") || !(operations.is_null() || may_verify) {
            return Err("its use or key_ops excludes verifying signatures");
        }
        let texts = ["kid", "alg", "x5t", "x5t#S256", "x5u", "d"];
        if !texts.iter().all(|name| is_optional_text(&jwk[*name])) {
            return Err("its kid, alg, x5t, x5t#S256, x5u or d is not a string");
        }
        let mut jwk = jwk.clone();
        if let Some(certificate) = certificates(&jwk["x5c"])?.first() {
            if !material.is_in(certificate) {
                return Err("its x5c is not a certificate for this key");
            }
            for (name, hash) in THUMBPRINTS {
                if jwk[name].is_null() {
                    jwk[name] = URL_SAFE_NO_PAD
                        .encode(digest::digest(hash, certificate))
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
                .map(|raw| magnitude(&raw).to_vec())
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
                if RSA_BITS.contains(&(n.len() * 8 - unused)) {
                    Ok(Self::Rsa { n, e })
                } else {
                    Ok(Self::Unsupported("an RSA key must have 2048 to 8192 bits"))
                }
            }
            (Some("EC"), Some("P-256")) => point(32),
            (Some("EC"), Some("P-384")) => point(48),
            (Some("EC"), Some("P-521")) => point(66),
            (Some("OKP"), Some("Ed25519")) => bytes(&jwk["x"]).map(Self::Point).ok_or(MALFORMED),
            (Some("EC"), Some("secp256k1")) | (Some("OKP"), Some("Ed448" | "X25519" | "X448")) => {
                Ok(Self::Unsupported(UNSUPPORTED_TYPE))
            }
            _ => Err(UNSUPPORTED_TYPE),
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
            Self::Unsupported(_) => true,
        }
    }
}

fn certificates(x5c: &Value) -> Result<Vec<Vec<u8>>, &'static str> {
    const MALFORMED: &str = "its x5c is not a list of certificates";
    if x5c.is_null() {
        return Ok(Vec::new());
    }
    let certificate = |text| bytes(text).filter(|der| X509Certificate::from_der(der).is_ok());
    let all: Option<_> = x5c
        .as_array()
        .ok_or(MALFORMED)?
        .iter()
        .map(certificate)
        .collect();
    all.ok_or(MALFORMED)
}

fn bytes(text: &Value) -> Option<Vec<u8>> {
    encoding::base64(text.as_str()?)
}

/// A big-endian number without its leading zeros.
fn magnitude(number: &[u8]) -> &[u8] {
    &number[number.iter().take_while(|byte| **byte == 0).count()..]
}
