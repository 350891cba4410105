//! The server side of a SASL exchange, from the client's first message to its authenticated
//! principal. Pure but for nonces.

use std::sync::LazyLock;
use std::time::Duration;

use config::access::TokenSettings;
use gssapi::{ServerExchange, ServerStep};
use metadata::image::ClusterImage;
use sasl::scram::{self, Challenge, Credential, Greeting, Scram};
use sasl::{Denied, Mechanism, Secret, bearer};

use super::jwks::UNKNOWN_KEY;
use super::server_config::Verifier;
use super::stored_credential::StoredCredential;
use crate::delegation_token::is_expired;
use crate::kerberos::KerberosServer;
use crate::principal::{Principal, kind_and_name};

/// The state that authentication needs in addition to the listener's configuration.
#[derive(Clone, Copy, Debug)]
pub struct AuthenticationContext<'a> {
    pub image: &'a ClusterImage,
    pub tokens: Option<&'a TokenSettings>,
    /// Tokens expire by the wall clock, sessions by the monotonic one.
    pub wall_ms: i64,
    pub now: Duration,
}

#[derive(Debug)]
pub(super) struct Identity {
    pub(super) principal: Principal,
    /// When the credential expires, if it does.
    pub(super) expires_ms: Option<i64>,
    pub(super) credential: Option<StoredCredential>,
}

