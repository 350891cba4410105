//! TLS 1.2 and 1.3 without sockets: the caller moves the bytes. Pure.
//!
//! rustls makes the handshake and all keys. Then its connection is taken apart into a [`Sealer`] for the task that sends and
//! an [`Opener`] for the one that receives: neither waits for the other, and an idle connection holds no buffer.

mod handshake;
mod record;
mod session;

pub use self::handshake::{Established, Handshake, HandshakeError, PeerCertificates, describe};
pub use self::record::RecordError;
pub use self::session::{Content, Opener, Sealer, record_bytes};
