//! The client side of SCRAM, which a node uses to authenticate to another node. Pure.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::{ITERATIONS, Scram, xor};
use crate::Secret;

/// A SCRAM exchange in progress.
#[derive(Debug)]
pub struct Client {
    scram: Scram,
    nonce: String,
    /// The client-first message without its GS2 header.
    bare: String,
}

/// The client-final message, and the server-final message to expect from a broker that has the
/// user's credential.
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

    /// Computes the proof for a server-first message. Returns `None` if that message is malformed,
    /// has the wrong nonce, or has an iteration count outside [`ITERATIONS`] (a low count would
    /// make the password cheap to guess).
    pub fn prove(&self, challenge: &[u8], password: &Secret) -> Option<Proof> {
        let scram = self.scram;
        let challenge = str::from_utf8(challenge).ok()?;
        let mut fields = challenge.split(',');
        let mut field = |name| fields.next()?.strip_prefix(name);
        let nonce = field("r=").filter(|nonce| nonce.starts_with(&self.nonce))?;
        let salt = STANDARD.decode(field("s=")?).ok()?;
        let iterations = field("i=")?
            .parse()
            .ok()
            .filter(|count| ITERATIONS.contains(count))?;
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
