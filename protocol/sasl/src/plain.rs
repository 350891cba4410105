//! PLAIN (RFC 4616): one message with a name and a password. Pure.

use std::collections::HashMap;
use std::fmt;

use aws_lc_rs::constant_time::verify_slices_are_equal;
use aws_lc_rs::digest::{Digest, SHA256, digest};

use crate::{Denied, Mechanism, Secret};

/// The configured users. Passwords are compared as digests, so that timing reveals nothing about
/// them, not even their length.
pub struct Users(HashMap<String, Digest>);

impl fmt::Debug for Users {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.0.keys()).finish()
    }
}

impl Users {
    /// Takes pairs of user name and password.
    pub fn new<'a>(users: impl Iterator<Item = (&'a str, &'a str)>) -> Self {
        let users =
            users.map(|(name, password)| (name.to_owned(), digest(&SHA256, password.as_bytes())));
        Self(users.collect())
    }

    #[must_use]
    pub fn contains(&self, user: &str) -> bool {
        self.0.contains_key(user)
    }

    /// Authenticates a client's message and returns the user name.
    ///
    /// # Errors
    /// The message is malformed, the credentials are wrong, or the authorization id is not the
    /// user.
    pub fn check<'a>(&self, message: &'a [u8]) -> Result<&'a str, Denied> {
        let text = str::from_utf8(message).map_err(|_| Mechanism::Plain.denied("not UTF-8"))?;
        let parts: Vec<&str> = text.splitn(4, '\0').collect();
        let [identity, user, password] = parts[..] else {
            let told = format!(
                "Invalid SASL/PLAIN response: expected 3 tokens, got {}",
                parts.len()
            );
            return Err(Denied::new(told, "malformed"));
        };
        let failed =
            |told, cause| Err(Denied::new(format!("Authentication failed: {told}"), cause));
        if user.is_empty() {
            return failed("username not specified", "malformed");
        }
        if password.is_empty() {
            return failed("password not specified", "malformed");
        }
        let given = digest(&SHA256, password.as_bytes());
        let known = self.0.get(user);
        let compared = verify_slices_are_equal(given.as_ref(), known.unwrap_or(&given).as_ref());
        match (known, compared) {
            (None, _) => failed("Invalid username or password", "no such user"),
            (_, Err(_)) => failed("Invalid username or password", "wrong password"),
            _ if identity.is_empty() || identity == user => Ok(user),
            _ => Err(Denied::other_identity()),
        }
    }
}

/// Builds the client's message.
pub fn message(user: &str, password: &Secret) -> String {
    format!("\0{user}\0{}", password.expose())
}