/// The message that the server expects next.
#[derive(Debug)]
pub(super) enum SaslExchange {
    First,
    /// The SCRAM proof of the claimed identity.
    Proof(Box<Challenge>, Identity),
    /// The client's acknowledgement that its token was rejected.
    Acknowledgement(&'static str),
    /// The messages that follow a verified Kerberos ticket.
    Kerberos(ServerExchange),
}

#[derive(Debug)]
pub(super) enum Progress {
    Continue(SaslExchange),
    Authenticated(Identity),
}

impl SaslExchange {
    /// Processes a client message. Returns the response and the new state.
    pub(super) fn evaluate(
        self,
        verifier: &Verifier,
        message: &[u8],
        context: AuthenticationContext<'_>,
    ) -> Result<(Vec<u8>, Progress), Denied> {
        let authenticated = |user: &str, expires_ms, credential| {
            Ok((
                Vec::new(),
                Progress::Authenticated(Identity {
                    principal: Principal::named(user),
                    expires_ms,
                    credential,
                }),
            ))
        };
        match (self, verifier) {
            (Self::First, Verifier::Plain(users)) => {
                let user = users.check(message)?;
                authenticated(user, None, Some(StoredCredential::PlainUser(user.into())))
            }
            (Self::First, Verifier::Scram(scram)) => {
                let greeting = Greeting::read(*scram, message)?;
                let (credential, claimed) = credential(*scram, &greeting, context);
                let (challenge, response) = greeting.challenge(credential, &scram::nonce());
                Ok((
                    response.into_bytes(),
                    Progress::Continue(Self::Proof(Box::new(challenge), claimed)),
                ))
            }
            (Self::Proof(challenge, claimed), _) => Ok((
                challenge.check(message)?.into_bytes(),
                Progress::Authenticated(claimed),
            )),
            (Self::First, Verifier::Bearer(source, expected)) => {
                let (identity, token) = bearer::read(message)?;
                let keys = source.as_ref().map(|source| source.get());
                match expected.check(token, keys.as_deref(), context.wall_ms) {
                    Ok((subject, ends)) if identity.is_empty() || identity == subject => {
                        authenticated(&subject, Some(ends), None)
                    }
                    Ok((subject, _)) => Err(Denied {
                        message: format!(
                            "Authentication failed: Client requested an authorization id ({identity}) that is different from the token's principal name ({subject})"
                        ),
                        ..Denied::other_identity()
                    }),
                    Err(cause) => {
                        if let (UNKNOWN_KEY, Some(source)) = (cause, source) {
                            source.refresh_early();
                        }
                        Ok((
                            bearer::INVALID_TOKEN.into(),
                            Progress::Continue(Self::Acknowledgement(cause)),
                        ))
                    }
                }
            }
            (Self::Acknowledgement(cause), _) => Err(Denied::new(bearer::INVALID_TOKEN, cause)),
            (Self::Kerberos(exchange), Verifier::Kerberos(server)) => {
                kerberos_progress(server, exchange.step(message))
            }
            // the session has the ticket verified off the shard, and continues with `kerberos_progress`
            (Self::First, Verifier::Kerberos(_)) | (Self::Kerberos(_), _) => {
                Err(Mechanism::Gssapi.denied("the message is out of order"))
            }
        }
    }
}

/// The response to a GSSAPI message, from the Kerberos library's result for it.
pub(super) fn kerberos_progress(
    server: &KerberosServer,
    step: Result<ServerStep, gssapi::Error>,
) -> Result<(Vec<u8>, Progress), Denied> {
    let denied = |cause: String| Mechanism::Gssapi.denied(cause);
    match step.map_err(|error| denied(error.to_string()))? {
        ServerStep::Challenge(challenge, exchange) => Ok((
            challenge,
            Progress::Continue(SaslExchange::Kerberos(exchange)),
        )),
        ServerStep::Authenticated(principal) => {
            // as in Kafka, the session outlives the ticket
            let identity = Identity {
                principal: Principal::named(&server.short_name(&principal).map_err(denied)?),
                expires_ms: None,
                credential: None,
            };
            Ok((Vec::new(), Progress::Authenticated(identity)))
        }
    }
}

/// The key of decoy salts: the id of a log directory of the first registered broker. It is random, all nodes know it, and it
/// survives restarts. No response reveals it to a client that may not list the users anyway. A stored SCRAM key would not do:
/// the decoys would let anybody test guesses of that user's password offline.
fn decoy_secret(image: &ClusterImage) -> Secret {
    /// Before a broker has registered, and in metadata versions without directory ids.
    static OF_PROCESS: LazyLock<String> = LazyLock::new(scram::nonce);
    let mut brokers = image.brokers.values();
    let id = brokers.find_map(|broker| broker.log_dirs.iter().min_by_key(|id| id.as_bytes()));
    Secret::new(id.map_or_else(|| OF_PROCESS.clone(), ToString::to_string))
}

/// Returns the SCRAM credential to verify against, and the resulting identity. An unknown user gets
/// a decoy credential and fails like a wrong password.
fn credential(
    scram: Scram,
    greeting: &Greeting<'_>,
    context: AuthenticationContext<'_>,
) -> (Credential, Identity) {
    let name = greeting.user.as_str();
    // with one decoy for both, only existing users would have a second salt when they are named as a token
    let kind = if greeting.is_token { "token" } else { "user" };
    let decoy = scram.decoy(
        decoy_secret(context.image).expose(),
        &format!("{kind}:{name}"),
    );
    let user = Identity {
        principal: Principal::named(name),
        expires_ms: None,
        credential: Some(StoredCredential::ScramUser(name.into())),
    };
    if !greeting.is_token {
        let stored = context.image.scram_credentials.get(name, scram.code());
        let stored =
            stored.filter(|credential| credential.iterations >= *scram::ITERATIONS.start());
        return (stored.cloned().unwrap_or(decoy), user);
    }
    let token = context
        .image
        .delegation_tokens
        .get(name)
        .filter(|token| !is_expired(token, context.wall_ms));
    let Some((token, tokens)) = token.zip(context.tokens) else {
        return (decoy, user);
    };
    let salted = scram.salted_password(
        crate::delegation_token::password(tokens, name).expose(),
        &decoy.salt,
        decoy.iterations,
    );
    let (kind, owner) = kind_and_name(&token.owner);
    let owner = Identity {
        principal: Principal::new(kind, owner, true),
        expires_ms: Some(token.expiration_timestamp),
        credential: Some(StoredCredential::Token(name.into())),
    };
    (
        scram.credential(&salted, decoy.salt, decoy.iterations),
        owner,
    )
}
