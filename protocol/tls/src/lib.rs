//! TLS 1.2 and 1.3 without sockets: the caller transports the bytes. Pure.
//!
//! rustls performs the handshake and derives all keys. Its connection is then split into a
//! [`Sealer`] for the sending task and an [`Opener`] for the receiving task. Neither waits for the
//! other, and an idle connection holds no buffer.

mod handshake;
mod record;
mod session;

pub use self::handshake::{Established, Handshake, HandshakeError, PeerCertificates, describe};
pub use self::record::RecordError;
pub use self::session::{Content, DetachedSession, Opener, Sealer, record_bytes};
