//! SASL authentication, as configured per listener. Pure and shell; each file says which.

pub(crate) mod credentials;
mod exchange;
mod jaas_file;
mod jwks;
pub(crate) mod jwt;
mod modules;
#[cfg(test)]
mod oauth_tests;
mod provider;
mod refreshed;
mod server_config;
mod session;
mod stored_credential;
#[cfg(test)]
mod tests;
mod token_validation;

pub use self::exchange::AuthenticationContext;
pub use self::server_config::SaslServerConfig;
pub use self::session::{AuthenticationError, Session, Step, encode_response};
pub use self::stored_credential::StoredCredential;
