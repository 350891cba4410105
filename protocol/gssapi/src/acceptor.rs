//! The server's side of the exchange. Shell: it reads the keytab and writes the replay cache, and never contacts the KDC.

use std::sync::Arc;

use bytes::Bytes;

use crate::library::{Context, Credential, Name, Usage};
use crate::worker::Worker;
use crate::{Error, security_layer};

/// RFC 8062; the realm varies.
const ANONYMOUS_PRINCIPAL: &str = "WELLKNOWN/ANONYMOUS@";
/// In the library's message when the keytab lacks the ticket's key version. Its minor status codes are not stable.
const KEY_VERSION: &str = "kvno";

/// A principal and the file that has its keys.
#[derive(Clone, Debug)]
pub struct Keytab {
    pub principal: String,
    pub path: String,
}

impl Keytab {
    /// Reads the file.
    ///
    /// # Errors
    /// The library is not installed, or the file is unreadable or has no key for the principal.
    pub fn check(&self) -> Result<(), Error> {
        self.acceptor_credential().map(drop)
    }

    /// The prefix keeps a colon in the path from being read as a keytab type.
    pub(crate) fn location(&self) -> String {
        format!("FILE:{}", self.path)
    }

    /// Accepts tickets for this principal only, whatever else the file has.
    fn acceptor_credential(&self) -> Result<Credential, Error> {
        self.keys_of(Some(&Name::principal(&self.principal)?))
    }

    fn keys_of(&self, principal: Option<&Name>) -> Result<Credential, Error> {
        let location = self.location();
        Credential::acquire(principal, Usage::Accept, &[(c"keytab", location.as_str())])
    }

    /// As [`Context::accept`]. Like Java, it accepts the right key under a wrong version number, which is common in keytabs
    /// that `ktutil` has made for Active Directory. The library ignores versions only when it tries all keys of the file.
    fn verify(&self, token: &[u8]) -> Result<(Context, Name, Vec<u8>), Error> {
        match Context::accept(&self.acceptor_credential()?, token) {
            Err(error) if error.to_string().contains(KEY_VERSION) => {
                let (context, client, response) = Context::accept(&self.keys_of(None)?, token)?;
                if context.is_accepted_by(&Name::principal(&self.principal)?)? {
                    Ok((context, client, response))
                } else {
                    Err(error)
                }
            }
            result => result,
        }
    }
}

/// Verifies the tickets of one listener's clients. Each has its own thread, so that a flood on one listener does not delay
/// authentication on another.
#[derive(Debug)]
pub struct Acceptor {
    keytab: Arc<Keytab>,
    worker: Worker,
}

impl Acceptor {
    /// # Errors
    /// As [`Keytab::check`].
    pub fn new(keytab: Keytab) -> Result<Self, Error> {
        keytab.check()?;
        Ok(Self {
            keytab: Arc::new(keytab),
            worker: Worker::start("gssapi-accept")?,
        })
    }

    pub fn principal(&self) -> &str {
        &self.keytab.principal
    }

    /// Verifies a client's first message. The keytab is read each time, so new key versions apply at once.
    ///
    /// # Errors
    /// The token is malformed, replayed, out of date or for another service.
    pub async fn accept(&self, token: Bytes) -> Result<ServerStep, Error> {
        let keytab = Arc::clone(&self.keytab);
        self.worker.run(move || accept(&keytab, &token)).await
    }
}

fn accept(keytab: &Keytab, token: &[u8]) -> Result<ServerStep, Error> {
    let (context, client, response) = keytab.verify(token)?;
    let principal = client.text()?;
    if principal.starts_with(ANONYMOUS_PRINCIPAL) {
        return Err(Error::new("anonymous tickets are not accepted"));
    }
    let exchange = ServerExchange {
        context,
        principal,
        has_offered: false,
    };
    // only a client that asks for mutual authentication gets a token: librdkafka does, Java does not
    if response.is_empty() {
        exchange.offer()
    } else {
        Ok(ServerStep::Challenge(response, exchange))
    }
}

/// The result of a client's message.
#[derive(Debug)]
pub enum ServerStep {
    /// Send this; the client's next message goes to the exchange.
    Challenge(Vec<u8>, ServerExchange),
    /// Send an empty message; the client is this principal.
    Authenticated(String),
}

/// The rest of an exchange whose ticket is verified. It does not block.
#[derive(Debug)]
pub struct ServerExchange {
    context: Context,
    principal: String,
    has_offered: bool,
}

impl ServerExchange {
    /// # Errors
    /// The message is not the expected one, or is not protected by the ticket's session key.
    pub fn step(mut self, message: &[u8]) -> Result<ServerStep, Error> {
        if self.has_offered {
            security_layer::check(&self.context.unwrap_message(message)?)?;
            Ok(ServerStep::Authenticated(self.principal))
        } else if message.is_empty() {
            self.offer()
        } else {
            Err(Error::new(
                "expected an empty message after mutual authentication",
            ))
        }
    }

    fn offer(mut self) -> Result<ServerStep, Error> {
        let offer = self.context.wrap_message(&security_layer::NO_LAYER)?;
        self.has_offered = true;
        Ok(ServerStep::Challenge(offer, self))
    }
}
