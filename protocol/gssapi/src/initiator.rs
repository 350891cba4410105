//! The client's side of the exchange, always with mutual authentication. Shell: it gets tickets from the KDC.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::library::{Context, Credential, Name, Usage};
use crate::worker::Worker;
use crate::{Error, Keytab, security_layer};

/// Where the ticket-granting ticket comes from.
#[derive(Debug)]
pub enum TicketSource {
    /// Tickets are kept in memory. The library gets new ones when it is used after half of their lifetime.
    Keytab(Keytab),
    /// A cache that `kinit` fills. Without a path or a principal, the library's default applies.
    Cache {
        principal: Option<String>,
        path: Option<String>,
    },
}

/// Starts exchanges with the hosts of one service.
#[derive(Debug)]
pub struct Initiator {
    identity: Arc<Identity>,
    worker: Worker,
}

#[derive(Debug)]
struct Identity {
    source: TicketSource,
    /// The name of the cache for tickets from a keytab.
    memory_cache: String,
    service: String,
    service_host: fn(&str) -> String,
}

impl Initiator {
    /// Does not contact the KDC. `service_host` turns the host of a connection into that of the service's principal; it may
    /// block.
    ///
    /// # Errors
    /// No thread can be started.
    pub fn new(
        source: TicketSource,
        service: &str,
        service_host: fn(&str) -> String,
    ) -> Result<Self, Error> {
        static CACHES: AtomicU64 = AtomicU64::new(0);
        let number = CACHES.fetch_add(1, Ordering::Relaxed);
        let identity = Identity {
            source,
            memory_cache: format!("MEMORY:millrace-{number}"),
            service: service.to_owned(),
            service_host,
        };
        Ok(Self {
            identity: Arc::new(identity),
            worker: Worker::start("gssapi-initiate")?,
        })
    }

    /// The client's principal, unless it is the default one of a ticket cache.
    pub fn principal(&self) -> Option<&str> {
        match &self.identity.source {
            TicketSource::Keytab(keytab) => Some(&keytab.principal),
            TicketSource::Cache { principal, .. } => principal.as_deref(),
        }
    }

    /// Gets a ticket for the service on `host`; returns the first message.
    ///
    /// # Errors
    /// There are no valid credentials, or the KDC is unreachable or does not know the service.
    pub async fn start(&self, host: &str) -> Result<(Vec<u8>, ClientExchange), Error> {
        let identity = Arc::clone(&self.identity);
        let host = host.to_owned();
        self.worker.run(move || identity.start(&host)).await
    }

    /// Verifies the server's response to the first message. The client's next message is empty.
    ///
    /// # Errors
    /// The server does not have the service's key.
    pub async fn verify_server(
        &self,
        mut exchange: ClientExchange,
        token: Vec<u8>,
    ) -> Result<ClientExchange, Error> {
        let verify = move || {
            let ClientExchange {
                context,
                credential,
                target,
            } = &mut exchange;
            match context.initiate(credential, target, &token)? {
                None => Ok(exchange),
                Some(_) => Err(Error::new("the server did not authenticate itself")),
            }
        };
        self.worker.run(verify).await
    }
}

impl Identity {
    fn start(&self, host: &str) -> Result<(Vec<u8>, ClientExchange), Error> {
        let host = (self.service_host)(host);
        self.request_ticket(&host).map_err(|error| {
            let client = match &self.source {
                TicketSource::Keytab(keytab) => keytab.principal.as_str(),
                TicketSource::Cache { principal, .. } => principal
                    .as_deref()
                    .unwrap_or("the user of the ticket cache"),
            };
            Error::new(format!(
                "{client} cannot get a ticket for {}/{host}: {error}",
                self.service
            ))
        })
    }

    fn request_ticket(&self, host: &str) -> Result<(Vec<u8>, ClientExchange), Error> {
        let credential = self.credential()?;
        let target = Name::service(&self.service, host)?;
        let mut context = Context::new()?;
        let token = context.initiate(&credential, &target, &[])?;
        let token = token.ok_or_else(|| Error::new("mutual authentication is not available"))?;
        let exchange = ClientExchange {
            context,
            credential,
            target,
        };
        Ok((token, exchange))
    }

    /// Acquired for each connection: that is when the library renews tickets, and sees a cache that `kinit` has refilled.
    fn credential(&self) -> Result<Credential, Error> {
        match &self.source {
            TicketSource::Keytab(keytab) => {
                let name = Name::principal(&keytab.principal)?;
                let location = keytab.location();
                let store = [
                    (c"client_keytab", location.as_str()),
                    (c"ccache", self.memory_cache.as_str()),
                ];
                Credential::acquire(Some(&name), Usage::Initiate, &store)
            }
            TicketSource::Cache { principal, path } => {
                let name = principal.as_deref().map(Name::principal).transpose()?;
                let store = path.as_deref().map(|path| (c"ccache", path));
                Credential::acquire(name.as_ref(), Usage::Initiate, store.as_slice())
            }
        }
    }
}

/// One connection's exchange.
#[derive(Debug)]
pub struct ClientExchange {
    context: Context,
    credential: Credential,
    target: Name,
}

impl ClientExchange {
    /// The last message, in response to the server's offer of security layers. It does not block.
    ///
    /// # Errors
    /// The offer is not protected by the session key, or requires a security layer.
    pub fn finish(mut self, offer: &[u8]) -> Result<Vec<u8>, Error> {
        security_layer::check(&self.context.unwrap_message(offer)?)?;
        self.context.wrap_message(&security_layer::NO_LAYER)
    }
}
