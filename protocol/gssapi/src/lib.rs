//! SASL/GSSAPI (RFC 4752) for servers and clients, without sockets: the caller moves the messages. MIT Kerberos does the
//! cryptography, and is loaded only when it is first needed. Calls that read files or contact the KDC run on a worker thread.

mod acceptor;
mod error;
mod initiator;
mod library;
mod security_layer;
mod worker;

pub use self::acceptor::{Acceptor, Keytab, ServerExchange, ServerStep};
pub use self::error::Error;
pub use self::initiator::{ClientExchange, Initiator, TicketSource};
pub use self::library::default_realm;
