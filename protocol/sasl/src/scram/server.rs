//! The broker's side of SCRAM: a greeting is answered with a challenge, a proof with the broker's own. Pure.

use aws_lc_rs::constant_time::verify_slices_are_equal;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::{Credential, Scram, xor};
use crate::{Denied, Mechanism, split_header};

/// A greeting is kept until the proof comes, for a client that nobody knows yet.
const GREETING_BYTES_MAX: usize = 4096;

/// A client's first message.
#[derive(Debug)]
pub struct Greeting<'a> {
    pub user: String,
    /// The user is the id of a delegation token.
    pub is_token: bool,
    scram: Scram,
    nonce: &'a str,
    /// Without the header.
    bare: &'a str,
}

/// A login that waits for the client's proof.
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
    /// It is no greeting, or one for somebody else.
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
        match identity.is_empty() || identity == greeting.user {
            true => Ok(greeting),
            false => Err(Denied::other_identity()),
        }
    }

    /// What waits for the proof, and the message that asks for it.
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
    /// The broker's last message, if the client's proves that it knows the password.
    ///
    /// # Errors
    /// It does not.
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
            return Err(denied(match nonce.ends_with(&self.nonce) {
                true => "the client sent its nonce twice: librdkafka older than 2.6.1",
                false => "another nonce",
            }));
        }
        let transcript = format!("{},{covered}", self.transcript);
        let signature = scram.hmac(&credential.stored_key, transcript.as_bytes());
        let stored_key = scram.hash(&xor(&proof, &signature));
        let fits = verify_slices_are_equal(&stored_key, &credential.stored_key).is_ok();
        if !fits || proof.len() != signature.len() {
            return Err(denied(match credential.stored_key.is_empty() {
                true => "no such user or token for this mechanism",
                false => "wrong password",
            }));
        }
        let own_proof = scram.hmac(&credential.server_key, transcript.as_bytes());
        Ok(format!("v={}", STANDARD.encode(own_proof)))
    }
}

/// `=2C` is a comma and `=3D` an equals sign; no other may be there.
fn unescaped(name: &str) -> Option<String> {
    let mut escapes = name.split('=').skip(1);
    let is_sound = escapes.all(|rest| rest.starts_with("2C") || rest.starts_with("3D"));
    is_sound.then(|| name.replace("=2C", ",").replace("=3D", "="))
}
