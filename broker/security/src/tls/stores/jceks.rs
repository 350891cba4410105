//! The encryption of private keys in a JCEKS store, `PBEWithMD5AndTripleDES`. `jks` reads the store itself. Pure.

use cbc::cipher::block_padding::Pkcs7;
use cbc::cipher::{BlockModeDecrypt as _, KeyIvInit as _};
use des::TdesEde3;
use md5::{Digest as _, Md5};
use rustls::pki_types::{PrivateKeyDer, PrivatePkcs8KeyDer};
use x509_parser::asn1_rs::{FromDer as _, OctetString, Sequence};
use zeroize::Zeroizing;

use super::StoreError;

pub(super) const MAGIC: [u8; 4] = [0xce; 4];
/// 1.3.6.1.4.1.42.2.19.1
pub(super) const ALGORITHM: &[u8] = b"\x06\x09\x2b\x06\x01\x04\x01\x2a\x02\x13\x01";

const SALT_BYTES: usize = 8;
const KEY_BYTES: usize = 24;
/// Java's limit.
const ITERATIONS_MAX: u32 = 5_000_000;
const MALFORMED: StoreError = StoreError::Corrupt("a key has invalid encryption parameters");

/// Each half of the salt is hashed with the password; the two hashes together are the key and the initialization vector.
pub(super) fn decrypted(
    parameters: &[u8],
    encrypted: &[u8],
    password: &str,
) -> Result<PrivateKeyDer<'static>, StoreError> {
    let (_, parameters) = Sequence::from_der(parameters).map_err(|_| MALFORMED)?;
    let (rest, salt) = OctetString::from_der(&parameters.content).map_err(|_| MALFORMED)?;
    let (_, iterations) = u32::from_der(rest).map_err(|_| MALFORMED)?;
    let salt: &[u8] = salt.as_cow();
    if salt.len() != SALT_BYTES || !(1..=ITERATIONS_MAX).contains(&iterations) {
        return Err(MALFORMED);
    }
    let mut derived = Zeroizing::new(Vec::new());
    for half in salt.chunks(SALT_BYTES / 2) {
        let round = |input: &[u8]| {
            Md5::new()
                .chain_update(input)
                .chain_update(password)
                .finalize()
        };
        let hash = (1..iterations).fold(round(half), |hash, _| round(&hash[..]));
        derived.extend_from_slice(&hash[..]);
    }
    let (key, vector) = derived.split_at(KEY_BYTES);
    let cipher = cbc::Decryptor::<TdesEde3>::new_from_slices(key, vector).map_err(|_| MALFORMED)?;
    let key = cipher
        .decrypt_padded_vec::<Pkcs7>(encrypted)
        .map_err(|_| StoreError::Password)?;
    // one wrong password in 256 gives valid padding
    if !Sequence::from_der(&key).is_ok_and(|(rest, _)| rest.is_empty()) {
        return Err(StoreError::Password);
    }
    Ok(PrivatePkcs8KeyDer::from(key).into())
}
