//! The client's side of SCRAM, for a node that logs in at another. Pure.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::{ITERATIONS, Scram, xor};
use crate::Secret;

/// A login that has begun.
#[derive(Debug)]
pub struct Client {
    scram: Scram,
    nonce: String,
    /// The greeting without its header.
    bare: String,
}

/// The client's last message, and the answer of a broker that knows the user's credential.
#[derive(Debug)]
pub struct Proof {
    pub message: String,
    pub expected: String,
}

impl Client {
    pub fn new(scram: Scram, user: &str, nonce: String) -> Self {
        let user = user.replace('=', "=3D").replace(',', "=2C");
        let bare = format!("n={user},r={nonce}");
        Self { scram, nonce, bare }
    }

    pub fn greeting(&self) -> String {
        format!("n,,{}", self.bare)
    }

    /// `None`: the challenge is none, is not for this greeting, or would make the password cheap to guess.
    pub fn prove(&self, challenge: &[u8], password: &Secret) -> Option<Proof> {
        let (scram, challenge) = (self.scram, str::from_utf8(challenge).ok()?);
        let mut fields = challenge.split(',');
        let mut field = |name| fields.next()?.strip_prefix(name);
        let nonce = field("r=").filter(|nonce| nonce.starts_with(&self.nonce))?;
        let salt = STANDARD.decode(field("s=")?).ok()?;
        let iterations = field("i=")?
            .parse()
            .ok()
            .filter(|it| ITERATIONS.contains(it))?;
        let salted = scram.salted_password(password.expose(), &salt, iterations);
        let credential = scram.credential(&salted, salt.into(), iterations);
        let covered = format!("c=biws,r={nonce}");
        let transcript = format!("{},{challenge},{covered}", self.bare);
        let signed = |key: &[u8]| scram.hmac(key, transcript.as_bytes());
        let proof = xor(&scram.client_key(&salted), &signed(&credential.stored_key));
        Some(Proof {
            message: format!("{covered},p={}", STANDARD.encode(proof)),
            expected: format!("v={}", STANDARD.encode(signed(&credential.server_key))),
        })
    }
}
