//! SCRAM (RFC 5802): derives keys from a password. The messages are in `server` and `client`. Pure
//! but for nonces.

mod client;
mod server;

use std::fmt;
use std::num::NonZeroU32;
use std::ops::RangeInclusive;

use aws_lc_rs::{digest, hmac, pbkdf2, rand};
use bytes::Bytes;

pub use self::client::{Client, Proof};
pub use self::server::{Challenge, Greeting};

/// The iteration counts that Kafka allows. The minimum is the usual value.
pub const ITERATIONS: RangeInclusive<i32> = 4_096..=16_384;

/// The two SCRAM mechanisms, with Kafka's type codes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scram {
    Sha256 = 1,
    Sha512 = 2,
}

/// A stored SCRAM credential. It verifies a password without containing it.
#[derive(Clone, PartialEq, Eq)]
pub struct Credential {
    pub salt: Bytes,
    pub stored_key: Bytes,
    pub server_key: Bytes,
    pub iterations: i32,
}

impl fmt::Debug for Credential {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Credential")
            .field("iterations", &self.iterations)
            .finish_non_exhaustive()
    }
}

impl Scram {
    pub fn from_code(code: i8) -> Option<Self> {
        [Self::Sha256, Self::Sha512]
            .into_iter()
            .find(|known| known.code() == code)
    }

    pub fn code(self) -> i8 {
        self as i8
    }

    /// Runs PBKDF2, which takes a millisecond or more. `iterations` is capped at the maximum of
    /// [`ITERATIONS`], since no credential may have more.
    pub fn salted_password(self, password: &str, salt: &[u8], iterations: i32) -> Bytes {
        let algorithm = match self {
            Self::Sha256 => pbkdf2::PBKDF2_HMAC_SHA256,
            Self::Sha512 => pbkdf2::PBKDF2_HMAC_SHA512,
        };
        let rounds = NonZeroU32::new(iterations.clamp(1, *ITERATIONS.end()).unsigned_abs());
        let rounds = rounds.unwrap_or(NonZeroU32::MIN);
        let mut salted = vec![0; self.algorithm().digest_algorithm().output_len()];
        pbkdf2::derive(algorithm, rounds, salt, password.as_bytes(), &mut salted);
        salted.into()
    }

    pub fn credential(self, salted_password: &[u8], salt: Bytes, iterations: i32) -> Credential {
        Credential {
            salt,
            stored_key: self.hash(&self.client_key(salted_password)),
            server_key: self.hmac(salted_password, b"Server Key"),
            iterations,
        }
    }

    /// A fake credential for an unknown user. No proof matches it, and its salt is the same on
    /// every attempt, so that a client cannot find out which users exist.
    pub fn decoy(self, secret: &str, user: &str) -> Credential {
        Credential {
            salt: letters(&self.hmac(secret.as_bytes(), user.as_bytes())).into(),
            stored_key: Bytes::new(),
            server_key: Bytes::new(),
            iterations: *ITERATIONS.start(),
        }
    }

    fn algorithm(self) -> hmac::Algorithm {
        match self {
            Self::Sha256 => hmac::HMAC_SHA256,
            Self::Sha512 => hmac::HMAC_SHA512,
        }
    }

    fn client_key(self, salted_password: &[u8]) -> Bytes {
        self.hmac(salted_password, b"Client Key")
    }

    fn hmac(self, key: &[u8], text: &[u8]) -> Bytes {
        Bytes::copy_from_slice(hmac::sign(&hmac::Key::new(self.algorithm(), key), text).as_ref())
    }

    fn hash(self, bytes: &[u8]) -> Bytes {
        Bytes::copy_from_slice(digest::digest(self.algorithm().digest_algorithm(), bytes).as_ref())
    }
}

/// Generates an unpredictable nonce.
///
/// # Panics
/// The system's random number generator fails.
pub fn nonce() -> String {
    let mut bytes = [0; 32];
    assert!(rand::fill(&mut bytes).is_ok(), "no random numbers");
    letters(&bytes)
}

/// Formats bytes like Kafka's nonces and salts: a 130-bit number in base 36, usually 25 or 26
/// digits.
fn letters(bytes: &[u8]) -> String {
    const RADIX: u32 = 36;
    let mut number: Vec<u32> = bytes.iter().take(17).copied().map(u32::from).collect();
    if let Some(highest) = number.first_mut() {
        *highest &= 0b11;
    }
    let mut digits = Vec::new();
    while number.iter().any(|byte| *byte != 0) {
        let mut remainder = 0;
        for byte in &mut number {
            let value = (remainder << 8) | *byte;
            (*byte, remainder) = (value / RADIX, value % RADIX);
        }
        digits.extend(char::from_digit(remainder, RADIX));
    }
    digits.iter().rev().collect()
}

fn xor(left: &[u8], right: &[u8]) -> Vec<u8> {
    left.iter()
        .zip(right)
        .map(|(left, right)| left ^ right)
        .collect()
}
