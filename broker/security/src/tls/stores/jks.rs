//! Java's own key stores: JKS, the default of `keytool` before Java 9, and JCEKS, which has the same layout. Pure.

use std::collections::BTreeSet;

use aws_lc_rs::constant_time::verify_slices_are_equal;
use aws_lc_rs::digest::{Context, SHA1_FOR_LEGACY_USE_ONLY};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};
use x509_parser::asn1_rs::{Any, FromDer as _, OctetString, Sequence};

use super::{HIDDEN_ALIAS, KeyEntry, Store, StoreError, TrustedCertificates, certificate, jceks};

pub(super) const MAGIC: [u8; 4] = [0xfe, 0xed, 0xfe, 0xed];

const HASH_BYTES: usize = 20;
const KEY_ENTRY: u32 = 1;
const TRUSTED_ENTRY: u32 = 2;
const SECRET_KEY_ENTRY: u32 = 3;
/// Java's names for the one type: `keytool` writes the first, cert-manager the second.
const CERTIFICATE_TYPES: [&str; 2] = ["X.509", "X509"];
/// More entries or certificates than a sound store has.
const COUNT_MAX: u32 = 100_000;
const TRUNCATED: StoreError = StoreError::Corrupt("it ends too early");

/// A key, still encrypted, with its chain; or a trusted certificate alone.
struct Entry<'a> {
    alias: &'a [u8],
    key: Option<&'a [u8]>,
    chain: Vec<CertificateDer<'static>>,
}

pub(super) fn keys(
    bytes: &[u8],
    password: Option<&str>,
    key_password: Option<&str>,
) -> Result<Vec<KeyEntry>, StoreError> {
    let mut keys = Vec::new();
    for Entry { key, chain, .. } in entries(bytes, password)? {
        if let Some(key) = key {
            let key = decrypted(key, key_password)?;
            keys.push(KeyEntry { key, chain });
        }
    }
    Ok(keys)
}

/// Java keeps the last entry of each alias, and looks an alias up in lower case.
pub(super) fn trusted(
    bytes: &[u8],
    password: Option<&str>,
) -> Result<TrustedCertificates, StoreError> {
    let mut aliases = BTreeSet::new();
    let last_first = entries(bytes, password)?.into_iter().rev();
    let (visible, hidden): (Vec<_>, Vec<_>) = last_first.partition(|entry| {
        aliases.insert(entry.alias) && !entry.alias.iter().any(u8::is_ascii_uppercase)
    });
    let visible = visible.into_iter().rev();
    let first_of_each = visible.filter_map(|entry| entry.chain.into_iter().next());
    Ok(Store {
        entries: first_of_each.collect(),
        warnings: Vec::from_iter(hidden.first().map(|_| HIDDEN_ALIAS)),
    })
}

/// A store also opens without a password, but then its integrity is not checked.
fn entries<'a>(bytes: &'a [u8], password: Option<&str>) -> Result<Vec<Entry<'a>>, StoreError> {
    let mut reader = Reader(bytes.get(MAGIC.len()..).ok_or(TRUNCATED)?);
    let version = reader.u32()?;
    if !(1..=2).contains(&version) {
        return Err(StoreError::Corrupt("its version is unknown"));
    }
    let mut entries = Vec::new();
    for _ in 0..reader.count()? {
        let tag = reader.u32()?;
        let alias = reader.text()?;
        reader.take(size_of::<i64>())?; // when it was made
        match tag {
            KEY_ENTRY => {
                let length = reader.u32()? as usize;
                let key = Some(reader.take(length)?);
                let chain = (0..reader.count()?).map(|_| reader.certificate(version));
                let chain = chain.collect::<Result<_, _>>()?;
                entries.push(Entry { alias, key, chain });
            }
            TRUSTED_ENTRY => entries.push(Entry {
                alias,
                key: None,
                chain: vec![reader.certificate(version)?],
            }),
            SECRET_KEY_ENTRY => {
                let text = "it has a secret key, which is a serialized Java object; convert it to PKCS12 with `keytool -importkeystore`";
                return Err(StoreError::Unreadable(text.to_owned()));
            }
            _ => return Err(StoreError::Corrupt("an entry is of unknown kind")),
        }
    }
    let content = &bytes[..bytes.len() - reader.0.len()];
    let check = reader.take(HASH_BYTES)?;
    if let Some(password) = password {
        let hash = sha1(&[&utf16(password), b"Mighty Aphrodite", content]);
        verify_slices_are_equal(&hash, check).map_err(|_| StoreError::Password)?;
    }
    Ok(entries)
}

struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    fn take(&mut self, bytes: usize) -> Result<&'a [u8], StoreError> {
        let (taken, rest) = self.0.split_at_checked(bytes).ok_or(TRUNCATED)?;
        self.0 = rest;
        Ok(taken)
    }

    fn u32(&mut self) -> Result<u32, StoreError> {
        let (taken, rest) = self.0.split_first_chunk().ok_or(TRUNCATED)?;
        self.0 = rest;
        Ok(u32::from_be_bytes(*taken))
    }

    fn count(&mut self) -> Result<u32, StoreError> {
        let count = self.u32()?;
        let is_within_limit = count <= COUNT_MAX;
        is_within_limit.then_some(count).ok_or(TRUNCATED)
    }

    fn text(&mut self) -> Result<&'a [u8], StoreError> {
        let (length, rest) = self.0.split_first_chunk().ok_or(TRUNCATED)?;
        self.0 = rest;
        self.take(usize::from(u16::from_be_bytes(*length)))
    }

    fn certificate(&mut self, version: u32) -> Result<CertificateDer<'static>, StoreError> {
        let is_x509 = |name: &[u8]| {
            let mut known = CERTIFICATE_TYPES.iter();
            known.any(|known| name.eq_ignore_ascii_case(known.as_bytes()))
        };
        if version == 2 && !is_x509(self.text()?) {
            return Err(StoreError::Corrupt("a certificate is not X.509"));
        }
        let length = self.u32()? as usize;
        certificate(self.take(length)?)
    }
}

/// Salt, then the key and a stream of hashes in one, then a check.
fn decrypted(info: &[u8], password: Option<&str>) -> Result<PrivateKeyDer<'static>, StoreError> {
    let password = password.ok_or(StoreError::NoPassword)?;
    let corrupt = |_| StoreError::Corrupt("a key is not encrypted as Java does it");
    let (_, info) = Sequence::from_der(info).map_err(corrupt)?;
    let (rest, algorithm) = Any::from_der(&info.content).map_err(corrupt)?;
    let (_, octets) = OctetString::from_der(rest).map_err(corrupt)?;
    let octets = octets.as_cow();
    if let Some(parameters) = algorithm.data.strip_prefix(jceks::ALGORITHM) {
        return jceks::decrypted(parameters, octets, password);
    }
    let password = utf16(password);
    let (salt, rest) = octets.split_first_chunk::<HASH_BYTES>().ok_or(TRUNCATED)?;
    let (sealed, check) = rest.split_last_chunk::<HASH_BYTES>().ok_or(TRUNCATED)?;
    let mut stream = *salt;
    let mut key = Vec::with_capacity(sealed.len());
    for piece in sealed.chunks(HASH_BYTES) {
        stream = sha1(&[&password, &stream]);
        key.extend(piece.iter().zip(stream).map(|(byte, mask)| byte ^ mask));
    }
    let hash = sha1(&[&password, &key]);
    verify_slices_are_equal(&hash, check).map_err(|_| StoreError::Password)?;
    Ok(PrivatePkcs8KeyDer::from(key).into())
}

fn utf16(text: &str) -> Vec<u8> {
    text.encode_utf16().flat_map(u16::to_be_bytes).collect()
}

fn sha1(parts: &[&[u8]]) -> [u8; HASH_BYTES] {
    let mut context = Context::new(&SHA1_FOR_LEGACY_USE_ONLY);
    parts.iter().for_each(|part| context.update(part));
    let mut hash = [0; HASH_BYTES];
    hash.copy_from_slice(context.finish().as_ref());
    hash
}
