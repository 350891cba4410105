//! The credential with which a connection has authenticated, so that the connection can end with it. Pure.

use std::sync::Arc;

use metadata::image::ClusterImage;
use sasl::Mechanism;

use super::server_config::Verifier;
use crate::delegation_token::is_expired;
use crate::{Security, outbound};

/// A credential that an operator can delete.
#[derive(Clone, Debug)]
pub enum StoredCredential {
    PlainUser(Arc<str>),
    ScramUser(Arc<str>),
    /// The id of a delegation token.
    Token(Arc<str>),
}

impl StoredCredential {
    /// Whether a connection on the listener with this index has to end.
    ///
    /// A new password ends none, so that it can be rolled out. Neither does the deletion of this node's own user: without
    /// the connections between the nodes, nobody could create it again.
    pub fn is_revoked(
        &self,
        security: &Security,
        listener: usize,
        image: &ClusterImage,
        wall_ms: i64,
    ) -> bool {
        match self {
            Self::PlainUser(user) => {
                let sasl = security.listeners[listener].sasl.as_deref();
                let plain = sasl.and_then(|sasl| sasl.find(Mechanism::Plain.name()));
                let is_removed = plain.is_some_and(
                    |plain| matches!(&plain.verifier, Verifier::Plain(users) if !users.contains(user)),
                );
                is_removed && !is_own_user(security, user)
            }
            Self::ScramUser(user) => {
                !image.scram_credentials.has_user(user) && !is_own_user(security, user)
            }
            Self::Token(id) => {
                let token = image.delegation_tokens.get(&**id);
                token.is_none_or(|token| is_expired(token, wall_ms))
            }
        }
    }
}

fn is_own_user(security: &Security, user: &str) -> bool {
    let own = [&security.to_brokers, &security.to_controllers];
    own.into_iter()
        .flatten()
        .any(|own| outbound::user_name(own).as_deref() == Some(user))
}
