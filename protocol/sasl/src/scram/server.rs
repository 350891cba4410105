//! The server side of SCRAM. The broker responds to the client-first message ([`Greeting`]) with a
//! challenge, and to the client's proof with the server signature. Pure.

use aws_lc_rs::constant_time::verify_slices_are_equal;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::{Credential, Scram, xor};
use crate::{Denied, Mechanism, split_header};

/// Limits the memory held for an unauthenticated client: its first message is kept until the proof
/// arrives.
const GREETING_BYTES_MAX: usize = 4096;

/// The client-first message.
#[derive(Debug)]
pub struct Greeting<'a> {
    pub user: String,
    /// The user is the id of a delegation token.
    pub is_token: bool,
    scram: Scram,
    nonce: &'a str,
    /// The message without its GS2 header.
    bare: &'a str,
}

/// An exchange that is waiting for the client's proof.
#[derive(Debug)]
pub struct Challenge {
    scram: Scram,
    credential: Credential,
    nonce: String,
    /// The messages so far, as they were sent: both proofs cover them.
    transcript: String,
}

impl<'a> Greeting<'a> {
    /// # Errors
    /// The message is malformed or too long, or its authorization id is not the user.
    pub fn read(scram: Scram, message: &'a [u8]) -> Result<Self, Denied> {
        let denied = |cause| Mechanism::Scram(scram).denied(cause);
        if message.len() > GREETING_BYTES_MAX {
            return Err(denied("a first message of more than 4 KiB"));
        }
        let read = split_header(message).and_then(|(identity, bare)| {
            let mut fields = bare.split(',');
            let user = unescaped(fields.next()?.strip_prefix("n=")?)?;
            let nonce = fields.next()?.strip_prefix("r=")?;
            let is_token = fields.any(|field| field.eq_ignore_ascii_case("tokenauth=true"));
            let is_whole = !user.is_empty() && !nonce.is_empty();
            let greeting = Self {
                user,
                is_token,
                scram,
                nonce,
                bare,
            };
            is_whole.then_some((unescaped(identity)?, greeting))
        });
        let (identity, greeting) = read.ok_or_else(|| denied("malformed"))?;
        if identity.is_empty() || identity == greeting.user {
            Ok(greeting)
        } else {
            Err(Denied::other_identity())
        }
    }

    /// Returns the state for verifying the proof, and the server-first message.
    pub fn challenge(&self, credential: Credential, own_nonce: &str) -> (Challenge, String) {
        let nonce = format!("{}{own_nonce}", self.nonce);
        let salt = STANDARD.encode(&credential.salt);
        let message = format!("r={nonce},s={salt},i={}", credential.iterations);
        let transcript = format!("{},{message}", self.bare);
        (
            Challenge {
                scram: self.scram,
                credential,
                nonce,
                transcript,
            },
            message,
        )
    }
}

impl Challenge {
    /// Verifies the client's proof and returns the server-final message.
    ///
    /// # Errors
    /// The message is malformed, or its nonce or proof is wrong.
    pub fn check(self, message: &[u8]) -> Result<String, Denied> {
        let Self {
            scram, credential, ..
        } = &self;
        let denied = |cause| Mechanism::Scram(*scram).denied(cause);
        let read = str::from_utf8(message).ok().and_then(|text| {
            let (covered, proof) = text.rsplit_once(",p=")?;
            let nonce = covered
                .strip_prefix("c=")?
                .split(',')
                .nth(1)?
                .strip_prefix("r=")?;
            Some((covered, nonce, STANDARD.decode(proof).ok()?))
        });
        let (covered, nonce, proof) = read.ok_or_else(|| denied("malformed"))?;
        if nonce != self.nonce {
            let cause = if nonce.ends_with(&self.nonce) {
                "the client sent its nonce twice: librdkafka older than 2.6.1"
            } else {
                "wrong nonce"
            };
            return Err(denied(cause));
        }
        let transcript = format!("{},{covered}", self.transcript);
        let signature = scram.hmac(&credential.stored_key, transcript.as_bytes());
        let stored_key = scram.hash(&xor(&proof, &signature));
        let fits = verify_slices_are_equal(&stored_key, &credential.stored_key).is_ok();
        if !fits || proof.len() != signature.len() {
            let cause = if credential.stored_key.is_empty() {
                "no such user or token for this mechanism"
            } else {
                "wrong password"
            };
            return Err(denied(cause));
        }
        let own_proof = scram.hmac(&credential.server_key, transcript.as_bytes());
        Ok(format!("v={}", STANDARD.encode(own_proof)))
    }
}

/// Decodes `=2C` as a comma and `=3D` as an equals sign. Any other `=` is invalid.
fn unescaped(name: &str) -> Option<String> {
    let mut escapes = name.split('=').skip(1);
    let is_sound = escapes.all(|rest| rest.starts_with("2C") || rest.starts_with("3D"));
    is_sound.then(|| name.replace("=2C", ",").replace("=3D", "="))
}
