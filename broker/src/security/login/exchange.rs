//! The messages of one mechanism, from a client's first to the user that it has proved to be. Pure but for nonces.

use std::time::Duration;

use sasl::scram::{self, Challenge, Credential, Greeting, Scram};
use sasl::{Denied, Secret, bearer};

use super::jwt::UNKNOWN_KEY;
use super::offered::Check;
use crate::config::access::TokenSettings;
use crate::metadata::image::ClusterImage;
use crate::security::delegation_token::is_expired;
use crate::security::principal::{Principal, kind_and_name};

/// What a login depends on beside its listener.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Known<'a> {
    pub(crate) image: &'a ClusterImage,
    pub(crate) tokens: Option<&'a TokenSettings>,
    /// Tokens expire by the wall clock, sessions by the monotonic one.
    pub(crate) wall_ms: i64,
    pub(crate) now: Duration,
}

#[derive(Debug)]
pub(super) struct Identity {
    pub(super) principal: Principal,
    /// When what has proved it is of no more use.
    pub(super) expires_ms: Option<i64>,
}

/// What is awaited of the client.
#[derive(Debug)]
pub(super) enum Exchange {
    First,
    /// That it is who it has claimed to be.
    Proof(Box<Challenge>, Identity),
    /// That it has heard of its invalid token.
    Acknowledgement(&'static str),
}

#[derive(Debug)]
pub(super) enum Progress {
    GoesOn(Exchange),
    Proved(Identity),
}

impl Exchange {
    /// The answer to a message, and what has come of it.
    pub(super) fn take(
        self,
        check: &Check,
        message: &[u8],
        known: Known<'_>,
    ) -> Result<(String, Progress), Denied> {
        let proved = |user: &str, expires_ms| {
            Ok((
                String::new(),
                Progress::Proved(Identity {
                    principal: Principal::named(user),
                    expires_ms,
                }),
            ))
        };
        match (self, check) {
            (Self::First, Check::Plain(users)) => proved(users.check(message)?, None),
            (Self::First, Check::Scram(scram, secret)) => {
                let greeting = Greeting::read(*scram, message)?;
                let (credential, claimed) = credential(*scram, secret, &greeting, known);
                let (challenge, answer) = greeting.challenge(credential, &scram::nonce());
                Ok((
                    answer,
                    Progress::GoesOn(Self::Proof(Box::new(challenge), claimed)),
                ))
            }
            (Self::Proof(challenge, claimed), _) => {
                Ok((challenge.check(message)?, Progress::Proved(claimed)))
            }
            (Self::First, Check::Bearer(source, expected)) => {
                let (identity, token) = bearer::read(message)?;
                let keys = source.as_ref().map(|source| source.get());
                match expected.check(token, keys.as_deref(), known.wall_ms) {
                    Ok((subject, ends)) if identity.is_empty() || identity == subject => {
                        proved(&subject, Some(ends))
                    }
                    Ok((subject, _)) => Err(Denied {
                        told: format!(
                            "Authentication failed: Client requested an authorization id ({identity}) that is different from the token's principal name ({subject})"
                        ),
                        ..Denied::other_identity()
                    }),
                    Err(cause) => {
                        if let (UNKNOWN_KEY, Some(source)) = (cause, source) {
                            source.refresh_early();
                        }
                        Ok((
                            bearer::INVALID_TOKEN.to_owned(),
                            Progress::GoesOn(Self::Acknowledgement(cause)),
                        ))
                    }
                }
            }
            (Self::Acknowledgement(cause), _) => Err(Denied::new(bearer::INVALID_TOKEN, cause)),
        }
    }
}

/// What the client has to know, and who it is then. Who is unknown gets a decoy, and fails as a wrong password does.
fn credential(
    scram: Scram,
    secret: &Secret,
    greeting: &Greeting<'_>,
    known: Known<'_>,
) -> (Credential, Identity) {
    let name = greeting.user.as_str();
    let decoy = scram.decoy(secret.expose(), name);
    let user = Identity {
        principal: Principal::named(name),
        expires_ms: None,
    };
    if !greeting.is_token {
        let stored = known.image.scram_credentials.get(name, scram.code());
        let stored = stored.filter(|it| it.iterations >= *scram::ITERATIONS.start());
        return (stored.cloned().unwrap_or(decoy), user);
    }
    let token = known
        .image
        .delegation_tokens
        .get(name)
        .filter(|it| !is_expired(it, known.wall_ms));
    let Some((token, tokens)) = token.zip(known.tokens) else {
        return (decoy, user);
    };
    let salted = scram.salted_password(
        tokens.password(name).expose(),
        &decoy.salt,
        decoy.iterations,
    );
    let (kind, owner) = kind_and_name(&token.owner);
    let owner = Identity {
        principal: Principal::new(kind, owner, true),
        expires_ms: Some(token.expiration_timestamp),
    };
    (
        scram.credential(&salted, decoy.salt, decoy.iterations),
        owner,
    )
}
